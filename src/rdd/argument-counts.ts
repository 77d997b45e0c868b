import { counted } from '../base/units.ts'
import { checkArguments } from './known-options.ts'

/** The names of the methods that have this many parameters, optional ones included. */
type MethodsWith<Methods, Count> = {
  [Name in keyof Methods & string]: Methods[Name] extends (this: never, ...given: infer Given) => unknown
    ? Required<Given>['length'] extends Count
      ? Name
      : never
    : never
}[keyof Methods & string]

/** Methods by the number of their parameters, which the compiler checks. */
export type ArgumentCounts<Methods> = {
  readonly [Count in 0 | 1 | 2 | 3 | 4 | 5]?: readonly MethodsWith<Methods, Count>[]
}

/**
 * Has methods without options refuse surplus arguments. JavaScript would drop them, as the second condition of
 * `where(a, b)` or the column of `distinct('id')`.
 */
export function checkArgumentCounts<Methods extends object>(
  target: Methods,
  counts: NoInfer<ArgumentCounts<Methods>>,
): void {
  for (const [key, names] of Object.entries<readonly string[]>(counts)) {
    const count = Number(key)
    const taken = count === 0 ? 'no arguments' : `at most ${counted(count, 'argument')}`
    const mistakeOf = (given: readonly unknown[]): string | undefined => {
      const surplus = given.findLastIndex(each => each !== undefined) + 1
      return surplus > count ? `it takes ${taken}, so argument ${surplus} would have no effect` : undefined
    }
    for (const name of names) checkArguments(target, name, mistakeOf)
  }
}
