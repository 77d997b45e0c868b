import { sortOrder } from '../../../src/rdd/engine/sort/sort.ts'
import { compete } from './contest.ts'

export async function sorts(): Promise<void> {
  const count = 300_000
  const strings = Array.from(
    { length: count },
    (_, i) => `${((i * 2_654_435_761) % 4_294_967_296).toString(36)}-record-${i}`,
  )
  const numbers = Array.from({ length: count }, (_, i) => ((i * 2_654_435_761) % 4_294_967_296) / 7)
  await compete({
    name: 'sort order of 300,000 strings',
    targets: { 'Array.sort()': 3 },
    rounds: 5,
    contenders: [
      { name: 'radix', run: () => sortOrder(strings, true) },
      { name: 'Array.sort()', run: () => strings.toSorted() },
    ],
  })
  await compete({
    name: 'sort order of 300,000 numbers',
    targets: { 'Array.sort(a - b)': 3 },
    rounds: 5,
    contenders: [
      { name: 'radix', run: () => sortOrder(numbers, true) },
      { name: 'Array.sort(a - b)', run: () => numbers.toSorted((a, b) => a - b) },
    ],
  })
}
