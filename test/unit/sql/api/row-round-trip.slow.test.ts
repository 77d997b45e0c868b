import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import type { SqlValue } from '../../../../src/sql/duckdb/parameters.ts'
import { LONG, TEXT } from '../../../support/rdd/saved-values.ts'
import { hasDeltalake, python } from '../../../support/sql/deltalake.ts'
import { Duck } from '../../../support/sql/duckdb.ts'
import { runs } from '../../../support/seeds.ts'

const DAY_MS = 86_400_000
const nullable = <T>(values: fc.Arbitrary<T>) => fc.option(values, { freq: 5 })
const record = (fields: Record<string, fc.Arbitrary<unknown>>) => fc.record(fields, { noNullPrototype: true })
const INSTANT = fc.oneof(
  fc.date({ min: new Date('1800-01-01'), max: new Date('9000-01-01'), noInvalidDate: true }),
  // Clocks change in Berlin and Los Angeles.
  fc.constantFrom('2025-03-30T01:30Z', '2025-10-26T00:30Z', '2025-11-02T09:30Z').map(text => new Date(text)),
)
const decimal = (digits: number, scale: number) =>
  fc.bigInt(1n - 10n ** BigInt(digits), 10n ** BigInt(digits) - 1n).map(value => {
    const text = String(value < 0n ? -value : value).padStart(scale + 1, '0')
    return `${value < 0n ? '-' : ''}${text.slice(0, -scale)}.${text.slice(-scale)}`
  })

/** The declared type, the type that pyarrow finds, and values. */
const COLUMNS = {
  flag: ['BOOLEAN', 'bool', fc.boolean()],
  tiny: ['TINYINT', 'int8', fc.integer({ min: -128, max: 127 })],
  small: ['SMALLINT', 'int16', fc.integer({ min: -32_768, max: 32_767 })],
  int: ['INTEGER', 'int32', fc.integer()],
  long: ['BIGINT', 'int64', LONG],
  single: ['FLOAT', 'float', fc.float()],
  double: ['DOUBLE', 'double', fc.double()],
  price: ['DECIMAL(9,2)', 'decimal128(9, 2)', decimal(9, 2)],
  total: ['DECIMAL(18,4)', 'decimal128(18, 4)', decimal(18, 4)],
  wide: ['DECIMAL(38,10)', 'decimal128(38, 10)', decimal(38, 10)],
  text: ['VARCHAR', 'string', TEXT],
  bytes: ['BLOB', 'binary', fc.uint8Array({ maxLength: 4 })],
  day: [
    'DATE',
    'date32[day]',
    fc.integer({ min: -60_000, max: 99_999 }).map(days => new Date(days * DAY_MS)),
  ],
  date: ['TIMESTAMP', expect.stringMatching(/^timestamp\[[mu]s, tz=UTC\]$/), INSTANT],
  instant: ['TIMESTAMPTZ', 'timestamp[us, tz=UTC]', INSTANT],
  clock: ['TIMESTAMP_NTZ', 'timestamp[us]', INSTANT],
  matrix: [
    'INTEGER[][]',
    'list<element: list<element: int32>>',
    fc.array(nullable(fc.array(nullable(fc.integer()), { maxLength: 2 })), { maxLength: 2 }),
  ],
  point: [
    'STRUCT(seen TIMESTAMPTZ, tags VARCHAR[])',
    'struct<seen: timestamp[us, tz=UTC], tags: list<element: string>>',
    record({ seen: nullable(INSTANT), tags: nullable(fc.array(nullable(TEXT), { maxLength: 2 })) }),
  ],
  counts: [
    'MAP(INTEGER, BIGINT)',
    expect.stringMatching(/^map<int32, int64/),
    fc.dictionary(fc.nat(9).map(String), nullable(LONG), { maxKeys: 3, noNullPrototype: true }),
  ],
} as const

