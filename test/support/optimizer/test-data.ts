import { gzipSync } from 'node:zlib'
import { createLocal, type LocalDatasets } from '../../../src/sql/index.ts'
import { COLUMNS } from './columns.ts'
import { Draft } from './draft.ts'

/** The files that generated programs read: the same few rows in every format, in several variants. */

type Row = Record<string, unknown>

interface TestData {
  rows: Row[]
  files: Record<string, string | Uint8Array>
}

const FILES = 3
const GROUPS = 6
const GROUP_ROWS = 3
const PARTITION_COLUMNS = ['day', 'part']

/** The rows of one row group. A nullable column has no nulls, some, or nothing else. */
function rowGroup(draft: Draft, group: number): Row[] {
  const rows = Array.from({ length: GROUP_ROWS }, (): Row => ({}))
  for (const [name, { values, isRequired }] of Object.entries(COLUMNS)) {
    const isConstant = PARTITION_COLUMNS.includes(name) || draft.chance(0.2)
    const nullShare = isRequired ? 0 : draft.pick([0, 0, 0, 0.4, 0.4, 1])
    const start = Math.floor(((group + draft.integer(0, 1)) * values.length) / GROUPS)
    const next = (): unknown =>
      draft.chance(nullShare) ? null : values[(start + draft.integer(0, 2)) % values.length]
    const first = next()
    for (const row of rows) row[name] = isConstant ? first : next()
  }
  return rows
}

function jsonLine(row: Row): string {
  return JSON.stringify(row, (_, value: unknown) => (typeof value === 'bigint' ? Number(value) : value))
}

const CSV_COLUMNS = Object.keys(COLUMNS).filter(name => COLUMNS[name]!.shape.kind === 'scalar')

function csvLine(row: Row): string {
  const cell = (value: unknown): string => {
    if (value instanceof Date) return value.toISOString()
    return value === null || value === undefined ? '' : jsonLine({ value }).slice('{"value":'.length, -1)
  }
  return CSV_COLUMNS.map(name => cell(row[name]).replace(/^null$/, '')).join(',')
}

function textFiles(rows: Row[]): TestData['files'] {
  const [head, tail] = [rows.slice(0, 10), rows.slice(10)]
  const json = (part: Row[]): string => part.map(row => `${jsonLine(row)}\n`).join('')
  const csv = (part: Row[]): string => `${[CSV_COLUMNS.join(','), ...part.map(csvLine)].join('\n')}\n`
  const truncated = (text: string): Uint8Array => gzipSync(text).subarray(0, -20)
  return {
    '/json/a.jsonl': json(head),
    '/json/b.jsonl': json(tail),
    '/odd.jsonl': `${json(head)}[1,2]\n"text"\n7\n{"__proto__":{"id":4},"length":2,"0":1,"Key":"z"}\n{}\n`,
    '/damaged-json/a.jsonl': `${json(head)}{"id":1,"name":oops}\n{"id":\n`,
    '/damaged-json/b.jsonl.gz': truncated(json(tail)),
    '/csv/a.csv': csv(head),
    '/csv/b.csv': csv(tail),
    '/damaged-csv/a.csv': `${csv(head)}1,a\n${csvLine({ ...rows[0], part: 'x' })}\n${csvLine({ ...rows[1], id: 'x' })}\n`,
    '/damaged-csv/b.csv.gz': truncated(csv(tail)),
  }
}

async function build(variant: number): Promise<TestData> {
  const draft = new Draft(variant)
  const full = Array.from({ length: GROUPS }, (_, group) => rowGroup(draft, group)).flat()
  const rows = full.map(row =>
    Object.fromEntries(Object.entries(row).filter(([, value]) => value !== null || draft.chance(0.5))),
  )
  const columns = Object.fromEntries(Object.entries(COLUMNS).map(([name, { sqlType }]) => [name, sqlType]))
  await using local = createLocal({ onWarning() {} })
  const typed = local.parallelize(full, FILES)
  await typed.saveAsParquet('/parquet', { columns, codec: 'UNCOMPRESSED', rowGroupRows: GROUP_ROWS })
  await typed.saveAsParquet('/folders', { columns, partitionBy: 'day' })
  await typed.saveAsTable('events', { columns, partitionBy: PARTITION_COLUMNS[variant % 2]! })
  await local.parallelize(rows, FILES).saveAsObjectFile('/objects')
  const files = textFiles(rows)
  for (const path of local.files.list('/')) files[path] = local.files.read(path)

  // The first file lacks its footer, and the second has a damaged page in one column.
  const parts = local.files.list('/parquet').filter(path => path.endsWith('.parquet'))
  const [first, second, third] = parts.map(path => Uint8Array.from(local.files.read(path)))
  const damageAt = draft.integer(4, 400)
  files['/damaged-parquet/a.parquet'] = first!.subarray(0, -10)
  files['/damaged-parquet/b.parquet'] = second!.fill(0xff, damageAt, damageAt + 30)
  files['/damaged-parquet/c.parquet'] = third!
  return { rows, files }
}

const built = new Map<number, Promise<TestData>>()

/** A new context with the files of this variant, and their rows. Some of these rows lack fields. */
export async function openTestData(
  variant: number,
  optimize: boolean,
): Promise<{ mesh: LocalDatasets; rows: Row[] }> {
  if (!built.has(variant)) built.set(variant, build(variant))
  const { rows, files } = await built.get(variant)!
  return { mesh: createLocal({ files, optimize, defaultPartitions: 2, onWarning() {} }), rows }
}
