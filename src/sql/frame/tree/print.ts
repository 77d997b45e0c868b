import type { ShoalError } from '../../../base/errors.ts'
import type { SqlValue } from '../../duckdb/parameters.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { identifier } from '../../duckdb/sql-text.ts'
import type { UdfDefinition } from '../../udf/definition.ts'
import {
  orderClause,
  type From,
  type Query,
  type Select,
  type SharedQuery,
  type TableSource,
} from './query.ts'
import { NULL, sizeOf, type Sql, type Variable } from './sql.ts'

/** The text of a query, with exactly the values and functions that it mentions. */
export interface PrintedQuery {
  text: string
  values: Record<string, SqlValue>
  functions: Record<string, UdfDefinition>
}

/** The columns that are read from a table, each with its mentions in the conditions and keys that could be pushed into it. */
type Reads = Map<string, number>

/** DuckDB refuses 500 levels of subqueries, and tasks add a few. */
export const DEPTH_MAX = 490
/** The size to which a condition may grow by being pushed into subqueries. */
const PUSHED_CHARS_MAX = 20_000

/** A Map does not tell -0 from 0. */
const NEGATIVE_ZERO = Symbol('-0')

/**
 * Prints a query. The planner reads and shuffles each column that a query mentions, so subqueries list only those that
 * are read. To know which, the printer works from the outside in.
 * @param shared The queries of WITH, each after those that it reads.
 */
export function print(select: Select, shared: readonly SharedQuery[]): PrintedQuery {
  const printer = new Printer()
  const body = printer.query(select, new Map(select.columns.keys().map(name => [name, 0])))
  const definitions = shared.toReversed().map(query => printer.definition(query))
  const text = shared.length === 0 ? body : `WITH ${definitions.reverse().join(',\n')}\n${body}`
  return { text, values: printer.values, functions: printer.functions }
}

export function tooManySteps(): ShoalError {
  return sqlInvalid(
    'this DataFrame has too many steps for one query: call cache() after every 100 steps or so, ' +
      'and divide a very long expression among several steps',
  )
}

/**
 * Whether conditions must stay outside a subquery. Pushdown replaces each column by its expression, so steps that mention
 * a column twice, such as `when(x.eq(1), 2).otherwise(x)`, would each double a condition.
 */
function needsFence({ columns }: Select, read: Reads): boolean {
  return read.entries().some(([name, mentions]) => {
    const { sql } = columns.get(name) ?? NULL
    return sql.kind === 'composite' && mentions * sizeOf(sql) > PUSHED_CHARS_MAX && mentions > 1
  })
}

class Printer {
  readonly values: PrintedQuery['values'] = {}
  readonly functions: PrintedQuery['functions'] = {}
  readonly #valueNames = new Names<unknown>('p')
  readonly #udfNames = new Names<UdfDefinition>('__udf')
  readonly #variableNames = new Names<Variable>('__x')
  /** The columns that have been printed so far, for each alias and each query of WITH. */
  readonly #reads = new Map<string | SharedQuery, Reads>()
  #depth = 0

  definition(shared: SharedQuery): string {
    return `${shared.name} AS (${this.query(shared.query, this.#readsOf(shared))})`
  }

  query(query: Query, read: Reads): string {
    const all = query.kind === 'set' ? query.names : [...query.columns.keys()]
    const needed = all.filter(name => read.has(name) || decidesRows(query, name))
    const names = needed.length > 0 ? needed : all.slice(0, 1)
    if (query.kind === 'select') return this.#select(query, names, read)
    return query.branches
      .map(branch => `(${this.#select(branch, names, read)})`)
      .join(`\n${query.operator}\n`)
  }

