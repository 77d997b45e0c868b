import type { IntegerUse } from '../../closure/analysis/integer-uses.ts'
import { ANY, isIndex, type Key } from '../../closure/analysis/need.ts'
import type { DataType } from '../../rows/types/data-type.ts'

/** Words the two mistakes with bigints that JavaScript does not report, for RDDs and udfs. */

/** A column, or a part of one, whose values are all bigints or all numbers. */
export interface NumericPart {
  name: string
  isBigint: boolean
  /** The program has passed `integers: 'bigint'`. */
  isChosen: boolean
}

/** Whether the values at a path inside this type are bigints. Undefined unless they are bigints or numbers. */
export function isBigintAt(type: DataType | undefined, [key, ...rest]: readonly Key[]): boolean | undefined {
  if (type?.kind === 'list')
    return key !== undefined && isIndex(key) ? isBigintAt(type.item, rest) : undefined
  if (type?.kind === 'struct') return isBigintAt(type.fields.find(({ name }) => name === key)?.type, rest)
  if (key !== undefined) return undefined
  if (type?.kind === 'integer') return type.bits > 32
  return type?.kind === 'bignum' ? true : type?.kind === 'float' ? false : undefined
}

export function pathText(path: readonly Key[]): string {
  return path.map((key, at) => (key === ANY ? '[]' : `${at === 0 ? '' : '.'}${String(key)}`)).join('')
}

/**
 * Completes "the function …". Undefined unless the operands have the types that make the expression a mistake.
 * @param receiver What takes the option `integers`.
 */
export function mistakeOf(
  { kind, constant }: IntegerUse,
  bigints: readonly (NumericPart | undefined)[],
  numbers: readonly (NumericPart | undefined)[],
  receiver: string,
): string | undefined {
  if (bigints.length === 0 || bigints.some(part => part?.isBigint !== true)) return undefined
  if (numbers.some(part => part?.isBigint !== false)) return undefined
  const names = [...new Set(bigints.map(part => part?.name))].join(' and ')
  const remedy = `pass { integers: 'number' } to ${receiver} or to connect()`
  if (kind === 'comparison') {
    const other = constant === undefined ? `the numbers of ${numbers[0]?.name}` : `the number ${constant}`
    const literal = constant === undefined ? 'convert one with Number()' : `write ${constant}n`
    return `compares the bigints of ${names} with ${other}, but a bigint is never equal to a number: ${remedy}, or ${literal}`
  }
  if (bigints.some(part => part?.isChosen)) return undefined
  return `divides the bigints of ${names}, which drops the fraction: ${remedy}. If you want a whole quotient, pass { integers: 'bigint' }`
}
