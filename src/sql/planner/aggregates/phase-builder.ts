import { folded } from '../../duckdb/sql-text.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { resultsOf, type Functions } from '../../parser/functions.ts'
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
import { NotDistributable } from '../../parser/not-distributable.ts'
import {
  ownExpressions,
  rewritten,
  type Expression,
  type FunctionCall,
  type Select,
} from '../../parser/tree.ts'
import type { PlannerContext } from '../planner-context.ts'
import { distinctValue, inSetOf, withFieldNames } from './distinct-aggregates.ts'
import { foldOver, isFold } from './folds.ts'
import { groupedBySets } from './grouping-sets.ts'
import { isConstant, type Grouping } from './grouping.ts'
import { formulaOf } from './merge-formulas.ts'
import { PartialColumns } from './partial-columns.ts'
import { DISTINCT_COUNT, knowsDistinctCount } from './sketches.ts'
import { isMethodCall } from '../../parser/rewrites/method-calls.ts'

type Formulas = ReadonlyMap<string | undefined, Expression>

/** How one way of splitting an aggregation restates the query's expressions over the columns of the first phase. */
export interface Merging {
  aggregate(call: FunctionCall): Expression
  /** Undefined leaves the expression to the common rules. */
  other?(expression: Expression): Expression | undefined
}

/**
 * Builds the phases of one aggregation. The second comes first, because it collects the columns that the first must
 * compute. The methods throw NotDistributable.
 *
 *   SELECT k, max(x) - min(x), count(DISTINCT u) FROM t GROUP BY k
 *
 *   first, in each task: SELECT k AS __g0, u AS __d0, max(x) AS __a0, min(x) AS __a1 FROM t GROUP BY 1, 2
 *   second, the merge:   SELECT __g0, max(__a0) - min(__a1), count(DISTINCT __d0) FROM first GROUP BY __g0
 */
export class PhaseBuilder {
  readonly grouping: Grouping
  readonly keys: PartialColumns
  /** The keys that tell grouping sets apart. */
  readonly setKeys: PartialColumns
  /** The arguments that are passed on unaggregated. */
  readonly values: PartialColumns
  readonly #partials: PartialColumns
  readonly #query: Select
  readonly #functions: Functions
  readonly #formulas: Formulas
  readonly #namesInKeys: ReadonlySet<string>
  /** Each DISTINCT argument can have a grouping set of its own (see distinct-aggregates.ts). */
  readonly #hasSetForEachValue: boolean

  static async of(
    query: Select,
    grouping: Grouping,
    { binder, functions }: PlannerContext,
  ): Promise<PhaseBuilder> {
    const formulas = await formulasOf(functions.aggregatesIn(resultsOf(query)), binder)
    return new PhaseBuilder(query, grouping, functions, formulas)
  }

  private constructor(query: Select, grouping: Grouping, functions: Functions, formulas: Formulas) {
    this.grouping = grouping
    this.keys = new PartialColumns('__g', grouping)
    this.setKeys = new PartialColumns('__s', grouping)
    this.values = new PartialColumns('__d', grouping)
    this.#partials = new PartialColumns('__a', grouping)
    this.#query = query
    this.#functions = functions
    this.#formulas = formulas
    this.#namesInKeys = new Set(ownExpressions(grouping.keys).flatMap(nameParts).map(folded))
    this.#hasSetForEachValue = functions
      .aggregatesIn(resultsOf(query))
      .every(each => !each.distinct || formulas.has(formulaOf(each)))
    for (const key of grouping.keys) this.keys.add(key)
    const hasKeyTwice = this.keys.items.length < grouping.keys.length
    // The sets refer to keys by position, which a shared column would shift. A constant is never replaced by its column,
    // so it would not become NULL in the sets that lack it.
    if (grouping.sets.length > 1 && (hasKeyTwice || grouping.keys.some(isConstant)))
      throw new NotDistributable('its grouping sets have a key twice, or a constant')
  }

  get allKeys(): string[] {
    return [...this.keys.names, ...this.setKeys.names]
  }

