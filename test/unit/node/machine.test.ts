import { expect, test } from 'vitest'
import { defaultWorkers, thisMachine } from '../../../src/node/machine.ts'

const GIB = 2 ** 30

test.each([
  { cores: 1, gib: 1, peers: 1, workers: [1] },
  { cores: 2, gib: 4, peers: 1, workers: [2] },
  { cores: 2, gib: 4, peers: 3, workers: [1, 1, 1] },
  { cores: 8, gib: 16, peers: 1, workers: [8] },
  { cores: 8, gib: 16, peers: 3, workers: [3, 3, 2] },
  { cores: 8, gib: 16, peers: 5, workers: [2, 2, 2, 1, 1] },
  { cores: 32, gib: 64, peers: 3, workers: [11, 11, 10] },
  { cores: 128, gib: 256, peers: 1, workers: [128] },
  // Little memory for so many cores.
  { cores: 8, gib: 1, peers: 1, workers: [4] },
  { cores: 128, gib: 16, peers: 3, workers: [21, 21, 21] },
  { cores: 8, gib: 0.1, peers: 1, workers: [1] },
])('$peers peers on $cores cores with $gib GiB have $workers workers', ({ cores, gib, peers, workers }) => {
  const machine = { cores, memoryBytes: gib * GIB }
  expect(workers.map((_, index) => defaultWorkers(machine, { peers, index }))).toEqual(workers)
})

test('a peer with a small memory budget has fewer workers', () => {
  const machine = { cores: 8, memoryBytes: 16 * GIB }
  const counts = [0.0625, 0.5, 1, 4].map(gib => defaultWorkers(machine, { memoryBytes: gib * GIB }))
  expect(counts).toEqual([1, 4, 8, 8])
})

test('thisMachine reports at least one core and a plausible amount of memory', () => {
  const { cores, memoryBytes } = thisMachine()
  expect(cores).toBeGreaterThanOrEqual(1)
  expect(memoryBytes).toBeGreaterThan(2 ** 26)
  expect(memoryBytes).toBeLessThan(2 ** 50)
})
