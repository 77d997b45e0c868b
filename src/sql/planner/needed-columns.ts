import type { TypedColumn } from '../../rows/types/data-type.ts'
import { folded } from '../duckdb/sql-text.ts'
import type { ValueCheck } from '../../rdd/plan/fragment.ts'
import type { Relation } from './steps/relation.ts'
import { allOf, type Input } from './steps/step.ts'
import { callQualifiers, isOrderByAll, isPlainStar, nameParts } from '../parser/nodes.ts'
import {
  copied,
  fromsIn,
  isExpression,
  isFrom,
  ownExpressions,
  queriesIn,
  tablesIn,
  walk,
  type BaseTable,
  type Expression,
  type From,
  type Query,
  type Select,
} from '../parser/tree.ts'
import type { QueryCatalog } from './planner-context.ts'
import { usedPaths } from './used-paths.ts'

/**
 * Column pruning: a table keeps every column whose name appears anywhere in the query, except after the alias of
 * another table. This over-approximates, but cannot change how a name resolves.
 *
 *   SELECT t.a, b FROM t JOIN u USING (k)
 *
 *   tasks read a, b and k of t, and b and k of u, as far as the tables have them
 */
export class NeededColumns {
  readonly #names = new Set<string>()
  /** The names that follow the alias of a table, by the name of that table. */
  readonly #qualified = new Map<string, Set<string>>()
  readonly #byAlias: ReadonlyMap<string, From[]>
  /** Unqualified names, which may refer to a whole row: `SELECT t FROM t`. */
  readonly #bare = new Set<string>()
  /** Each mention, as its names: ['t', 'item', 'price']. */
  readonly #paths: string[][] = []
  /** Tables that need all their columns. */
  readonly #entire = new Set<BaseTable>()
  /** Subqueries whose `*` needs only the columns that the outer query mentions. */
  readonly #passing = new Set<Query>()
  readonly #query: Query
  #hasStar = false
  #usedPaths: string[][] | undefined

  /** @param without Predicates to ignore, because they will be removed. */
  constructor(query: Query, without: readonly Expression[] = []) {
    this.#query = query
    this.#byAlias = Map.groupBy(fromsIn(query), ({ alias }) => folded(alias))
    walk(query, node => {
      if (isFrom(node) && node.type === 'JOIN')
        for (const name of node.using_columns) this.#mention([folded(name)])
      if (!isExpression(node)) return true
      if (without.includes(node)) return false
      const names = [...nameParts(node), ...callQualifiers(node)].map(folded)
      this.#mention(names)
      this.#hasStar ||= node.class === 'STAR'
      if (names.length === 1) this.#bare.add(names[0]!)
      if (node.class === 'SUBQUERY' && node.subquery_type === 'EXISTS' && isStarOnly(node.subquery.node))
        this.#passing.add(node.subquery.node)
      return true
    })
    for (const node of queriesIn(query)) if (node.type === 'SELECT_NODE') this.#visitSelect(node)
  }

  includes(table: BaseTable, column: string): boolean {
    const name = folded(column)
    return (
      this.#entire.has(table) ||
      this.#names.has(name) ||
      (this.#qualified.get(table.table_name)?.has(name) ?? false)
    )
  }

  /** Returns at least one column, to preserve the row count. */
  of(table: BaseTable, relation: Relation): TypedColumn[] {
    const { columns } = relation
    // With ignore_errors, the columns that are read decide which records are dropped, so aliases must not matter.
    const isLenient = relation.kind === 'stored' && relation.scan.readings.some(reading => reading.isLenient)
    const mentioned = new Set(isLenient ? this.#paths.flat() : [])
    const needed = columns.filter(({ name }) => this.includes(table, name) || mentioned.has(folded(name)))
    if (needed.length > 0) return needed
    const fractionOf = ({ name }: TypedColumn): number =>
      relation.kind === 'stored' ? (relation.columnFractions?.get(folded(name)) ?? 0) : 0
    return [columns.reduce((least, each) => (fractionOf(each) < fractionOf(least) ? each : least))]
  }

  /** The relation, with checks for only the nested values and keys of its files that the query may use. */
  narrowed(relation: Relation): Relation {
    if (relation.kind !== 'stored' || relation.readingsFor === undefined) return relation
    const names = new Set(relation.columns.map(({ name }) => folded(name)))
    this.#usedPaths ??= usedPaths(this.#query)
    // A path may begin with the name of a table.
    const used = this.#usedPaths.flatMap(path =>
      path.slice(0, 2).flatMap((name, at) => (names.has(name) ? [path.slice(at)] : [])),
    )
    // Each branch of a long union has the same paths.
    const distinct = [...new Map(used.map(path => [path.join('\0'), path])).values()]
    const readings = relation
      .readingsFor(check => this.mayUse(check))
      .map(each => ({ ...each, usedPaths: distinct }))
    return { ...relation, scan: { ...relation.scan, readings } }
  }

  /** Whether the query may use a value nested in a column. `item.price` uses no other field of `item`. */
  mayUse({ column, path }: Pick<ValueCheck, 'column' | 'path'>): boolean {
    const differs = (name: string, depth: number): boolean =>
      path.slice(0, depth + 1).every(step => step.startsWith('.')) &&
      depth < path.length &&
      folded(path[depth]!) !== `.${name}`
    const isMentioned = this.#paths.some(names =>
      names.some((name, at) => name === folded(column) && !names.slice(at + 1).some(differs)),
    )
    return isMentioned || this.#entire.size > 0 || this.#hasStar
  }

