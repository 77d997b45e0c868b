/** Shared helpers of the window rules: whether a SELECT needs them, and how to move a part into a derived table. */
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
import { stageSubtree } from '../staging.ts'
import { named } from '../trees.ts'
import type { ResolvedSelect } from '../resolve-select.ts'
import { forTry } from '../../parser/rewrites/for-try.ts'

/** Whether the tables are worth further steps that spread their rows over tasks. */
export function hasLargeInput(context: SelectRuleContext): boolean {
  return isHeavy(weightOfAll(context.analysis.occurrences), context)
}

/** The windows of a non-aggregate SELECT with a large input. Empty for other SELECTs. */
export function largeWindowsOf(query: Select, context: SelectRuleContext): WindowCall[] {
  const windows = windowsOf(query)
  return windows.length > 0 && !context.functions.isGrouped(query) && hasLargeInput(context) ? windows : []
}

/** Whether FROM is a plain scan, or a derived table that a rule has made to run first, so that writing it would gain nothing. */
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
  const othersAreSmall = (partitioned: readonly string[]): boolean =>
    readsOneTable(query, analysis) ||
    analysis.occurrences.every(each => partitioned.includes(each.name) || !context.isLarge(each))
  // Ranges of the sort key balance any partitions, but serve only some kinds of windows.
  const spec = sharedSpecOf(windows)
  const ranged = await ifDistributable(
    async () => spec && (await rangeKeysOf(spec, query, analysis, context)),
  )
  if (ranged !== undefined && othersAreSmall([ranged.driving.name])) return true
  const common = commonKeysOf(windows, analysis)
  // Otherwise the windows need a PARTITION BY key that they all share.
  if (common === undefined) return false
  // A shuffle would compute the key before the join, and a cast might fail for a row that the join drops.
  if (common.keys.some(isComputed) && !readsOneTable(query, analysis)) return false
  const onDisk = storedRangesOf(
    common.keys.map(({ key }) => key),
    context,
  )
  if (!othersAreSmall(onDisk?.partitioned ?? [common.driving.name])) return false
  // No shuffle is needed.
  if (onDisk !== undefined) return true
  // Such a window needs its whole partition in one task under any plan, so no rule could remove the skew.
  const needsCommonPartition = (window: WindowCall): boolean =>
    kindOf(window) === undefined && !isTotal(window) && window.partitions.length === common.keys.length
  if (windows.some(needsCommonPartition)) return true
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
export function windowKeysOf({ partitions, orders }: WindowCall): Expression[] {
  return [...partitions, ...orders.map(each => each.expression)]
}

/** Returns a sample of the keys if one is so frequent that its task would be overloaded. They all come from the table `driving`. */
export async function skewOf(
  { driving, keys }: { driving: TableOccurrence; keys: readonly { overTable: Expression }[] },
  context: SelectRuleContext,
): Promise<Sample | undefined> {
  if (!isWorthSampling(driving, context)) return undefined
  const scanPlanner = new ScanPlanner(context.analysis, context)
  await scanPlanner.pruneFiles()
  const scan = await scanPlanner.scan(driving)
  const texts: string[] = []
  for (const key of keys) {
    const text = await context.binder.printExpression(forTry(key.overTable, context.binder))
    texts.push(isComputed(key) ? nullOnError(text, identifier(scan.columns[0]!.name)) : text)
  }
  return await skewedSampleOf(scan, blobLiteral(''), texts.join(', '), context)
}

/**
 * Mutates the tree: its FROM and WHERE run first, in a derived table that also computes these of its expressions.
 *
 * Before:
 *   SELECT f(a), f(a) + b FROM t WHERE c
 * After:
 *   SELECT q, q + b FROM (SELECT f(a) AS q, b FROM t WHERE c)
 *
 * @throws NotDistributable
 */
export async function computeFirst(
  { query, meaningOf }: Pick<ResolvedSelect, 'query' | 'meaningOf'>,
  expressions: readonly Expression[],
  context: RuleContext,
): Promise<Select> {
  const equalExpressions = [...Map.groupBy(expressions, meaningOf).values()]
  // A constant holds the place of each repetition, so that its columns are not passed on.
  for (const [, ...others] of equalExpressions)
    for (const each of others) replaceNode(each, named(constant(0), each.alias))
  await stageSubtree(query, query.from_table, context, {
    computed: equalExpressions.map(([first]) => first!),
  })
  if (query.where_clause !== null) throw new NotDistributable('a condition of its WHERE cannot run first')
  for (const [first, ...others] of equalExpressions)
    for (const each of others) replaceNode(each, named(first!, each.alias))
  return query
}
