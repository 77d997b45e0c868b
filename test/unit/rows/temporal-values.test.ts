import { expect, test } from 'vitest'
import { decodeThrown, encodeThrown } from '../../../src/base/values/thrown-value.ts'
import { refreshVariable } from '../../../src/closure/worker/refresh-variable.ts'
import { createLocal } from '../../../src/index.ts'
import { copyRow, decodeRows, encodeRows } from '../../../src/rows/index.ts'
import { hashKey } from '../../../src/rows/values/hashing.ts'
import { keyEquals } from '../../../src/rows/values/key-equality.ts'
import { compareValues } from '../../../src/rows/values/ordering.ts'
import { wideHash } from '../../../src/rows/values/wide-hash.ts'
import { ASCENDING, contentOf } from '../../support/temporal-values.ts'

const { Duration, PlainDate, ZonedDateTime } = Temporal
const mesh = createLocal()
const day = PlainDate.from('2025-01-02')

test('the row codec keeps all types at any depth', () => {
  const shapes = [
    ASCENDING,
    ASCENDING.map((at, id) => ({ id, at })),
    ASCENDING.map(at => [new Map([[at, new Set([at])]]), at]),
  ]
  for (const rows of shapes) {
    expect(contentOf(decodeRows(encodeRows<unknown>(rows)))).toEqual(contentOf(rows))
    expect(contentOf(copyRow(rows))).toEqual(contentOf(rows))
  }
})

test('only batches with such values get the version that 0.8.0 refuses', () => {
  const versions = [{ at: new Date(0) }, Object.create(null), { day }].map(row => encodeRows([row])[2])
  expect(versions).toEqual([2, 3, 4])
})

test('a damaged value is a bad message', () => {
  const bytes = Buffer.from(encodeRows([day]))
  for (const damaged of ['22025-13-02', '92025-01-02', '02025-01-02']) {
    const copy = Buffer.from(bytes)
    copy.write(damaged, bytes.indexOf('22025-01-02'))
    expect(() => decodeRows(copy)).toThrow(expect.objectContaining({ code: 'BAD_MESSAGE' }))
  }
})

test('an object that only has the tag of a type is no such value', () => {
  class Polyfill {
    text = '2025-01-02'
    get [Symbol.toStringTag]() {
      return 'Temporal.PlainDate'
    }
  }
  expect(decodeRows(encodeRows([new Polyfill()]))).toEqual([{ text: '2025-01-02' }])
})

test('an instance of a subclass keeps its value, whatever it prints', () => {
  class Year extends PlainDate {
    override toString = () => String(this.year)
    override toJSON = () => String(this.year)
  }
  expect(keyEquals(new Year(2025, 1, 2), day)).toBe(true)
})

test('values sort by type and time, between dates and arrays, and are equal only to themselves', () => {
  const all = ['text', new Date(0), ...ASCENDING, [], null]
  const copies = decodeRows(encodeRows(all))
  for (const [i, left] of all.entries())
    for (const [j, right] of copies.entries())
      expect([i, j, Math.sign(compareValues(left, right)), keyEquals(left, right)]).toEqual([
        i,
        j,
        Math.sign(i - j),
        i === j,
      ])
})

test.each([
  [ZonedDateTime.from('2025-01-02[Asia/Calcutta]'), ZonedDateTime.from('2025-01-02[Asia/Kolkata]')],
  [ZonedDateTime.from('2025-01-02[Etc/UTC]'), ZonedDateTime.from('2025-01-02[UTC]')],
  [Duration.from('PT1H'), Duration.from('PT60M')],
  [Duration.from('P1W'), Duration.from('PT168H')],
])('%s and %s are one key', (left, right) => {
  expect(keyEquals([left], [right])).toBe(true)
  expect(compareValues(left, right)).toBe(0)
  expect(hashKey(left)).toBe(hashKey(right))
  expect(wideHash(left)).toEqual(wideHash(right))
})

test('operators group, join, sort and count them', async () => {
  const values = mesh.parallelize([...ASCENDING.toReversed(), ...ASCENDING], 5)
  const counts = values.map(value => [value, 1] as const).reduceByKey((a, b) => a + b, 3)
  const expected = contentOf(ASCENDING.map(value => [value, 2]))
  expect(contentOf(await counts.sortByKey().collect())).toEqual(expected)
  expect(await counts.join(counts).count()).toBe(ASCENDING.length)
  expect(contentOf(await values.distinct().top(2))).toEqual(contentOf(ASCENDING.toReversed().slice(0, 2)))
  const days = mesh.range(3_000).map(n => day.add({ days: (n * 7) % 3_000 }))
  const sorted = await days.sortBy(each => each).collect()
  expect(sorted.map(each => each.since(day).days)).toEqual([...sorted.keys()])
  const bounds = [day, day.add({ days: 10 }), day.add({ days: 30 })]
  expect((await days.histogram(bounds))[1]).toEqual([10, 21])
  await expect(mesh.parallelize<Date | Temporal.PlainDate>([new Date()]).histogram(bounds)).rejects.toThrow(
    'where others are of type Temporal.PlainDate',
  )
})

test('functions capture values, classes and their functions', async () => {
  const { Now } = Temporal
  // oxlint-disable-next-line typescript/unbound-method -- It is static.
  const { compare } = Temporal.PlainDate
  const values = ASCENDING
  const shared = mesh.broadcast(new Map([['all', values]]))
  const task = () => [
    values,
    shared.value.get('all'),
    compare(day, '2026-01-01'),
    Now.instant() instanceof Temporal.Instant,
  ]
  expect(contentOf(await mesh.range(1).map(task).first())).toEqual(contentOf([values, values, -1, true]))
})

test('a thrown value keeps them', () => {
  expect(contentOf(decodeThrown(encodeThrown({ day }, 1_000, String)))).toEqual(contentOf({ day }))
})

test("a module's variable on a worker gets the program's value", () => {
  const settings = { limits: new Map([['from', day]]), same: day }
  const variables = { start: day, settings }
  const later = day.add({ days: 1 })
  expect(refreshVariable(variables, 'start', true, PlainDate.from(day))).toBe(false)
  expect(refreshVariable(variables, 'start', true, later)).toBe(true)
  const changed = { limits: new Map([['from', later]]), same: day }
  expect(refreshVariable(variables, 'settings', true, changed)).toBe(true)
  expect(contentOf(variables)).toEqual(contentOf({ start: later, settings: changed }))
})
