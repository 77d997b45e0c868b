import { exactNumber, noNumber } from './number-of.ts'

/** A partial sum. Bigints are summed separately and exactly. */
export type NumberSum = number | { numbers: number; whole: bigint }

/** The slow path, for values or sums that are not plain numbers. @throws TypeError for a non-numeric value */
export function addToSum(sum: NumberSum, value: unknown): NumberSum {
  const { numbers, whole } = typeof sum === 'number' ? { numbers: sum, whole: 0n } : sum
  switch (typeof value) {
    case 'bigint':
      return { numbers, whole: whole + value }
    case 'number':
    case 'boolean':
      return withWhole(numbers + Number(value), whole)
    default:
      throw noNumber(value, 'sum')
  }
}

export function mergeSums(left: NumberSum, right: NumberSum): NumberSum {
  if (typeof right === 'number') return addToSum(left, right)
  return addToSum(addToSum(left, right.numbers), right.whole)
}

/** @throws TypeError if the bigints sum to more than a safe integer */
export function sumAsNumber(sum: NumberSum): number {
  return typeof sum === 'number' ? sum : sum.numbers + exactNumber(sum.whole, 'sum', 'the sum')
}

function withWhole(numbers: number, whole: bigint): NumberSum {
  return whole === 0n ? numbers : { numbers, whole }
}
