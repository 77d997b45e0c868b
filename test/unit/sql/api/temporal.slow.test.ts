import { describe, expect, test } from 'vitest'
import { lit, udf, type RDD } from '../../../../src/index.ts'
import { useLocalTable } from '../../../support/sql/local-table.ts'

const { Duration, Instant, PlainDate, PlainDateTime, PlainTime, PlainYearMonth, ZonedDateTime } = Temporal
const { mesh, rows, warnings } = useLocalTable()

const day = PlainDate.from('2025-06-01')
const ROW = {
  day: day.withCalendar('hebrew'),
  wall: PlainDateTime.from('2025-06-01T23:30:00.000001'),
  instant: Instant.from('2025-06-01T23:30:00.000001Z'),
  zoned: ZonedDateTime.from('2025-06-01T23:30[Europe/Berlin]'),
  month: PlainYearMonth.from('2025-06'),
  span: Duration.from('PT90M'),
}
const TEXTS = Object.fromEntries(Object.entries(ROW).map(([name, value]) => [name, value.toJSON()]))
const TYPED = [
  ['DATE', '2025-06-01'],
  ['TIMESTAMP', '2025-06-01 23:30:00.000001'],
  ['TIMESTAMP WITH TIME ZONE', '2025-06-02 08:30:00.000001+09'],
  ['TIMESTAMP WITH TIME ZONE', '2025-06-02 06:30:00+09'],
  ['VARCHAR', '2025-06'],
  ['VARCHAR', 'PT90M'],
]
const TYPES_AND_TEXTS = Object.keys(ROW)
  .map(name => `[typeof("${name}"), "${name}"::text]`)
  .join()
const TOKYO = { timeZone: 'Asia/Tokyo' }