  #mention(names: string[]): void {
    const [first, second] = names
    if (first === undefined) return
    this.#paths.push(names)
    const owners = this.#byAlias.get(first)
    // A derived table may pass the columns of any other on.
    if (second === undefined || !owners?.every(owner => owner.type === 'BASE_TABLE')) {
      for (const name of names) this.#names.add(name)
      return
    }
    // It may also be a struct.
    this.#names.add(first)
    for (const { table_name: table } of owners)
      this.#qualified.getOrInsertComputed(table, () => new Set()).add(second)
  }

  #visitSelect(query: Select): void {
    const { select_list: items, modifiers, ...rest } = query
    // ORDER BY ALL is a star, too, but over the result.
    const orders = modifiers.flatMap((each): unknown[] =>
      each.type === 'ORDER_MODIFIER' && isOrderByAll(each.orders) ? [] : [each],
    )
    const visited = [this.#passing.has(query) ? [] : items, orders, Object.values(rest)]
    this.#mark(
      query.from_table,
      ownExpressions(visited).some(each => each.class === 'STAR' || each.class === 'POSITIONAL_REFERENCE'),
    )
  }

  #mark(from: From, isStarred: boolean): void {
    // A star, the table as a row, and aliases by position all use columns without naming them.
    const isEntire =
      isStarred ||
      this.#bare.has(folded(from.alias)) ||
      ('column_name_alias' in from && from.column_name_alias.length > 0)
    if (from.type === 'JOIN') {
      for (const side of [from.left, from.right]) this.#mark(side, isEntire || from.ref_type === 'NATURAL')
    } else if (from.type === 'SUBQUERY') {
      if (!isEntire && isStarOnly(from.subquery.node)) this.#passing.add(from.subquery.node)
    } else if (isEntire || from.type === 'PIVOT') {
      for (const table of tablesIn(from)) this.#entire.add(table)
    }
  }
}

/** Whether a query only passes on the columns of one table. Joins, groups and modifiers may compare all of them. */
function isStarOnly(query: Query): boolean {
  if (query.type !== 'SELECT_NODE' || query.from_table.type === 'JOIN' || query.modifiers.length > 0)
    return false
  const isGrouped = query.group_sets.length > 0 || query.aggregate_handling !== 'STANDARD_HANDLING'
  return !isGrouped && query.select_list.length === 1 && isPlainStar(query.select_list[0]!)
}

/** Whether a query may read a column of this name in any table. Its tables need not be resolved yet. */
export function mayUseColumn(query: Query, column: string): boolean {
  const aliased = copied(query)
  for (const table of tablesIn(aliased)) table.alias ||= table.table_name
  return new NeededColumns(aliased).mayUse({ column, path: [] })
}

/** All rows of each table of a query, with the columns that it needs. */
export function plainInputs(query: Query, { relations }: QueryCatalog): Input[] {
  const needed = new NeededColumns(query)
  const inputs = new Map<string, Input>()
  for (const table of tablesIn(query)) {
    const name = table.table_name
    const relation = relations.get(name)
    if (relation !== undefined)
      inputs.set(name, allOf({ name, columns: needed.of(table, relation) }, relation))
  }
  return [...inputs.values()]
}

/** The same inputs, after their relations have been pruned, divided or otherwise replaced. */
export function currentInputs(inputs: readonly Input[], { relations }: QueryCatalog): Input[] {
  return inputs.map(input => allOf(input, relations.get(input.name)!))
}
