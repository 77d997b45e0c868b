import { expect, test } from 'vitest'
import { BIGINT } from '../../../../src/rows/types/data-type.ts'
import { plainSettings } from '../../../../src/sql/query/computed-source.ts'
import { fragmentOf } from '../../../../src/sql/planner/steps/fragment-of.ts'
import { emptyTable } from '../../../../src/sql/planner/steps/relation.ts'
import { allOf, bucketOf } from '../../../../src/sql/planner/steps/step.ts'

const columns = [{ name: 'k', type: BIGINT }]

function hashed(name, buckets) {
  const cut = { by: 'hash', hash: 'hash(k)', buckets, rowsMin: 0 }
  const filled = Array.from({ length: buckets }, (_, bucket) => bucket)
  return bucketOf({ name, columns }, { kind: 'exchange', columns, cut, filled, rows: 8, bytes: 64 }, 2)
}

const left = hashed('l', 4)
const right = hashed('r', 4)
const table = allOf({ name: 't', columns }, emptyTable(columns))
const join = { how: 'by key', what: 'l, r by k', parts: 2, sql: 'FROM l JOIN r USING (k)', columns }

function lineageOf(changes) {
  const step = { ...join, inputs: [left, right, table], ...changes }
  return fragmentOf(step, { kind: 'rows', options: {} }, plainSettings())
}

test('a join of two shuffles and a broadcast is a valid step', () => {
  expect(lineageOf({}).partitions).toBe(2)
})

test('the bucket for small outputs must be read only if the shuffle may use it', () => {
  const inputs = rowsMin => [
    {
      ...left,
      relation: { ...left.relation, filled: [0, 1, 2, 3, 4], cut: { ...left.relation.cut, rowsMin } },
    },
  ]
  expect(lineageOf({ inputs: inputs(0) }).partitions).toBe(2)
  expect(() => lineageOf({ inputs: inputs(100) })).toThrow('each bucket that has rows')
})

test.each([
  ['at least one task', { parts: 0 }],
  ['a merge is one task', { how: 'merge' }],
  ['unique names', { inputs: [left, left] }],
  ['divide an input', { inputs: [table] }],
  ['or one for each', { parts: 3 }],
  ['or one for each', { inputs: [{ ...left, where: ['true', 'true', 'true'] }] }],
  ['columns of its relation', { inputs: [{ ...left, columns: [{ name: 'other', type: BIGINT }] }] }],
  ['a file of its table', { inputs: [left, { ...table, splits: [[{ file: 0, start: 0, end: 1 }]] }] }],
  ['its range of map outputs', { inputs: [{ ...left, maps: [] }] }],
  ['reads a bucket once', { inputs: [{ ...left, buckets: left.buckets.map(own => [...own, ...own]) }] }],
  ['each bucket that has rows', { inputs: [{ ...left, buckets: [[0], [1]] }] }],
  ['the same number of buckets', { inputs: [left, hashed('r', 3)] }],
])('no job is made of a step that breaks "%s"', (claim, changes) => {
  expect(() => lineageOf(changes)).toThrow(new RegExp(`^invariant broken: .*${claim}`))
})
