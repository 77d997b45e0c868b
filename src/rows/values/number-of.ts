import { badValue } from './bad-value.ts'

/**
 * Sums, means and histograms accept numbers, bigints, and booleans as 1 and 0. Other values are rejected, because
 * JavaScript would concatenate strings and treat null as 0.
 */

/** @param operator Named in errors. @throws TypeError */
export function numberOf(value: unknown, operator: string): number {
  switch (typeof value) {
    case 'number':
      return value
    case 'boolean':
      return Number(value)
    case 'bigint':
      return exactNumber(value, operator, 'an element')
    default:
      throw noNumber(value, operator)
  }
}

/** @param what Describes the value in the error. */
export function exactNumber(value: bigint, operator: string, what: string): number {
  const number = Number(value)
  if (Number.isSafeInteger(number)) return number
  throw badValue(
    `${operator}(): ${what} is ${value}n, and numbers beyond 2^53 are not exact: map(Number) first if rounded ones will do, ` +
      `or reduce((left, right) => left + right) to add bigints`,
  )
}

export function noNumber(value: unknown, operator: string): TypeError {
  if (value === null || value === undefined) {
    return badValue(
      `${operator}() takes numbers, and an element is ${value}: leave such elements out first, filter(value => value != null)`,
    )
  }
  const what =
    typeof value === 'string' ? `the text ${JSON.stringify(value.slice(0, 40))}` : `of type ${typeof value}`
  return badValue(
    `${operator}() takes numbers, and an element is ${what}: map it to a number first, map(Number)`,
  )
}
