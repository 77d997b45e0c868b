import { identifier } from '../../duckdb/sql-text.ts'
import { isCopyable, newVariable } from './lambdas.ts'
import { isDecimal, type Shape } from './shape.ts'
import { fieldOf, keyword, separated, sql, structOf, type Sql, type Term } from './sql.ts'

/** A step into a nested value. The items of a map are its values. */
export type Step = 'item' | 'key' | { field: string }

/** @returns undefined to leave the scalar as it is */
type Replace = (leaf: Term, path: readonly Step[]) => Sql | undefined

/** Replaces a scalar, or the scalars in a nested value. Undefined if none is replaced. */
export function withLeaves(term: Term, replace: Replace, path: readonly Step[] = []): Sql | undefined {
  const { shape } = term
  if (typeof shape === 'string' || isDecimal(shape)) return replace(term, path)
  const inner = (part: Sql, its: Shape, step: Step): Sql | undefined =>
    withLeaves({ sql: part, shape: its }, replace, [...path, step])
  const each = newVariable()
  const forEach = (list: Sql, body: Sql): Sql => sql`list_transform(${list}, lambda ${each}: ${body})`

  if ('fields' in shape) {
    const struct = isCopyable(term.sql) ? term.sql : each
    const updates = [...shape.fields].flatMap(([field, its]) => {
      const value = field === '' ? undefined : inner(fieldOf(struct, field), its, { field })
      return value === undefined ? [] : sql`${keyword(identifier(field))} := ${value}`
    })
    if (updates.length === 0) return undefined
    const updated = sql`(CASE WHEN ${struct} IS NOT NULL THEN struct_update(${struct}, ${separated(updates)}) END)`
    return struct === each ? sql`list_extract(${forEach(sql`list_value(${term})`, updated)}, 1)` : updated
  }
  if (shape.key === undefined) {
    const item = inner(each, shape.item, 'item')
    return item && forEach(term.sql, item)
  }
  const key = inner(fieldOf(each, 'key'), shape.key, 'key')
  const value = inner(fieldOf(each, 'value'), shape.item, 'item')
  if (key === undefined && value === undefined) return undefined
  const entry = structOf([
    ['key', key ?? fieldOf(each, 'key')],
    ['value', value ?? fieldOf(each, 'value')],
  ])
  return sql`map_from_entries(${forEach(sql`map_entries(${term})`, entry)})`
}