/** Rows that are sampled, and rows that a function computes, take different ways into a file. */
describe.each<[string, (all: object[]) => RDD<object>]>([
  ['sampled', all => mesh.parallelize(all, all.length)],
  ['computed', all => mesh.parallelize(all, all.length).map(row => ({ ...row }))],
])('%s rows', (_, rdd) => {
  test('become dates and timestamps in queries, files and tables', async () => {
    await rdd([ROW]).saveAsParquet('/p')
    await rdd([ROW]).saveAsTable('t')
    for (const source of ['r', `read_parquet('/p')`, 't'])
      expect(
        await rows(`select ${TYPES_AND_TEXTS} from ${source}`, { ...TOKYO, tables: { r: rdd([ROW]) } }),
      ).toEqual([TYPED])
    expect(warnings).toEqual([])
    expect(await mesh.parquet('/p', { dates: 'date' }).first()).toMatchObject({
      day: new Date('2025-06-01'),
      zoned: new Date('2025-06-01T21:30Z'),
    })
  })

  test('keep far years and nested values', async () => {
    const days = [new PlainDate(-1, 12, 31), new PlainDate(12_345, 1, 2)]
    await rdd([{ days, stay: { from: days[1]!.toPlainDateTime('10:00') } }]).saveAsTable('t', {
      nested: true,
    })
    expect(await rows('from t')).toEqual([
      [[new Date('-000001-12-31'), new Date('+012345-01-02')], { from: new Date('+012345-01-02T10:00Z') }],
    ])
  })

  test('are rounded down to microseconds, with a warning unless the type is declared', async () => {
    const at = new Instant(-1n)
    await rdd([{ at }]).saveAsTable('declared', { types: { at: 'TIMESTAMPTZ' } })
    expect(warnings).toEqual([])
    await rdd([{ at: new Date(0) }, { at }]).saveAsTable('t')
    expect(warnings).toEqual([expect.stringContaining('"at" has Temporal values with nanoseconds')])
    expect(await rows('select epoch_us(t.at) from (from t union all from declared) t order by 1')).toEqual([
      [-1],
      [-1],
      [0],
    ])
    await expect(rdd([{ at }]).saveAsParquet('/p', { types: { at: 'TIMESTAMP' } })).rejects.toThrow(
      /the Temporal.Instant 1969-12-31T23:59:59.999999999Z.*at: 'TIMESTAMPTZ'/,
    )
  })

  test('are text beside text or another Temporal type, and fit beside a Date', async () => {
    const all = [
      { a: day, b: day, c: day },
      { a: 'never', b: ROW.wall, c: new Date(0) },
    ]
    expect(await rows('from r', { tables: { r: rdd(all) } })).toEqual([
      ['2025-06-01', '2025-06-01', new Date('2025-06-01')],
      ['never', TEXTS['wall'], new Date(0)],
    ])
  })

  test('keep their day beside a Date, and an instant is no day', async () => {
    const daysOf = (other: Date) =>
      rows('select day(v)::int from r', {
        timeZone: 'America/New_York',
        tables: { r: rdd([{ v: day }, { v: other }]) },
      })
    expect(await daysOf(new Date('2025-06-09'))).toEqual([[1], [9]])
    await expect(daysOf(new Date('2025-06-09T12:00Z'))).rejects.toThrow(/DATE/)
    const v = Temporal.ZonedDateTime.from('2024-06-01T20:00[America/New_York]')
    await expect(rdd([{ v }]).saveAsTable('t', { types: { v: 'DATE' } })).rejects.toThrow(/DATE/)
  })

  test('stay text in the text columns of a table', async () => {
    const now = { ...ROW, instant: new Instant(1n) }
    const texts = { ...TEXTS, instant: now.instant.toJSON() }
    await rdd([texts]).saveAsTable('t')
    await rdd([now]).saveAsTable('t', { mode: 'append', mergeSchema: true })
    await rdd([now]).toDF().saveAsTable('t', { mode: 'append' })
    await mesh.execute('insert into t from r', { tables: { r: rdd([now]) } })
    const merge = 'merge into t using r on t.instant = r.instant when matched then update set *'
    await mesh.execute(merge, { tables: { r: rdd([now]) } })
    expect(await mesh.sql('from t').collect()).toEqual([texts, texts, texts, texts])
    expect(warnings).toEqual([])
    await rdd([now]).saveAsTable('t', { mode: 'overwrite' })
    expect(await mesh.sql('from t').collect()).toEqual([texts])
  })

  test('stay text in the text columns of Parquet files, also nested', async () => {
    const options = { mode: 'append', nested: true } as const
    const texts = { ...TEXTS, inner: [TEXTS] }
    await rdd([texts]).saveAsParquet('/p', options)
    await rdd([{ ...ROW, inner: [ROW] }]).saveAsParquet('/p', options)
    await rdd([{ ...ROW, inner: [ROW] }])
      .toDF()
      .saveAsParquet('/p', { mode: 'append' })
    expect(await mesh.parquet('/p').collect()).toEqual([texts, texts, texts])
  })

  test('give their type to a column that had only nulls', async () => {
    await rdd([{ id: 1, day: null }]).saveAsTable('t')
    await rdd([{ id: 2, day }]).saveAsTable('t', { mode: 'append', mergeSchema: true })
    expect(await rows('select day from t where id = 2')).toEqual([[new Date('2025-06-01')]])
  })

  test('join the Dates of a table or of Parquet files', async () => {
    for (const at of [new Date(1), new Instant(2_001_000n)]) {
      await rdd([{ at }]).saveAsTable('t', { mode: 'append' })
      await rdd([{ at }]).saveAsParquet('/p', { mode: 'append' })
    }
    for (const source of ['t', `read_parquet('/p')`])
      expect(await rows(`select epoch_us(s.at) from ${source} s order by 1`, TOKYO)).toEqual([
        [1_000],
        [2_001],
      ])
  })

  test('keep their ISO text in CSV and JSON, and name folders like Dates', async () => {
    await rdd([ROW]).saveAsCsv('/c', { header: true })
    await rdd([ROW]).saveAsJsonLines('/j')
    expect([await mesh.csv('/c', { header: true }).first(), await mesh.jsonLines('/j').first()]).toEqual([
      TEXTS,
      TEXTS,
    ])
    await rdd([{ ...ROW, n: 1 }]).saveAsParquet('/p', { partitionBy: Object.keys(ROW) })
    expect(await mesh.parquet('/p', { folderColumns: true }).first()).toEqual({
      ...TEXTS,
      n: 1,
      day: '2025-06-01',
      wall: '2025-06-01 23:30:00.000001',
      instant: '2025-06-01 23:30:00.000001',
      zoned: '2025-06-01 21:30:00',
    })
  })
})

test('nanoseconds beyond the sample are warned of too', async () => {
  const all = Array.from({ length: 20_000 }, (_, n) => ({ at: new Instant(n < 19_999 ? 0n : 1n) }))
  await mesh.parallelize(all, 1).saveAsParquet('/p')
  expect(warnings).toEqual([expect.stringContaining('nanoseconds')])
})

