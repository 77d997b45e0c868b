import { expect, it } from 'vitest'
import { decodeRows, encodeRows } from '../../../src/rows/index.ts'

const ROWS = 25_000
/** Several batches per round, because thread CPU time has only millisecond resolution. */
const BATCHES = 20
/** V8's last tier of optimisation takes over after some rounds. */
const WARM_UP_ROUNDS = 8
const ROUNDS = 12

/** The least CPU time of the thread in a round: what else runs on the machine does not count. */
function decodingUs(makeRow: (i: number) => unknown): number {
  const bytes = encodeRows(Array.from({ length: ROWS }, (_, i) => makeRow(i + 0.5)))
  let leastUs = Infinity
  for (let round = 0; round < ROUNDS; round++) {
    const before = process.threadCpuUsage()
    for (let i = 0; i < BATCHES; i++) decodeRows(bytes)
    const { user, system } = process.threadCpuUsage(before)
    if (round >= WARM_UP_ROUNDS) leastUs = Math.min(leastUs, user + system)
  }
  return leastUs
}

it('decodes objects in less than four times the CPU time of arrays, once fully optimised', () => {
  const arrays = decodingUs(i => [i, i])
  // With computed names it took ten times as long.
  expect(decodingUs(i => ({ a: i, b: i }))).toBeLessThan(4 * arrays)
})
