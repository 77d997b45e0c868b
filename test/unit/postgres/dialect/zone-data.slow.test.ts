import { expect, test } from 'vitest'
import { openPglite } from '../../../../src/postgres/pglite/backend.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'

const DAY_SECONDS = 86_400

/** Every `stepDays` from the start of one year to that of another, in seconds since 1970. */
function range(fromYear: number, toYear: number, stepDays: number): string {
  return [Date.UTC(fromYear) / 1000, Date.UTC(toYear) / 1000, stepDays * DAY_SECONDS].join()
}

/** Releases of the data mostly change the rules of the years around them. */
const YEAR = new Date().getUTCFullYear()
const INSTANTS = [range(1900, 2050, 97), range(YEAR - 2, YEAR + 4, 1)]
  .map(bounds => `SELECT t FROM generate_series(${bounds}) AS series(t)`)
  .join(' UNION ')

/** Both engines run this. It lists the instants at which the offset of the session's zone has changed. */
const CHANGES = `
  SELECT string_agg(t || ' ' || seconds, ', ' ORDER BY t) AS changes
  FROM (
    SELECT t, seconds, lag(seconds) OVER (ORDER BY t) AS before
    FROM (SELECT t, date_part('timezone', to_timestamp(t))::int AS seconds FROM instants) offsets
  ) pairs
  WHERE seconds IS DISTINCT FROM before`

// PGlite reads the literals of a query, and DuckDB calculates with them. If this fails, wait with the upgrade until the other has followed.
test('PGlite and DuckDB have the same rules for each time zone', { timeout: 180_000 }, async () => {
  await using pglite = await openPglite('tests')
  await using duckdb = await Database.open({ signal: new AbortController().signal })
  const create = `CREATE TEMP TABLE instants AS ${INSTANTS}`
  await pglite.exec(create)
  await duckdb.rows(create)
  const { rows: zones } = await pglite.query<{ name: string }>('SELECT name FROM pg_timezone_names')
  expect(zones.length).toBeGreaterThan(500)
  for (const { name } of zones) {
    await pglite.exec(`SET TimeZone = '${name}'`)
    await duckdb.set('TimeZone', name)
    const { rows } = await pglite.query(CHANGES, [], { rowMode: 'array' })
    expect.soft(await duckdb.rows(CHANGES), name).toEqual(rows)
  }
})
