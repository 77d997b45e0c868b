import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { afterAll, beforeEach, describe, expect, test, vi } from 'vitest'
import type { RDD } from '../../../../src/rdd/dataset/rdd.ts'
import { CopyCheck } from '../../../../src/rdd/engine/calls/copy-check.ts'
import { ROW_USES } from '../../../../src/rdd/plan/graph/calls.ts'
import { createLocal } from '../../../../src/sql/api/local-datasets.ts'
import { callsIn } from '../../../support/rdd/counted-calls.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

const ROWS = 4
const folder = await tempFolder('copies')
const warnings: string[] = []
const local = createLocal({ onWarning: text => warnings.push(text) })
let file: string

beforeEach(({ task }) => {
  warnings.length = 0
  file = join(folder.path, task.id)
})
afterAll(async () => {
  await local.close()
  await folder[Symbol.asyncDispose]()
})

/** By default each partition has one row. An index needs no second pass over a single partition. */
function called<Row extends object>(make: (id: number) => Row, partitions = ROWS): RDD<Row> {
  const path = file
  return local.range(0, ROWS, 1, partitions).mapAsync(async id => (appendFileSync(path, '.'), make(id)))
}

function readTwice<Row extends object>(rows: RDD<Row>, read: (row: Row) => unknown): Promise<unknown[]> {
  return rows
    .zipWithIndex()
    .map(([row]) => [read(row)])
    .collect()
}

function eachRow(result: unknown): unknown[] {
  return Array.from({ length: ROWS }, () => [result])
}

/** A kind of row, and a function that must find the same in its copy. */
function kind<Row extends object>(name: string, make: (id: number) => Row, read: (row: Row) => unknown) {
  return { name, expected: eachRow(read(make(1))), run: () => readTwice(called(make), read) }
}

function twice<Part>(part: Part): { a: Part; b: Part } {
  return { a: part, b: part }
}

function withHidden<Value extends object>(value: Value): Value {
  return Object.defineProperty(value, 'note', { value: 'hidden' })
}

function chain(length: number, link: (next: object) => object): object {
  let first = {}
  for (let count = 0; count < length; count++) first = link(first)
  return first
}

function lengthOf(first: object): number {
  let length = 0
  for (let at = first; 'a' in at; at = Object(at.a)) length++
  return length
}

const isSame = ({ a, b }: { a: unknown; b: unknown }): boolean => a === b
const noteOf = (value: object): unknown => [Reflect.get(value, 'note'), Object.keys(value).includes('note')]

describe('a stored copy keeps, with one call for each row,', () => {
  test.each([
    kind('shared objects', () => twice({ score: 1 }), isSame),
    kind('shared empty arrays', () => twice([]), isSame),
    kind('shared maps', () => twice(new Map([[1, 2]])), isSame),
    kind('distinct equal objects', () => ({ a: { n: 1 }, b: { n: 1 } }), isSame),
    kind(
      'an element of a long list',
      () => {
        const labels = Array.from({ length: 300 }, (_, score) => ({ score }))
        return { labels, best: labels[299]! }
      },
      ({ labels, best }) => labels.indexOf(best),
    ),
    kind(
      'keys and members',
      () => {
        const key = { at: new Date(0) }
        return { key, map: new Map([[key, 1]]), set: new Set([key]) }
      },
      ({ key, map, set }) => [map.get(key), set.has(key)],
    ),
    kind(
      'a cycle that is entered twice',
      () => {
        const ring: unknown[] = []
        ring.push(ring)
        return twice(ring)
      },
      ({ a, b }) => [a === b, a[0] === a],
    ),
    kind('sharing on each of 100 levels', () => chain(100, twice), lengthOf),
    kind('1,000 levels', () => chain(1_000, a => ({ a })), lengthOf),
    kind('no prototype', () => Object.groupBy([1], String), Object.getPrototypeOf),
    kind('objects of another realm', () => Object(runInNewContext('({ a: [new Date(0)] })')), JSON.stringify),
    kind('holes', () => Object.assign([], { 2: 1, 100_000: 2 }), Object.keys),
    kind(
      'special numbers',
      () => [-0, Number.NaN, 2n ** 70n],
      numbers => numbers,
    ),
    kind(
      'a match',
      () => /(?<x>b)/.exec('ab')!,
      match => [match.index, match.groups?.['x']],
    ),
    ...Object.entries({
      object: () => ({}),
      array: () => [1],
      map: () => new Map(),
      date: () => new Date(0),
      'typed array': () => new Float32Array(2),
      'regular expression': () => /a/g,
    }).flatMap(([name, make]: [string, () => object]) => [
      kind(`a further property of a(n) ${name}`, () => Object.assign(make(), { note: 'shown' }), noteOf),
      kind(`a non-enumerable property of a(n) ${name}`, () => withHidden(make()), noteOf),
    ]),
    kind(
      'an error',
      () => ({ error: Object.assign(new TypeError('no', { cause: 7 }), { name: 'Refusal', stack: 'here' }) }),
      ({ error }) => [
        error instanceof TypeError,
        String(error),
        error.stack,
        error.cause,
        Object.keys(error),
      ],
    ),
    kind(
      'buffers of one pool',
      () => [Buffer.from('a'), Buffer.from('b')],
      buffers => buffers.join(),
    ),
  ])('$name', async ({ run, expected }) => {
    expect(await run()).toEqual(expected)
    expect([callsIn(file), warnings]).toEqual([ROWS, []])
  })

  test('the order of rows of both encodings, also if the function reuses its object', async () => {
    const rows = local.range(0, 2, 1, 2).flatMapAsync(function* () {
      const row = { id: 0, ...twice({}) }
      for (; row.id < 3_000; row.id++) yield Object.assign(row, { b: row.id % 3 === 0 ? row.a : {} })
    })
    const right = rows
      .zipWithIndex()
      .filter(([row, at]) => row.id === at % 3_000 && isSame(row) === (at % 3 === 0))
    expect([await right.count(), warnings]).toEqual([6_000, []])
  })
})

