import { expect, test } from 'vitest'
import { below, seededRandom, shuffled } from '../../../../src/base/random.ts'
import { BIGINT } from '../../../../src/rows/types/data-type.ts'
import { localInputsByRange } from '../../../../src/sql/planner/keys/local-ranges.ts'

const PEERS = Array.from({ length: 8 }, (_, at) => `p${at}`)
const column = { name: 'k', type: BIGINT }

/** A table whose row groups touch, overlap, repeat a key or leave gaps. */
function keyOf(name, groups, keys, random) {
  let holders
  const splits = Array.from({ length: groups }, (_, at) => {
    if (at % 4 === 0) holders = shuffled(random, PEERS).slice(0, 3)
    const min = Math.floor((at * keys) / groups) - below(random, 3)
    const max = Math.max(min, Math.floor(((at + 1) * keys) / groups) + 1 - below(random, 4))
    const bounds = new Map([['k', { min: BigInt(min), max: BigInt(max) }]])
    const file = Math.floor(at / 4)
    return { file, start: 100 * at, end: 100 * at + 100, blockId: `${name}${file}`, holders, bounds }
  })
  const relation = { kind: 'stored', scan: { constants: [] }, splits: shuffled(random, splits) }
  return { column, occurrence: { name, columns: [column], relation } }
}

function passes(k, where = 'true') {
  const satisfies = term => {
    const [, sign, border] = term.split(' ')
    return sign === undefined || (sign === '<' ? k < Number(border) : k >= Number(border))
  }
  return where.split(' OR ').some(range => range.replaceAll(/[()]/g, '').split(' AND ').every(satisfies))
}

/** One row for each key within the bounds of each split. */
function rowsOf(splits) {
  return splits.flatMap(({ start, bounds, where }) => {
    const { min, max } = bounds.get('k')
    const keys = Array.from({ length: Number(max) - Number(min) + 1 }, (_, at) => Number(min) + at)
    return keys.filter(k => passes(k, where)).map(k => ({ k, id: `${start} ${k}` }))
  })
}

test.for(Array.from({ length: 40 }, (_, seed) => seed))(
  'each driving row reaches one task, with all rows of the other table that have its key: seed %i',
  seed => {
    const random = seededRandom(seed)
    const keys = 30 + below(random, 300)
    const tables = shuffled(random, [
      keyOf('a', 64, keys, random),
      keyOf('b', 4 + below(random, 20), keys, random),
    ])
    const workers = Object.assign(new Map(PEERS.map(peer => [peer, 1 + (seed % 3)])), { overNetwork: true })
    const isTogether = seed % 2 === 0
    const { inputs } = localInputsByRange(tables, { parts: 8 * (1 + (seed % 3)), isTogether }, workers)
    const [driving, follower] = inputs.map(({ splits }) => splits.map(rowsOf))
    const [allDriving, allFollower] = tables.map(({ occurrence }) => rowsOf(occurrence.relation.splits))
    const ids = rows => rows.map(({ id }) => id).sort()
    expect(ids(driving.flat())).toEqual(ids(allDriving))
    const own = driving.map(rows => new Set(rows.map(({ k }) => k)))
    for (const [task, has] of own.entries())
      expect(ids(follower[task].filter(({ k }) => has.has(k)))).toEqual(
        ids(allFollower.filter(({ k }) => has.has(k))),
      )
    const repeats = own.reduce((sum, { size }) => sum + size, 0) - new Set(allDriving.map(({ k }) => k)).size
    expect(isTogether ? repeats : 0).toBe(0)
  },
)
