import { isSameType } from '../../rows/types/duckdb-types.ts'
import { folded } from '../duckdb/sql-text.ts'
import { keyType } from './steps/step.ts'
import { isUnnest, resultsOf, type Functions } from '../parser/functions.ts'
import { column, conjuncts, fieldsOf, isPlainStar, itemName } from '../parser/nodes.ts'
import {
  isQuery,
  ownExpressions,
  queriesIn,
  tablesIn,
  walk,
  type BaseTable,
  type DerivedTable,
  type Expression,
  type From,
  type Join,
  type Query,
  type Select,
} from '../parser/tree.ts'
import { JoinGraph } from './join-graph.ts'
import { NeededColumns } from './needed-columns.ts'
import type { PlannerContext } from './planner-context.ts'
import {
  isOrigin,
  isPreserved,
  isSameOrigin,
  originOf,
  overOneTable,
  termOf,
  type Leaf,
  type TableOccurrence,
  type ColumnOrigin,
  type Scope,
  type Term,
} from './scope.ts'

/** A directed equi-join edge: a row of `to` affects the result only if a row of `from` has an equal value. */
export interface JoinLink {
  from: Term
  to: Term
  /** NULL equals NULL. */
  isNullSafe: boolean
}

/** The scope of a FROM clause or join subtree, and the tables by which it can be partitioned. */
export interface FromScope extends Scope {
  /**
   * The tables in which the FROM is linear: evaluating it on each partition of one and concatenating gives all rows.
   */
  linear: readonly TableOccurrence[]
  /** The same holds for both sides of a full join, when they are co-partitioned by these keys. */
  pairs: readonly JoinLink[]
}

type Side = 'left' | 'right'

/** For each join type: the sides in which it is linear, and those into which its condition can be pushed. */
const JOINS: Record<string, { linear: Side[]; filtered: Side[] }> = {
  INNER: { linear: ['left', 'right'], filtered: ['left', 'right'] },
  LEFT: { linear: ['left'], filtered: ['right'] },
  RIGHT: { linear: ['right'], filtered: ['left'] },
  SEMI: { linear: ['left'], filtered: ['left', 'right'] },
  ANTI: { linear: ['left'], filtered: ['right'] },
}

const NO_ROWS: FromScope = { leaves: [], merged: new Map(), linear: [], pairs: [] }

/**
 * Static analysis of a query: pushable predicates, join keys and needed columns. Ambiguous names yield no conclusions.
 *
 *   SELECT … FROM a LEFT JOIN b ON a.x = b.y AND b.z > 0 WHERE a.w = 1
 *
 *   linear:     a, since the join of each part of a with all of b gives a part of the result
 *   conditions: w = 1 for the scan of a, and z > 0 for that of b
 *   links:      a.x → b.y, but not the reverse, since a row of a appears even without a match
 */
export class QueryAnalysis {
  readonly query: Query
  /** The FROM of the outermost SELECT. */
  readonly rows: FromScope
  /** A subquery may aggregate outer columns, which turns the outer query into an aggregation. */
  hasOuterAggregate = false
  readonly links: JoinLink[] = []
  readonly graph = new JoinGraph()
  readonly #occurrences = new Map<BaseTable, TableOccurrence>()
  readonly #rowsOf = new Map<Query, FromScope>()
  readonly #functions: Functions

