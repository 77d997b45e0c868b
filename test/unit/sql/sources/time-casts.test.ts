import { parquetWriteBuffer } from 'hyparquet-writer'
import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'

/** DuckDB's own casts would change each of these values. */

const LAST_MICROSECOND = '2024-12-31 23:59:59.999999'
const LAST_NANOSECOND = `${LAST_MICROSECOND}999`
const WITH_OFFSET = '2024-01-02 03:04:05.000000001+05:30'
const IN_UTC = '2024-01-01 21:34:05.000000001'

type Files = Record<string, string | Uint8Array>

const meshOf = (files: Files) => createLocal({ files, onWarning() {} })
const csv = (...values: string[]) =>
  `k,v\n${values.map(value => `1,"${value.replaceAll('"', '""')}"\n`).join('')}`
const json = (...values: unknown[]) => values.map(v => `${JSON.stringify({ k: 1, v })}\n`).join('')

/** The type and the text of each value of `v`. */
async function read(files: Files, from: string): Promise<unknown[]> {
  await using mesh = meshOf(files)
  const rows = await mesh.sql(`select typeof(v) || ' ' || v::varchar as text from ${from}`).collect()
  return rows.map(row => row['text'])
}

describe.each([
  ['read_csv', `types = {v: 'TYPE'}`],
  ['read_csv', `auto_detect = false, header = true, columns = {k: 'INT', v: 'TYPE'}`],
  ['read_json', `schema = {v: 'TYPE'}`],
  ['read_json', `columns = {v: 'TYPE'}`],
])('%s with %s', (reader, options) => {
  const fileOf = reader === 'read_csv' ? csv : json
  const declared = (text: string, type: string) =>
    read({ '/t': fileOf(text) }, `${reader}('/t', ${options.replace('TYPE', type)})`)

  test.each([
    ['2024-01-02Z', 'DATE', '2024-01-02'],
    ['2024-01-02+02:00', 'DATE', '2024-01-02'],
    [WITH_OFFSET, 'TIMESTAMP_NS', IN_UTC],
    [LAST_NANOSECOND, 'TIMESTAMP', LAST_MICROSECOND],
    [LAST_NANOSECOND, 'TIMESTAMP_MS', '2024-12-31 23:59:59.999'],
    [LAST_NANOSECOND, 'TIMESTAMP_S', '2024-12-31 23:59:59'],
  ])('reads %s as the %s %s', async (text, type, value) => {
    expect(await declared(text, type)).toEqual([`${type} ${value}`])
  })

  test.each(['2024-01-02 10:00:00 Asia/Tokyo', '2024-01-02T10:00+02'])(
    'refuses %s as a TIMESTAMP',
    async text => {
      await expect(declared(text, 'TIMESTAMP')).rejects.toThrow('not a valid TIMESTAMP')
    },
  )
})

test('nested values keep their days and offsets', async () => {
  const type = 'STRUCT(days DATE[], byName MAP(VARCHAR, DATE), t TIMESTAMP_NS, n INTEGER)'
  const value = { days: ['2024-01-02Z', null], byName: { a: '2024-01-03Z' }, t: WITH_OFFSET, n: 1 }
  const text = `{'days': [2024-01-02, NULL], 'byName': {a=2024-01-03}, 't': '${IN_UTC}', 'n': 1}`
  const files = { '/j': json(value, null), '/c': `${csv(JSON.stringify(value))}1,\n` }
  for (const from of [`read_json('/j', schema = {v: '${type}'})`, `read_csv('/c', types = {v: '${type}'})`])
    expect(await read(files, from)).toEqual([`${type.replace('days', '"days"')} ${text}`, null])
})

