import { expect, test } from 'vitest'
import { joinCosts } from '../../../../src/sql/planner/steps/cost-model.ts'
import { TUNING } from '../../../../src/sql/planner/steps/tuning.ts'

/** A Parquet table on other peers, of which ten bytes are read for each row. */
function tableOf(rows) {
  const columns = [{ name: 'k' }]
  const splits = [{ file: 0, start: 0, end: 10 * rows, rows, holders: [] }]
  return { columns, relation: { kind: 'stored', columns, splits, columnFractions: new Map([['k', 1]]) } }
}

function costs(mainRows, otherRows, { peers, workersEach, overNetwork = false }) {
  const counts = new Map(Array.from({ length: peers }, (_, at) => [`p${at}`, workersEach]))
  const workers = Object.assign(counts, { overNetwork })
  return joinCosts(tableOf(mainRows), [tableOf(otherRows)], peers * workersEach, { workers, tuning: TUNING })
}

function faster(...args) {
  const { broadcast, shuffle } = costs(...args)
  return broadcast.elapsedNs < shuffle.elapsedNs ? 'broadcast' : 'shuffle'
}

test('a table is shuffled once enough tasks would each build it', () => {
  expect(faster(50e6, 5e6, { peers: 1, workersEach: 8 })).toBe('broadcast')
  expect(faster(50e6, 5e6, { peers: 1, workersEach: 128 })).toBe('shuffle')
})

test('fetched bytes have a price only between machines', () => {
  const mesh = { peers: 8, workersEach: 16 }
  expect(faster(100e6, 5e6, mesh)).toBe('shuffle')
  expect(faster(100e6, 5e6, { ...mesh, overNetwork: true })).toBe('broadcast')
})

test('between machines, a shuffle may win although it moves more bytes', () => {
  const { broadcast, shuffle } = costs(44e6, 10e6, { peers: 4, workersEach: 64, overNetwork: true })
  expect(shuffle.movedBytes).toBeGreaterThan(broadcast.movedBytes)
  expect(shuffle.elapsedNs).toBeLessThan(broadcast.elapsedNs)
})

test('a peer fetches a broadcast once, however many workers it has', () => {
  const moved = workersEach =>
    costs(50e6, 1e6, { peers: 8, workersEach, overNetwork: true }).broadcast.movedBytes
  expect(moved(16)).toBe(moved(1))
})

test('a small join is not worth the further step of a shuffle', () => {
  expect(faster(400_000, 400_000, { peers: 8, workersEach: 16 })).toBe('broadcast')
})