const JUDGE = `
import sys, json, glob, struct, datetime as dt, decimal, pyarrow as pa, pyarrow.parquet as pq
def plain(v):
    if isinstance(v, dt.datetime): return v.replace(tzinfo=None).isoformat(timespec='milliseconds') + 'Z'
    if isinstance(v, dt.date): return v.isoformat() + 'T00:00:00.000Z'
    if isinstance(v, decimal.Decimal): return format(v, 'f')
    if isinstance(v, bytes): return v.hex()
    if isinstance(v, dict): return {k: plain(x) for k, x in v.items()}
    if isinstance(v, list): return [plain(x) for x in v]
    if isinstance(v, float): return 'NaN' if v != v else struct.pack('>d', v).hex()
    return v if v is None or isinstance(v, (bool, str)) else str(v)
table = pa.concat_tables(pq.read_table(path) for path in sorted(glob.glob(sys.argv[1])))
rows = table.sort_by('id').to_pylist(maps_as_pydicts='strict')
print(json.dumps({'types': [str(f.type) for f in table.schema], 'rows': plain(rows)}))
`

/** Formats a value as the Python script does. */
function plain(value: unknown, column = ''): unknown {
  if (value instanceof Date) return value.toISOString()
  if (value instanceof Uint8Array) return Buffer.from(value).toString('hex')
  if (Array.isArray(value)) return value.map(item => plain(item))
  if (typeof value === 'object' && value !== null)
    return Object.fromEntries(Object.entries(value).map(([name, field]) => [name, plain(field, name)]))
  if (typeof value === 'number' && ['single', 'double'].includes(column))
    return Number.isNaN(value) ? 'NaN' : Buffer.from(Float64Array.of(value).buffer).swap64().toString('hex')
  return typeof value === 'number' || typeof value === 'bigint' ? String(value) : value
}

const ZONES = ['UTC', 'Europe/Berlin', 'America/Los_Angeles']
const entries = Object.entries(COLUMNS)
const types = { id: 'INTEGER', ...Object.fromEntries(entries.map(([name, [type]]) => [name, type])) } as const

async function sampleRows(
  seed: number,
  count: number,
): Promise<({ id: number } & Record<string, unknown>)[]> {
  const row = record(
    Object.fromEntries(entries.map(([name, [, , values]]) => [name, nullable<unknown>(values)])),
  )
  return (await fc.sample(row, { seed, numRuns: count })).map((values, id) => ({ id, ...values }))
}

test.each(ZONES)(
  'every type survives a round trip through RDD, table, SQL, RDD and Parquet in %s',
  async timeZone => {
    const rows = await sampleRows(timeZone.length, runs(100, 3_000))
    const warnings: string[] = []
    await using mesh = createLocal({ onWarning: warning => warnings.push(warning) })
    await mesh
      .parallelize(rows, 3)
      .map(each => each)
      .saveAsTable('t', { types })
    const read = mesh.sql<{ id: number }>('from t order by id', { timeZone, decimals: 'string' })
    expect(await read.collect()).toEqual(rows)
    await read.filter(() => true).saveAsParquet('/out')
    const saved = await mesh.parquet<{ id: number }>('/out', { decimals: 'string' }).collect()
    expect(saved).toEqual(rows)
    expect(warnings).toEqual([])
    if (!hasDeltalake) return
    await using duck = await Duck.open()
    expect(JSON.parse(await python(JUDGE, await duck.take(mesh, '/out', '.parquet')))).toEqual({
      types: ['int32', ...entries.map(([, [, arrow]]) => arrow)],
      rows: plain(rows),
    })
  },
)

test.each(ZONES.slice(1))(
  'every type survives INSERT and MERGE from objects with shuffled keys in %s',
  async timeZone => {
    const rows = await sampleRows(timeZone.length, runs(60, 2_000))
    const keys = Object.keys(types)
    const orders = await fc.sample(fc.shuffledSubarray(keys, { minLength: keys.length }), {
      seed: 1,
      numRuns: rows.length,
    })
    const shuffled = (part: typeof rows) =>
      mesh.parallelize(
        part.map(row => {
          // A Date is an instant, so the wall-clock time is given as text.
          const clock = row['clock'] instanceof Date ? row['clock'].toISOString().slice(0, -1) : null
          return Object.fromEntries(orders[row.id]!.map(key => [key, key === 'clock' ? clock : row[key]]))
        }),
        2,
      )
    const warnings: string[] = []
    await using mesh = createLocal({ onWarning: warning => warnings.push(warning) })
    await mesh.parallelize(await sampleRows(1, 20)).saveAsTable('t', { types })
    await mesh.execute(
      `insert into t from last;
     merge into t using first using (id) when matched then update set * when not matched then insert *`,
      { timeZone, tables: { first: shuffled(rows.slice(0, 40)), last: shuffled(rows.slice(40)) } },
    )
    expect(await mesh.sql('from t order by id', { timeZone, decimals: 'string' }).collect()).toEqual(rows)
    expect(warnings).toEqual([])
  },
)

