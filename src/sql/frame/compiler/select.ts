import { folded, identifier } from '../../duckdb/sql-text.ts'
import type { Term } from './expression-tree.ts'
import type { Shape } from './shape.ts'

/**
 * A SELECT under construction. Steps add to its clauses for as long as SQL's order of evaluation allows, and otherwise
 * read it as a subquery. The planner runs most subqueries as jobs of their own, so fewer are better.
 */
export interface Select {
  from: readonly (string | Subquery)[]
  columns: ReadonlyMap<string, Item>
  /** One of `STAGE`. */
  stage: number
  where: readonly string[]
  groupBy: readonly string[]
  having: readonly string[]
  qualify: readonly string[]
  /** The keys of DISTINCT ON, or none for DISTINCT. */
  distinct?: readonly string[]
  order: readonly { item: Item; direction: string }[]
  limit?: number
}

/** The last phase of evaluation that a SELECT uses. No step can be merged into a `FINAL` one. */
export const STAGE = { ROWS: 0, GROUPS: 1, WINDOWS: 2, FINAL: 3 } as const

/** An expression over the tables of FROM. A `required` one may decide the number of rows, even if nothing reads it. */
export interface Item extends Term {
  kind: 'column' | 'computed' | 'window' | 'required'
}

export const NULL: Item = { sql: 'NULL', shape: 'null', kind: 'computed' }

/** One SELECT, or the UNION ALL of several with the same columns. */
export type Subquery = readonly Select[]

/** The columns of a table or subquery. Those of `order` may be hidden: they are then missing from `columns`. */
export interface Schema {
  columns: readonly { name: string; shape: Shape }[]
  order?: readonly { name: string; direction: string }[]
}

/** Selects all columns of a table or subquery, in its order. */
export function selectAll(table: string | Subquery, alias: string, { columns, order = [] }: Schema): Select {
  const itemOf = (name: string, shape: Shape): Item => ({
    sql: `${alias}.${identifier(name)}`,
    shape,
    kind: 'column',
  })
  return {
    from: [table, `AS ${alias}`],
    columns: new Map(columns.map(({ name, shape }) => [name, itemOf(name, shape)])),
    stage: STAGE.ROWS,
    where: [],
    groupBy: [],
    having: [],
    qualify: [],
    order: order.map(({ name, direction }) => ({ item: itemOf(name, 'other'), direction })),
  }
}

/** Prepares a SELECT for being read by another. SQL loses the order of a subquery, so its sort keys become columns. */
export function asTable(select: Select): { inner: Select; schema: Required<Schema> } {
  const columns = new Map(select.columns)
  const order = select.order.map(({ item, direction }) => {
    let name = columns.keys().find(each => columns.get(each)?.sql === item.sql)
    for (let number = 1; name === undefined; number++)
      if (!columns.has(`__order${number}`)) name = `__order${number}`
    columns.set(name, columns.get(name) ?? item)
    return { name, direction }
  })
  const picksRows = select.limit !== undefined || (select.distinct ?? []).length > 0
  return {
    inner: { ...select, columns, order: picksRows ? select.order : [] },
    schema: { columns: columnsOf(select), order },
  }
}

export function columnsOf({ columns }: Select): Schema['columns'] {
  return Array.from(columns, ([name, { shape }]) => ({ name, shape }))
}

/**
 * Prints a query. The planner reads and shuffles each column that a query mentions, so subqueries list only those that
 * are used.
 * @param reader The text of the query that reads this one. Without it, all columns are printed.
 */
export function printed(query: Subquery, reader?: string): string {
  const used = reader === undefined ? undefined : namesIn(reader)
  const all = [...query[0]!.columns.keys()]
  const isRequired = (name: string): boolean =>
    query.some(({ distinct, columns }) => distinct?.length === 0 || columns.get(name)?.kind === 'required')
  const names = all.filter(name => used?.has(identifier(folded(name))) !== false || isRequired(name))
  const texts = query.map(select => selectText(select, names.length > 0 ? names : all.slice(0, 1)))
  return texts.length === 1 ? texts[0]! : texts.map(text => `(${text})`).join('\nUNION ALL\n')
}

/** All that may be names of columns, folded and quoted. Templates may have names without quotes. */
function namesIn(sql: string): Set<string> {
  const words = folded(sql).match(/(?:"[^"]*")+|'[^']*'|[\w$\u0080-\uffff]+/g) ?? []
  return new Set(words.map(word => (word.startsWith('"') ? word : identifier(word))))
}

function selectText(select: Select, names: readonly string[]): string {
  const { from, columns, distinct, limit } = select
  const items = names.map(name => `${columns.get(name)!.sql} AS ${identifier(name)}`)
  const keys = distinct?.length ? `ON (${distinct.join(', ')}) ` : ''
  const head = `SELECT ${distinct === undefined ? '' : `DISTINCT ${keys}`}${items.join(', ')}`
  const tail = [
    clause('WHERE', select.where, ' AND '),
    clause('GROUP BY', select.groupBy, ', '),
    clause('HAVING', select.having, ' AND '),
    clause('QUALIFY', select.qualify, ' AND '),
    orderBy(select),
    limit === undefined ? '' : `LIMIT ${limit}`,
  ].filter(text => text !== '')
  const own = [head, ...from.filter(part => typeof part === 'string'), ...tail].join(' ')
  const tables = from.map(part => (typeof part === 'string' ? part : `(${printed(part, own)})`))
  return [head, `FROM ${tables.join(' ')}`, ...tail].join('\n')
}

/** The ORDER BY clause, or nothing. */
export function orderBy({ order }: Select): string {
  const keys = order.map(({ item, direction }) => `${item.sql} ${direction}`)
  return clause('ORDER BY', keys, ', ')
}

function clause(keyword: string, parts: readonly string[], separator: string): string {
  return parts.length === 0 ? '' : `${keyword} ${parts.join(separator)}`
}
