import { literal } from '../duckdb/sql-text.ts'
import { column, select } from './nodes.ts'
import { withFlatUnions } from './normalized.ts'
import { isExpression, isQuery, replaceNode, type Query } from './tree.ts'

/** DuckDB prints no tree whose JSON has more than 256 levels, which 85 nested SELECTs have. */
const LEVELS_MAX = 200

/** A part of a tree that is printed on its own, as SQL for its text, and the text that stands for it in its parent. */
interface Part {
  placeholder: string
  sql: string
}

const PRINTING = 'json_deserialize_sql($1::VARCHAR)'

/**
 * The SQL expression that prints a tree, and the text for its parameter. All but the deepest trees have the same expression.
 * Those are printed in parts:
 *
 *   replace(json_deserialize_sql($1::VARCHAR), 'SELECT __part_0_of_tree', json_deserialize_sql('‹that part›'))
 */
export function printing(query: Query): { expression: string; text: string } {
  // This is a copy, so its parts can be replaced.
  const node = withFlatUnions(query)
  if (levelsOf(node) <= LEVELS_MAX) return { expression: PRINTING, text: serialized(node) }
  const parts: Part[] = []
  for (const child of Object.values(node)) cutOut(child, parts)
  // A part has the placeholders of earlier ones.
  const expression = parts.reduceRight(
    (text, { placeholder, sql }) => `replace(${text}, ${literal(placeholder)}, ${sql})`,
    PRINTING,
  )
  return { expression, text: serialized(node) }
}

function printingWhole(node: Query): string {
  return `json_deserialize_sql(${literal(serialized(node))})`
}

/** A tree as DuckDB's JSON for a statement. */
export function serialized(node: Query): string {
  return JSON.stringify({ error: false, statements: [{ node }] })
}

function levelsOf(value: unknown): number {
  if (typeof value !== 'object' || value === null) return 0
  let below = 0
  for (const key in value) below = Math.max(below, levelsOf(Reflect.get(value, key)))
  return below + 1
}

/** Replaces the queries and expressions that are too deep by placeholders, from the leaves up. @returns the levels that remain */
function cutOut(value: unknown, parts: Part[]): number {
  if (typeof value !== 'object' || value === null) return 0
  const levels =
    Object.values(value).reduce<number>((most, child) => Math.max(most, cutOut(child, parts)), 0) + 1
  if (levels <= LEVELS_MAX) return levels
  const name = `__part_${parts.length}_of_tree`
  if (isQuery(value)) {
    parts.push({ placeholder: `SELECT ${name}`, sql: printingWhole(value) })
    replaceNode(value, select([column(name)]))
  } else if (isExpression(value)) {
    const item = printingWhole(select([{ ...value, alias: '' }]))
    parts.push({ placeholder: name, sql: `substr(${item}, ${'SELECT '.length + 1})` })
    replaceNode(value, { ...column(name), alias: value.alias })
  }
  return levelsOf(value)
}
