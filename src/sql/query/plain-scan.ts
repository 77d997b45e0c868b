import type { QuerySettings, RowOptions } from '../../rdd/plan/fragment.ts'
import { mayMatch } from '../../rdd/plan/inputs/may-match.ts'
import type { PlainScan } from '../../rdd/plan/inputs/plain-scan.ts'
import { isRemoteFile } from '../../rdd/plan/remote-access.ts'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import { isSameType, sqlName } from '../../rows/types/duckdb-types.ts'
import { folded, identifier, nameList, renamed } from '../duckdb/sql-text.ts'
import type { Functions } from '../parser/functions.ts'
import { argumentsOf, bareName, column, isPlainStar, nameParts, select, signature } from '../parser/nodes.ts'
import { expressionsIn, type BaseTable, type Expression, type Select } from '../parser/tree.ts'
import { NeededColumns } from '../planner/needed-columns.ts'
import { fragmentOf } from '../planner/steps/fragment-of.ts'
import { hasLongRows, type InputSplit } from '../planner/steps/relation.ts'
import type { Input, Step } from '../planner/steps/step.ts'
import { splitStatistics } from './split-statistics.ts'

/** Column pruning and data skipping for the RDD operators that follow a SELECT without joins, groups, sorts or limits. */

/** DuckDB evaluates an IN with this many operands as a hash join. */
const JOINED_OPERANDS = 6
const BARE_SELECT = signature({ ...select([]), from_table: null })

export type ScanQuery = Select & { from_table: BaseTable }
type ScanInput = Extract<Input, { splits: unknown }>

/**
 * Whether the query only filters and projects the rows of one table, with the same result each time.
 * @param functions If they have not been listed, any call but an operator may be an aggregate or volatile.
 */
export function isScanQuery(query: Select, functions: Functions | undefined): query is ScanQuery {
  return (
    filtersAndProjects(query, functions) &&
    expressionsIn(query).every(each => each.class !== 'STAR' || isPlainStar(each))
  )
}

/** Like `isScanQuery`, but a star may also leave out, rename or replace columns. */
export function filtersAndProjects(query: Select, functions: Functions | undefined): boolean {
  if (query.from_table.type !== 'BASE_TABLE') return false
  if (query.from_table.sample !== null || query.from_table.column_name_alias.length > 0) return false
  const isRowWise = (each: Expression): boolean => {
    if (each.type.endsWith('_IN')) return argumentsOf(each).length < JOINED_OPERANDS
    if (each.class !== 'FUNCTION') return each.class !== 'WINDOW' && each.class !== 'SUBQUERY'
    if (each.is_operator || each.function_name === 'getvariable') return true
    return functions !== undefined && !functions.isAggregate(each) && !functions.isVolatile(each)
  }
  const otherClauses = signature({ ...query, select_list: [], from_table: null, where_clause: null })
  return otherClauses === BARE_SELECT && expressionsIn(query).every(isRowWise)
}

