import { expect, test } from 'vitest'
import { INTEGER } from '../../../../src/rows/types/data-type.ts'
import { parseSqlType } from '../../../../src/rows/types/duckdb-types.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { withFormerBuckets } from '../../../../src/sql/upgrade/former-buckets.ts'
import { runAsFormer } from './as-former.ts'

const INTERVALS = `(values (1, interval '-1 second'), (2, interval '1 day -1 second'),
  (3, interval '-45 days -50 hours'), (4, interval '3 days'), (5, null)) t(i, v)`

test('intervals get the hashes and the normal form that DuckDB 1.5.6 gives them', async () => {
  await using mesh = createLocal()
  using _former = runAsFormer()
  const rows = await mesh
    .sql(
      `select 'é', hash(v), hash(hash(v, 7)), hash(7, v), normalized_interval(v)::text from ${INTERVALS} order by i`,
    )
    .collect()
  expect(rows.map(row => Object.values(row).slice(1))).toEqual([
    [6272328152187088534n, 604171685940657781n, 10328456131937186481n, '-00:00:01'],
    [1617488639356030534n, 14779636047202154453n, 14857300682113995361n, '1 day -00:00:01'],
    [13728189792114441269n, 15139704820167573300n, 7411120654910939154n, '-1 month -17 days -02:00:00'],
    [8131803788478518982n, 14071363554691137076n, 12142898046088841953n, '3 days'],
    [13787848793156543929n, 10864811197504548115n, 7423482999200414110n, null],
  ])
})

test("a shuffle's writers and the filters of its readers use those hashes", async () => {
  await using database = await Database.open({})
  const columns = [
    { name: 'i', type: INTEGER },
    { name: 'v', type: parseSqlType('INTERVAL') },
  ]
  const hash = 'hash(hash(v, 7))'
  const source = { kind: 'exchange', parent: 0, buckets: [[0]] }
  const { inputs, output } = await withFormerBuckets(
    {
      sql: 'FROM t',
      columns,
      inputs: [{ name: 't', columns, source, where: [`${hash} % 1000 = 781`] }],
      output: { kind: 'exchange', cut: { by: 'hash', hash } },
    },
    database,
  )
  const sql = `SELECT i, ${output.cut.hash} FROM ${INTERVALS} WHERE ${inputs[0].where[0]}`
  expect(await database.rows(sql)).toEqual([[1, 604171685940657781n]])
})

test.for([`'12:00:00+01'::timetz`, `'101'::bit`, `1::variant`, `[interval '-1 day']`])(
  'a hash of %s is refused, until the query is planned again',
  async value => {
    await using mesh = createLocal()
    const hashed = mesh.sql(`select hash(v) from (select ${value} as v)`)
    {
      using _former = runAsFormer()
      await expect(hashed.collect()).rejects.toMatchObject({
        code: 'PACKAGE_MISSING',
        message: expect.stringContaining('upgrade Shoal in your program'),
      })
    }
    expect(await hashed.collect()).toHaveLength(1)
  },
)
