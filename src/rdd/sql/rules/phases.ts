import { folded } from '../../duckdb/sql-text.ts'
import { resultsOf } from '../syntax/functions.ts'
import { bareName, column, constant, select } from '../syntax/nodes.ts'
import { ownExpressions, rewritten, type Expression, type Select } from '../syntax/tree.ts'
import { Unproven } from '../syntax/unproven.ts'
import { isConstant, type Grouping } from './grouping.ts'
import { formulaOf } from './merge-formulas.ts'
import type { Planning } from './planning.ts'
import { isMethodCall } from './scope.ts'

/**
 * What the first phase passes on.
 * - `groups`: partial results. The arguments of DISTINCT aggregates are keys beside those of the groups.
 * - `distinct groups`: partial results of DISTINCT aggregates too, for no two tasks have the same argument.
 * - `rows`: the arguments of the aggregates, row by row.
 */
export type Passing = 'groups' | 'distinct groups' | 'rows'

export interface Phases {
  /** Its columns are the keys `__g0…`, the arguments `__d0…` and the partial results `__a0…`. */
  first: Select
  /** Over these columns. It has no FROM yet. */
  second: Select
  /** Names of the keys that all grouping sets have, and of the arguments. */
  keys: string[]
  arguments: string[]
}

/** Expressions that the first phase computes, each once. */
class Passed {
  readonly items: Expression[] = []
  readonly #names = new Map<string, string>()
  readonly #prefix: string
  readonly #grouping: Grouping

  constructor(prefix: string, grouping: Grouping) {
    this.#prefix = prefix
    this.#grouping = grouping
  }

  find(expression: Expression): string | undefined {
    return this.#names.size === 0 ? undefined : this.#names.get(this.#grouping.meaningOf(expression))
  }

  add(expression: Expression): string {
    const known = this.find(expression)
    if (known !== undefined) return known
    const alias = this.#prefix + this.items.length
    this.#names.set(this.#grouping.meaningOf(expression), alias)
    this.items.push({ ...expression, alias })
    return alias
  }
}

/**
 * Splits a SELECT with aggregates in two. What the second phase still wants of single rows stays in it, and does not bind.
 * @throws Unproven
 */
export async function phasesOf(
  query: Select,
  grouping: Grouping,
  passing: Passing,
  { binder, functions }: Planning,
): Promise<Phases> {
  const keys = new Passed('__g', grouping)
  const values = new Passed('__d', grouping)
  const partials = new Passed('__a', grouping)
  const keyNames = grouping.keys.map(key => keys.add(key))
  const hasSets = grouping.sets.length > 1
  if (hasSets && (keys.items.length < keyNames.length || grouping.keys.some(isConstant)))
    throw new Unproven('its grouping sets have a key twice, or a constant')
  const inKeys = new Set(ownExpressions(grouping.keys).flatMap(each => each.column_names?.map(folded) ?? []))
  const formulas = new Map<string | undefined, Expression>()
  for (const text of functions.aggregatesIn(resultsOf(query)).map(formulaOf))
    if (text !== undefined) formulas.set(text, await binder.expression(text))

  const overValues = (aggregate: Expression): Expression =>
    rewritten(aggregate, each =>
      each === aggregate ? undefined : isConstant(each) ? each : column(values.add(each)),
    )

  const merged = (aggregate: Expression): Expression => {
    const { function_name: name, children = [], filter = null, distinct = false } = aggregate
    if (isMethodCall(aggregate) || aggregate.export_state === true)
      throw new Unproven(`of the way it calls ${name}()`)
    if (passing === 'rows' || (distinct && passing === 'groups' && !children.every(isConstant)))
      return overValues(aggregate)
    const formula = formulas.get(formulaOf(aggregate))
    if (formula === undefined || (distinct && passing === 'groups'))
      throw new Unproven(`${name}() needs all its rows`)
    return rewritten(formula, each => {
      if (!functions.isAggregate(each) || functions.aggregatesIn(each).length > 1) return undefined
      const partial = rewritten(each, part => children[['x', 'y'].indexOf(bareName(part) ?? '')])
      return column(partials.add({ ...partial, filter, distinct }))
    })
  }

  const overGroups = <Tree>(tree: Tree, mayBeAlias: boolean): Tree =>
    rewritten(tree, each => {
      if (functions.isAggregate(each)) return merged(each)
      const key = isConstant(each) ? undefined : keys.find(each)
      if (key !== undefined) return column(key)
      if (each.class === 'LAMBDA' && functions.aggregatesIn(each).length > 0)
        throw new Unproven('a lambda has an aggregate')
      if (each.class === 'LAMBDA') return each
      // A column that is not grouped cannot be meant here: `sum(a) AS a … HAVING a > 1`.
      const item =
        mayBeAlias && !inKeys.has(folded(bareName(each) ?? '')) ? grouping.aliased(each) : undefined
      return item && overGroups(grouping.withoutAliases(item), false)
    })

  const results = overGroups(
    grouping.withoutAliases({ items: query.select_list, having: query.having, qualify: query.qualify }),
    true,
  )
  const second: Select = {
    ...select(results.items.map((item, index) => ({ ...item, alias: `__r${index}` }))),
    ...groupedBy(keys.items.map(({ alias }) => column(alias))),
    ...((hasSets || keyNames.length === 0) && { group_sets: grouping.sets }),
    having: results.having,
    qualify: results.qualify,
  }
  const byRow = [...keys.items, ...values.items]
  if (byRow.length + partials.items.length === 0) throw new Unproven('it aggregates nothing but constants')
  const first: Select = {
    ...select([...byRow, ...partials.items], query.from_table),
    ...(passing !== 'rows' && groupedBy(byRow.map((_, index) => constant(index + 1)))),
    where_clause: grouping.withoutAliases(query.where_clause),
  }
  return {
    first,
    second,
    keys: grouping.commonKeys.map(key => keys.add(key)),
    arguments: values.items.map(({ alias }) => alias),
  }
}

function groupedBy(keys: Expression[]): Pick<Select, 'group_expressions' | 'group_sets'> {
  return { group_expressions: keys, group_sets: keys.length === 0 ? [] : [[...keys.keys()]] }
}