test.each(ZONES.slice(1))(
  'every type that a parameter can have is stored and found again in %s',
  async timeZone => {
    // A Date is an instant, and so no wall-clock time. Objects cannot be parameters.
    const names = ['id', ...Object.keys(COLUMNS).filter(name => !['clock', 'point', 'counts'].includes(name))]
    const rows = await sampleRows(timeZone.length, runs(6, 60))
    await using mesh = createLocal()
    await mesh
      .parallelize(rows)
      .filter(() => false)
      .saveAsTable('t', { columns: types })
    const values = rows.flatMap(row => names.map(name => row[name] as SqlValue))
    const tuples = rows.map(() => `(${names.map(() => '?').join()})`)
    await mesh.execute(`insert into t (${names.join()}) values ${tuples.join()}`, { timeZone, values })
    const stored = await mesh
      .sql(`select ${names.join()} from t order by id`, { timeZone, decimals: 'string' })
      .collect()
    expect(stored.flatMap(Object.values)).toEqual(values)
    const scalars = names.filter(name => name !== 'matrix')
    const wanted = scalars.map(name => rows.find(row => row[name] !== null)![name] as SqlValue)
    const counts = scalars.map(
      (name, at) => `bool_or(${name} = $${2 * at + 1} and ${name} in $${2 * at + 2}) as ${name}`,
    )
    const found = await mesh
      .sql(`select ${counts.join()} from t`, { timeZone, values: wanted.flatMap(value => [value, [value]]) })
      .first()
    expect(found).toEqual(Object.fromEntries(scalars.map(name => [name, true])))
  },
)

test('times as strings keep their microseconds', async () => {
  await using mesh = createLocal()
  const query = `select timestamp '1969-12-31 23:59:59.999999' a, timestamptz '2025-10-26 00:30:00.000001Z' b`
  const options = { dates: 'string', timeZone: 'Asia/Kolkata' } as const
  await mesh
    .sql(query, options)
    .filter(() => true)
    .saveAsTable('t')
  expect(await mesh.table('t', options).collect()).toEqual(await mesh.sql(query, options).collect())
})

test.each(['SNAPPY', 'ZSTD', 'GZIP', 'UNCOMPRESSED'] as const)(
  'Parquet pages, dictionaries and statistics are written correctly with %s',
  async codec => {
    await using mesh = createLocal()
    await using duck = await Duck.open()
    const rows = mesh.range(0, 9_000, 1, 1).map(n => ({
      few: n % 3 === 0 ? null : `é${n % 300}`,
      long: [`${Math.sin(n)}`.repeat(n % 17), null],
      zero: n % 2 === 0 ? 0 : -0,
      odd: n === 77 ? NaN : n,
      flag: n % 5 === 0,
      fee: String(4_000 - n),
    }))
    await rows.saveAsParquet('/out', { codec, nested: true, types: { fee: 'DECIMAL(20,0)' } })
    const files = await duck.take(mesh, '/out', '.parquet')
    const all = (await rows.collect()).map(each => ({ ...each, fee: Number(each.fee) }))
    expect(await duck.query(`from '${files}'`)).toEqual(all)
    expect(await mesh.parquet('/out').collect()).toEqual(all)
    const chunks = await duck.query(
      `select stats_min_value a, stats_max_value b, dictionary_page_offset is not null c from parquet_metadata('${files}')`,
    )
    expect(chunks.map(Object.values).toSpliced(1, 1)).toEqual([
      ['é1', 'é98', true],
      ['-0.0', '0.0', true],
      [null, null, false],
      ['false', 'true', false],
      ['-4999', '4000', false],
    ])
  },
)