  constructor(query: Query, { catalog, functions }: Pick<PlannerContext, 'catalog' | 'functions'>) {
    this.query = query
    this.#functions = functions
    const needed = new NeededColumns(query)
    for (const table of tablesIn(query)) {
      const name = table.table_name
      const relation = catalog.relations.get(name)
      if (relation !== undefined)
        this.#occurrences.set(table, {
          name,
          table,
          relation,
          columns: needed.of(table, relation),
          conditions: [],
        })
    }
    this.rows = this.#query(query)
  }

  get occurrences(): TableOccurrence[] {
    return [...this.#occurrences.values()]
  }

  /**
   * Returns the key and its followers: one column of each table that is transitively equi-joined to it. A task with
   * some values of the key needs only the followers' rows with those values.
   */
  followersOf(key: ColumnOrigin): ColumnOrigin[] {
    const joinGroup = [key]
    for (const member of joinGroup) {
      for (const { from, to, isNullSafe } of this.links) {
        // Callers select rows by ranges and IN, which never match a NULL, and by the statistics of plain columns.
        if (isNullSafe || !isOrigin(from) || !isOrigin(to) || !isSameOrigin(from, member)) continue
        const isNew = joinGroup.every(({ occurrence }) => occurrence !== to.occurrence)
        if (isNew && isSameType(keyType(from.column.type), keyType(to.column.type))) joinGroup.push(to)
      }
    }
    return joinGroup
  }

  /** The scope of the WHERE clause of any SELECT in the query. */
  scopeOf(query: Select): FromScope {
    return this.#rowsOf.get(query) ?? NO_ROWS
  }

  /** Whether a SELECT has an output column that cannot be traced to a single table's row. */
  isOpaque(query: Select): boolean {
    return this.#itemsOf(query, this.scopeOf(query))?.some(([, term]) => term === undefined) ?? true
  }

  #query(query: Query, outer?: Scope): FromScope {
    if (query.type !== 'SELECT_NODE') {
      this.#within(Object.values(query))
      return NO_ROWS
    }
    const aliases = new Set(query.select_list.map(({ alias }) => folded(alias)))
    const from = this.#from(query.from_table)
    // A sample is drawn before WHERE.
    const rows = { ...from, aliases, outer, ...(query.sample !== null && { linear: [], pairs: [] }) }
    this.#rowsOf.set(query, rows)
    this.#within(query.where_clause, rows)
    // Grouping sets fill keys with NULL, as outer joins do.
    this.#within(query.select_list, query.group_sets.length > 1 ? { ...rows, linear: [] } : rows)
    this.#within([query.cte_map, query.group_expressions, query.having, query.qualify, query.modifiers])
    for (const conjunct of conjuncts(query.where_clause)) this.#analyzeConjunct(conjunct, rows, rows.linear)
    this.hasOuterAggregate ||= queriesIn(resultsOf(query)).some(inner => this.#mayAggregateOuter(inner))
    return rows
  }

  #within(tree: unknown, outer?: Scope): void {
    walk(tree, node => {
      if (isQuery(node)) this.#query(node, outer)
      return !isQuery(node)
    })
  }

  #mayAggregateOuter(inner: Query): boolean {
    const withoutOuter = { ...(this.#rowsOf.get(inner) ?? NO_ROWS), outer: undefined }
    return this.#functions.aggregatesIn(Object.values(inner)).some(aggregate => {
      const columns = ownExpressions(aggregate).filter(each => each.class === 'COLUMN_REF')
      return columns.length > 0 && columns.every(each => originOf(each, withoutOuter) === undefined)
    })
  }

  /** @param lateral The preceding tables, which a derived table may reference. */
  #from(from: From, lateral?: Scope): FromScope {
    if (from.type === 'EMPTY') return NO_ROWS
    const alias = folded(from.alias)
    // A sample of a part is no part of the sample, so nothing is concluded of a sampled table.
    const isPlain = from.sample === null
    if (isPlain && from.type === 'JOIN') return this.#join(from)
    if (isPlain && from.type === 'SUBQUERY') return this.#derived(from, lateral)
    // An UNPIVOT turns each row into several.
    if (isPlain && from.type === 'PIVOT' && from.aggregates.length === 0)
      return { ...NO_ROWS, linear: this.#from(from.source).linear, leaves: [leafOf(alias, undefined)] }
    const occurrence = isPlain && from.type === 'BASE_TABLE' ? this.#occurrences.get(from) : undefined
    if (occurrence === undefined) {
      this.#within(from)
      return { ...NO_ROWS, leaves: [leafOf(alias, undefined)] }
    }
    const items = occurrence.relation.columns.map((each): Item => [each.name, { occurrence, column: each }])
    return {
      ...NO_ROWS,
      leaves: [leafOf(alias, items, occurrence.table.column_name_alias)],
      linear: [occurrence],
    }
  }

  #derived(
    { subquery: { node }, alias, column_name_alias: names }: DerivedTable,
    lateral?: Scope,
  ): FromScope {
    const inner = this.#query(node, lateral)
    // Groups, windows and limits depend on other rows, so the tables below them cannot be divided or filtered.
    if (node.type !== 'SELECT_NODE' || !this.#functions.isLinear(node) || this.hasOuterAggregate)
      return { ...NO_ROWS, leaves: [leafOf(folded(alias), undefined)] }
    return {
      ...NO_ROWS,
      linear: inner.linear,
      pairs: inner.pairs,
      leaves: [leafOf(folded(alias), this.#itemsOf(node, inner), names)],
    }
  }

  #join(join: Join): FromScope {
    const { linear, filtered } = sidesOf(join)
    const isAsOf = join.ref_type === 'ASOF'
    const left = this.#from(join.left)
    const right = this.#from(join.right, linear[0] === 'left' && !isAsOf ? left : undefined)
    const sides = { left, right }
    const both = {
      leaves: [...left.leaves, ...right.leaves],
      merged: new Map([...left.merged, ...right.merged]),
      linear: [...left.linear, ...right.linear],
    }
    const filterable = filtered.flatMap(side => sides[side].linear)
    this.#within(join.condition)
    const equal = conjuncts(join.condition).flatMap(conjunct =>
      this.#analyzeConjunct(conjunct, both, filterable),
    )
    const using = join.ref_type === 'NATURAL' ? commonNames(left, right) : join.using_columns
    for (const [at, name] of (using ?? []).entries()) {
      // The last column of an ASOF join is its inequality.
      if (!isAsOf || at < using!.length - 1) {
        const links = this.#equal(column(name), left, column(name), right, false)
        equal.push(...links)
        this.#link(links, filterable)
      }
      both.merged.set(folded(name), linear[0] && termOf(column(name), sides[linear[0]]))
    }
    // A NATURAL join with unknown columns may have merged any name.
    if (using === undefined)
      for (const name of both.leaves.flatMap(leaf => [...leaf.columns.keys()]))
        both.merged.set(name, undefined)
    const across = (from: Side, to: Side): JoinLink[] =>
      equal.filter(
        link =>
          sides[from].linear.includes(link.from.occurrence) && sides[to].linear.includes(link.to.occurrence),
      )
    // ASOF searches for the nearest row among those with equal keys.
    if (isAsOf && linear[0] === 'left') this.links.push(...across('left', 'right'))
    if (isAsOf && join.join_type === 'INNER') this.links.push(...across('right', 'left'))
    const isFull = JOINS[join.join_type] === undefined && ['REGULAR', 'NATURAL'].includes(join.ref_type)
    const { leaves, merged } = join.join_type === 'SEMI' || join.join_type === 'ANTI' ? left : both
    return {
      leaves,
      merged,
      linear: linear.flatMap(side => sides[side].linear),
      pairs: isFull ? across('left', 'right') : linear.flatMap(side => sides[side].pairs),
    }
  }

  /**
   * @param filterable The tables into which the conjunct can be pushed.
   * @returns all links of an equality, including those to other tables
   */
  #analyzeConjunct(conjunct: Expression, scope: Scope, filterable: readonly TableOccurrence[]): JoinLink[] {
    const single = overOneTable(conjunct, scope)
    if (single !== undefined && this.#isPerRow(conjunct) && filterable.includes(single.occurrence))
      single.occurrence.conditions.push({ conjunct, overTable: single.overTable })
    if (conjunct.type === 'COMPARE_EQUAL' || conjunct.type === 'COMPARE_NOT_DISTINCT_FROM') {
      const { type, left, right } = conjunct
      const a = fieldsOf(left)
      const b = fieldsOf(right)
      // Row comparisons are null-safe.
      const links =
        a.length > 1 && a.length === b.length
          ? a.flatMap((field, at) => this.#equal(field, scope, b[at]!, scope, true))
          : this.#equal(left, scope, right, scope, type !== 'COMPARE_EQUAL')
      this.#link(links, filterable)
      return links
    }
    // `x IN (SELECT y …)` is an equality, too: as a conjunct its NULL counts as false.
    if (conjunct.class !== 'SUBQUERY' || conjunct.comparison_type !== 'COMPARE_EQUAL') return []
    const inner = conjunct.subquery.node
    // Without some rows of its tables, a subquery with groups or a limit would give other values.
    if (inner.type !== 'SELECT_NODE' || !this.#functions.isLinear(inner)) return []
    const rows = this.scopeOf(inner)
    const items = this.#itemsOf(inner, rows) ?? []
    const operands = items.length === 1 ? [conjunct.child!] : fieldsOf(conjunct.child!)
    if (operands.length !== items.length) return []
    const names = items.map((_, at) => String(at))
    const result = { ...NO_ROWS, leaves: [leafOf('', items, names)] }
    for (const [at, operand] of operands.entries())
      this.#link(this.#equal(operand, scope, column(names[at]!), result, false), [
        ...filterable,
        ...rows.linear,
      ])
    return []
  }

  /** Returns the links in both directions. None unless each side is a function of one table, and the tables differ. */
  #equal(a: Expression, scopeOfA: Scope, b: Expression, scopeOfB: Scope, isNullSafe: boolean): JoinLink[] {
    this.graph.add(a, scopeOfA, b, scopeOfB)
    const ofA = this.#termOf(a, scopeOfA)
    const ofB = this.#termOf(b, scopeOfB)
    if (ofA === undefined || ofB === undefined || ofA.occurrence === ofB.occurrence) return []
    // A NULL supplied by an outer join comes from no row, but would match a null-safe equality.
    const link = (from: Term, scope: Scope, to: Term): JoinLink[] =>
      isNullSafe && !isPreserved(from.occurrence, scope) ? [] : [{ from, to, isNullSafe }]
    return [...link(ofA, scopeOfA, ofB), ...link(ofB, scopeOfB, ofA)]
  }

  #link(links: readonly JoinLink[], filterable: readonly TableOccurrence[]): void {
    this.links.push(...links.filter(({ to }) => filterable.includes(to.occurrence)))
  }

  #termOf(expression: Expression, scope: Scope): Term | undefined {
    return this.#isPerRow(expression) ? termOf(expression, scope) : undefined
  }

  #isPerRow(expression: Expression): boolean {
    const functions = this.#functions
    return !ownExpressions(expression).some(each => functions.isVolatile(each) || functions.isAggregate(each))
  }

  /** Undefined if the number of columns is not statically known. */
  #itemsOf({ select_list: list }: Select, rows: FromScope): Item[] | undefined {
    const [leaf, other] = rows.leaves
    const withoutOuter = { ...rows, outer: undefined }
    const items: Item[] = []
    for (const item of list) {
      if (isPlainStar(item) && leaf?.isOpen === false && other === undefined) items.push(...leaf.columns)
      else if (ownExpressions(item).some(each => each.class === 'STAR' || isUnnest(each))) return undefined
      else items.push([itemName(item), this.#termOf(item, withoutOuter)])
    }
    return items
  }
}