test('folders keep their days and offsets, also in a filter', async () => {
  const files = { '/d/v=2024-01-02Z/a.csv': 'a,b\n1,2\n', [`/t/v=${WITH_OFFSET}/a.csv`]: 'a,b\n1,2\n' }
  const from = (path: string, type: string, value: string) =>
    `read_csv('${path}/*/*', hive_types = {v: '${type}'}) where v = '${value}'`
  expect(await read(files, from('/d', 'DATE', '2024-01-02'))).toEqual(['DATE 2024-01-02'])
  expect(await read(files, from('/t', 'TIMESTAMP_NS', IN_UTC))).toEqual([`TIMESTAMP_NS ${IN_UTC}`])
})

test.each([
  ['%n', LAST_NANOSECOND],
  ['%n%z', `${LAST_NANOSECOND}+00`],
])('a format that ends with %s keeps the day', async (ending, text) => {
  const from = `read_csv('/t', types = {v: 'TIMESTAMP'}, timestampformat = '%Y-%m-%d %H:%M:%S.${ending}')`
  expect(await read({ '/t': csv(text) }, from)).toEqual([`TIMESTAMP ${LAST_MICROSECOND}`])
})

describe('inference', () => {
  test.each([
    ['2024-01-02T03:04Z', 'TIMESTAMP WITH TIME ZONE 2024-01-02 03:04:00+00', 'VARCHAR 2024-01-02T03:04Z'],
    [
      '2024-01-02 03:04+02',
      'TIMESTAMP WITH TIME ZONE 2024-01-02 01:04:00+00',
      'TIMESTAMP 2024-01-02 01:04:00',
    ],
    ['2024-01-02 03:04 PM', 'TIMESTAMP 2024-01-02 15:04:00', 'TIMESTAMP 2024-01-02 15:04:00'],
    ['2024-01-02 03:04 EST', 'VARCHAR 2024-01-02 03:04 EST', 'VARCHAR 2024-01-02 03:04 EST'],
  ])('reads %s in CSV as %s, and in JSON as %s', async (text, value, inJson) => {
    const files = { '/t.csv': csv(text), '/t.json': json(text) }
    expect(await read(files, `'/t.csv'`)).toEqual([value])
    expect(await read(files, `'/t.json'`)).toEqual([inJson])
  })

  test('does not drop the offset of a time beyond the sample', async () => {
    const times = [...Array<string>(40_000).fill('2024-01-02 03:04:05'), '2024-01-02 03:04+02']
    await expect(read({ '/t': csv(...times) }, `read_csv('/t', sample_size = 10)`)).rejects.toThrow(
      '03:04+02',
    )
  })

  test('gives the type JSON to nested values that are always null', async () => {
    expect(await read({ '/t.json': json({ a: null, b: [null] }) }, `'/t.json'`)).toEqual([
      `STRUCT(a JSON, b JSON[]) {'a': NULL, 'b': [NULL]}`,
    ])
  })
})

