import { folded } from '../../duckdb/sql-text.ts'
import type { Binder } from '../../parser/binder.ts'
import { resultsOf } from '../../parser/functions.ts'
import {
  argumentsOf,
  bareName,
  column,
  constant,
  derivedTable,
  groupedBy,
  nameParts,
  select,
  withArguments,
} from '../../parser/nodes.ts'
import {
  ownExpressions,
  rewritten,
  type Expression,
  type FunctionCall,
  type Select,
} from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import { distinctValue, inSetOf, withFieldNames } from './distinct-aggregates.ts'
import { foldOver, isFold } from './folds.ts'
import { copyNumber, distinctSets, groupedBySets, groupingOf } from './grouping-sets.ts'
import { DISTINCT_COUNT, knowsDistinctCount } from './sketches.ts'
import { isConstant, type Grouping } from './grouping.ts'
import { formulaOf } from './merge-formulas.ts'
import type { PlannerContext } from '../planner-context.ts'
import { isMethodCall } from '../scope.ts'

/**
 * The output of the partial phase:
 * - `groups`: partial states. The arguments of DISTINCT aggregates become extra grouping keys.
 * - `rows`: the unaggregated arguments.
 *
 * A final phase over many partial results can be split again:
 * - `sets`: like `groups`, for each grouping set.
 * - `distinct groups`: partial states of DISTINCT aggregates too, since each value of a group is now in one task.
 */
export type PartialMode = 'groups' | 'rows' | 'sets' | 'distinct groups'

export interface AggregationPhases {
  /** Its columns are the keys `__g0…` and `__s0…`, the arguments `__d0…` and the partial results `__a0…`. */
  first: Select
  /** Over these columns. It has no FROM yet. */
  second: Select
  /** The names of all keys, of the keys in every grouping set, and of the arguments. */
  keys: string[]
  commonKeys: string[]
  arguments: string[]
}

/** Expressions that the first phase computes, each once. */
class PartialColumns {
  readonly items: Expression[] = []
  readonly #names = new Map<string, string>()
  readonly #prefix: string
  readonly #grouping: Grouping

  constructor(prefix: string, grouping: Grouping) {
    this.#prefix = prefix
    this.#grouping = grouping
  }

