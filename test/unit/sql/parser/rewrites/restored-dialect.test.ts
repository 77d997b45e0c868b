import { expect, test } from 'vitest'
import { Database } from '../../../../../src/sql/duckdb/database.ts'
import { avoidFaults } from '../../../../../src/sql/parser/faults/avoid-faults.ts'

/** A task also gets SQL that this release has not planned. `test/fixtures/sql-dialect` covers the SQL that it has. */

test.each([
  ['SELECT TRY(ln(x)) FROM (VALUES (0)) t(x)', null],
  ['SELECT "TRY(sqrt(x))" FROM (SELECT TRY(sqrt(x)) FROM (VALUES (-1)) t(x))', null],
  [`SELECT concat_ws('-', 'a', x) FROM (VALUES ([1, 2])) t(x)`, 'a-[1, 2]'],
  [`SELECT NULL AT TIME ZONE 'UTC'`, null],
  ['SELECT r FROM range(1) AS r', { range: 0n }],
  ['SELECT row_number() OVER (ORDER BY random())', 1n],
  ['SELECT (SELECT x + 1), x AS x FROM (VALUES (1)) t(x) GROUP BY x', 2],
  [`SELECT epoch_ms(TIMESTAMP '1970-01-01 00:00:00.0019')`, 1n],
  [`SELECT typeof(main.timezone('UTC', TIMESTAMP_NS '2024-01-01'))`, 'TIMESTAMP WITH TIME ZONE'],
])('a task keeps the result of %s', async (sql, value) => {
  await using database = await Database.open({})
  const safe = await avoidFaults(sql, database)
  expect((await database.rows(safe))[0]![0]).toEqual(value)
  expect(await avoidFaults(safe, database)).toBe(safe)
})
