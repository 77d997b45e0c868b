import { asNested } from '../compiler/conversions.ts'
import type { CallNode, RenderContext } from '../compiler/expression-tree.ts'
import { averageOf, sumOf } from '../exact/totals.ts'
import { orderClause } from '../tree/query.ts'
import type { Shape } from '../tree/shape.ts'
import { fieldOf, keyword, NOTHING, separated, sql, structOf, type Sql, type Term } from '../tree/sql.ts'
import { checkArgument, checkCount, flagOption, integerArgument } from './arguments.ts'
import { alternatives } from './choices.ts'
import { constantLike } from './conditions.ts'
import type { Formula, Method, Methods } from './method.ts'
import { callNode, nodeOf, type CallTraits } from './nodes.ts'

/** Aggregates and window functions. The context says which rows they see: a group, a window, or a cell of a pivot. */

const average = aggregate((value, context) => averageOf(value, call => overRows(call, context)))

export const AGGREGATE_METHODS = {
  sum: aggregate((value, context) => sumOf(value, call => overRows(call, context))),
  avg: average,
  mean: average,
  min: chosen('min'),
  max: chosen('max'),
  mode: chosen('mode'),
  minBy: chosenBy('min'),
  maxBy: chosenBy('max'),
  count: statistic('wide', value => sql`count(${value})`),
  countDistinct: statistic('wide', value => sql`count(DISTINCT ${value})`),
  approxCountDistinct: statistic('wide', value => sql`approx_count_distinct(${value})`),
  countIf: statistic('wide', value => sql`count(CASE WHEN ${value} THEN 1 END)`),
  // Between two decimals, DuckDB would drop the further digits.
  median: statistic('double', value => sql`median(CAST(${value} AS DOUBLE))`),
  quantile(name, self, share) {
    checkArgument(typeof share === 'number' && share >= 0 && share <= 1, name, 'a number from 0 to 1', share)
    return statistic('double', value => sql`quantile_cont(CAST(${value} AS DOUBLE), ${share})`)(name, self)
  },
  first: positional('first'),
  last: positional('last'),
  collectList: aggregate(collectList, { passesValues: true, followsOrder: true }),
  collectSet: aggregate(collectSet, { passesValues: true }),
  lag: shifted('lag'),
  lead: shifted('lead'),
} satisfies Methods

/** A function without operands, such as `count(*)` or `rank()`. */
export function countingNode(
  name: string,
  call: Sql,
  role: 'aggregate' | 'needs-window',
  shape: Shape = 'wide',
): CallNode {
  return callNode(name, [], (_, context) => ({ sql: overRows(call, context), shape }), { role })
}

/** Adds the clauses FILTER and OVER to a call. @param condition Skips further rows. */
export function overRows(call: Sql, { filter, over = NOTHING }: RenderContext, condition?: Sql): Sql {
  const conditions = [filter, condition].filter(each => each !== undefined)
  if (conditions.length === 0) return sql`${call}${over}`
  return sql`${call} FILTER (WHERE ${separated(conditions, ' AND ')})${over}`
}

/** @param otherCount The number of its operands after the expression itself. */
export function aggregate(
  render: (value: Term, context: RenderContext, ...others: Term[]) => Term,
  traits: CallTraits = {},
  otherCount = 0,
): Method {
  return (name, ...given) => {
    checkCount(name, otherCount, given.slice(1))
    return callNode(
      name,
      given.map(nodeOf),
      ([value, ...others], context) => render(value!, context, ...others),
      {
        ...traits,
        role: 'aggregate',
      },
    )
  }
}

function statistic(shape: Shape, formula: Formula): Method {
  return aggregate((value, context) => ({ sql: overRows(formula(value), context), shape }))
}

/** An aggregate that returns one of its values. */
function chosen(name: 'min' | 'max' | 'mode'): Method {
  return aggregate(
    (value, context) => ({ sql: overRows(sql`${keyword(name)}(${value})`, context), shape: value.shape }),
    { passesValues: true },
  )
}

/** DuckDB would skip a row whose value is NULL, unless the value is in a struct. */
function chosenBy(end: 'min' | 'max'): Method {
  const render = (value: Term, context: RenderContext, key: Term): Term => {
    const row = overRows(sql`${keyword(`arg_${end}`)}(${structOf([['value', value]])}, ${key})`, context)
    return { sql: fieldOf(row, 'value'), shape: value.shape }
  }
  return aggregate(render, { passesValues: true }, 1)
}

function positional(end: 'first' | 'last'): Method {
  return (name, self, options) => {
    const ignoresNulls = flagOption(name, 'ignoreNulls', options)
    const pick = (value: Term, context: RenderContext): Sql => {
      // Over a window, these are no aggregates to DuckDB, and have no FILTER.
      if (ignoresNulls && context.over) return overRows(sql`${keyword(end)}(${value} IGNORE NULLS)`, context)
      const call = sql`${keyword(end)}(${value} ${orderClause(context.order)})`
      return overRows(call, context, ignoresNulls ? sql`${value} IS NOT NULL` : undefined)
    }
    const traits = { passesValues: true, followsOrder: true }
    return aggregate((value, context) => ({ sql: pick(value, context), shape: value.shape }), traits)(
      name,
      self,
    )
  }
}

function collectList(value: Term, context: RenderContext): Term {
  return collected(value, context, element => sql`list(${element} ${orderClause(context.order)})`)
}

function collectSet(value: Term, context: RenderContext): Term {
  return collected(value, context, element => sql`list(DISTINCT ${element})`)
}

function collected(value: Term, context: RenderContext, collect: Formula): Term {
  const element = asNested(value)
  const list = overRows(collect(element), context, sql`${value} IS NOT NULL`)
  return { sql: sql`coalesce(${list}, [])`, shape: { item: element.shape } }
}

function shifted(direction: 'lag' | 'lead'): Method {
  return (name, self, givenOffset = 1, givenDefault = null) => {
    const offset = integerArgument(name, givenOffset)
    const render: CallNode['render'] = (terms, context) => {
      const [value, fallback] = alternatives(
        name,
        terms.map(term => constantLike(terms[0]!, term)),
        context,
      )
      // Without the if(), DuckDB would round the default to the column's type.
      const operands = fallback ? [sql`if(true, ${value!}, ${fallback})`, offset, fallback] : [value!, offset]
      return {
        sql: overRows(sql`${keyword(direction)}(${separated(operands)})`, context),
        shape: value!.shape,
      }
    }
    const given = givenDefault === null ? [self] : [self, givenDefault]
    return callNode(name, given.map(nodeOf), render, { role: 'needs-window', passesValues: true })
  }
}
