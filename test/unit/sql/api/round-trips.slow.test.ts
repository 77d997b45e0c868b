import { readFileSync } from 'node:fs'
import { inspect, isDeepStrictEqual } from 'node:util'
import { afterAll, expect, test } from 'vitest'
import { createLocal, lit, udf, type DataFrame, type UntypedRow } from '../../../../src/index.ts'
import { Dice } from '../../../support/sql/dice.ts'

/**
 * A value means the same on every path. Rows with a column of each kind are written by each writer to each store, and
 * read by each reader, in and outside UTC. They must come back unchanged, except as `DIFFERENCES` says.
 */

const SEED = Number(process.env['SHOAL_PROGRAM_SEED'] ?? 1)
const WRITER_ZONES = ['UTC', 'America/New_York']
const READER_ZONES = ['UTC', 'Europe/Berlin']

const dice = new Dice(SEED)
const day = () => new Date(Date.UTC(dice.between(1960, 2035), 0, dice.between(1, 365)))
/** Shortly before midnight UTC, so that it is on the next day in Berlin. */
const time = () => new Date(day().getTime() - dice.between(1, 30_000) * 100)
const text = () => dice.shuffled(['a', 'é', '"', ',', '/', '=', '%', '\\', "'", '\n', '😀']).join('')

/** Each kind of value, with its SQL type. */
const KINDS = {
  whole: { type: 'DOUBLE', make: () => dice.between(-3_000, 3_000) },
  fraction: { type: 'DOUBLE', make: () => (dice.between(-99, 99) + 0.5) / dice.one(1, 1e7) },
  money: { type: 'DECIMAL(9,2)', make: () => (dice.between(0, 9_999) * 10 + 9) / 100 },
  long: { type: 'BIGINT', make: () => 2n ** 60n + BigInt(dice.between(1, 99)) },
  flag: { type: 'BOOLEAN', make: () => dice.chance(0.5) },
  text: { type: 'VARCHAR', make: text },
  code: { type: 'VARCHAR', make: () => `00${dice.between(1, 9)}` },
  empty: { type: 'VARCHAR', make: () => '' },
  instant: { type: 'TIMESTAMPTZ', make: time },
  wallClock: { type: 'TIMESTAMP_NTZ', make: time },
  day: { type: 'DATE', make: day },
  bytes: { type: 'BLOB', make: () => Uint8Array.of(dice.between(0, 31), dice.between(128, 255)) },
  list: { type: 'VARCHAR[]', make: () => dice.several(1, 3, text) },
  struct: { type: 'STRUCT(n DOUBLE, s VARCHAR)', make: () => ({ n: dice.between(0, 9) + 0.5, s: text() }) },
  instants: { type: 'TIMESTAMPTZ[]', make: () => [time()] },
} as const
/** The types that no value shows. Writers infer the others. */
const DECLARED = { money: KINDS.money.type, wallClock: KINDS.wallClock.type, day: KINDS.day.type }
const ALL = Object.keys(KINDS)
const NESTED = ['list', 'struct', 'instants']
const TIMES = ['instant', 'wallClock', 'day', 'instants']
const FOLDER_KINDS = ALL.filter(kind => kind !== 'bytes' && !NESTED.includes(kind))

type Row = UntypedRow
type Value = Row[string]

/** The last row has only nulls. */
const ROWS: Row[] = ['a', 'b', 'c', 'nulls'].map(id => ({
  id,
  ...Object.fromEntries(
    Object.entries(KINDS).map(([kind, { make }]) => [kind, id === 'nulls' ? null : make()]),
  ),
}))

type Format = 'table' | 'parquet' | 'csv' | 'json'

/** The way of one value. */
interface Trip {
  kind: string
  writer: 'RDD' | 'DataFrame' | 'SQL'
  writerZone: string
  store: Format | 'folder' | 'table partition'
  reader: 'RDD' | 'DataFrame' | 'DataFrame with schema' | 'SQL'
  readerZone: string
}

interface Difference {
  /** Its row in the manual. */
  cells: [value: string, where: string, comesBackAs: string]
  explains(trip: Trip, written: Value, read: Value): boolean
}

