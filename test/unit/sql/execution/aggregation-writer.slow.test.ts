import { expect, test, vi } from 'vitest'
import { BIGINT } from '../../../../src/rows/types/data-type.ts'
import { Database } from '../../../../src/sql/duckdb/database.ts'
import { bucketRowsOf, writeExchange } from '../../../../src/sql/execution/output/written-files.ts'
import { measurements } from '../../../support/sql/measurements.ts'

const { checked } = measurements()

test.for([5, 5_000])(
  'both writers put %i rows into the same buckets, and leave out empty ones',
  async count => {
    await using database = await Database.open({})
    const write = async (writer: { isAggregation?: true }) => {
      const cut = { by: 'hash', hash: '(id % 3)', buckets: 4, rowsMin: 10, ...writer } as const
      const columns = [{ name: 'id', type: BIGINT }]
      const { files, ...sizes } = await writeExchange(
        database,
        `range(${count}) r(id)`,
        columns,
        { cut },
        0,
        undefined,
      )
      const read = files.map(
        ({ bucket, path }) => `select ${bucket}, * from read_parquet('${path}', hive_partitioning = false)`,
      )
      return { sizes, rows: await database.rows(`${read.join(' union all ')} order by all`) }
    }
    const written = await write({ isAggregation: true })
    expect(written.rows).toHaveLength(count)
    expect(written).toEqual(await write({}))
  },
)

test('narrow rows are stored with their buckets', async () => {
  using run = vi.spyOn(Database.prototype, 'run')
  const tuning = { parts: 3, wholeBytes: 0, broadcastBytes: 0, ranges: false, reuse: false }
  await checked('select id from m except select n from m', tuning)
  expect(run.mock.calls.map(([sql]) => sql)).toContainEqual(expect.stringMatching(/^CREATE .* AS __bucket/))
})

test.for([
  { rows: 1_000, rowsMin: 10, isTuned: true, copies: 1 },
  { rows: 100_000, rowsMin: 10, isTuned: true, copies: 4 },
  { rows: 100_000, rowsMin: 0, isTuned: true, copies: 4 },
  { rows: 1_000, rowsMin: 10, isTuned: false, copies: 4 },
  { rows: 100_000, rowsMin: 0, isTuned: false, copies: 1 },
])(
  '$rows partial groups take $copies COPY statements and no count, if rowsMin is $rowsMin and tuned $isTuned',
  async each => {
    await using database = await Database.open({})
    using run = vi.spyOn(database, 'run')
    using lookUp = vi.spyOn(database, 'rows')
    const cut = { by: 'hash', hash: 'id', buckets: 4, rowsMin: each.rowsMin, isAggregation: true } as const
    const output = each.isTuned ? ({ cut, isTuned: true } as const) : { cut }
    const columns = [{ name: 'id', type: BIGINT }]
    const written = await writeExchange(database, `range(${each.rows}) r(id)`, columns, output, 0, undefined)
    expect(await bucketRowsOf(written)).toEqual([0, 1, 2, 3].map(bucket => [bucket, each.rows / 4]))
    expect(run.mock.calls.filter(([sql]) => sql.startsWith('COPY'))).toHaveLength(each.copies)
    expect(lookUp).not.toHaveBeenCalled()
  },
)
