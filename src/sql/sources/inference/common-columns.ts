import { maxOf } from '../../../base/arrays.ts'
import { badContent } from '../../../base/content/bad-content.ts'
import {
  containsKind,
  containsType,
  DECIMAL_DIGITS_MAX,
  decimalType,
  DOUBLE,
  isNumeric,
  isScalar,
  scaleOf,
  transformType,
  type DataType,
  type ScalarType,
  type TypedColumn,
} from '../../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../../rows/types/duckdb-types.ts'
import type { Database } from '../../duckdb/database.ts'
import { folded, noRows } from '../../duckdb/sql-text.ts'
import type { TypedCheck } from '../../duckdb/typed-plan.ts'
import type { Scan } from '../../../rdd/plan/fragment.ts'
import type { ReaderSyntax } from '../../duckdb/reader-syntax.ts'

/** Files that have the same columns. */
export interface Schema {
  /** The first file's path. */
  path: string
  columns: readonly TypedColumn[]
  /** The columns without values, which do not affect the common type. */
  empty: ReadonlySet<string>
}

/** The type of a column in some files, with the path of the first. */
interface FileType {
  path: string
  type: DataType
}

/**
 * The columns of all files, each in the widest type of the files that have values.
 * @param isByName `union_by_name`. If it is false, only the columns of the first file count.
 * @throws BAD_CONTENT for a file that lacks a column of the first, unless `isByName`
 */
export async function commonColumns(
  schemas: readonly Schema[],
  format: Scan['format'],
  { isByName, syntax }: { isByName: boolean | undefined; syntax: ReaderSyntax },
  database: Database,
): Promise<TypedColumn[]> {
  const first = schemas[0]!
  if (schemas.length === 1) return [...first.columns]
  const filled = filledTypes(schemas)
  const voting = schemas.map(({ columns, empty }) =>
    columns.map(({ name, type }) => {
      const types = filled.get(folded(name)) ?? []
      const own = empty.has(name) ? (types[0]?.type ?? type) : type
      const isBeside = types.some(
        other => !isSameType(other.type, own) && containsType(other.type, exceedsFloat),
      )
      return { name, type: isBeside ? withLargestScale(withDoubles(own), types) : own }
    }),
  )
  const all = await database.describe(
    [...new Set(voting.map(each => noRows(each)))].join(' UNION ALL BY NAME '),
  )
  if (isByName === true) return all
  for (const { path, columns } of schemas) {
    const names = new Set(columns.map(({ name }) => folded(name)))
    const lacking = first.columns.find(({ name }) => !names.has(folded(name)))
    if (lacking !== undefined)
      throw badContent(
        path,
        `it has no column "${lacking.name}", as ${first.path} has; ${syntax.call(format, { unionByName: true })} gives NULL for it`,
      )
  }
  return isByName === false ? all.slice(0, first.columns.length) : all
}

/** Integers and decimals with more digits than a FLOAT has. */
function exceedsFloat(type: DataType): boolean {
  return type.kind === 'decimal' || (type.kind === 'integer' && type.bits >= 32)
}

function withDoubles(type: DataType): DataType {
  return transformType(type, part => (part.kind === 'float' ? DOUBLE : part))
}

/**
 * If 38 digits cannot hold both decimals, DuckDB drops the fraction. This gives up integer digits instead, which are
 * rarely all used.
 */
function withLargestScale(type: DataType, others: readonly FileType[]): DataType {
  if (type.kind !== 'decimal') return type
  const scale = maxOf(others.map(other => scaleOf(other.type)))
  return type.precision - type.scale + scale > DECIMAL_DIGITS_MAX
    ? decimalType(DECIMAL_DIGITS_MAX, scale)
    : type
}

/** By folded name, the distinct types of the columns that have values. */
function filledTypes(schemas: readonly Schema[]): Map<string, FileType[]> {
  const filled = new Map<string, FileType[]>()
  for (const { path, columns, empty } of schemas)
    for (const { name, type } of columns) {
      const types = filled.get(folded(name)) ?? []
      if (!empty.has(name) && !types.some(each => isSameType(each.type, type)))
        filled.set(folded(name), [...types, { path, type }])
    }
  return filled
}

/** Checks for the columns of typed files whose values the type of the table may not hold. */
export function wideningChecks(
  { columns, empty }: Schema,
  table: ReadonlyMap<string, DataType>,
): TypedCheck[] {
  return columns.flatMap(({ name, type }) => {
    const common = table.get(folded(name)) ?? type
    return isSameType(common, type) || empty.has(name) || isExact(type, common)
      ? []
      : [{ column: name, path: [], kind: 'widened', type }]
  })
}

/** Conversions that need no check. DuckDB itself refuses an integer that is too large. */
function isExact(from: DataType, to: DataType): boolean {
  const mayRound = containsKind(to, 'float', 'decimal', 'timestamp', 'timestamptz')
  if (containsKind(to, 'text', 'json', 'blob') && !mayRound) return true
  if (from.kind === 'integer') return to.kind === 'integer' || (isSameType(to, DOUBLE) && from.bits <= 32)
  // Nanoseconds end in the year 2262.
  const isNarrow = to.kind === 'timestamp' && to.unit === 'ns'
  return isSameType(to, DOUBLE) ? from.kind === 'float' : from.kind === 'date' && !isNarrow
}

/** Warns of columns of typed files that are numbers in one file and text in another, or the like. */
export function mixedTypeWarnings(schemas: readonly Schema[], columns: readonly TypedColumn[]): string[] {
  const filled = filledTypes(schemas)
  return columns.flatMap(({ name, type }) => {
    const families = familiesOf(type)
    const odd = filled
      .get(folded(name))
      ?.find(each => familiesOf(each.type).some(family => !families.includes(family)))
    if (odd === undefined) return []
    return [
      `${odd.path}: column "${name}" is ${sqlName(odd.type)} here, but is read and compared as ${sqlName(type)}, which other files have; ` +
        `read the files of each type separately, and cast the column`,
    ]
  })
}

/** The families of the scalars in a type, each with the name of its field. */
function familiesOf(type: DataType, field = ''): string[] {
  if (isScalar(type)) return [`${folded(field)} ${familyOf(type)}`]
  switch (type.kind) {
    case 'list':
      return familiesOf(type.item, `${field}[]`)
    case 'map':
      return [type.key, type.value].flatMap(part => familiesOf(part, `${field}{}`))
    case 'struct':
    case 'union':
      return type.fields.flatMap(each => familiesOf(each.type, each.name))
  }
}

/** The types of a family compare their values in the same way. */
function familyOf(type: ScalarType): string {
  if (isNumeric(type)) return 'number'
  if (containsKind(type, 'text', 'json', 'uuid', 'enum')) return 'text'
  return type.kind === 'date' || type.kind === 'timestamp' ? 'time' : sqlName(type)
}