describe('parameters', () => {
  test('have the type of their value in every zone', async () => {
    const values = { ...ROW, time: PlainTime.from('09:30:00.5'), span: Duration.from('-P1Y2M1W1DT90M') }
    const items = Object.keys(values).map(name => `[typeof($${name}), $${name}::text]`)
    expect(await rows(`select ${items.join()}`, { ...TOKYO, values })).toEqual([
      [...TYPED.slice(0, -1), ['INTERVAL', '-1 year -2 months -8 days -01:30:00'], ['TIME', '09:30:00.5']],
    ])
    expect(warnings).toEqual([])
  })

  test('reach to the first and the last day', async () => {
    const values = [new PlainDate(-271_821, 4, 19), new PlainDate(275_760, 9, 13).toPlainDateTime('23:59')]
    expect(await rows('select $1::text, $2::text', { values })).toEqual([
      ['271822-04-19 (BC)', '275760-09-13 23:59:00'],
    ])
  })

  test('find the row that was saved from the same value', async () => {
    const at = Instant.from('2025-06-01T10:00:00.123456789Z')
    await mesh.execute('create table t as select $at as ts, $day as day', { values: { at, day } })
    expect(warnings).toContainEqual(expect.stringContaining('rounded down to microseconds'))
    const values = [at, [day, day.add({ days: 1 })], [new Date(0), at]]
    expect(
      await rows('select count(*) from t where ts = $1 and day in $2 and ts in $3', { ...TOKYO, values }),
    ).toEqual([[1]])
  })

  test('a PlainDate equals the Date of its day, and an Instant is never a day', async () => {
    const tables = { r: mesh.parallelize([{ day: new Date('2025-06-01') }]) }
    const options = { timeZone: 'America/New_York', tables }
    const values = [day, Instant.from('2025-06-01T00:00Z')]
    expect(
      await rows(`select day = $1, day >= $1, day <= $1, $2::date::text, $2 = date '2025-06-01' from r`, {
        ...options,
        values,
      }),
    ).toEqual([[true, true, true, '2025-05-31', false]])
  })

  test('are refused where no type holds them', async () => {
    await expect(rows('select $1', { values: [[day, ROW.wall]] })).rejects.toThrow('an array of one of these')
    await expect(rows('select $1', { values: [Duration.from({ years: 2 ** 31 })] })).rejects.toThrow(
      'too long for an INTERVAL',
    )
  })
})

test('DataFrames take them as constants and udfs return them', async () => {
  const frame = mesh.parallelize([{ day }, { day: day.add({ days: 3 }) }]).toDF()
  const next = udf('DATE', (date: Date) =>
    date.toTemporalInstant().toZonedDateTimeISO('UTC').toPlainDate().add({ months: 1 }),
  )
  const selected = frame
    .where(e => e.day.gt(Temporal.PlainDate.from('2025-06-02')).and(e.day.isIn([day, day.add({ days: 3 })])))
    .select(e => ({
      days: e.day.diffDays(day),
      next: next(e.day),
      since: lit(day),
      year: lit(ROW.wall).year(),
    }))
  const found: { days: number; next: Date | null; since: Date }[] = await selected.collect()
  expect(found).toEqual([
    { days: 3, next: new Date('2025-07-04'), since: new Date('2025-06-01'), year: 2025 },
  ])
})

describe('newRows', () => {
  async function enrich(source: object[], key: string): Promise<number> {
    let count = 0
    for await (const batch of mesh.newRows(mesh.parallelize(source), { missingIn: 't', key })) {
      count += await batch.rows.count()
      await batch.rows
        .map(row => ({ ...row, at: Temporal.Instant.from('2025-06-01T10:00Z') }))
        .saveAsTable('t', { mode: 'append' })
    }
    return count
  }

  test('takes them as keys', async () => {
    expect(await enrich([{ day }], 'day')).toBe(1)
    expect(await enrich([{ day }, { day: day.add({ days: 1 }) }], 'day')).toBe(1)
    expect(await rows('select typeof(day), count(*) from t group by all')).toEqual([['DATE', 2]])
    await expect(enrich([{ day: ROW.instant }], 'day')).rejects.toThrow(`call round('millisecond')`)
  })

  test('keeps a text column of results', async () => {
    await mesh.parallelize([{ id: 1, at: 'earlier' }]).saveAsTable('t')
    await enrich([{ id: 1 }, { id: 2 }], 'id')
    expect(await rows('select t.at from t order by id')).toEqual([['earlier'], ['2025-06-01T10:00:00Z']])
  })
})
