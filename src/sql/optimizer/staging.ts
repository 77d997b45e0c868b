/**
 * Staging extracts a join subtree into a derived table that runs first, with predicate and projection pushdown.
 *
 * Before:
 *   SELECT u.name, topic FROM e JOIN u USING (user_id) JOIN p USING (page_id) WHERE e.n > 0
 * After:
 *   SELECT j.name, topic
 *   FROM (SELECT u.name, page_id FROM e JOIN u USING (user_id) WHERE e.n > 0) j JOIN p USING (page_id)
 *
 * Unqualified names are never resolved. The derived table exposes each one that the query mentions and that is
 * unambiguous in the subtree, so they keep their meaning. A missed reference fails to bind, which cancels the rule.
 */
import { folded } from '../duckdb/sql-text.ts'
import { sidesOf } from '../planner/query-analysis.ts'
import type { PlannerContext } from '../planner/planner-context.ts'
import {
  bareName,
  callQualifiers,
  column,
  conjuncts,
  constant,
  isPlainStar,
  leavesOf,
  nameParts,
  select,
} from '../parser/nodes.ts'
import {
  copied,
  expressionsIn,
  fromsIn,
  isExpression,
  isQuery,
  ownExpressions,
  queriesIn,
  replaceNode,
  tablesIn,
  walk,
  type Expression,
  type From,
  type Query,
  type Select,
} from '../parser/tree.ts'
import { NotDistributable } from '../parser/not-distributable.ts'
import {
  expandStars,
  FromColumns,
  isMergedBeside,
  isWithin,
  joinsAbove,
  joinsOf,
  namesUsing,
  visibleLeavesOf,
} from './from-columns.ts'
import { conjunction, fenced, named, qualified } from './trees.ts'
import { isMethodCall } from '../parser/rewrites/method-calls.ts'

interface StageOptions {
  /** Selects the WHERE conjuncts to push down, where that is safe. @default all */
  moves?: (conjunct: Expression) => boolean
  /** Expressions to compute inside the derived table. */
  computed?: readonly Expression[]
}

/** A copy of the query whose FROM and WHERE run first. Conjuncts that use aliases of its select list stay outside. @throws NotDistributable */
export async function fromFirst(query: Select, planning: PlannerContext): Promise<Select> {
  const copy = copied(query)
  await stageSubtree(copy, copy.from_table, planning)
  return copy
}

/** The SELECTs of a query, itself first. */
export function selectsIn(query: Query): Select[] {
  return queriesIn(query).filter(each => each.type === 'SELECT_NODE')
}

/** Turns `EXISTS (SELECT * …)` into `SELECT 1`, so that staging its FROM does not project every column. */
export function dropStarOfExists(holder: Select, query: Query, { functions }: PlannerContext): void {
  const isExists = expressionsIn(query).some(
    each => each.class === 'SUBQUERY' && each.subquery_type === 'EXISTS' && each.subquery.node === holder,
  )
  if (isExists && holder.select_list.every(isPlainStar) && functions.isLinear(holder))
    holder.select_list = [constant(1)]
}

/**
 * Stages a subtree, as shown above. Mutates the tree.
 * @param part A node of the query's FROM.
 * @returns the SELECT that runs first
 * @throws NotDistributable
 */
export async function stageSubtree(
  query: Select,
  part: From,
  planning: PlannerContext,
  { moves = () => true, computed = [] }: StageOptions = {},
): Promise<Select> {
  if (query.sample !== null) throw new NotDistributable('its sample must be drawn before WHERE applies')
  await expandStars(query, planning)
  const columns = await FromColumns.of(query.from_table, planning)
  const inside: Expression[] = []
  const outside: Expression[] = []
  for (const conjunct of conjuncts(query.where_clause)) {
    const isMoved = moves(conjunct) && (await canPushDown(conjunct, query.from_table, part, planning))
    ;(isMoved ? inside : outside).push(conjunct)
  }
  query.where_clause = conjunction(outside)
  const exposed = new ExposedColumns(part, columns, planning)
  for (const expression of computed) exposed.compute(expression)
  exposed.redirect(query)
  const inner = { ...select(exposed.items, { ...part }), where_clause: conjunction(inside) }
  replaceNode(part, fenced(inner, exposed.alias))
  return inner
}

/**
 * Whether a WHERE conjunct can be pushed into a join subtree. It cannot on the null-supplying side of an outer join.
 */
async function canPushDown(
  conjunct: Expression,
  from: From,
  part: From,
  { binder }: PlannerContext,
): Promise<boolean> {
  // A USING column takes its value from the left side, or from the right in a RIGHT join.
  const isSafe = joinsAbove(part, from).every(join => {
    const side = isWithin(part, join.left) ? 'left' : 'right'
    const { linear } = sidesOf(join)
    return linear.includes(side) && (side === linear[0] || !namesUsing(conjunct, join))
  })
  if (!isSafe || isMergedBeside(conjunct, part, from)) return false
  return await binder.binds({ ...select([constant(1)], part), where_clause: conjunct })
}

/** The columns that a staged subtree exposes to the rest of its query. */
class ExposedColumns {
  readonly alias: string
  readonly #part: From
  readonly #columns: FromColumns
  readonly #planning: PlannerContext
  /** By folded alias. */
  readonly #leaves: ReadonlyMap<string, From>
  /** Keyed by the column that each refers to. */
  readonly #items = new Map<string, Expression>()

  constructor(part: From, columns: FromColumns, planning: PlannerContext) {
    this.alias = planning.catalog.freshName('j')
    this.#part = part
    this.#columns = columns
    this.#planning = planning
    this.#leaves = new Map(visibleLeavesOf(part).map(leaf => [folded(leaf.alias), leaf]))
  }

