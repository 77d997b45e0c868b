import { expect, test, vi } from 'vitest'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import type { SqlValue } from '../../../../src/sql/duckdb/parameters.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { tokensOf } from '../../../../src/sql/parser/text/tokens.ts'

/** An INSERT after a WITH always runs its VALUES as written, so it is the oracle. */
const AS_WRITTEN = 'WITH unused AS (SELECT 1) '
const ROWS = 20

/** A string is SQL, and an array holds the value of a parameter. */
type Item = string | [SqlValue]

const DAY = new Date('2026-01-02')
const COLUMNS: Record<string, Item[]> = {
  integers: ['1', '-7', '007', 'NULL', 'DEFAULT', '-0'],
  bigints: ['1', '2147483648', '-9007199254740993', '9223372036854775807'],
  least: ['-2147483648', '1'],
  decimals: ['0.5', '-12.125', '007.50', 'NULL'],
  'decimals and integers': ['0.1', '3', '-0.0', '123456789012'],
  'whole decimals': ['1.0', '2.00'],
  'long decimals': ['0.1234567890123456789', '123456789.987654321'],
  'too long decimals': [`0.${'1'.repeat(30)}`, '123456789012.5'],
  texts: ["'a'", "'it''s'", "''", 'NULL', "'é\n😀'", "'\\n'"],
  'numbers as texts': ["'1'", "'007'"],
  'days as texts': ["'2026-01-02'", "'1999-12-31'", 'NULL'],
  booleans: ['true', 'FALSE', 'NULL'],
  nulls: ['NULL', [null]],
  mixed: ['1', "'2'"],
  'bound integers': [[1], [2 ** 40], [null], '5', [3n]],
  'bound doubles': [[0.1], [2], [-0], [1e300], '4'],
  'bound doubles and decimals': [[0.1], '0.3'],
  'bound texts': [['a\0b'], ['007'], "'c'"],
  'bound days': [[DAY], [null]],
  'bound instants': [[DAY], [new Date('2026-01-02T23:30:00Z')]],
  'bound bytes': [[Uint8Array.of(1, 2)], [null]],
}
const TYPES =
  'INTEGER BIGINT DOUBLE FLOAT DECIMAL(20,3) VARCHAR BOOLEAN DATE TIMESTAMP TIMESTAMPTZ BLOB'.split(' ')

/** The rows, types and warnings of a table after an INSERT, or its error. */
async function outcomeOf(
  prefix: string,
  type: string,
  items: readonly Item[],
  timeZone: string,
): Promise<unknown> {
  const warnings: string[] = []
  await using mesh = createLocal({ onWarning: text => warnings.push(text) })
  const cycled = Array.from({ length: ROWS }, (_, at) => items[at % items.length]!)
  const rows = cycled.map((item, at) => `(${at}, ${typeof item === 'string' ? item : '?'})`)
  const values = cycled.flatMap(item => (typeof item === 'string' ? [] : item))
  await mesh.execute(`CREATE TABLE t (id INTEGER, x ${type})`)
  try {
    await mesh.execute(`${prefix}INSERT INTO t VALUES ${rows.join()}`, { values, timeZone })
  } catch (error) {
    return String(error)
  }
  return { rows: await mesh.sql('SELECT id, x::VARCHAR AS x, typeof(x) AS type FROM t').collect(), warnings }
}

test.each(Object.keys(COLUMNS))(
  'many %s are stored or refused as VALUES as written are',
  async name => {
    for (const type of TYPES) {
      const timeZone = /days|instants/.test(name) ? 'America/New_York' : 'UTC'
      const [listed, written] = [
        await outcomeOf('', type, COLUMNS[name]!, timeZone),
        await outcomeOf(AS_WRITTEN, type, COLUMNS[name]!, timeZone),
      ]
      expect.soft(listed, `into ${type}`).toEqual(written)
    }
  },
  120_000,
)

test('DuckDB gets as many tokens for 2,000 rows as for 200, in a script too', async () => {
  await using mesh = createLocal()
  await mesh.execute('CREATE TABLE t (id BIGINT, name VARCHAR, x DOUBLE, d DATE, unused INTEGER)')
  using described = vi.spyOn(Database.prototype, 'rows')
  using deferred = vi.spyOn(Database.prototype, 'runLater')
  const tokensFor = async (length: number): Promise<number> => {
    const rows = Array.from({ length }, (_, at) => `(?, 'name ${at}', ${at}.5, '2026-01-02', NULL)`)
    const values = Array.from({ length }, (_, at) => at)
    described.mockClear()
    deferred.mockClear()
    await mesh.execute(`INSERT INTO t VALUES ${rows.join()}; SELECT 1`, { values })
    const texts = [...described.mock.calls, ...deferred.mock.calls].map(([sql]) => sql)
    return tokensOf(texts.join(' ').replaceAll("'", ' ')).length
  }
  const few = await tokensFor(200)
  expect(await tokensFor(2_000)).toBeLessThan(2 * few)
  expect(await mesh.sql('SELECT count(*)::INTEGER AS n, sum(x) AS x FROM t').collect()).toEqual([
    { n: 2_200, x: 2_020_000 },
  ])
}, 60_000)