const isUntyped = ({ store }: Trip) => ['csv', 'json', 'folder'].includes(store)

const DIFFERENCES: Difference[] = [
  {
    cells: [
      'a whole number',
      'CSV, JSON, folders',
      'a bigint, if a query infers the type of a column without `.0` or fractions',
    ],
    explains: (trip, written, read) =>
      isUntyped(trip) &&
      ['DataFrame', 'SQL'].includes(trip.reader) &&
      Number.isInteger(written) &&
      read === BigInt(written),
  },
  {
    cells: [
      'a number or boolean',
      'CSV, folders',
      'its text in an RDD; from folders also in a query, except for integers of up to 18 digits',
    ],
    explains: ({ store, reader }, written, read) =>
      (store === 'folder' || (store === 'csv' && reader === 'RDD')) &&
      typeof written !== 'object' &&
      read === String(written),
  },
  {
    cells: ["`''`, `null`", 'CSV', "`null`, but `''` in an RDD"],
    explains: ({ store, reader }, written, read) =>
      store === 'csv' && (written ?? '') === '' && read === (reader === 'RDD' ? '' : null),
  },
  {
    cells: ['a `Date`', 'CSV, JSON, folders', 'its text in an RDD'],
    explains: (trip, written, read) =>
      isUntyped(trip) &&
      trip.reader === 'RDD' &&
      TIMES.includes(trip.kind) &&
      isTextOf(
        [written].flat()[0],
        [read].flat()[0],
        trip.kind.startsWith('instant') && trip.store !== 'folder',
      ),
  },
  {
    cells: [
      'an instant',
      'folders',
      'a wall-clock time in UTC, or text with an offset if it was saved as a TIMESTAMPTZ',
    ],
    explains: ({ store, kind, writerZone }, written, read) =>
      store === 'folder' &&
      (writerZone === 'UTC'
        ? kind === 'hour' && read === written.getUTCHours()
        : kind === 'instant' && isTextOf(written, read, true)),
  },
  {
    cells: [
      'a wall-clock time',
      'JSON',
      'its text, if a query infers the type and some values have fractions of a second',
    ],
    explains: ({ store, kind, reader }, written, read) =>
      store === 'json' &&
      kind === 'wallClock' &&
      reader !== 'DataFrame with schema' &&
      isTextOf(written, read, false),
  },
  {
    cells: ['a list or struct', 'CSV', 'JSON text, or `[a, b]` if SQL saved it, unless its type is declared'],
    explains: ({ store, kind, writer, reader }, written, read) =>
      store === 'csv' &&
      NESTED.includes(kind) &&
      reader !== 'DataFrame with schema' &&
      (writer === 'SQL' ? /^[[{]'/.test(read) : read === JSON.stringify(written)),
  },
  {
    cells: [
      'bytes',
      'CSV, JSON',
      'base64 if an RDD saved them, and otherwise `\\x01\\xFF`; a declared BLOB decodes only the latter, and only in CSV',
    ],
    explains(trip, written, read) {
      if (!isUntyped(trip) || trip.kind !== 'bytes') return false
      const bytes = Buffer.from(written)
      const escaped = bytes.toString('hex').toUpperCase().replaceAll(/../g, '\\x$&')
      if (trip.writer !== 'RDD' && trip.store === 'csv') return read === escaped
      return Buffer.from(read).toString() === (trip.writer === 'RDD' ? bytes.toString('base64') : escaped)
    },
  },
]

function isTextOf(date: Date, read: unknown, needsZone: boolean): boolean {
  if (typeof read !== 'string') return false
  if (/:\d\d[.\d]*(?:Z|[+-]\d\d)$/.test(read)) return Date.parse(read) === date.getTime()
  return !needsZone && Date.parse(`${read}Z`) === date.getTime()
}

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
afterAll(() => mesh[Symbol.asyncDispose]())

const rdd = mesh.parallelize(ROWS, 1)
const TYPED = { types: DECLARED, nested: true }
const tables = { given: { rows: rdd, ...TYPED } }

/** @param name That of the table, or of a directory in the root. */
async function write(
  writer: Trip['writer'],
  timeZone: string,
  format: Format,
  name: string,
  partitionBy: string[],
): Promise<unknown> {
  if (writer === 'SQL') {
    const partitioned = (keyword: string) =>
      partitionBy.length === 0 ? '' : `${keyword} (${partitionBy.join()})`
    const statement =
      format === 'table'
        ? `create table ${name} ${partitioned('partitioned by')} as from given`
        : `copy given to '/${name}' (format ${format} ${partitioned(', partition_by')})`
    return await mesh.execute(statement, { tables, timeZone })
  }
  const rows = writer === 'RDD' ? rdd : rdd.toDF({ types: DECLARED, timeZone })
  const options = { partitionBy, ...(writer === 'RDD' && TYPED) }
  switch (format) {
    case 'table':
      return await rows.saveAsTable(name, options)
    case 'parquet':
      return await rows.saveAsParquet(`/${name}`, options)
    case 'csv':
      return await rows.saveAsCsv(`/${name}`, { header: true })
    case 'json':
      return await rows.saveAsJsonLines(`/${name}`)
  }
}

/** Queries add the `hour` of the instant. It shows a lost zone, which the `Date` itself does not. */
function readBack(reader: Trip['reader'], timeZone: string, format: Format, name: string): Promise<Row[]> {
  const path = format === 'table' ? `/tables/${name}` : `/${name}`
  if (reader === 'SQL')
    return mesh
      .sql(`select *, hour(instant::timestamptz)::int as hour from '${path}'`, { timeZone })
      .collect()
  if (reader === 'RDD') {
    if (format === 'csv') return mesh.csv(path, { header: true }).collect()
    if (format === 'json') return mesh.jsonLines<Row>(path).collect()
    return mesh.parquet<Row>(path, { folderColumns: format === 'parquet' }).collect()
  }
  const schema = {
    id: 'VARCHAR',
    ...Object.fromEntries(Object.entries(KINDS).map(([kind, { type }]) => [kind, type])),
  }
  const options = { timeZone, ...(reader === 'DataFrame with schema' && { schema }) }
  const frame: DataFrame<Row> =
    format === 'table' ? mesh.read.table(name, options) : mesh.read[format](path, options)
  return frame.withColumns(e => ({ hour: e['instant']!.cast('TIMESTAMPTZ').hour() })).collect()
}

function hourIn(timeZone: string, instant: Date | null): number | null {
  return instant && Number(instant.toLocaleString('en', { timeZone, hour: 'numeric', hourCycle: 'h23' }))
}

/** Describes each value that has changed in a way that no difference explains. */
function faultsOf(path: Omit<Trip, 'kind'>, kinds: string[], rows: Row[]): string[] {
  expect(rows).toHaveLength(ROWS.length)
  return ROWS.flatMap(given => {
    const row = rows.find(({ id }) => id === given['id'])!
    return [...kinds, ...(path.reader === 'RDD' ? [] : ['hour'])].flatMap(kind => {
      const trip = { ...path, kind }
      const written = given[kind === 'hour' ? 'instant' : kind]
      const expected = kind === 'hour' ? hourIn(path.readerZone, written) : written
      if (isDeepStrictEqual(row[kind], expected)) return []
      if (DIFFERENCES.some(each => each.explains(trip, written, row[kind]))) return []
      return `${kind} in ${path.reader}, ${path.readerZone}: ${inspect(expected)} became ${inspect(row[kind])}`
    })
  })
}

/** An RDD has no time zone. */
function inZones<Name extends string>(names: Name[], zones: string[]): [Name, string][] {
  return names.flatMap(name => (name === 'RDD' ? ['UTC'] : zones).map((zone): [Name, string] => [name, zone]))
}

const STORES: { store: Trip['store']; format: Format; partitionBy: string[] }[] = [
  { store: 'table', format: 'table', partitionBy: [] },
  { store: 'table partition', format: 'table', partitionBy: FOLDER_KINDS.filter(kind => kind !== 'empty') },
  { store: 'parquet', format: 'parquet', partitionBy: [] },
  { store: 'folder', format: 'parquet', partitionBy: FOLDER_KINDS },
  { store: 'csv', format: 'csv', partitionBy: [] },
  { store: 'json', format: 'json', partitionBy: [] },
]
const SAVES = inZones(['RDD', 'DataFrame', 'SQL'], WRITER_ZONES).flatMap(([writer, writerZone]) =>
  STORES.map(store => ({ ...store, writer, writerZone })),
)

test.each(SAVES)('$store, written by $writer in $writerZone', async save => {
  const { writer, writerZone, store, format, partitionBy } = save
  const name = `saved_${SAVES.indexOf(save)}`
  const isText = format === 'csv' || format === 'json'
  warnings.length = 0
  await write(writer, writerZone, format, name, partitionBy)
  const readers: Trip['reader'][] = ['RDD', 'DataFrame', 'SQL']
  if (isText) readers.push('DataFrame with schema')
  const faults: string[] = []
  for (const [reader, readerZone] of inZones(readers, READER_ZONES)) {
    const rows = await readBack(reader, readerZone, format, name)
    const path = { writer, writerZone, store, reader, readerZone }
    faults.push(...faultsOf(path, partitionBy.length > 0 ? partitionBy : ALL, rows))
  }
  expect(faults, `seed ${SEED}`).toEqual([])

  const warnedColumns = new Set(warnings.map(warning => /column "(\w+)"/.exec(warning)?.[1] ?? warning))
  if (store === 'folder') expect(warnedColumns).toEqual(new Set(['fraction', 'money']))
  else expect(warnedColumns).toEqual(new Set(isText && writer === 'DataFrame' ? ['bytes'] : []))
})

test.each([...new Set([...WRITER_ZONES, ...READER_ZONES])])('parameters and udfs in %s', async timeZone => {
  const frame: DataFrame<Row> = rdd.toDF({ types: DECLARED, timeZone })
  const hour = 'hour(instant)::int as hour'
  const withHour = (row: Row) => ({ ...row, hour: hourIn(timeZone, row['instant']) })
  const collect = (rows: DataFrame<Row>) => rows.withColumns(e => ({ hour: e['instant']!.hour() })).collect()

  // An object cannot be a parameter.
  const { struct: _struct, ...values } = ROWS[0]!
  const parameters = Object.keys(values).map(kind => `$${kind} as ${kind}`)
  const bound = mesh.sql(`select *, ${hour} from (select ${parameters.join()})`, { values, timeZone })
  expect(await bound.collect()).toEqual([withHour(values)])
  const constants = Object.fromEntries(Object.entries(values).map(([kind, value]) => [kind, lit(value)]))
  expect(await collect(frame.limit(1).select(() => constants))).toEqual([withHour(values)])

  // A parameter finds the row that it was taken from. As an instant, it equals a wall-clock time only in UTC.
  const { wallClock: _wallClock, ...keys } = values
  const conditions = Object.keys(keys).map(kind => `given.${kind} = $${kind}`)
  const found = mesh.sql(`from given where ${conditions.join(' and ')}`, { tables, values: keys, timeZone })
  expect(await found.collect()).toEqual([ROWS[0]])

  const functions = Object.fromEntries(
    Object.entries(KINDS).map(([kind, { type }]) => [`same_${kind}`, udf(type, (value: Value) => value)]),
  )
  const calls = ALL.map(kind => `same_${kind}(given.${kind}) as ${kind}`)
  const called = mesh.sql(`select *, ${hour} from (select id, ${calls.join()} from given)`, {
    tables,
    functions,
    timeZone,
  })
  expect(await called.collect()).toEqual(ROWS.map(withHour))
  const mapped = frame.withColumns(e =>
    Object.fromEntries(ALL.map(kind => [kind, functions[`same_${kind}`]!(e[kind])])),
  )
  expect(await collect(mapped)).toEqual(ROWS.map(withHour))
})

test('the manual lists the same differences', () => {
  const manual = readFileSync(new URL('../../../../docs/reference/types.md', import.meta.url), 'utf8')
  const section = manual.split('\n## ').find(each => each.startsWith('Values that come back differently'))!
  const rows = section.split('\n').filter(line => line.startsWith('|'))
  expect(rows.slice(2)).toEqual(DIFFERENCES.map(({ cells }) => `| ${cells.join(' | ')} |`))
})
