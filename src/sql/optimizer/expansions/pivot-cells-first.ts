/**
 * PIVOT pre-aggregation: a plain GROUP BY computes the cells, and each task then pivots its own groups. An empty cell
 * must still yield 0 for a count (the COUNT bug), which `cellOf` handles.
 *
 * Before:
 *   PIVOT t ON kind IN ('a', 'b') USING sum(n) GROUP BY shop
 * After:
 *   PIVOT (SELECT shop, kind::VARCHAR AS kind, sum(n) AS n FROM t GROUP BY 1, 2)
 *   ON kind IN ('a', 'b') USING any_value(n) GROUP BY shop
 */
import type { TypedColumn } from '../../../rows/types/data-type.ts'
import { withUniqueNames } from '../../duckdb/sql-text.ts'
import { haveSameTypes } from '../../planner/aggregates/aggregation.ts'
import { resultOf } from '../../planner/subqueries/inner-queries.ts'
import { bucketsFor, byKey, hashCut, fitsOneMerge } from '../../planner/planner-context.ts'
import { weightOfAll, type Exchange } from '../../planner/steps/relation.ts'
import { allOf, keyText, type Step } from '../../planner/steps/step.ts'
import type { Binder } from '../../parser/binding/binder.ts'
import { calledName, column, constant, groupedBy, select, star, table, typed } from '../../parser/nodes.ts'
import {
  fromsIn,
  replaceNode,
  rewritten,
  type Expression,
  type From,
  type Pivot,
  type Select,
} from '../../parser/tree.ts'
import { NotDistributable } from '../../parser/not-distributable.ts'
import type { OptimizerRule, RuleContext } from '../optimizer-rule.ts'
import { expressionOf, named } from '../trees.ts'

export const pivotCellsFirst: OptimizerRule = {
  name: 'pivot-cells-first',
  stage: 'inlined',
  async apply(query, context) {
    const pivot = fromsIn(query).find(isPivot)
    if (pivot === undefined) return undefined
    const name = await context.catalog.add(await pivoted(pivot, context))
    replaceNode(pivot, { ...table(name), alias: pivot.alias })
    return query
  },
}

/** UNPIVOT has the same node, without aggregates. */
function isPivot(from: From): from is Pivot {
  return from.type === 'PIVOT' && from.aggregates.length > 0
}

async function pivoted(pivot: Pivot, context: RuleContext): Promise<Exchange> {
  const { binder, catalog, functions, runner } = context
  const calls = pivot.aggregates.map(each => {
    const [call, other] = functions.aggregatesIn(each)
    if (call === undefined || other !== undefined)
      throw new NotDistributable('a cell of its PIVOT is not made of exactly one aggregate')
    return call
  })
  const columns = withUniqueNames(await binder.describe(select([star()], pivot)))
  // The SQL of the later steps refers to each column by its name.
  if (columns.some(({ name }) => name === '')) throw new NotDistributable('a column of its PIVOT has no name')
  const unnamed = await binder.describe(select([star()], { ...pivot, column_name_alias: [] }))
  // The output has the groups first, and then a column for each aggregate and combination of values.
  const width = pivot.pivots.reduce((product, { entries }) => product * entries.length, calls.length)
  const groups = unnamed.slice(0, -width).map(({ name }, at) => named(column(name), `__g${at}`))
  // PIVOT compares its values as strings.
  const texts: Expression[] = []
  const pivots: Pivot['pivots'] = []
  for (const each of pivot.pivots) {
    const first = texts.length
    for (const value of each.pivot_expressions)
      texts.push(named(await expressionOf(binder, 'value::VARCHAR', { value }), `__p${texts.length}`))
    pivots.push({ ...each, pivot_expressions: texts.slice(first).map(({ alias }) => column(alias)) })
  }
  const keys = [...groups, ...texts]
  const cells: Select = {
    ...select([...keys, ...calls.map((call, at) => named(call, `__a${at}`))], pivot.source),
    ...groupedBy(keys.map((_, at) => constant(at + 1))),
  }
  const aggregates: Expression[] = []
  for (const [at, each] of pivot.aggregates.entries()) {
    const cell = await cellOf(calls[at]!, `__a${at}`, pivot.source, binder)
    aggregates.push(
      named(
        rewritten(each, part => (part === calls[at] ? cell : undefined)),
        `__a${at}`,
      ),
    )
  }
  const passed: TypedColumn[] = await binder.describe(cells)
  const view = { name: await catalog.declare(passed), columns: passed }
  const overCells = { source: table(view.name), aggregates, pivots, groups: groups.map(({ alias }) => alias) }
  const rows = select([star()], { ...pivot, ...overCells, column_name_alias: [] })
  if (!haveSameTypes(await binder.describe(rows), columns))
    throw new NotDistributable('its PIVOT would change its types')
  const step = await context.plan(cells)
  const buckets = bucketsFor(step.parts, weightOfAll(step.inputs), context)
  const relation = await runner.exchange(
    step,
    groups.length === 0
      ? { by: 'nothing' }
      : hashCut(passed.slice(0, groups.length).map(keyText), buckets, context, true),
  )
  const placement: Pick<Step, 'how' | 'parts' | 'inputs'> =
    groups.length === 0 || fitsOneMerge(relation, context)
      ? { how: 'merge', parts: 1, inputs: [allOf(view, relation)] }
      : byKey([{ view, relation }], step.parts, context)
  return await resultOf({ ...placement, what: 'PIVOT', sql: await binder.print(rows), columns }, context)
}

/** An empty cell is NULL, or 0 for counting aggregates. */
async function cellOf(call: Expression, name: string, source: From, binder: Binder): Promise<Expression> {
  const empty = { ...select([named(call, '')], source), where_clause: typed('f', 'BOOLEAN') }
  const [row] = await binder.database.rows<[string | null]>(
    `SELECT COLUMNS(*)::VARCHAR FROM (${await binder.print(empty)})`,
  )
  if (row![0] === null) return await binder.expression(`any_value(${name})`)
  if (Number(row![0]) !== 0)
    throw new NotDistributable(`${calledName(call)}() gives an empty cell of its PIVOT neither NULL nor 0`)
  return await binder.expression(`coalesce(any_value(${name}), 0)`)
}
