import { isInstant, TIMESTAMPTZ } from '../../../rows/types/data-type.ts'
import { duckTypeOf, type Field } from '../../delta/log/schema.ts'
import type { StoredText } from '../../delta/write/file-text.ts'
import type { FileColumn } from '../../duckdb/file-values.ts'
import { atUtc } from '../../duckdb/instants.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import { withoutPointZero } from '../../duckdb/value-text.ts'
import { leavesAt, parsed } from '../../sources/inference/value-checks.ts'

/** The queries that compare new texts, such as `1.10`, with stored ones in SQL's spelling, such as `1.1`. */

/** A text of a file, or a text in a MERGE's key that may have been parsed from JSON. */
export type ComparedText = StoredText | Pick<StoredText, 'field' | 'position' | 'innerPath'>

/** Up to 0.6.0, `parseJson` rounded long fractions, and a cast to a list dropped the backslash of an escape. */
const AS_PARSED_BEFORE =
  String.raw`CASE WHEN length(text) > 16 AND regexp_full_match(text, '-?(0|[1-9]\d*)\.\d+') ` +
  `THEN json_extract_string(TRY_CAST(text AS JSON), '$') ` +
  `ELSE replace(replace(replace(text, chr(10), 'n'), chr(13), 'r'), chr(9), 't') END`

/** The new rows or the stored ones. */
export interface Side {
  /** An item of FROM. */
  from: string
  columnOf(text: ComparedText): string
}

export interface Comparison {
  /** Results refer to these by their `index`. */
  texts: readonly ComparedText[]
  given: Side
  /** The columns that a MERGE joins on, and that both sides have. */
  keys: readonly Field[]
}

/** The bounds of the new values that SQL spells differently, in both spellings. `example` is the text of `low`. */
export function boundsQuery(comparison: Comparison): string {
  return (
    `SELECT index, min(respelled) AS low, max(respelled) AS high, arg_min(text, respelled) AS example, ` +
    `min(text) AS "textLow", max(text) AS "textHigh" FROM (${valuesOf(comparison, comparison.given)}) ` +
    `WHERE respelled <> text GROUP BY index`
  )
}

/** One new value that is stored in SQL's spelling, and not in its own. */
export function doubledQuery(comparison: Comparison, stored: Side): string {
  const isStored = (condition: string): string =>
    `EXISTS (FROM (${valuesOf(comparison, stored)}) AS s WHERE s.index = g.index AND ${condition})`
  return (
    `SELECT index, min(text) AS text, arg_min(respelled, text) AS respelled FROM (${valuesOf(comparison, comparison.given)}) AS g ` +
    `WHERE g.respelled <> g.text AND ${isStored('s.text = g.respelled')} ` +
    `AND NOT ${isStored('s.text = g.text AND s.keys = g.keys')} GROUP BY index`
  )
}

/** The texts for which all stored values of the inferred type have SQL's spelling. */
export function uniformQuery(comparison: Comparison, stored: Side): string {
  return (
    `SELECT index FROM (${valuesOf(comparison, stored)}) GROUP BY index ` +
    `HAVING bool_and(coalesce(recast = text, respelled = text))`
  )
}

/** A row for each value. `respelled` is SQL's spelling if it is read in the files' notation, and `recast` if it is read in SQL's. */
function valuesOf({ texts, keys }: Comparison, side: Side): string {
  const keyValues = keys.map(({ name, type }) => `TRY_CAST(${identifier(name)} AS ${duckTypeOf(type)})`)
  const hash = `hash(${['0', ...keyValues].join(', ')})`
  const selects = texts.map((text, index) => {
    // A key matches only together with the other keys.
    const context = keys.includes(text.field) ? hash : 'hash(0)'
    const column = identifier(side.columnOf(text))
    const value = text.innerPath.length === 0 ? column : `unnest(${leavesAt(text.innerPath, column)})`
    const respelled = 'column' in text ? inSql(text, text.column.notation) : AS_PARSED_BEFORE
    const recast = 'column' in text ? inSql(text, {}) : 'NULL'
    return (
      `SELECT ${index} AS index, text, keys, ${respelled} AS respelled, ${recast} AS recast ` +
      `FROM (SELECT ${value}::VARCHAR AS text, ${context} AS keys FROM ${side.from})`
    )
  })
  return selects.join(' UNION ALL ')
}

/** What a text column gets if `text` is read as its inferred type. */
function inSql({ column, type }: StoredText, notation: FileColumn['notation']): string {
  const value = parsed({ ...notation, type: isInstant(type) ? TIMESTAMPTZ : type }, 'text')
  if (column.reader === 'rdd' && type.kind === 'float') return withoutPointZero(value)
  return `(${isInstant(type) ? atUtc(value) : value})::VARCHAR`
}
