import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { DAY_MS } from '../../duckdb/values/instants.ts'
import { ignoreDuckError } from '../../duckdb/sql-errors.ts'
import { folded, identifier } from '../../duckdb/sql-text.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { nameParts, operationName } from '../../parser/nodes.ts'
import { ownExpressions, type Expression } from '../../parser/tree.ts'
import { partitionInPlace, type PlannerContext } from '../../planner/planner-context.ts'
import type { TableOccurrence } from '../../planner/scope.ts'
import { bytesOf, type Relation } from '../../planner/steps/relation.ts'
import { conjunction } from '../trees.ts'

/** Estimates of rows and distinct values, from Parquet footers and Delta logs. They assume uniform, independent columns. */

/** The fraction of the rows that a filter is assumed to keep if no statistics apply. */
const DEFAULT_SELECTIVITY = 1 / 2
/** Such a filter usually drops few rows. `!~~` is NOT LIKE, and `!~~*` NOT ILIKE. */
const EXCLUSIONS = new Set(['COMPARE_NOTEQUAL', 'COMPARE_NOT_IN', 'OPERATOR_IS_NOT_NULL', '!~~', '!~~*'])
/** The number of evenly spaced values of a column on which its filters are tried. */
const TRIED_VALUES = 2048
/** Text that is stored in fewer bits per row has a small dictionary. Sorted unique text takes little more. */
const DICTIONARY_BITS_MAX = 6
/** Grouping pays if each task keeps at most this fraction of its rows. */
const KEPT_FRACTION_MAX = 0.6

/** Undefined for text files, whose rows are not counted before they are read. */
export function rowsOf(relation: Relation): number | undefined {
  if (relation.kind === 'exchange') return relation.rows
  const rows = relation.splits.reduce((sum, split) => sum + (split.rows ?? NaN), 0)
  return Number.isNaN(rows) ? undefined : rows
}

/** The least and greatest value of an integer column, or of a date column in days since 1970. */
function rangeOf(relation: Relation, column: TypedColumn): { min: number; max: number } | undefined {
  const { kind } = column.type
  if (relation.kind !== 'stored' || (kind !== 'integer' && kind !== 'date')) return undefined
  const unit = kind === 'date' ? DAY_MS : 1
  let min = Infinity
  let max = -Infinity
  for (const split of relation.splits) {
    const statistics = split.statistics?.of(column)
    const bounds = split.bounds?.get(folded(column.name))
    if (bounds !== undefined) {
      min = Math.min(min, Number(bounds.min))
      max = Math.max(max, Number(bounds.max))
    }
    if (bounds !== undefined || statistics?.hasOnlyNulls === true) continue
    if (typeof statistics?.min !== 'number' || typeof statistics.max !== 'number') return undefined
    min = Math.min(min, Math.round(statistics.min / unit))
    max = Math.max(max, Math.round(statistics.max / unit))
  }
  return min <= max ? { min, max } : undefined
}

/**
 * How many distinct values a column may have. Infinite if that is unknown, and for all types whose equal values can be
 * told apart, such as 0.0 and -0.0: no rule may merge those. Text that is stored in 3 bits for each row has 2³ = 8.
 */
export function distinctValuesOf(relation: Relation, column: TypedColumn): number {
  const { kind } = column.type
  if (relation.kind !== 'stored') return Infinity
  if (kind === 'boolean') return 2
  if (kind === 'text') {
    const bits = (8 * bytesOf(relation, [column])) / (rowsOf(relation) ?? 0)
    return bits < DICTIONARY_BITS_MAX ? 2 ** bits : Infinity
  }
  const range = rangeOf(relation, column)
  return range === undefined ? Infinity : range.max - range.min + 1
}

/** The fraction of a table's rows that pass its filters. Calls DuckDB only for those of an integer or date column. */
export async function selectivityOf(
  { relation, conditions }: TableOccurrence,
  binder: Binder,
): Promise<number> {
  let selectivity = 1
  const onlyColumnOf = (filter: Expression): TypedColumn | undefined => {
    const [name, other] = new Set(ownExpressions(filter).flatMap(nameParts))
    return other === undefined ? relation.columns.find(each => each.name === name) : undefined
  }
  const all = conditions.map(({ overTable }) => overTable)
  for (const [column, filters] of Map.groupBy(all, onlyColumnOf)) {
    const tried = column && (await triedSelectivity(filters, relation, column, binder))
    selectivity *=
      tried ?? DEFAULT_SELECTIVITY ** filters.filter(each => !EXCLUSIONS.has(operationName(each))).length
  }
  return selectivity
}

/** The fraction of a column's range that passes the filters. Undefined if it has no range, or if a filter fails. */
async function triedSelectivity(
  filters: readonly Expression[],
  relation: Relation,
  column: TypedColumn,
  binder: Binder,
): Promise<number | undefined> {
  const range = rangeOf(relation, column)
  if (range === undefined) return undefined
  // A udf must not be called with invented values.
  if (binder.callsUdf(filters)) return undefined
  const values = range.max - range.min + 1
  const count = Math.min(values, TRIED_VALUES)
  const number = `floor(${range.min} + range::DOUBLE * ${values / count})`
  const value = column.type.kind === 'date' ? `DATE '1970-01-01' + ${number}::INTEGER` : number
  const rows = await binder.database
    .rows<[number]>(
      `SELECT count(*)::INTEGER FROM (SELECT (${value})::${sqlName(column.type)} AS ${identifier(column.name)} ` +
        `FROM range(${count})) WHERE ${await binder.printExpression(conjunction(filters)!)}`,
    )
    .catch(ignoreDuckError)
  // A filter that no tried value passes may still accept those between two of them.
  return rows && Math.max(1, rows[0]![0]) / count
}

/**
 * Whether it pays to group a table by these columns before it is shuffled. A task sees only its share of the rows of
 * a key, so more tasks need more rows for each key.
 *
 * With 1,000,000 rows, 50,000 keys and 10 tasks, a task has 2 rows for each key on average. It meets 1 − e⁻² of the keys,
 * and so keeps (1 − e⁻²) / 2 = 43 % of its rows. That pays, but not if a group costs 1.5 rows, which makes it 65 %.
 * @param options.rowsPerKeyMin What the whole table must have too, on average.
 * @param options.groupCost The cost of shuffling and joining a group, relative to a row.
 */
export async function hasRepeatedKeys(
  table: TableOccurrence,
  columns: readonly TypedColumn[],
  planning: PlannerContext,
  { rowsPerKeyMin = 1, groupCost = 1 } = {},
): Promise<boolean> {
  const keys = columns.reduce((product, column) => product * distinctValuesOf(table.relation, column), 1)
  if (keys === Infinity) return false
  const { parts: tasks } = partitionInPlace(table, table.relation, planning, false)
  const suffices = (rows: number): boolean => {
    const perKeyAndTask = rows / keys / tasks
    const keptFraction = (1 - Math.exp(-perKeyAndTask)) / perKeyAndTask
    return rows / keys >= rowsPerKeyMin && keptFraction * groupCost <= KEPT_FRACTION_MAX
  }
  const allRows = rowsOf(table.relation) ?? 0
  // The first test spares the call of DuckDB that the second may need.
  return suffices(allRows) && suffices(allRows * (await selectivityOf(table, planning.binder)))
}