  /** The second phase, without FROM. It has the query's grouping sets, unless the first phase computes them. */
  second(merging: Merging): Select {
    const { select_list: items, having, qualify } = this.#query
    const results = this.#overGroups(this.grouping.withoutAliases({ items, having, qualify }), merging, true)
    // The first phase would have no column.
    if (this.#byRow.length + this.#partials.items.length === 0)
      throw new NotDistributable('it aggregates nothing but constants')
    const { keys, sets } = this.grouping
    const keepsSets = this.setKeys.items.length === 0 && (sets.length > 1 || keys.length === 0)
    return {
      ...select(results.items.map((item, index) => ({ ...item, alias: `__r${index}` }))),
      ...groupedBy(this.allKeys.map(column)),
      ...(keepsSets && { group_sets: sets }),
      having: results.having,
      qualify: results.qualify,
    }
  }

  /** Merges partial states by the aggregate's formula: `count(x)` becomes a sum of counts. */
  fromStates(aggregate: FunctionCall): Expression {
    const { filter, distinct } = aggregate
    const formula = this.#formulas.get(formulaOf(aggregate))
    if (formula === undefined) throw needsAllRows(aggregate)
    const overArguments = (inner: FunctionCall): Expression => ({
      ...rewritten(inner, part => argumentsOf(aggregate)[['x', 'y'].indexOf(bareName(part) ?? '')]),
      filter,
      distinct: distinct || inner.distinct,
    })
    const passed = (part: Expression): Expression =>
      part.type === 'OPERATOR_IS_NOT_NULL'
        ? withArguments(part, argumentsOf(part).map(passed))
        : column(this.#partials.add(this.#withAggregates(part, overArguments)))
    return this.#withAggregates(formula, outer =>
      rewritten(outer, part => (part === outer ? undefined : passed(part))),
    )
  }

  /** Like `fromStates`, but a DISTINCT aggregate reads its arguments, which become keys of the first phase. */
  fromStatesOrValues(aggregate: FunctionCall): Expression {
    if (!aggregate.distinct) return this.fromStates(aggregate)
    if (this.#hasSetForEachValue)
      return {
        ...withArguments(aggregate, [column(this.values.add(distinctValue(aggregate)))]),
        filter: null,
      }
    // A constant gives the first phase no key to group by.
    if (argumentsOf(aggregate).every(isConstant)) throw needsAllRows(aggregate)
    return this.values.addOperands(aggregate)
  }

  /** Folds the partial results of a fold. Undefined for other expressions. */
  fromFolds(expression: Expression): Expression | undefined {
    return isFold(expression) ? foldOver(expression, column(this.#partials.add(expression))) : undefined
  }

  /** Has the first phase compute a call of `grouping()`. */
  fromSetKey(call: Expression, merging: Merging): Expression {
    return column(this.setKeys.add(withArguments(call, this.#overGroups(argumentsOf(call), merging, false))))
  }

  /** A first phase that selects the keys, the arguments and these items from the query's rows. */
  firstOfRows(items: readonly Expression[] = []): Select {
    return {
      ...select([...this.#byRow, ...items], this.#query.from_table),
      where_clause: this.grouping.withoutAliases(this.#query.where_clause),
    }
  }

  /** A first phase that groups by all keys, and by the arguments. */
  firstOfGroups(): Select {
    if (this.#valueSets.length > 1) return this.firstOfSets([this.keys.names])
    const positions = this.#byRow.map((_, index) => constant(index + 1))
    return { ...this.firstOfRows(this.#partials.items), ...groupedBy(positions) }
  }

  /**
   * A first phase that groups by each of these sets, and by the arguments. It uses a derived table, because DuckDB
   * unifies a key and an argument with the same expression.
   */
  firstOfSets(keySets: readonly string[][]): Select {
    const valueSets = this.#valueSets
    const sets = keySets.flatMap(keys => valueSets.map(values => [...keys, ...values]))
    const inputs = new PartialColumns('__v', this.grouping)
    const partials = this.#partials.items
      .map(partial => this.#withAggregates(partial, aggregate => inputs.addOperands(aggregate)))
      .map(partial => (valueSets.length > 1 ? inSetOf(this.values.names[0]!, partial) : partial))
    const items = [...this.#byRow.map(({ alias }) => column(alias)), ...this.setKeys.items, ...partials]
    return { ...select(items, derivedTable(this.firstOfRows(inputs.items))), ...groupedBySets(sets) }
  }

  get #byRow(): Expression[] {
    return [...this.keys.items, ...this.values.items]
  }

  get #valueSets(): string[][] {
    const { names } = this.values
    return this.#hasSetForEachValue && names.length > 1 ? names.map(name => [name]) : [names]
  }

  #overGroups<Tree>(tree: Tree, merging: Merging, mayBeAlias: boolean): Tree {
    return rewritten(tree, each => {
      if (each.class === 'FUNCTION' && this.#functions.isAggregate(each)) {
        // The formulas would miss the argument of `x.sum()`, and give a value where EXPORT_STATE wants a state.
        if (isMethodCall(each) || each.export_state)
          throw new NotDistributable(`of the way it calls ${each.function_name}()`)
        return merging.aggregate(withFieldNames(each))
      }
      const merged = merging.other?.(each)
      if (merged !== undefined) return merged
      const key = isConstant(each) ? undefined : this.keys.find(each)
      if (key !== undefined) return column(key)
      // A lambda stays as it is, since its parameters may shadow keys. An aggregate in it would then see partial groups.
      if (each.class === 'LAMBDA' && this.#functions.aggregatesIn(each).length > 0)
        throw new NotDistributable('a lambda has an aggregate')
      if (each.class === 'LAMBDA') return each
      // Outside aggregates, an ungrouped name must be an alias: `sum(a) AS a … HAVING a > 1`.
      if (!mayBeAlias || this.#namesInKeys.has(folded(bareName(each) ?? ''))) return undefined
      const item = this.grouping.aliased(each)
      return item && this.#overGroups(this.grouping.withoutAliases(item), merging, false)
    })
  }

  #withAggregates(tree: Expression, replace: (aggregate: FunctionCall) => Expression): Expression {
    return rewritten(tree, each =>
      each.class === 'FUNCTION' && this.#functions.isAggregate(each) ? replace(each) : undefined,
    )
  }
}

function needsAllRows(aggregate: FunctionCall): NotDistributable {
  return new NotDistributable(`${aggregate.function_name}() needs all its rows`)
}

/** Parses the formulas, keyed by their text. */
async function formulasOf(aggregates: readonly FunctionCall[], binder: Binder): Promise<Formulas> {
  const formulas = new Map<string | undefined, Expression>()
  for (const text of new Set(aggregates.map(formulaOf)))
    if (text !== undefined && (text !== DISTINCT_COUNT || (await knowsDistinctCount(binder))))
      formulas.set(text, await binder.expression(text))
  return formulas
}
