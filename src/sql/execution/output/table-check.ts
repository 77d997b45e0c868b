import { createWriteStream } from 'node:fs'
import { rm } from 'node:fs/promises'
import { Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { hasCode } from '../../../base/errors.ts'
import { shownValue } from '../../../rdd/engine/builtins/result-check.ts'
import type { TaskContext } from '../../../rdd/engine/task-context.ts'
import { parquetBytes } from '../../../rdd/io/formats/parquet/parquet-bytes.ts'
import type { TypedResult } from '../../../rdd/plan/result-rules.ts'
import { isScalar, withJsNumbers } from '../../../rows/types/data-type.ts'
import { parseDeclaredType } from '../../../rows/types/declared-types.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import { dataTypeOf, fieldNamed, type Field } from '../../delta/log/schema.ts'
import { mergedSchema, tableFiles, withFields, type TableSchema } from '../../delta/write/table-layout.ts'
import { DECLARED_TYPE, typesIn, type CheckedTable } from '../../delta/write/table-schema.ts'
import { hasPath, withNewTypes } from '../../delta/write/type-paths.ts'
import { Database } from '../../duckdb/database.ts'
import { withoutPeer } from '../../duckdb/fragment-host.ts'
import { DuckError } from '../../duckdb/sql-errors.ts'
import { folded, identifier, literal } from '../../duckdb/sql-text.ts'

/** Finds the rows that a table would refuse, by running the casts of its write over them. */

/** Errors of DuckDB that say nothing about a value. */
const NOT_OF_VALUES = new Set(['Out of Memory', 'IO', 'INTERNAL', 'FATAL', 'INTERRUPT'])
/** A table needs a column beside its partition columns. */
const FILLER: Field = { name: '__shoal_filler', type: 'integer', nullable: true, metadata: {} }

/** A row with only the columns that need a query. */
interface Doubtful extends TypedResult {
  at: number
}

/** @returns for each result, why the table would refuse it, or undefined */
export async function tableFaults(
  table: CheckedTable,
  results: readonly TypedResult[],
  task: TaskContext,
  signal: AbortSignal,
): Promise<(string | undefined)[]> {
  const doubtful: Doubtful[] = []
  const faults = results.map((result, at) => {
    const names = storedNames(table, result)
    if (names === undefined) return undefined
    const fault = columnFault(table, result, names)
    const open = fault === undefined ? names.filter(name => !surelyFits(table, result, name)) : []
    if (open.length > 0) doubtful.push({ ...only(result, open), at })
    return fault
  })
  if (doubtful.length === 0) return faults
  const { pathPrefix } = task.ports.native ?? withoutPeer('task', 0)
  await using database = await Database.open({ prefix: pathPrefix, signal })
  await database.set('TimeZone', 'UTC')
  const search = async (rows: Doubtful[]): Promise<void> => {
    const reason = await refusal(table, rows, database, task)
    if (reason === undefined) return
    const [first] = rows
    const names = Object.keys(first!.types)
    if (rows.length > 1) {
      await search(rows.slice(0, rows.length >> 1))
      await search(rows.slice(rows.length >> 1))
    } else if (names.length === 1) faults[first!.at] ??= reason
    else for (const name of names) await search([{ ...only(first!, [name]), at: first!.at }])
  }
  for (const rows of Map.groupBy(doubtful, ({ types }) => JSON.stringify(types)).values()) await search(rows)
  return faults
}

/** The columns of a row that the write matches with the table's by name. Undefined if it goes by position. */
function storedNames(
  { fields, match, implicit = [] }: CheckedTable,
  { types }: TypedResult,
): string[] | undefined {
  const names = Object.keys(types).filter(name => !implicit.includes(name) || fieldNamed(fields, name))
  if (match === 'name') return names
  const known = names.filter(name => fieldNamed(fields, name) !== undefined)
  if (typeof match !== 'string') return known.filter(name => match.includes(folded(name)))
  if (known.length === 0) return undefined
  return match === 'merge' && known.length === fields.length ? known : names
}

/** A further column, or a missing one that is NOT NULL. */
function columnFault(
  table: CheckedTable,
  { row }: TypedResult,
  names: readonly string[],
): string | undefined {
  const { path, fields, match, mergesSchema } = table
  const further = mergesSchema ? undefined : names.find(name => fieldNamed(fields, name) === undefined)
  if (further !== undefined)
    return `${path} has no column "${further}" for the value ${shownValue(row[further])}: omit it, or pass mergeSchema: true`
  for (const field of fields) {
    if (field.nullable || (typeof match !== 'string' && !match.includes(folded(field.name)))) continue
    const value = row[names.find(name => folded(name) === folded(field.name)) ?? '']
    if (value === null || value === undefined)
      return `column "${field.name}" is NOT NULL, and the result has ${value === null ? 'null' : 'no value'} for it`
  }
  return undefined
}

/** True for most values, which spares them a query. */
function surelyFits(
  { fields, partitionBy }: CheckedTable,
  { row, types }: TypedResult,
  name: string,
): boolean {
  const field = fieldNamed(fields, name)
  const value = row[name]
  if (field === undefined || value === null || value === undefined) return true
  if (DECLARED_TYPE in field.metadata || partitionBy.includes(field.name)) return false
  const from = parseDeclaredType(name, types[name]!)
  const to = dataTypeOf(field.type)
  if (isSameType(from, to)) return isScalar(to) || typesIn(field.type).every(allowsNulls)
  if (typeof value !== 'number' || from.kind !== 'float' || from.bits !== 64) return false
  if (to.kind === 'float') return Number.isFinite(Math.fround(value))
  if (to.kind === 'decimal') {
    const [match, whole = '', places = ''] = /^-?(?:0|(\d+))(?:\.(\d+))?$/.exec(String(value)) ?? []
    return match !== undefined && whole.length <= to.precision - to.scale && places.length <= to.scale
  }
  return to.kind === 'integer' && Number.isSafeInteger(value) && Math.abs(value) < 2 ** (to.bits - 1)
}

function allowsNulls(type: Field['type']): boolean {
  if (typeof type === 'string') return true
  if (type.type === 'struct') return type.fields.every(({ nullable }) => nullable)
  return type.type === 'array' ? type.containsNull : type.valueContainsNull
}

function only({ row, types }: TypedResult, names: readonly string[]): TypedResult {
  return {
    row: Object.fromEntries(names.map(name => [name, row[name]])),
    types: Object.fromEntries(names.map(name => [name, types[name]!])),
  }
}

/** Why a write of these rows, which have the same types, would fail. */
async function refusal(
  table: CheckedTable,
  rows: readonly TypedResult[],
  database: Database,
  task: TaskContext,
): Promise<string | undefined> {
  const { row, types } = rows[0]!
  const columns = Object.entries(types).map(([name, declared]) => {
    const type = parseDeclaredType(name, declared)
    return { name, type: table.isInferred ? withJsNumbers(type) : type }
  })
  const fields = [...new Set(columns.map(({ name }) => fieldNamed(table.fields, name)!)), FILLER]
  const file = database.newPath()
  await using _file = { [Symbol.asyncDispose]: () => rm(file, { force: true }) }
  const chunks = Readable.from([rows.map(each => each.row)])
  await pipeline(
    parquetBytes(chunks, { columns: types, codec: 'UNCOMPRESSED', hasMicroseconds: true }, task, 'sql'),
    createWriteStream(file),
  )
  const items = columns.map(({ name, type }) => `${identifier(name)}::${sqlName(type)}`)
  const attempt = async (schema: TableSchema): Promise<string | undefined> => {
    // A text column would suit this value, and spoil all others.
    const layout = tableFiles(table.path, schema, { columns, isZoned: false }, 'name', { advise: undefined })
    try {
      const stored = layout.select(`SELECT ${items.join(', ')} FROM read_parquet(${literal(file)})`)
      await database.run(`SELECT max(hash(COLUMNS(*))) FROM (${stored})`)
      return undefined
    } catch (error) {
      if (!(error instanceof DuckError) || NOT_OF_VALUES.has(error.kind)) throw error
      const wider = layout.widenings.entries().find(([advice]) => error.reason.endsWith(advice))?.[1]
      if (!table.mergesSchema || wider === undefined || !hasPath(table.fields, wider.path))
        return error.reason
      return await attempt(withFields(schema, field => withNewTypes(field, [wider])))
    }
  }
  try {
    const partitionFields = fields.filter(({ name }) => table.partitionBy.includes(name))
    return await attempt(mergedSchema({ fields, partitionFields }, table.mergesSchema ? columns : []))
  } catch (error) {
    if (!hasCode(error, 'SQL_INVALID') && !hasCode(error, 'SQL_REFUSED')) throw error
    return `${error.message} (the value is ${shownValue(row[columns[0]!.name])})`
  }
}
