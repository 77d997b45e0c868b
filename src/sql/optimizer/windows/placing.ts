import { Extractor } from '../../planner/extractor.ts'
import type { Facts } from '../../planner/facts.ts'
import { tried } from '../../planner/keys/hash-keys.ts'
import { Layouts } from '../../planner/layouts.ts'
import { isHeavy, skewedSampleOf, type Sample } from '../../planner/sampled-ranges.ts'
import { originOf, type Occurrence } from '../../planner/scope.ts'
import { isOverAll, kindOf, rangingOf } from '../../planner/windows/window-frames.ts'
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
import { become, type Expression, type Select } from '../../parser/tree.ts'
import { Unproven, unlessUnproven } from '../../parser/unproven.ts'
import type { SettledContext } from '../rewrite.ts'
import { stage } from '../staging.ts'
import { named } from '../trees.ts'
import type { SpelledOut } from './spelled-out.ts'

/** What the window rules share: whether a SELECT needs them, and how a part of it moves into a derived table. */

export function readsMuch(context: SettledContext): boolean {
  return isHeavy(weightOfAll(context.facts.occurrences), context)
}

/** The windows of a SELECT without aggregates that reads many rows. None for other SELECTs. */
export function largeWindowsOf(query: Select, context: SettledContext): Expression[] {
  const windows = windowsOf(query)
  return windows.length > 0 && !context.functions.isGrouped(query) && readsMuch(context) ? windows : []
}

/** Whether nothing is gained by running its FROM and WHERE first. */
export function readsOneTable(query: Select, facts: Facts): boolean {
  const isStaged = query.from_table.alias.startsWith('__j') && query.where_clause === null
  return isStaged || scannedBy(query, facts) !== undefined
}

/** It has the value of an aggregate with GROUP BY its partition. */
export function isTotal(window: Expression): boolean {
  return isOverAll(window) && window.orders?.length === 0
}

/** Whether one step spreads the windows as evenly as rewrites could, and sends no large table to every task. It may draw a sample. */
export async function isCutAsItIs(query: Select, context: SettledContext): Promise<boolean> {
  const { facts } = context
  const windows = windowsOf(query)
  const othersAreSmall = (cut: readonly string[]): boolean =>
    readsOneTable(query, facts) ||
    facts.occurrences.every(each => cut.includes(each.name) || !context.isLarge(each))
  const ranging = rangingOf(windows)
  const ranged = await unlessUnproven(
    async () => ranging && (await rangeKeysOf(ranging, query, facts, context)),
    () => undefined,
  )
  if (ranged !== undefined && othersAreSmall([ranged.driving.name])) return true
  const common = commonKeysOf(windows, facts)
  if (common === undefined || (common.keys.some(isComputed) && !readsOneTable(query, facts))) return false
  const origins = common.keys.flatMap(({ key }) => originOf(key, facts.rows) ?? [])
  const onDisk = new Layouts(facts, new Extractor(facts, context), context).byRange(
    origins.map(origin => facts.followersOf(origin)),
    origins,
    0,
  )
  if (!othersAreSmall(onDisk?.cut ?? [common.driving.name])) return false
  const needsCommonPartition = (window: Expression): boolean =>
    kindOf(window) === undefined && !isTotal(window) && window.partitions?.length === common.keys.length
  if (onDisk !== undefined || windows.some(needsCommonPartition)) return true
  return (await skewOf(common, context)) === undefined
}

/** A sample of the keys, if one of their values has too many rows of the table. */
export async function skewOf(
  { driving, keys }: { driving: Occurrence; keys: readonly { own: Expression }[] },
  context: SettledContext,
): Promise<Sample | undefined> {
  if (!isWorthSampling(driving, context)) return undefined
  const extractor = new Extractor(context.facts, context)
  await extractor.pruneFiles()
  const scan = await extractor.scan(driving)
  const texts: string[] = []
  for (const key of keys) {
    const text = await context.binder.printExpression(key.own)
    texts.push(isComputed(key) ? tried(text, identifier(scan.columns[0]!.name)) : text)
  }
  return await skewedSampleOf(scan, blobLiteral(''), texts.join(', '), context)
}

/**
 * Changes the tree: its FROM and WHERE run first, in a derived table that also computes these of its expressions.
 * @throws Unproven
 */
export async function computeFirst(
  { query, meaningOf }: SpelledOut,
  expressions: readonly Expression[],
  context: SettledContext,
): Promise<Select> {
  const twins = [...Map.groupBy(expressions, meaningOf).values()]
  for (const [, ...others] of twins) for (const each of others) become(each, named(constant(0), each.alias))
  await stage(query, query.from_table, context, { computed: twins.map(([first]) => first!) })
  if (query.where_clause !== null) throw new Unproven('its WHERE does not stand on its own')
  for (const [first, ...others] of twins) for (const each of others) become(each, named(first!, each.alias))
  return query
}
