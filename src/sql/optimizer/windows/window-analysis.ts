import { ScanPlanner } from '../../planner/scan-planner.ts'
import type { QueryAnalysis } from '../../planner/query-analysis.ts'
import { nullOnError } from '../../planner/keys/hash-keys.ts'
import { Layouts, type Layout } from '../../planner/layouts.ts'
import { isHeavy, skewedSampleOf, type Sample } from '../../planner/sampled-ranges.ts'
import { originOf, type TableOccurrence } from '../../planner/scope.ts'
import { isOverAll, kindOf, sharedSpecOf } from '../../planner/windows/window-frames.ts'
import {
  commonKeysOf,
  isComputed,
  isWorthSampling,
  rangeKeysOf,
  scannedBy,
} from '../../planner/windows/window-keys.ts'
import { blobLiteral, identifier } from '../../duckdb/sql-text.ts'
import { weightOfAll } from '../../planner/steps/relation.ts'
import { windowsOf } from '../../parser/functions.ts'
import { constant } from '../../parser/nodes.ts'
import { replaceNode, type Expression, type Select, type WindowCall } from '../../parser/tree.ts'
import { ifDistributable, NotDistributable } from '../../parser/not-distributable.ts'
import type { RuleContext, SelectRuleContext } from '../optimizer-rule.ts'
import { stage } from '../staging.ts'
import { named } from '../trees.ts'
import type { ResolvedSelect } from '../resolve-select.ts'
import { forTry } from '../../parser/for-try.ts'

/** Shared helpers of the window rules: whether a SELECT needs them, and how to move a part into a derived table. */

export function hasLargeInput(context: SelectRuleContext): boolean {
  return isHeavy(weightOfAll(context.analysis.occurrences), context)
}

/** The windows of a non-aggregate SELECT with a large input. Empty for other SELECTs. */
export function largeWindowsOf(query: Select, context: SelectRuleContext): WindowCall[] {
  const windows = windowsOf(query)
  return windows.length > 0 && !context.functions.isGrouped(query) && hasLargeInput(context) ? windows : []
}

/** Whether FROM is a plain scan or already staged, so that materializing it would gain nothing. */
export function readsOneTable(query: Select, analysis: QueryAnalysis): boolean {
  const isStaged = query.from_table.alias.startsWith('__j') && query.where_clause === null
  return isStaged || scannedBy(query, analysis) !== undefined
}

/** Whether the window equals an aggregate grouped by its partition keys. */
export function isTotal(window: WindowCall): boolean {
  return isOverAll(window) && window.orders.length === 0
}

/** Whether the planner alone balances the windows as well, without broadcasting a large table. May run a sample. */
export async function isPartitionableAsIs(query: Select, context: SelectRuleContext): Promise<boolean> {
  const { analysis } = context
  const windows = windowsOf(query)
  const othersAreSmall = (cut: readonly string[]): boolean =>
    readsOneTable(query, analysis) ||
    analysis.occurrences.every(each => cut.includes(each.name) || !context.isLarge(each))
  const spec = sharedSpecOf(windows)
  const ranged = await ifDistributable(
    async () => spec && (await rangeKeysOf(spec, query, analysis, context)),
  )
  if (ranged !== undefined && othersAreSmall([ranged.driving.name])) return true
  const common = commonKeysOf(windows, analysis)
  if (common === undefined || (common.keys.some(isComputed) && !readsOneTable(query, analysis))) return false
  const onDisk = storedRangesOf(
    common.keys.map(({ key }) => key),
    context,
  )
  if (!othersAreSmall(onDisk?.partitioned ?? [common.driving.name])) return false
  const needsCommonPartition = (window: WindowCall): boolean =>
    kindOf(window) === undefined && !isTotal(window) && window.partitions.length === common.keys.length
  if (onDisk !== undefined || windows.some(needsCommonPartition)) return true
  return (await skewOf(common, context)) === undefined
}

/** The layout that needs no shuffle, if a table is stored in the order of one of these keys. */
export function storedRangesOf(keys: readonly Expression[], context: SelectRuleContext): Layout | undefined {
  const { analysis } = context
  const origins = keys.flatMap(key => originOf(key, analysis.rows) ?? [])
  return new Layouts(analysis, new ScanPlanner(analysis, context), context).byRange(
    origins.map(origin => analysis.followersOf(origin)),
    origins,
    0,
  )
}

/** PARTITION BY, then ORDER BY. */
export function keysOf({ partitions, orders }: WindowCall): Expression[] {
  return [...partitions, ...orders.map(each => each.expression)]
}

/** Returns a sample of the keys if they are skewed. */
export async function skewOf(
  { driving, keys }: { driving: TableOccurrence; keys: readonly { own: Expression }[] },
  context: SelectRuleContext,
): Promise<Sample | undefined> {
  if (!isWorthSampling(driving, context)) return undefined
  const scanPlanner = new ScanPlanner(context.analysis, context)
  await scanPlanner.pruneFiles()
  const scan = await scanPlanner.scan(driving)
  const texts: string[] = []
  for (const key of keys) {
    const text = await context.binder.printExpression(forTry(key.own, context.binder))
    texts.push(isComputed(key) ? nullOnError(text, identifier(scan.columns[0]!.name)) : text)
  }
  return await skewedSampleOf(scan, blobLiteral(''), texts.join(', '), context)
}

/**
 * Mutates the tree: its FROM and WHERE run first, in a derived table that also computes these of its expressions.
 * @throws NotDistributable
 */
export async function computeFirst(
  { query, meaningOf }: Pick<ResolvedSelect, 'query' | 'meaningOf'>,
  expressions: readonly Expression[],
  context: RuleContext,
): Promise<Select> {
  const twins = [...Map.groupBy(expressions, meaningOf).values()]
  for (const [, ...others] of twins)
    for (const each of others) replaceNode(each, named(constant(0), each.alias))
  await stage(query, query.from_table, context, { computed: twins.map(([first]) => first!) })
  if (query.where_clause !== null) throw new NotDistributable('its WHERE does not stand on its own')
  for (const [first, ...others] of twins)
    for (const each of others) replaceNode(each, named(first!, each.alias))
  return query
}