describe('nanoseconds', () => {
  const yearEnds = [1_735_689_600_000_000_000n - 1n, -1n]
  const parquet = (isAdjustedToUTC: boolean) =>
    new Uint8Array(
      parquetWriteBuffer({
        columnData: [{ name: 'v', data: yearEnds }],
        schema: [
          { name: 'root', num_children: 1 },
          {
            name: 'v',
            type: 'INT64',
            repetition_type: 'OPTIONAL',
            logical_type: { type: 'TIMESTAMP', unit: 'NANOS', isAdjustedToUTC },
          },
        ],
      }),
    )

  test('of instants in Parquet are cut on request', async () => {
    expect(await read({ '/t': parquet(true) }, `read_parquet('/t', truncate_nanoseconds = true)`)).toEqual([
      `TIMESTAMP WITH TIME ZONE ${LAST_MICROSECOND}+00`,
      'TIMESTAMP WITH TIME ZONE 1969-12-31 23:59:59.999999+00',
    ])
  })

  test.each([true, false])(
    'in the file of a Delta table are cut, with isAdjustedToUTC %s',
    async isAdjusted => {
      const file = parquet(isAdjusted)
      const fields = [{ name: 'v', type: 'timestamp', nullable: true, metadata: {} }]
      const schemaString = JSON.stringify({ type: 'struct', fields })
      const actions = [
        { protocol: { minReaderVersion: 1, minWriterVersion: 2 } },
        {
          metaData: {
            id: 't',
            format: { provider: 'parquet' },
            schemaString,
            partitionColumns: [],
            configuration: {},
          },
        },
        {
          add: {
            path: 'a.parquet',
            partitionValues: {},
            size: file.length,
            modificationTime: 0,
            dataChange: true,
          },
        },
      ]
      const log = actions.map(action => `${JSON.stringify(action)}\n`).join('')
      const files = { '/t/a.parquet': file, [`/t/_delta_log/${'0'.repeat(20)}.json`]: log }
      expect(await read(files, `'/t'`)).toEqual([
        expect.stringContaining(LAST_MICROSECOND),
        expect.stringContaining('1969-12-31 23:59:59.999999'),
      ])
    },
  )

  test('stay in their day in the functions of a DataFrame', async () => {
    await using mesh = meshOf({ '/t': parquet(false) })
    const rows = await mesh.read
      .parquet('/t')
      .select(({ v }) => ({
        year: v.year(),
        day: v.cast('DATE').cast('VARCHAR'),
        month: v.truncate('month').format('%Y-%m'),
        later: v.addDays(1).format('%m-%d'),
        apart: v.diffDays(v.truncate('day')),
        digits: v.format('%n'),
      }))
      .collect()
    const same = { later: '01-01', apart: 0, digits: '999999999' }
    expect(rows).toEqual([
      { year: 2024, day: '2024-12-31', month: '2024-12', ...same },
      { year: 1969, day: '1969-12-31', month: '1969-12', ...same },
    ])
  })
})

test("a DataFrame's casts of texts keep days and offsets", async () => {
  await using mesh = meshOf({})
  const texts = {
    day: '2024-01-02Z',
    time: WITH_OFFSET,
    end: LAST_NANOSECOND,
    late: '2024-01-02 10:00:00 PM',
  }
  const row = await mesh
    .sql('select $day as day, $time as time, $end as "end", $late as late', { values: texts })
    .toDF()
    .select(({ day, time, end, late }) => ({
      day: day.tryCast('DATE').cast('VARCHAR'),
      time: time.cast('TIMESTAMP').cast('VARCHAR'),
      end: end.parseDate('%Y-%m-%d %H:%M:%S.%n').cast('VARCHAR'),
      late: late.tryCast('TIMESTAMP'),
      apart: end.diffDays(day),
    }))
    .first()
  expect(row).toEqual({
    day: '2024-01-02',
    time: IN_UTC.slice(0, 19),
    end: '2024-12-31',
    late: null,
    apart: 364,
  })
})

test.each([
  ['TIMESTAMP', `'${LAST_NANOSECOND}'::TIMESTAMP_NS`],
  ['DATE', `'${LAST_NANOSECOND}'::TIMESTAMP_NS`],
  ['TIMESTAMP', `'2024-01-02 10:00:00 PM'`],
])('a column of the type %s refuses %s', async (type, value) => {
  await using mesh = meshOf({})
  await mesh.execute(`create table t (v ${type})`)
  await expect(mesh.execute(`insert into t select ${value}`)).rejects.toThrow('does not fit')
})

test.each(['2024-01-02Z', '2024-01-02 +02'])('the parameter %s equals its day', async day => {
  await using mesh = meshOf({})
  const sql = `select d = $day as same from (values (date '2024-01-02')) t(d)`
  expect(await mesh.sql(sql, { values: { day } }).collect()).toEqual([{ same: true }])
})

test('a saved time has no offset with seconds', async () => {
  await using mesh = meshOf({})
  await mesh
    .sql(`select timestamptz '1890-01-01 00:00:00+00' as v`, { timeZone: 'Europe/Berlin' })
    .saveAsCsv('/out')
  expect(await mesh.textFile('/out').collect()).toEqual(['v', '1890-01-01 00:00:00+00'])
})