describe('rows are computed again, with a warning, if they have', () => {
  class Scores extends Array<number> {}
  const overlapping = () => {
    const bytes = new Uint8Array(4)
    return { bytes, tail: bytes.subarray(2) }
  }

  test.each([
    kind('inherited fields', () => Object.create({ note: 'en' }), noteOf),
    kind(
      'a proxy',
      () => ({ a: new Proxy({}, { get: () => 'any' }) }),
      ({ a }) => noteOf(a),
    ),
    kind(
      'a getter',
      () => ({
        n: 1,
        get double() {
          return 2 * this.n
        },
      }),
      row => Object.assign(row, { n: 5 }).double,
    ),
    kind(
      'a getter in a long list',
      () => Object.defineProperty(Array(300).fill(0), 7, { get: () => 1 }),
      list => 'get' in Object.getOwnPropertyDescriptor(list, 7)!,
    ),
    kind(
      'a symbol key',
      () => ({ [Symbol.for('origin')]: 1 }),
      row => Reflect.get(row, Symbol.for('origin')),
    ),
    kind(
      'a frozen object',
      () => [Object.freeze({})],
      ([part]) => Object.isFrozen(part),
    ),
    kind('a shared date', () => twice(new Date(0)), isSame),
    kind('overlapping views', overlapping, ({ bytes, tail }) => (bytes.fill(9), tail[0])),
    kind(
      'a subclass of Array',
      () => new Scores(),
      row => row.constructor.name,
    ),
    kind(
      'an AggregateError',
      () => new AggregateError([]),
      row => row instanceof AggregateError,
    ),
    kind(
      'a lastIndex',
      () => Object.assign(/a/g, { lastIndex: 1 }),
      row => row.lastIndex,
    ),
    kind('100,000 levels', () => chain(100_000, a => ({ a })), lengthOf),
  ])('$name', async ({ run, expected }) => {
    expect(await run()).toEqual(expected)
    expect(warnings).toEqual([expect.stringMatching(/mapAsync\(\) at .* are repeated.*cannot be stored/)])
  })

  test('inherited fields that a save reads', async () => {
    const rows = called(id => Object.assign(Object.create({ language: 'en' }), { id }))
    await rows.union(rows).saveAsCsv('/twice', { columns: ['id', 'language'] })
    await rows.saveAsCsv('/once', { columns: ['id', 'language'] })
    const once = await local.textFile('/once').distinct().collect()
    expect(new Set(await local.textFile('/twice').collect())).toEqual(new Set(once))
  })
})

describe('an object that a row shares', () => {
  const LABELS = [{ name: 'spam' }, { name: 'ham' }]
  const labelled = (partitions?: number) => called(() => ({ label: LABELS[1]! }), partitions)
  const ofOneDocument = (copy = <T>(part: T): T => part) =>
    called(id => ({ id }), 2).flatMapAsync(async document => [[copy(document)], [copy(document)]])
  const documentsIn = (rows: RDD<object[]>) =>
    rows
      .zipWithIndex()
      .glom()
      .map(pairs => new Set(pairs.map(([[document]]) => document)).size)
      .collect()

  test('with a captured value stays that value', async () => {
    expect(await readTwice(labelled(), row => LABELS.indexOf(row.label))).toEqual(eachRow(1))
    expect(warnings).toEqual([expect.stringContaining('copy it with structuredClone()')])
  })

  test('with a broadcast stays its part', async () => {
    const labels = local.broadcast(LABELS)
    const rows = called(() => labels.value[1]!)
    expect(await readTwice(rows, row => labels.value.indexOf(row))).toEqual(eachRow(1))
  })

  test('with another row stays one object', async () => {
    expect(await documentsIn(ofOneDocument())).toEqual([2, 2])
    expect(warnings).toEqual([expect.stringContaining('copy it with structuredClone()')])
  })

  test('costs no further call once it is copied', async () => {
    expect(await documentsIn(ofOneDocument(part => structuredClone(part)))).toEqual([4, 4])
    expect([callsIn(file), warnings]).toEqual([ROWS, []])
  })

  test('costs no further call if the later functions get single rows, and capture no object', async () => {
    const names = labelled(2)
      .zipWithIndex()
      .map(([row]) => row.label.name)
    expect(await names.collect()).toEqual(Array(ROWS).fill('ham'))
    expect([callsIn(file), warnings]).toEqual([ROWS, []])
  })
})

test('rows that no function reads before a shuffle are stored even if they are frozen', async () => {
  const groups = called(id => Object.freeze({ id, ...twice(new Date(0)) }))
    .zipWithIndex()
    .repartition(2)
    .map(([row]) => row.id)
  expect([await groups.sum(), callsIn(file), warnings]).toEqual([6, ROWS, []])
})

test.each(ROW_USES)('the check for %s runs no getter, and no trap of a proxy', use => {
  const get = vi.fn<() => undefined>()
  const costly = { get, enumerable: true }
  const proxy = new Proxy({}, { get, getPrototypeOf: () => (get(), null), ownKeys: () => (get(), []) })
  const holders = [{}, [1], Array(300).fill(0), new Float32Array(300), new Map(), new Error('no')]
  const rows = [
    ...holders.map(holder => Object.defineProperty(holder, 'costly', costly)),
    Object.defineProperty(Array(300).fill(0), 7, costly),
    [proxy],
    Object.create(proxy),
  ]
  for (const row of rows) new CopyCheck(use).obstacleIn(row)
  expect(get).not.toHaveBeenCalled()
})
