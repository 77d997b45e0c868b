import { badContent } from '../../../base/content/bad-content.ts'
import type { Database } from '../../duckdb/database.ts'
import { folded, noRows } from '../../duckdb/sql-text.ts'
import type { Column, ValueCheck } from '../../../rdd/plan/fragment.ts'
import { DIGITS_MAX } from './inferred-column.ts'

/** Files that have the same columns. */
export interface Schema {
  /** The first file's path. */
  path: string
  columns: readonly Column[]
  /** The columns without values, which do not affect the common type. */
  empty: ReadonlySet<string>
}

/** Integers and decimals with more digits than a FLOAT has. */
const WIDE_NUMBER = /\b(?:U?(?:INTEGER|BIGINT|HUGEINT)|DECIMAL)\b/
const DECIMAL = /^DECIMAL\((\d+),(\d+)\)$/
/** Matches a scalar type within a nested type, with its field name if it has one. */
const LEAF = /(?:("(?:[^"]|"")*"|\w+) )?(?!STRUCT\(|MAP\()\b([A-Z][A-Z_ ]*(?:\([^)]*\))?)(?=$|[,)[])/g
const FLOAT = /\bFLOAT(?=$|[,)[])/g

/**
 * The columns of the first file, or of all with `union_by_name`, each in the widest type of the files that have values.
 * @param isByName Undefined if the option is not set.
 * @throws BAD_CONTENT for a file that lacks a column
 */
export async function commonColumns(
  schemas: readonly Schema[],
  { database, isByName, reader }: { database: Database; isByName: boolean | undefined; reader: string },
): Promise<{ columns: Column[]; warnings: string[] }> {
  const first = schemas[0]!
  if (schemas.length === 1) return { columns: [...first.columns], warnings: [] }
  const filled = filledTypes(schemas)
  const voting = schemas.map(({ columns, empty }) =>
    columns.map(({ name, type }) => {
      const types = filled.get(folded(name)) ?? []
      const own = empty.has(name) ? (types[0]?.type ?? type) : type
      const isBeside = types.some(other => other.type !== own && WIDE_NUMBER.test(other.type))
      return { name, type: isBeside ? withLargestScale(own.replaceAll(FLOAT, 'DOUBLE'), types) : own }
    }),
  )
  const all = await database.describe(
    [...new Set(voting.map(each => noRows(each)))].join(' UNION ALL BY NAME '),
  )
  if (isByName === true) return { columns: all, warnings: [] }
  for (const { path, columns } of schemas) {
    const names = new Set(columns.map(({ name }) => folded(name)))
    const lacking = first.columns.find(({ name }) => !names.has(folded(name)))
    if (lacking !== undefined)
      throw badContent(
        path,
        `it has no column "${lacking.name}", as ${first.path} has; ${reader}(path, union_by_name = true) gives NULL for it`,
      )
  }
  const columns = all.slice(0, first.columns.length)
  const more = all.slice(first.columns.length).map(({ name }) => `"${name}"`)
  const wider = schemas.find(schema => schema.columns.length > columns.length)
  if (wider === undefined || isByName === false) return { columns, warnings: [] }
  return {
    columns,
    warnings: [
      `${wider.path}: columns that ${first.path} lacks are left out: ${more.join(', ')}; ` +
        `${reader}(path, union_by_name = true) reads them, and union_by_name = false leaves them out without this warning`,
    ],
  }
}

/**
 * If 38 digits cannot hold both decimals, DuckDB drops the fraction. This gives up integer digits instead, which are
 * rarely all used.
 */
function withLargestScale(type: string, others: readonly { type: string }[]): string {
  const [, digits, own] = DECIMAL.exec(type) ?? []
  const scale = Math.max(...others.map(other => Number(DECIMAL.exec(other.type)?.[2] ?? 0)))
  return Number(digits) - Number(own) + scale > DIGITS_MAX ? `DECIMAL(${DIGITS_MAX},${scale})` : type
}

/** By folded name, the distinct types of the columns that have values. */
function filledTypes(schemas: readonly Schema[]): Map<string, { path: string; type: string }[]> {
  const filled = new Map<string, { path: string; type: string }[]>()
  for (const { path, columns, empty } of schemas)
    for (const { name, type } of columns) {
      const types = filled.get(folded(name)) ?? []
      if (!empty.has(name) && !types.some(each => each.type === type))
        filled.set(folded(name), [...types, { path, type }])
    }
  return filled
}

/** Checks for the columns of typed files whose values the type of the table may not hold. */
export function wideningChecks({ columns, empty }: Schema, table: ReadonlyMap<string, string>): ValueCheck[] {
  return columns.flatMap(({ name, type }) => {
    const common = table.get(folded(name)) ?? type
    return common === type || empty.has(name) || isExact(type, common)
      ? []
      : [{ column: name, path: [], kind: 'widened', type }]
  })
}

/** Conversions that need no check. DuckDB itself refuses an integer that is too large. */
function isExact(from: string, to: string): boolean {
  const isText = /\b(?:VARCHAR|JSON|BLOB)\b/.test(to) && !/\b(?:DOUBLE|FLOAT|DECIMAL|TIMESTAMP)/.test(to)
  if (isText || (/INT(?:EGER)?$/.test(to) && /INT(?:EGER)?$/.test(from))) return true
  return to === 'DOUBLE' ? /^(?:U?(?:TINYINT|SMALLINT|INTEGER)|FLOAT)$/.test(from) : from === 'DATE'
}

/** Warns of columns of typed files that are numbers in one file and text in another, or the like. */
export function mixedTypeWarnings(schemas: readonly Schema[], columns: readonly Column[]): string[] {
  const filled = filledTypes(schemas)
  return columns.flatMap(({ name, type }) => {
    const families = familiesOf(type)
    const odd = filled
      .get(folded(name))
      ?.find(each => familiesOf(each.type).some(family => !families.includes(family)))
    if (odd === undefined) return []
    return [
      `${odd.path}: column "${name}" is ${odd.type} here, but is read and compared as ${type}, which other files have; ` +
        `read the files of each type with a read_parquet(…) of their own, and cast the column`,
    ]
  })
}

/** The type families of all leaves, each with its field name. */
function familiesOf(type: string): string[] {
  if (!/^(?:STRUCT|MAP)\(|\]$/.test(type)) return [familyOf(type)]
  return Array.from(type.matchAll(LEAF), ([, field = '', leaf = '']) => `${folded(field)} ${familyOf(leaf)}`)
}

function familyOf(type: string): string {
  if (/^(?:\w*INT|U?INTEGER|FLOAT|DOUBLE|DECIMAL.*\))$/.test(type)) return 'number'
  if (/^(?:VARCHAR|JSON|UUID|ENUM.*\))$/s.test(type)) return 'text'
  return /^(?:DATE|TIMESTAMP(?:_\w+)?)$/.test(type) ? 'time' : type
}