/** Undefined unless the step runs the query directly on files. */
export function plainScanOf(
  query: ScanQuery,
  step: Step,
  options: RowOptions,
  settings: QuerySettings,
): PlainScan | undefined {
  const [input, other] = step.inputs
  if (input?.name !== query.from_table.table_name || other || !('splits' in input)) return undefined
  const { relation } = input
  const byName = Map.groupBy(relation.columns, ({ name }) => folded(name))
  const columnOf = (item: Expression): TypedColumn | undefined =>
    byName.get(folded(bareName(item) ?? '\0'))?.[0]
  // The column of the table that each output column copies, if it is not computed.
  const origins = query.select_list.flatMap(item =>
    item.class === 'STAR' ? relation.columns : [columnOf(item)],
  )
  // An unnested struct adds columns, and slices reorder rows.
  if (origins.length !== step.columns.length || input.hash !== undefined) return undefined
  const originOf = new Map(step.columns.map(({ name }, at) => [name, origins[at]]))
  // Other clauses may refer to an alias, and a computed item may raise an error on purpose.
  const alwaysComputed = query.select_list.filter(
    item => item.class !== 'STAR' && (item.alias !== '' || !columnOf(item)),
  )
  // With ignore_errors, the columns that are read decide which records are dropped.
  const isLenient = relation.scan.readings.some(reading => reading.isLenient)

  const selecting = (fields: readonly string[], from: ScanInput): Step => {
    const items = fields.flatMap(field => originOf.get(field) ?? []).map(({ name }) => column(name))
    const needed = new NeededColumns({ ...query, select_list: [...alwaysComputed, ...items] })
    const read = needed.of(query.from_table, relation)
    const wanted = new Set(fields)
    const kept = step.columns.filter(({ name }) => wanted.has(name) || !originOf.get(name))
    return withNulls(step, from, read, kept.length > 0 ? kept : step.columns.slice(0, 1))
  }
  return {
    isRepeatable: !relation.scan.files.some(isRemoteFile),
    narrowed({ fields, condition }) {
      const isRead = (split: InputSplit): boolean =>
        !condition ||
        mayMatch(condition, field => splitStatistics(relation, split, originOf.get(field), options))
      const from = { ...input, splits: input.splits.map(splits => splits.filter(isRead)) }
      const narrow = fields === undefined || isLenient ? { ...step, inputs: [from] } : selecting(fields, from)
      const readSplits = new Set(from.splits.flat())
      const readFiles = new Set(readSplits.values().map(({ file }) => file))
      const filesWithSkips = input.splits.flat().flatMap(split => (readSplits.has(split) ? [] : split.file))
      return {
        fragment: fragmentOf(narrow, { kind: 'rows', options }, settings).fragment,
        skippedFiles: new Set(filesWithSkips.filter(file => !readFiles.has(file))).size,
        skipsRowGroups: filesWithSkips.some(file => readFiles.has(file)),
      }
    },
  }
}

/** Whether the row groups that the step reads are, as they stand, those of table files with these columns. */
export function readsTableGroups(query: ScanQuery, step: Step, columns: readonly TypedColumn[]): boolean {
  const [input, other] = step.inputs
  if (input?.name !== query.from_table.table_name || other || !('splits' in input)) return false
  const { relation } = input
  const nameOf = (item: Expression): string | undefined => {
    const [table, name, field] = nameParts(item)
    return table === query.from_table.alias && name !== undefined && field === undefined
      ? name
      : bareName(item)
  }
  const selected = query.select_list.flatMap(item =>
    item.class === 'STAR' ? relation.columns.map(({ name }) => name) : [nameOf(item)],
  )
  return (
    relation.hasTableEncoding === true &&
    query.where_clause === null &&
    input.where === undefined &&
    // Long rows get smaller row groups and dictionaries, and may be divided within a row group.
    !hasLongRows(input) &&
    [selected, columns].every(({ length }) => length === relation.columns.length) &&
    relation.columns.every(
      ({ name, type }, at) =>
        selected[at] === name && columns[at]!.name === name && isSameType(type, columns[at]!.type),
    )
  )
}

/** The step's SQL stays as it is, and sees NULL in the columns that are not read. @param columns Those to return. */
function withNulls(step: Step, input: ScanInput, read: TypedColumn[], columns: TypedColumn[]): Step {
  const items = input.columns.map(({ name, type }) =>
    read.some(each => each.name === name)
      ? identifier(name)
      : `NULL::${sqlName(type)} AS ${identifier(name)}`,
  )
  const table = `${input.name} AS NOT MATERIALIZED (SELECT ${items.join(', ')} FROM __read)`
  const sql = `WITH ${table} SELECT ${nameList(columns)} FROM ${renamed(step.sql, step.columns)}`
  return { ...step, sql, columns, inputs: [{ ...input, name: '__read', columns: read }] }
}
