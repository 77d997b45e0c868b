import { withUniqueNames } from '../duckdb/sql-text.ts'
import { allOf, type Step } from './steps/step.ts'
import { resultsOf, windowsOf } from '../parser/functions.ts'
import { tablesIn, type Expression, type Select } from '../parser/tree.ts'
import { Unproven } from '../parser/unproven.ts'
import { aggregated } from './aggregation.ts'
import { ended, endingOf, type Ending } from './ending.ts'
import { Extractor, titleOf } from './extractor.ts'
import { Facts } from './facts.ts'
import { Grouping } from './grouping.ts'
import { formulaOf } from './merge-formulas.ts'
import { Placer, type Placement } from './placement.ts'
import type { Planning } from './planning.ts'
import { originOf } from './scope.ts'
import { rangedWindows } from './windows/ranged-windows.ts'
import { commonKeysOf } from './windows/window-keys.ts'

/** A LIMIT up to this is looked for in the first piece of a table before all tasks begin. */
const GLANCE_ROWS_MAX = 100_000n

/** Cuts one SELECT whose independent inner queries have run. It changes the tree. @throws Unproven */
export async function cutSelect(query: Select, planning: Planning): Promise<Step> {
  const { binder, functions } = planning
  const facts = new Facts(query, planning)
  if (query.sample !== null) throw new Unproven('it draws a sample')
  if (facts.hasOuterAggregate) throw new Unproven('a subquery may aggregate the rows around it')
  const ending = await endingOf(query, binder)
  const body: Select = { ...query, select_list: [...query.select_list, ...ending.hidden], modifiers: [] }
  const columns = ending.hidden.length === 0 ? ending.columns : withUniqueNames(await binder.describe(body))
  const extractor = new Extractor(facts, planning)
  await extractor.pruneFiles()
  const placer = new Placer(facts, extractor, planning)
  const asItIs = async (placement: Placement, isScan = false): Promise<Step> =>
    ended({ ...placement, sql: await binder.print(body), columns }, ending, planning, isScan)
  const windows = windowsOf(query)
  if (functions.isGrouped(query)) {
    const grouping = await Grouping.of(query, facts.rows, planning)
    const together =
      windows.length > 0 ? [] : grouping.commonKeys.flatMap(key => originOf(key, facts.rows) ?? [])
    // People expect list() and first() to follow the files, though SQL does not promise it.
    const keepsOrder = functions.aggregatesIn(resultsOf(query)).some(each => formulaOf(each) === undefined)
    const inAggregates = tablesIn(functions.aggregatesIn(resultsOf(query)))
    const early = new Set([...inAggregates, ...tablesIn(grouping.keys)].map(each => each.table_name))
    const afterGroups = tablesIn(resultsOf(query)).filter(each => !early.has(each.table_name))
    const placement = await placer.place({ together, keepsOrder, afterGroups })
    if (placement.isTogether) return await asItIs(placement)
    // Placing may have taken conditions out of subqueries among the keys.
    const placed = await Grouping.of(query, facts.rows, planning)
    return await ended(
      await aggregated({ query: body, columns, grouping: placed, placement }, planning),
      ending,
      planning,
    )
  }
  if (windows.length > 0) {
    const ranged = await rangedWindows({ body, columns, ending, facts, extractor, placer }, planning)
    return ranged ?? (await asItIs(await placeWindows(windows, facts, placer, planning)))
  }
  const isScan =
    query.from_table.type === 'BASE_TABLE' && facts.occurrences.length === 1 && query.where_clause === null
  const keepsOrder = facts.rows.leaves.length === 1 && ending.orders.length === 0 && !ending.isDistinct
  const glance = keepsOrder ? await fromFirstPiece(facts, ending, planning) : undefined
  return glance ?? (await asItIs(await placer.place({ together: [], keepsOrder }), isScan))
}

/** Cuts a table by what all windows are partitioned by, so that each partition is in one task. */
async function placeWindows(
  windows: readonly Expression[],
  facts: Facts,
  placer: Placer,
  { binder }: Planning,
): Promise<Placement> {
  const common = commonKeysOf(windows, facts)
  if (common === undefined) throw new Unproven('its windows have no common PARTITION BY over one table')
  const { driving, keys } = common
  const origins = keys.flatMap(({ key }) => originOf(key, facts.rows) ?? [])
  const ranged = await placer.byRange(
    origins.map(origin => facts.followersOf(origin)),
    origins,
  )
  if (ranged !== undefined) return ranged
  const texts = await Promise.all(keys.map(({ own }) => binder.printExpression(own)))
  return await placer.byHash(driving, texts)
}

/** Answers `FROM t LIMIT 10` from the first piece of the table. Undefined when that has too few rows. */
async function fromFirstPiece(
  { query, occurrences, rows }: Facts,
  { limit, columns }: Ending,
  { binder, runner }: Planning,
): Promise<Step | undefined> {
  const [only] = rows.linear
  if (
    limit === undefined ||
    limit > GLANCE_ROWS_MAX ||
    only?.relation.kind !== 'stored' ||
    occurrences.length > 1
  )
    return undefined
  const inputs = [allOf(only, { ...only.relation, pieces: only.relation.pieces.slice(0, 1) })]
  const what = `the first rows of ${titleOf(only)}`
  const found = await runner.exchange(
    { how: 'in place', what, parts: 1, sql: await binder.print(query), columns, inputs },
    { by: 'nothing' },
  )
  if (found.rows < limit) return undefined
  return {
    how: 'merge',
    what: 'LIMIT',
    parts: 1,
    sql: 'FROM __first',
    columns,
    inputs: [allOf({ name: '__first', columns }, found)],
  }
}
