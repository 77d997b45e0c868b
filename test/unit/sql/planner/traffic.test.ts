import { expect, test } from 'vitest'
import { below, seededRandom, shuffled } from '../../../../src/base/random.ts'
import { splitAcross } from '../../../../src/sql/sources/files/file-inspection.ts'
import { bytesOfSplits, type InputSplit } from '../../../../src/sql/planner/steps/relation.ts'
import { assignToReplicas } from '../../../../src/sql/planner/steps/replica-assignment.ts'
import { assignSplits } from '../../../../src/sql/planner/steps/scan-assignment.ts'
import { heldBytes } from '../../../../src/sql/planner/steps/locality.ts'
import { firstAffordable, parallelismLevels } from '../../../../src/sql/planner/steps/traffic.ts'

const PEERS = Array.from({ length: 9 }, (_, at) => `p${at}`)
const meshOf = (workersEach: number) =>
  Object.assign(new Map(PEERS.map(peer => [peer, workersEach])), { overNetwork: true })
const SEEDS = Array.from({ length: 50 }, (_, seed) => seed)

/** The row groups of a file of ten blocks of 6 MB, each on three random peers. */
function rowGroups(seed: number, groupBytes: number): InputSplit[] {
  const random = seededRandom(seed)
  const blocks = Array.from({ length: 10 }, (_, at) => ({
    file: 0,
    start: at * 6e6,
    end: (at + 1) * 6e6,
    blockId: `${at}`,
    holders: shuffled(random, PEERS).slice(0, 3),
  }))
  return Array.from({ length: Math.floor(60e6 / groupBytes) }, (_, at) => {
    const [start, end] = [at * groupBytes, (at + 1) * groupBytes]
    const touched = blocks.filter(block => block.start < end && block.end > start)
    return splitAcross(touched, start, end)
  })
}

test('a row group that spans blocks is read by a peer that holds the most of it', () => {
  for (const seed of SEEDS) {
    const groups = rowGroups(seed, 3.5e6)
    const { splits, peers } = assignSplits(groups, 9, meshOf(1), false)
    expect(splits.flat().sort((a, b) => a.start - b.start)).toEqual(groups)
    for (const [task, own] of splits.entries())
      for (const held of own.map(split => heldBytes([split])))
        expect(held.get(peers[task]!)).toBe(Math.max(...held.values()))
  }
})

test.for([1, 4])('the tasks of a scan are local and even, with %i workers on each peer', workersEach => {
  for (const seed of SEEDS.slice(0, 10)) {
    const random = seededRandom(seed)
    const groups = Array.from({ length: 40 }, (_, file) => {
      const holders = shuffled(random, PEERS).slice(0, 3)
      return Array.from({ length: 10 + below(random, 30) }, (_group, at) => ({
        file,
        start: at * 1e6,
        end: (at + 1) * 1e6,
        blockId: `${file}`,
        holders,
      }))
    }).flat()
    const { splits, peers } = assignSplits(groups, 9 * workersEach, meshOf(workersEach), false)
    expect(splits).toHaveLength(9 * workersEach)
    expect(splits.every((own, task) => own.every(({ holders }) => holders.includes(peers[task]!)))).toBe(true)
    expect(Math.max(...splits.map(bytesOfSplits))).toBeLessThan((1.1 * bytesOfSplits(groups)) / splits.length)
  }
})

test.for(SEEDS.slice(0, 10))(
  'a shuffle that reads from all replicas writes each bucket of each split once: seed %i',
  seed => {
    const random = seededRandom(seed)
    const groups = rowGroups(seed, 1e6 + below(random, 7e6))
    const readers = Array.from({ length: 1 + below(random, 18) }, (_, task) => PEERS[task % 9]!)
    const { splits, peers } = assignToReplicas(groups, { hash: 'h', buckets: 32 }, readers, meshOf(2), 1)!
    const written = splits.flatMap((own, at) =>
      own.flatMap(({ start, holders, where }) => {
        const tasks =
          where === undefined ? [...readers.keys()] : /\((.*)\)/.exec(where)![1]!.split(',').map(Number)
        for (const task of tasks) if (holders.includes(readers[task]!)) expect(peers[at]).toBe(readers[task])
        return tasks.map(task => `${start} ${task}`)
      }),
    )
    expect(written.sort()).toEqual(
      groups.flatMap(({ start }) => readers.map((_, task) => `${start} ${task}`)).sort(),
    )
  },
)

test('a shuffle from three replicas on nine peers moves 2/3 of the data instead of 8/9', () => {
  const groups = rowGroups(1, 3e6)
  const { movedBytes } = assignToReplicas(groups, { hash: 'h', buckets: 9 }, PEERS, meshOf(1), 1)!
  expect(movedBytes / bytesOfSplits(groups)).toBeCloseTo(2 / 3)
})

test('a join uses fewer workers only to meet its budget or save much traffic, with a floor set by its size', () => {
  const chosen = (budget: number) =>
    firstAffordable(
      [200, 105, 100].map(movedBytes => ({ movedBytes })),
      budget,
    ).movedBytes
  expect([200, 150, 100, 0].map(chosen)).toEqual([200, 105, 100, 105])
  expect(parallelismLevels(meshOf(1), 1e6).at(-1)).toEqual({ peers: 1, workersEach: 1 })
  expect(parallelismLevels(meshOf(1), 2 ** 31).at(-1)).toEqual({ peers: 4, workersEach: 1 })
  expect(parallelismLevels(meshOf(4), 2 ** 40)).toEqual([{ peers: 9, workersEach: 4 }])
})

/** Three peers that hold everything, and five that hold nothing. */
function withComputeOnly(workersEach: number, computeOnly = PEERS.slice(3, 8)) {
  const counts = new Map(PEERS.slice(0, 8).map(peer => [peer, workersEach]))
  return Object.assign(counts, { overNetwork: true, computeOnly: new Set(computeOnly) })
}

const ON_THREE = rowGroups(1, 5e5).map(({ file, start, end, blockId }) => ({
  file,
  start,
  end,
  blockId,
  holders: PEERS.slice(0, 3),
}))

test.for([1, 4])(
  'peers that store nothing get a share of a scan that allows for their remote reads, with %i workers each',
  workersEach => {
    // Other replicas make the planner assign the splits one by one.
    const uneven = ON_THREE.map((split, at) => ({ ...split, holders: split.holders.toSpliced(at % 3, 1) }))
    for (const groups of [ON_THREE, uneven]) {
      const { splits, peers } = assignSplits(groups, 8 * workersEach, withComputeOnly(workersEach), false)
      expect(splits.flat().sort((a, b) => a.start - b.start)).toEqual(groups)
      const shares = PEERS.slice(0, 8).map(peer => splits.filter((_, task) => peers[task] === peer))
      for (const own of shares) expect(own).toHaveLength(workersEach)
      const bytes = shares.map(own => bytesOfSplits(own.flat()))
      expect(Math.min(...bytes.slice(3))).toBeGreaterThan((0.5 * 60e6) / 8)
      expect(Math.max(...bytes.slice(3))).toBeLessThan(Math.min(...bytes.slice(0, 3)))
    }
  },
)

test('a scan stays on the holders if they have a worker for each task, or if the others store data too', () => {
  const holders = new Set(PEERS.slice(0, 3))
  expect(new Set(assignSplits(ON_THREE, 3, withComputeOnly(1), false).peers)).toEqual(holders)
  expect(new Set(assignSplits(ON_THREE, 8, withComputeOnly(1, []), false).peers)).toEqual(holders)
})
