import { expect, test } from 'vitest'
import { peersOfShortQuery } from '../../../../src/sql/planner/steps/fewer-peers.ts'
import { TUNING } from '../../../../src/sql/planner/steps/tuning.ts'

const MB = 1e6
const columns = [{ name: 'k' }]

/** A Parquet table of eight files. File `n` is on the peers `n` to `n + replicas - 1`, of `peers`. */
function tableOf(bytes, { peers, replicas = 3 }) {
  const splits = Array.from({ length: 8 }, (_, file) => ({
    file,
    start: 0,
    end: bytes / 8,
    rows: bytes / 80,
    holders: Array.from({ length: replicas }, (_, at) => `p${(file + at) % peers}`),
  }))
  const scan = { files: [{ path: '/t', blocks: [] }] }
  return {
    columns,
    relation: { kind: 'stored', columns, splits, scan, columnFractions: new Map([['k', 1]]) },
  }
}

function chosen(bytes, options) {
  const { peers, workersEach = 1, overNetwork = false, passesRows = false, tuning, table } = options
  const counts = new Map(Array.from({ length: peers }, (_, at) => [`p${at}`, workersEach]))
  const parts = Math.min(peers * workersEach, Math.ceil(bytes / 2 ** 22))
  const work = { inputs: [table ?? tableOf(bytes, options)], parts, passesRows }
  return [...peersOfShortQuery(work, Object.assign(counts, { overNetwork }), { ...TUNING, ...tuning }).keys()]
}

test('a short query runs on one peer, and a longer one on all', () => {
  expect(chosen(40 * MB, { peers: 8 })).toHaveLength(1)
  expect(chosen(100 * MB, { peers: 8 })).toHaveLength(8)
})

test('a peer with more workers takes a longer query alone', () => {
  expect(chosen(200 * MB, { peers: 8, workersEach: 16 })).toHaveLength(1)
  expect(chosen(4_000 * MB, { peers: 8, workersEach: 16 })).toHaveLength(8)
})

test('the fewer peers a mesh has, the less is saved by leaving them out', () => {
  expect(chosen(20 * MB, { peers: 3 })).toHaveLength(1)
  expect(chosen(40 * MB, { peers: 3 })).toHaveLength(3)
})

test('between machines, the peers hold nearly all that the query reads', () => {
  const mesh = { peers: 8, overNetwork: true }
  const peers = chosen(40 * MB, mesh)
  expect(peers).toHaveLength(3)
  for (const { holders } of tableOf(40 * MB, mesh).relation.splits)
    expect(holders.some(peer => peers.includes(peer))).toBe(true)
  expect(chosen(40 * MB, { ...mesh, replicas: 8 })).toHaveLength(1)
  expect(chosen(40 * MB, { ...mesh, replicas: 1 })).toHaveLength(8)
})

test('a split that spans blocks is held in parts', () => {
  const table = tableOf(40 * MB, { peers: 8, replicas: 0 })
  for (const split of table.relation.splits)
    split.spans = ['p2', 'p5'].map(peer => ({ bytes: split.end / 2, holders: [peer] }))
  expect(chosen(40 * MB, { peers: 8, overNetwork: true, table }).toSorted()).toEqual(['p2', 'p5'])
})

test('different queries of a table that all peers hold go to different peers', () => {
  const sizes = Array.from({ length: 6 }, (_, at) => 20 * MB + 8 * at)
  expect(new Set(sizes.flatMap(bytes => chosen(bytes, { peers: 3 }))).size).toBe(3)
})

test('rows that are passed on count too', () => {
  expect(chosen(40 * MB, { peers: 8, passesRows: true })).toHaveLength(8)
})

test('text keeps all peers', () => {
  const table = tableOf(40 * MB, { peers: 8 })
  delete table.relation.columnFractions
  expect(chosen(40 * MB, { peers: 8, table })).toHaveLength(8)
})

test.for([{ wholeBytes: 0 }, { parts: 8 }])('so does the tuning %j', tuning => {
  expect(chosen(40 * MB, { peers: 8, tuning })).toHaveLength(8)
})