  get items(): Expression[] {
    return this.#items.size > 0 ? [...this.#items.values()] : [named(constant(1), '__row')]
  }

  compute(expression: Expression): void {
    const name = this.#planning.catalog.freshName('q')
    this.#items.set(name, named(expression, name))
    replaceNode(expression, named(qualified(this.alias, name), expression.alias))
  }

  /** Points the query's references to the part's tables at the derived table. */
  redirect(query: Select): void {
    const outside = joinsOf(query.from_table).filter(join => !joinsOf(this.#part).includes(join))
    const using = outside.flatMap(join => join.using_columns).map(folded)
    for (const name of using) this.#exposeUnqualified(name)
    const terms = query.modifiers.flatMap(each => (each.type === 'ORDER_MODIFIER' ? each.orders : []))
    const aliases = new Set(query.select_list.map(({ alias }) => folded(alias)))
    const outputTerms = terms
      .map(term => term.expression)
      .filter(each => aliases.has(folded(bareName(each) ?? '.')))
    this.#redirectIn(query, new Set(), new Set(), outputTerms)
    // A USING column takes precedence over that of a later table. In the derived table it would become ambiguous.
    const outerParts = ownExpressions([
      query.select_list,
      query.where_clause,
      query.group_expressions,
      query.having,
      query.qualify,
    ])
    const taken = new Set([...using, ...aliases, ...outerParts.flatMap(parametersOf)])
    const later = leavesOf(query.from_table).filter(leaf => !leavesOf(this.#part).includes(leaf))
    for (const each of outerParts.filter(part => part.class === 'COLUMN_REF')) {
      const name = bareName(each)
      if (name === undefined || taken.has(folded(name))) continue
      const isShared = later.some(leaf => this.#columns.find(leaf, name) !== undefined)
      if (isShared && this.#columns.find(this.#part, name)?.isMerged === true)
        each.column_names = [this.alias, name]
    }
  }

  /**
   * @param hidden Table aliases that a nested query shadows.
   * @param ambiguous Nested column names and lambda parameters, whose field accesses look like qualified columns.
   * @param outputTerms ORDER BY terms that name an output column.
   */
  #redirectIn(
    query: Query,
    hidden: ReadonlySet<string>,
    ambiguous: ReadonlySet<string>,
    outputTerms: readonly Expression[] = [],
  ): void {
    const parameters = ownExpressions(Object.values(query)).flatMap(parametersOf)
    const unclear = new Set([...ambiguous, ...parameters])
    const items = query.type === 'SELECT_NODE' ? query.select_list : []
    walk(Object.values(query), node => {
      if (isQuery(node)) {
        const aliases =
          node.type === 'SELECT_NODE' ? leavesOf(node.from_table).map(each => folded(each.alias)) : []
        this.#redirectIn(
          node,
          new Set([...hidden, ...aliases]),
          new Set([...unclear, ...this.#namesIn(node)]),
        )
      }
      if (!isExpression(node)) return node !== this.#part && !isQuery(node)
      const [first, second, ...fields] = isMethodCall(node) ? callQualifiers(node) : nameParts(node)
      if (first === undefined) return true
      const leaf = hidden.has(folded(first)) ? undefined : this.#leaves.get(folded(first))
      const name = leaf && this.#columns.namesOf(leaf).find(each => folded(each) === folded(second ?? ''))
      if (leaf === undefined || name === undefined) {
        const isColumn =
          this.#exposeUnqualified(first) || unclear.has(folded(first)) || outputTerms.includes(node)
        if (leaf !== undefined && !isColumn)
          throw new NotDistributable(`it may use the whole row of ${first}`)
        return true
      }
      if (unclear.has(folded(first)))
        throw new NotDistributable(`${first} may name a table, or a column or lambda parameter with fields`)
      const exposed = this.#exposeQualified(leaf, name)
      if (node.class !== 'COLUMN_REF') Object.assign(node, { catalog: this.alias, schema: exposed })
      else {
        if (exposed !== name && fields.length === 0 && items.includes(node)) node.alias ||= name
        node.column_names = [this.alias, exposed, ...fields]
      }
      return true
    })
  }

  /** The names that columns may have in a nested query. */
  #namesIn(query: Query): string[] {
    const { relations } = this.#planning.catalog
    return [
      ...tablesIn(query).flatMap(
        each => relations.get(each.table_name)?.columns.map(({ name }) => name) ?? [],
      ),
      ...fromsIn(query).flatMap(each => ('column_name_alias' in each ? each.column_name_alias : [])),
      ...expressionsIn(query).map(({ alias }) => alias),
    ].map(folded)
  }

  /** Exposes a column under its own name. @returns whether the subtree has such a column */
  #exposeUnqualified(name: string): boolean {
    const found = this.#columns.find(this.#part, name)
    if (found === undefined) return false
    const value = found.isMerged ? column(found.name) : qualified(found.leaf!.alias, found.name)
    this.#items.set(folded(name), named(value, found.name))
    return true
  }

  /** @returns its name in the derived table. `e.x` and `x` must remain the same column, because GROUP BY may use either. */
  #exposeQualified(leaf: From, name: string): string {
    const meaning = JSON.stringify([leaf.alias, name])
    if (this.#columns.find(this.#part, name)?.leaf === leaf && this.#exposeUnqualified(name)) return name
    const item =
      this.#items.get(meaning) ?? named(qualified(leaf.alias, name), this.#planning.catalog.freshName('q'))
    this.#items.set(meaning, item)
    return item.alias
  }
}

function parametersOf(expression: Expression): string[] {
  if (expression.class !== 'LAMBDA') return []
  return ownExpressions(expression.lhs).flatMap(each =>
    bareName(each) === undefined ? [] : [folded(bareName(each)!)],
  )
}