  #select(select: Select, names: readonly string[], read: Reads): string {
    if (this.#depth > DEPTH_MAX) throw tooManySteps()
    const isFenced = needsFence(select, read)
    const items = names.map(name => {
      const { sql } = select.columns.get(name) ?? NULL
      const copies = isFenced ? 0 : (read.get(name) ?? 0)
      return `${this.#expression(sql, copies)} AS ${identifier(name)}`
    })
    const head = `SELECT ${this.#distinct(select)}${items.join(', ')}`
    const tail = [
      this.#clause('WHERE', select.where, ' AND '),
      this.#clause('GROUP BY', select.groupBy, ', '),
      this.#clause('HAVING', select.having, ' AND '),
      this.#clause('QUALIFY', select.qualify, ' AND '),
      this.#expression(orderClause(select.order)),
      select.limit === undefined ? '' : `LIMIT ${select.limit}`,
      isFenced ? 'OFFSET 0' : '',
    ]
    this.#depth++
    // Only now is it known which columns its tables must have.
    const from = `FROM ${this.#from(select.from)}`
    this.#depth--
    return [head, from, ...tail].filter(text => text !== '').join('\n')
  }

  #distinct({ distinct }: Select): string {
    if (distinct === undefined) return ''
    if (distinct === 'rows') return 'DISTINCT '
    return `DISTINCT ON (${distinct.map(key => this.#expression(key)).join(', ')}) `
  }

  #clause(keyword: string, parts: readonly Sql[], separator: string): string {
    if (parts.length === 0) return ''
    return `${keyword} ${parts.map(part => this.#expression(part)).join(separator)}`
  }

  #from(from: From): string {
    if (from.kind === 'table')
      return `${this.#source(from.source, this.#readsOf(from.alias))} AS ${identifier(from.alias)}`
    const on = this.#clause('ON', from.on, ' AND ')
    const left = this.#from(from.left)
    const right = from.right.kind === 'join' ? `(${this.#from(from.right)})` : this.#from(from.right)
    return on === ''
      ? `${left} CROSS JOIN ${right}`
      : `${left} ${from.type.toUpperCase()} JOIN ${right} ${on}`
  }

  #source(source: TableSource, read: Reads): string {
    if (source.kind === 'external') return source.text
    if (source.kind !== 'shared') return `(${this.query(source, read)})`
    for (const [name, mentions] of read) this.#markRead(source, name, mentions)
    return source.name
  }

  /** @param copies How often conditions and keys would have this expression after pushdown. */
  #expression(node: Sql, copies = 1): string {
    switch (node.kind) {
      case 'column':
        this.#markRead(node.table, node.name, copies)
        return `${identifier(node.table)}.${identifier(node.name)}`
      case 'parameter': {
        const name = this.#valueNames.of(Object.is(node.value, -0) ? NEGATIVE_ZERO : node.value)
        this.values[name] = node.value
        return `$${name}`
      }
      case 'udf': {
        const name = this.#udfNames.of(node.udf)
        this.functions[name] = node.udf
        return name
      }
      case 'variable':
        return this.#variableNames.of(node)
      case 'composite': {
        for (const { table, name } of node.alsoReads ?? []) this.#markRead(table, name, copies)
        let text = ''
        for (const part of node.parts)
          text += typeof part === 'string' ? part : this.#expression(part, copies)
        return text
      }
    }
  }

  #markRead(table: string | SharedQuery, name: string, mentions: number): void {
    const reads = this.#readsOf(table)
    reads.set(name, (reads.get(name) ?? 0) + mentions)
  }

  #readsOf(table: string | SharedQuery): Reads {
    return this.#reads.getOrInsertComputed(table, () => new Map())
  }
}

/** Whether a query would have other rows without this column. */
function decidesRows(query: Query, name: string): boolean {
  if (query.kind === 'select')
    return query.distinct === 'rows' || query.columns.get(name)?.kind === 'required'
  return query.operator !== 'UNION ALL' || query.branches.some(branch => decidesRows(branch, name))
}

/** Numbers things in the order of their first appearance. */
class Names<Thing> {
  readonly #prefix: string
  readonly #names = new Map<Thing, string>()

  constructor(prefix: string) {
    this.#prefix = prefix
  }

  of(thing: Thing): string {
    const name = this.#names.get(thing) ?? `${this.#prefix}${this.#names.size + 1}`
    this.#names.set(thing, name)
    return name
  }
}
