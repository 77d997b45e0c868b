import { Draft } from './draft.ts'
import { detailed, plain, reusing, sharing } from './pipelines.ts'
import { changingVariables, equalText, reusedByAction, runningCounter, twoActions } from './scenes.ts'

/** Each family except `mixed` tests one rule of closure semantics, so a failure shows which rule is broken. */
const RECIPES = {
  'new-data': { scenes: [equalText], steps: [plain] },
  persisted: { scenes: [changingVariables], steps: [plain] },
  sharing: { scenes: [twoActions, twoActions, runningCounter], steps: [sharing] },
  yielding: { scenes: [twoActions, reusedByAction], steps: [reusing] },
  properties: { scenes: [twoActions], steps: [detailed] },
  mixed: {
    scenes: [equalText, changingVariables, changingVariables, twoActions, reusedByAction],
    steps: [sharing, reusing, detailed],
  },
}

export type Family = keyof typeof RECIPES
export const FAMILIES = Object.keys(RECIPES) as Family[]

export interface Program {
  family: Family
  seed: number
  /** The module's source, without the line that defines `mesh`, `show`, `pause` and `newPath`. */
  text: string
}

const SCOPES = [
  (body: string) => `{\n${body}\n}`,
  (body: string) => `await (async () => {\n${body}\n})()`,
  (body: string) => `{\nasync function main() {\n${body}\n}\nawait main()\n}`,
  (body: string) => `for (let pass = 0; pass < 2; pass++) {\n${body}\n}`,
]
const unscoped = (body: string): string => body

export function generateProgram(family: Family, seed: number): Program {
  const draft = new Draft(`${family}/${seed}`)
  const { scenes, steps } = RECIPES[family]
  const scene = (outer: (body: string) => string): string => {
    const body = draft.pick(scenes)(draft, steps)
    return outer(`${draft.endScene()}\n${draft.pick([unscoped, unscoped, ...SCOPES])(body)}`)
  }
  const first = scene(draft.pick([unscoped, draft.pick(SCOPES)]))
  const others = draft.times(0, 1, () => scene(SCOPES[1]!))
  return { family, seed, text: [first, ...others].join('\n') }
}

export function generatePrograms(families: readonly Family[], first: number, count: number): Program[] {
  return families.flatMap(family =>
    Array.from({ length: count }, (_, at) => generateProgram(family, first + at)),
  )
}
