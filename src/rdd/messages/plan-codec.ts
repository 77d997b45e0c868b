import { z } from 'zod'
import { ShoalError } from '../../base/errors.ts'
import { pack, unpack } from '../../base/transport/wire.ts'
import { JOBS } from '../config.ts'
import type { FileRange, Plan, PlanNode, StoredFile } from '../plan/plan.ts'
import { closureRefs, parentIds } from '../plan/graph/plan-graph.ts'
import { plan } from '../plan/schema/plan-schema.ts'
import { upgradePlan } from './upgrade-plan.ts'

/** The binary form of plans, which is sent, stored and hashed. */

/** Canonical: fields are written in schema order, so equal plans give equal bytes. */
export function encodePlan(given: Plan): Uint8Array {
  return pack(plan.parse(given))
}

/**
 * Decodes untrusted bytes into a plan that is safe to schedule: it matches the schema, its nodes are in topological
 * order, its partition counts are consistent, and its references are in range. Slices and closures are views of the
 * input.
 * @throws BAD_MESSAGE for anything else.
 */
export function decodePlan(encoded: Uint8Array): Plan {
  let value: unknown
  try {
    value = unpack(encoded)
  } catch (error) {
    throw refused('no whole msgpack value', error)
  }
  const parsed = plan.safeParse(value)
  if (!parsed.success) throw refused(z.prettifyError(parsed.error))
  const contradiction = contradictionIn(parsed.data)
  if (contradiction !== undefined) throw refused(contradiction)
  return upgradePlan(parsed.data)
}

function contradictionIn(plan: Plan): string | undefined {
  let together = 0
  for (const [id, node] of plan.nodes.entries()) {
    if (node.partitions > JOBS.partitionsMax)
      return `node ${id} (${node.label}) has ${node.partitions} partitions, ${JOBS.partitionsMax} are the most`
    together += node.partitions
    if (together > JOBS.planPartitionsMax)
      return `its RDDs have more than ${JOBS.planPartitionsMax} partitions together`
    if (parentIds(node).some(parent => parent >= id)) return `node ${id} stands before its parent`
    if (node.partitions !== derivedPartitions(plan, node))
      return `node ${id} cannot have ${node.partitions} partitions`
    const { partitioner } = node
    if (partitioner !== undefined && partitioner.partitions !== node.partitions) {
      return `node ${id} has another number of partitions than its partitioner`
    }
    if (
      (node.op === 'cogroup' || node.op === 'zip') &&
      node.parents.some(parent => plan.nodes[parent]!.partitions !== node.partitions)
    ) {
      return `node ${id} brings together parents that are partitioned differently`
    }
    if (node.op === 'files' && node.parts.some(ranges => ranges.some(range => !isWithin(node, range)))) {
      return `node ${id} reads beyond the end of a file`
    }
    if (node.op === 'fragment' && !hasItsInputs(plan, node)) return `node ${id} reads what is not there`
    if (node.op === 'kept' && !node.cached) return `node ${id} is a local checkpoint that is not cached`
    if (node.op === 'prune' && node.kept.some(kept => kept >= plan.nodes[node.parent]!.partitions)) {
      return `node ${id} keeps a partition that its parent does not have`
    }
  }
  const missing = closureRefs([plan.nodes, plan.action]).find(({ id }) => id >= plan.closures.length)
  if (missing !== undefined) return `closure ${missing.id} is missing`
  const partitions = plan.nodes.at(-1)!.partitions
  const isAscending = plan.only?.every((partition, i, only) => i === 0 || partition > only[i - 1]!) ?? true
  if (!isAscending || (plan.only?.at(-1) ?? -1) >= partitions)
    return 'the wanted partitions are not ascending and in range'
  return undefined
}

function hasItsInputs({ nodes }: Plan, node: PlanNode & { op: 'fragment' }): boolean {
  const isByPart = ({ length }: readonly unknown[]): boolean => length === 1 || length === node.partitions
  return node.fragment.inputs.every(({ source, where }) => {
    if (where !== undefined && !isByPart(where)) return false
    if (source.kind === 'files')
      return isByPart(source.ranges) && source.ranges.flat().every(range => isWithin(source.scan, range))
    const buckets = nodes[node.parents[source.parent] ?? -1]?.partitions ?? 0
    return isByPart(source.buckets) && source.buckets.flat().every(bucket => bucket < buckets)
  })
}

function isWithin({ files }: { files: readonly StoredFile[] }, { file, start, end }: FileRange): boolean {
  const blocks = files[file]?.blocks
  return blocks !== undefined && start <= end && end <= blocks.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** The partition count that the node's inputs imply, or its own if they imply none. */
function derivedPartitions(plan: Plan, node: PlanNode): number {
  switch (node.op) {
    case 'parallelize':
      return node.slices.length
    case 'range':
      return node.partitions
    case 'textFile':
      return node.splits.length
    case 'files':
      return node.parts.length
    case 'steps':
      return plan.nodes[node.parent]!.partitions
    case 'union':
      return node.parents.reduce((sum, parent) => sum + plan.nodes[parent]!.partitions, 0)
    case 'shuffle':
      return node.by.partitions
    case 'cogroup':
    case 'zip':
    case 'kept':
    case 'omitted':
    case 'fragment':
      return node.partitions
    case 'coalesce':
      return Math.min(node.partitions, plan.nodes[node.parent]!.partitions)
    case 'cartesian':
      return node.parents.reduce((product, parent) => product * plan.nodes[parent]!.partitions, 1)
    case 'prune':
      return node.kept.length
  }
}

function refused(reason: string, cause?: unknown): ShoalError<'BAD_MESSAGE'> {
  const options = cause === undefined ? undefined : { cause }
  return new ShoalError(
    'BAD_MESSAGE',
    { type: 'plan', reason },
    `not a plan of this version: ${reason}`,
    options,
  )
}
