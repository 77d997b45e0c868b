import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

test.each([
  ['insert into t from s', 'Europe/Berlin', 1],
  ['merge into t using s using (id) when matched then update set *', 'Europe/Berlin', 1],
  ['insert into t select id, ts::timestamp from s', 'Europe/Berlin', 0],
  ['insert into t from s', 'UTC', 0],
])('%s in %s warns %i times that Dates become local times', async (sql, timeZone, count) => {
  const warnings: string[] = []
  await using mesh = createLocal({ onWarning: warning => warnings.push(warning) })
  await mesh.execute(`create table t as select 1 as id, timestamp '2026-01-01 10:00' as ts`)
  const s = mesh.parallelize([{ id: 1, ts: new Date('2026-01-01T10:00:00Z') }])
  await mesh.execute(sql, { tables: { s }, timeZone })
  expect(warnings).toEqual(Array(count).fill(expect.stringContaining('"ts" of /tables/t is a wall-clock')))
})
