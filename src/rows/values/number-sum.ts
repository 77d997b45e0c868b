import { exactNumber, noNumber } from './number-of.ts'

/** A sum on its way: a number as long as only numbers were added; bigints are added up exactly beside them. */
export type NumberSum = number | { numbers: number; whole: bigint }

/** Adds what is no number to a sum, or anything to one with bigints in it. @throws TypeError for what cannot be added */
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

/** @throws TypeError where the bigints come to more than numbers hold */
export function sumAsNumber(sum: NumberSum): number {
  return typeof sum === 'number' ? sum : sum.numbers + exactNumber(sum.whole, 'sum', 'the sum')
}

function withWhole(numbers: number, whole: bigint): NumberSum {
  return whole === 0n ? numbers : { numbers, whole }
}