export function sidesOf({ join_type: type, ref_type: kind }: Join): { linear: Side[]; filtered: Side[] } {
  const sides = JOINS[type]
  if (sides === undefined || kind === 'POSITIONAL') return { linear: [], filtered: [] }
  // The nearest row of the right side depends on all of them.
  return kind === 'ASOF' ? { linear: sides.linear.filter(side => side === 'left'), filtered: [] } : sides
}

/** The columns of a NATURAL join. Undefined if they are not statically known. */
function commonNames(left: FromScope, right: FromScope): string[] | undefined {
  if ([...left.leaves, ...right.leaves].some(({ isOpen }) => isOpen)) return undefined
  const names = new Set(left.leaves.flatMap(leaf => [...leaf.columns.keys()]))
  return [...names].filter(name => right.leaves.some(leaf => leaf.columns.has(name)))
}

/** A column of a leaf. The name is empty if DuckDB generates it. */
type Item = readonly [name: string, term: Term | undefined]

function leafOf(alias: string, items: readonly Item[] | undefined, names: readonly string[] = []): Leaf {
  const columns = new Map(items?.map(([name, origin], index) => [folded(names[index] ?? name), origin]))
  if (columns.size === items?.length) return { alias, columns, isOpen: columns.has('') }
  // DuckDB renames duplicate columns to `id_1` and so on, which may collide with the name of a later column.
  const certain = names.length > 0 ? [] : (items ?? []).filter(([name]) => !/[_:]\d+$/.test(name))
  return {
    alias,
    columns: new Map(certain.toReversed().map(([name, term]) => [folded(name), term])),
    isOpen: true,
  }
}
