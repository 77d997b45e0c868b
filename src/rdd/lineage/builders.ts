import { callSite } from '../call-site.ts'
import type { QueryText } from '../plan/traces/query-trace.ts'
import { partitionCount } from './arguments.ts'
import {
  builtin,
  type Lineage,
  type LineageCombine,
  type LineageFn,
  type LineageStep,
  type Partitioning,
  type Probe,
} from './lineage.ts'

/** Builders of single lineage nodes, from which operators are composed. `label` is the operator's public name. */

/** The fields that every new node has: its label, its call site and empty *marks* (its mutable attributes). */
export function origin(label: string, namedPartitions?: number): Pick<Lineage, 'label' | 'at' | 'marks'> {
  const at = callSite()
  return { label, ...(at !== undefined && { at }), marks: { cachedAs: new Set(), namedPartitions } }
}

/** Lets an internal node merge with others of equal content and parents, such as the same step of two queries. */
export function namedByContent(lineage: Lineage): Lineage {
  lineage.marks.id = ''
  return lineage
}

/** Partitioning by an operator's optional `numPartitions` and `partitionFunc`. */
export function partitioning(
  operator: string,
  numPartitions: number | undefined,
  partitionFunc?: LineageFn,
): Partitioning {
  const partitions =
    numPartitions === undefined ? {} : { partitions: partitionCount(operator, numPartitions) }
  return partitionFunc === undefined
    ? { kind: 'default', ...partitions }
    : { kind: 'custom', fn: partitionFunc, ...partitions }
}

export function steps(
  parent: Lineage,
  label: string,
  some: readonly LineageStep[],
  keepsPartitioner = false,
): Lineage {
  return { op: 'steps', ...origin(label), parent, steps: some, keepsPartitioner }
}

export function combined(parent: Lineage, label: string, by: Partitioning, combine: LineageCombine): Lineage {
  return { op: 'combine', ...origin(label, by.partitions), parent, by, combine }
}

export function cogrouped(parents: readonly Lineage[], label: string, by: Partitioning): Lineage {
  return { op: 'cogroup', ...origin(label, by.partitions), parents, by }
}

export function zipped(parents: readonly Lineage[], label: string, fn: LineageFn): Lineage {
  return { op: 'zip', ...origin(label), parents, fn }
}

export function deferred(
  parents: readonly Lineage[],
  label: string,
  make: (probe: Probe) => Promise<Lineage>,
  sql?: QueryText,
  table?: { generation: () => number; hold: () => void },
): Lineage {
  return { op: 'deferred', ...origin(label), parents, make, ...table, ...(sql !== undefined && { sql }) }
}

export const KEYS: LineageStep = { op: 'map', fn: builtin('pairKey') }
export const VALUES: LineageStep = { op: 'map', fn: builtin('pairValue') }

/** Pairs [fn(element), element]. */
export function keyed(fn: LineageFn): LineageStep {
  return { op: 'map', fn: builtin('keyBy', [fn]) }
}

/** Pairs [element, null]: elements as keys. */
export const AS_KEYS: LineageStep = { op: 'map', fn: builtin('withNull') }
