import { sqlName } from '../../../rows/types/duckdb-types.ts'
import { argumentsOf, bareName, column, functionCall, signature, trueLiteral } from '../../parser/nodes.ts'
import { ownExpressions, rewritten, type Expression, type FunctionCall } from '../../parser/tree.ts'
import { meanOf } from '../../planner/aggregates/merge-formulas.ts'
import type { TableOccurrence } from '../../planner/scope.ts'
import type { SelectRuleContext } from '../optimizer-rule.ts'
import { expressionOf, named } from '../trees.ts'

/** An aggregate as a formula over partial ones, each of which is a placeholder named after its function. */
interface Merge {
  partials: string[]
  formula: string
}

const COUNT: Merge = { partials: ['count'], formula: 'coalesce(sum("count"), 0)::BIGINT' }
const MEAN: Merge = { partials: ['sum', 'count'], formula: meanOf('sum("sum")', 'sum("count")') }
const MERGES = new Map<string, Merge>([
  ['count', COUNT],
  ['count_star', COUNT],
  ['avg', MEAN],
  ['mean', MEAN],
  ...['sum', 'min', 'max', 'bool_and', 'bool_or'].map((name): [string, Merge] => [
    name,
    { partials: [name], formula: `${name}("${name}")` },
  ]),
])

/** Costs in units of a narrow column. A sum has 128 bits, and counts are small numbers that compress to almost nothing. */
const COSTS = { row: 2, sum: 3, count: 0, other: 1 } as const

export function isMergeable(call: FunctionCall): boolean {
  return MERGES.has(call.function_name)
}

/**
 * The cost of shuffling and joining a group with the states of these aggregates, relative to a row with their arguments.
 * For `sum(a), count(*)` and one key, a group costs 2 + 1 + 3 + 0 = 6, and a row 2 + 1 + 1 = 4, which gives 1.5.
 */
export function groupCostOf(calls: readonly FunctionCall[], keyCount: number): number {
  const states = new Map(calls.flatMap(partialsOf).map(each => [signature(each), each.function_name]))
  const costOf = (name: string): number =>
    name === 'sum' ? COSTS.sum : MERGES.get(name) === COUNT ? COSTS.count : COSTS.other
  const base = COSTS.row + keyCount
  const columns = new Set(ownExpressions(calls).flatMap(each => bareName(each) ?? []))
  const ofGroup = states.values().reduce((sum, name) => sum + costOf(name), base)
  return Math.max(1, ofGroup / (base + columns.size))
}

/** In the order of the formula's `partials`. */
function partialsOf(call: FunctionCall): FunctionCall[] {
  const { function_name: called } = call
  return MERGES.get(called)!.partials.map(name => ({
    ...call,
    alias: '',
    function_name: called === 'count_star' ? called : name,
  }))
}

/** The aggregates that each group of a table passes to the join. */
export class PartialAggregates {
  /** By their signature. */
  readonly #items = new Map<string, Expression>()
  readonly #grouped: TableOccurrence
  readonly #context: SelectRuleContext

  constructor(grouped: TableOccurrence, context: SelectRuleContext) {
    this.#grouped = grouped
    this.#context = context
  }

  get items(): Expression[] {
    return [...this.#items.values()]
  }

  /** The aggregate over the joined groups that replaces this one. */
  async merged(call: FunctionCall): Promise<Expression> {
    const { partials, formula } = MERGES.get(call.function_name)!
    const states: Record<string, Expression> = {}
    for (const [at, partial] of partialsOf(call).entries()) states[partials[at]!] = await this.#state(partial)
    return await expressionOf(this.#context.binder, formula, states)
  }

  /** The value of a partial aggregate above the join. Where an outer join has found no group, it is that of one row of NULLs. */
  async #state(partial: FunctionCall): Promise<Expression> {
    const { analysis, binder } = this.#context
    const state = this.#add(partial)
    const isNeverMissing = analysis.rows.linear.includes(this.#grouped)
    if (isNeverMissing) return state
    const [argument = trueLiteral()] = argumentsOf(partial)
    const isCount = MERGES.get(partial.function_name) === COUNT
    // A NULL adds nothing to an aggregate, whether it is an argument or a missing state.
    if (bareName(argument) !== undefined) return state
    // It is NULL only where the outer join has found no group.
    const marker = this.#add(functionCall('count_star', []))
    const ofOneRow = isCount
      ? 'CASE WHEN kept AND argument IS NOT NULL THEN 1 END'
      : 'CASE WHEN kept THEN argument END'
    return await expressionOf(binder, `CASE WHEN marker IS NULL THEN ${ofOneRow} ELSE state END`, {
      marker,
      state,
      argument: await this.#overNulls(argument),
      kept: await this.#overNulls(partial.filter ?? trueLiteral()),
    })
  }

  #add(partial: FunctionCall): Expression {
    const item = this.#items.getOrInsertComputed(signature(partial), () =>
      named(partial, this.#context.catalog.freshName('a')),
    )
    return column(item.alias)
  }

  /** The expression for a row of NULLs. */
  async #overNulls(expression: Expression): Promise<Expression> {
    const used = new Set(ownExpressions(expression).map(bareName))
    const nulls = new Map<string | undefined, Expression>()
    for (const { name, type } of this.#grouped.columns)
      if (used.has(name)) nulls.set(name, await this.#context.binder.expression(`NULL::${sqlName(type)}`))
    return rewritten(expression, each => nulls.get(bareName(each)))
  }
}