  get names(): string[] {
    return this.items.map(({ alias }) => alias)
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
 * Splits an aggregate query into a partial and a final phase. A leftover reference to input rows makes the final phase
 * fail to bind. @throws NotDistributable
 */
export async function phasesOf(
  query: Select,
  grouping: Grouping,
  mode: PartialMode,
  { binder, functions }: PlannerContext,
): Promise<AggregationPhases> {
  const keys = new PartialColumns('__g', grouping)
  const setKeys = new PartialColumns('__s', grouping)
  const values = new PartialColumns('__d', grouping)
  const partials = new PartialColumns('__a', grouping)
  const keyNames = grouping.keys.map(key => keys.add(key))
  const hasSets = grouping.sets.length > 1
  if (hasSets && (keys.items.length < keyNames.length || grouping.keys.some(isConstant)))
    throw new NotDistributable('its grouping sets have a key twice, or a constant')
  if (mode === 'sets') {
    if (keyNames.length === 0) throw new NotDistributable('its grouping sets have no keys')
    setKeys.add(groupingOf(keyNames))
    const copy = copyNumber(keyNames, grouping.sets)
    if (copy !== undefined) setKeys.add(await binder.expression(copy))
  }
  const inKeys = new Set(ownExpressions(grouping.keys).flatMap(nameParts).map(folded))
  const aggregates = functions.aggregatesIn(resultsOf(query))
  const formulas = await formulasOf(aggregates, binder)
  const passesValues = mode === 'groups' || mode === 'sets'
  const hasSetForEachValue =
    passesValues && aggregates.every(each => !each.distinct || formulas.has(formulaOf(each)))

  const over = (passed: PartialColumns, aggregate: Expression): Expression =>
    rewritten(aggregate, each =>
      each === aggregate ? undefined : isConstant(each) ? each : column(passed.add(each)),
    )

  const merged = (aggregate: FunctionCall): Expression => {
    const { function_name: name, filter, distinct } = aggregate
    const given = argumentsOf(aggregate)
    if (isMethodCall(aggregate) || aggregate.export_state)
      throw new NotDistributable(`of the way it calls ${name}()`)
    if (mode === 'rows') return over(values, aggregate)
    if (distinct && hasSetForEachValue)
      return { ...withArguments(aggregate, [column(values.add(distinctValue(aggregate)))]), filter: null }
    if (distinct && passesValues && !given.every(isConstant)) return over(values, aggregate)
    const formula = formulas.get(formulaOf(aggregate))
    if (formula === undefined || (distinct && passesValues))
      throw new NotDistributable(`${name}() needs all its rows`)
    const overArguments = (inner: FunctionCall): Expression => ({
      ...rewritten(inner, part => given[['x', 'y'].indexOf(bareName(part) ?? '')]),
      filter,
      distinct: distinct || inner.distinct,
    })
    const passed = (part: Expression): Expression =>
      part.type === 'OPERATOR_IS_NOT_NULL'
        ? withArguments(part, argumentsOf(part).map(passed))
        : column(partials.add(withAggregates(part, overArguments)))
    return withAggregates(formula, outer =>
      rewritten(outer, part => (part === outer ? undefined : passed(part))),
    )
  }

  const withAggregates = (tree: Expression, replace: (aggregate: FunctionCall) => Expression): Expression =>
    rewritten(tree, each =>
      each.class === 'FUNCTION' && functions.isAggregate(each) ? replace(each) : undefined,
    )

  const overGroups = <Tree>(tree: Tree, mayBeAlias: boolean): Tree =>
    rewritten(tree, each => {
      if (each.class === 'FUNCTION' && functions.isAggregate(each)) return merged(withFieldNames(each))
      if ((mode === 'sets' || mode === 'distinct groups') && isFold(each))
        return foldOver(each, column(partials.add(each)))
      if (mode === 'sets' && each.type === 'GROUPING_FUNCTION')
        return column(setKeys.add(withArguments(each, overGroups(argumentsOf(each), false))))
      const key = isConstant(each) ? undefined : keys.find(each)
      if (key !== undefined) return column(key)
      if (each.class === 'LAMBDA' && functions.aggregatesIn(each).length > 0)
        throw new NotDistributable('a lambda has an aggregate')
      if (each.class === 'LAMBDA') return each
      // Outside aggregates, an ungrouped name must be an alias: `sum(a) AS a … HAVING a > 1`.
      const item =
        mayBeAlias && !inKeys.has(folded(bareName(each) ?? '')) ? grouping.aliased(each) : undefined
      return item && overGroups(grouping.withoutAliases(item), false)
    })

  const results = overGroups(
    grouping.withoutAliases({ items: query.select_list, having: query.having, qualify: query.qualify }),
    true,
  )
  const allKeys = [...keys.names, ...setKeys.names]
  const second: Select = {
    ...select(results.items.map((item, index) => ({ ...item, alias: `__r${index}` }))),
    ...groupedBy(allKeys.map(column)),
    ...(mode !== 'sets' && (hasSets || keyNames.length === 0) && { group_sets: grouping.sets }),
    having: results.having,
    qualify: results.qualify,
  }
  const byRow = [...keys.items, ...values.items]
  if (byRow.length + partials.items.length === 0)
    throw new NotDistributable('it aggregates nothing but constants')
  const overRows = (items: Expression[]): Select => ({
    ...select([...byRow, ...items], query.from_table),
    where_clause: grouping.withoutAliases(query.where_clause),
  })
  const keySets =
    mode === 'sets' ? distinctSets(grouping.sets).map(set => set.map(at => keyNames[at]!)) : [keys.names]
  const valueSets =
    hasSetForEachValue && values.names.length > 1 ? values.names.map(name => [name]) : [values.names]
  const sets = keySets.flatMap(some => valueSets.map(others => [...some, ...others]))

  /** Uses a derived table, because DuckDB unifies a key and an argument with the same expression. */
  const bySets = (): Select => {
    const inputs = new PartialColumns('__v', grouping)
    const items = partials.items
      .map(partial => withAggregates(partial, aggregate => over(inputs, aggregate)))
      .map(partial => (valueSets.length > 1 ? inSetOf(values.names[0]!, partial) : partial))
    const passed = [...byRow.map(({ alias }) => column(alias)), ...setKeys.items, ...items]
    return { ...select(passed, derivedTable(overRows(inputs.items))), ...groupedBySets(sets) }
  }

  const first =
    mode === 'sets' || sets.length > 1
      ? bySets()
      : {
          ...overRows(partials.items),
          ...(mode !== 'rows' && groupedBy(byRow.map((_, index) => constant(index + 1)))),
        }
  const commonKeys = mode === 'sets' ? allKeys : grouping.commonKeys.map(key => keys.add(key))
  return { first, second, keys: allKeys, commonKeys, arguments: values.names }
}

/** Parses the formulas, keyed by their text. */
async function formulasOf(
  aggregates: readonly FunctionCall[],
  binder: Binder,
): Promise<Map<string | undefined, Expression>> {
  const formulas = new Map<string | undefined, Expression>()
  for (const text of new Set(aggregates.map(formulaOf)))
    if (text !== undefined && (text !== DISTINCT_COUNT || (await knowsDistinctCount(binder))))
      formulas.set(text, await binder.expression(text))
  return formulas
}
