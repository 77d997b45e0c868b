import { afterAll, beforeAll, expect, test } from 'vitest'
import { createLocal } from '../../../../../src/index.ts'

const mesh = createLocal()
afterAll(() => mesh[Symbol.asyncDispose]())
beforeAll(() =>
  mesh.execute(`copy (select unnest(['10:00:00', '11:00:00', '11:00:00.000000001', '11:00:00.000000002']) as clock,
    ('2026-01-22 ' || clock)::timestamp_ns as ts) to '/times.parquet'`),
)

const TEN = new Date('2026-01-22T10:00Z')

test.for([
  ['ts > $1', TEN, 'UTC', 3],
  ['$1 < ts', TEN, 'Europe/Berlin', 2],
  ['ts <= $1', TEN.toTemporalInstant().add({ hours: 1, nanoseconds: 1 }), 'UTC', 3],
  ['ts < $1', TEN.toTemporalInstant().add({ nanoseconds: 1 }), 'Europe/Berlin', 2],
  ['ts between $1 and $1 + interval 1 hour', TEN, 'UTC', 2],
  ['ts > $1 and ts < now() + interval 100 years', TEN, 'UTC', 3],
] as const)('nanoseconds are ordered with an instant: %s', async ([condition, value, timeZone, count]) => {
  const query = mesh.sql(`from '/times.parquet' where ${condition}`, { values: [value], timeZone })
  expect(await query.count()).toBe(count)
})

test('so they are in a DataFrame', async () => {
  const later = mesh.read.parquet('/times.parquet').where(e => e.ts.gt(TEN))
  expect(await later.count()).toBe(3)
})
