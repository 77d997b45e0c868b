/**
 * A ranking sorts all its rows. An aggregate finds the N-th value of each key much faster, and rows beyond that value cannot
 * be among the first N. The window still ranks the others, so it alone decides on ties and NULLs.
 *
 * Before:
 *   FROM t QUALIFY rank() OVER (PARTITION BY k ORDER BY ts DESC) <= 3
 * After:
 *   FROM t ANTI JOIN (SELECT k, max(ts, 3)[3] AS bound FROM t GROUP BY k) b ON t.k IS NOT DISTINCT FROM b.k AND ts < bound
 *   QUALIFY rank() OVER (PARTITION BY k ORDER BY ts DESC) <= 3
 */
import type { DataType, TypedColumn } from '../../../rows/types/data-type.ts'
import { identifier, renamed } from '../../duckdb/sql-text.ts'
import { hasLongRows } from '../../planner/steps/relation.ts'
import type { Step } from '../../planner/steps/step.ts'

/** The aggregate holds up to this many values for each key, since it cannot spill them. */
const COUNT_MAX = 100
/** Aggregates, joins and sorts all compare these types alike. */
const PLAIN_KINDS: ReadonlySet<DataType['kind']> = new Set([
  'boolean',
  'integer',
  'decimal',
  'float',
  'text',
  'uuid',
  'date',
  'time',
  'timestamp',
  'timestamptz',
])

interface Ranking {
  keys: readonly TypedColumn[]
  /** The first term of the order. */
  sortColumn: TypedColumn
  isDescending: boolean
  count: number
}

/** A query for some rows of a step, which include the first `count` of each key and all that tie with them. */
export function firstRowCandidates(source: Step, { keys, sortColumn, isDescending, count }: Ranking): string {
  // Long rows are few, so their sort is cheap, while another copy of them could exhaust the memory.
  if (source.inputs.some(hasLongRows)) return source.sql
  if (count > COUNT_MAX) return source.sql
  const comparesAlike = [...keys, sortColumn].every(({ type }) => PLAIN_KINDS.has(type.kind))
  if (!comparesAlike) return source.sql
  const inRow = ({ name }: TypedColumn): string => `__row.${identifier(name)}`
  const value = inRow(sortColumn)
  const extreme = isDescending ? 'max' : 'min'
  const bound = count === 1 ? `${extreme}(${value})` : `${extreme}(${value}, ${count})[${count}]`
  const items = [...keys.map((key, at) => `${inRow(key)} AS key${at}`), `${bound} AS bound`]
  const tests = [
    ...keys.map((key, at) => `${inRow(key)} IS NOT DISTINCT FROM __bounds.key${at}`),
    `${value} ${isDescending ? '<' : '>'} __bounds.bound`,
  ]
  return (
    `WITH __rows AS MATERIALIZED (FROM ${renamed(source.sql, source.columns)}) FROM __rows __row ` +
    `ANTI JOIN (SELECT ${items.join(', ')} FROM __rows __row GROUP BY ALL) __bounds ON ${tests.join(' AND ')}`
  )
}
