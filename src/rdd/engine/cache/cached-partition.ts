import { crc32 } from 'node:zlib'
import { invariant, ShoalError } from '../../../base/errors.ts'
import { cacheVersion } from '../../plan/cache-version.ts'
import type { PartitionOf } from '../../plan/graph/plan-graph.ts'
import type { PlanNode } from '../../plan/plan.ts'
import { MEMORY_LEVEL } from '../../plan/storage-level.ts'
import { cachedBlockId, cachedSource, type CacheKey } from '../../plan/task.ts'
import { encodeUpdates } from '../../shared/accumulator.ts'
import {
  CACHE_CHECKSUMS_ID,
  CHECKPOINT_CHECKSUM_ID,
  type CacheChecksum,
} from '../../shared/checkpoint-checksum.ts'
import { cachedBlocks, rowDecoder, type BlockSource } from '../../task/blocks/block-source.ts'
import { nodeOf, operatorName } from '../branch.ts'
import type { TaskContext } from '../task-context.ts'
import { PartitionWriter } from './partition-writer.ts'

/** The two ways in which `BranchRunner` runs the functions of a cached partition. */
export interface PartitionFunctions {
  /** Passes all rows to the writer. */
  write(writer: PartitionWriter): Promise<void>
  discard(): Promise<void>
}

/** Reads a cached partition from this peer or another holder. On a miss, computes all of it and caches it here. */
export async function cachedPartition(
  task: TaskContext,
  at: PartitionOf,
  functions: PartitionFunctions,
): Promise<BlockSource> {
  const { input, plan, ports } = task
  const { partition } = at
  const node = nodeOf(plan, at.node)
  const checksum = node.checksums?.[partition] ?? undefined
  const version = cacheVersion(plan, at, input.shuffles)
  const key: CacheKey = { fingerprint: node.fingerprint, partition, version, checksum }
  const holders = input.holders[cachedBlockId(key)] ?? []
  if (node.level?.checked === true && checksum === undefined) await reportStoredCopy(task, node, key, holders)
  if (node.op !== 'kept' && node.level?.pinned === true) {
    await reportStoredCopy(task, node, key, holders)
    // With a client or peers of 0.8.0, the updates of an attempt that has stored the partition may have been lost with it.
    const sendsUpdatesLate = plan.accumulators !== undefined && plan.actionId === undefined
    if (sendsUpdatesLate && holders.length > 0 && input.id.attempt > 0) await functions.discard()
  }
  const known = await ports.cache.read(key, holders)
  if (known === undefined) {
    if (node.op === 'kept') throw checkpointLost(node, partition)
    return { kind: 'blocks', blocks: cachedBlocks(await computed(task, node, key, functions)) }
  }
  task.metrics.cacheHits++
  if (Symbol.iterator in known) return { kind: 'blocks', blocks: cachedBlocks(known) }
  return { kind: 'chunks', chunks: known, decoder: rowDecoder, memory: task.reservation(operatorName(node)) }
}

async function computed(
  task: TaskContext,
  node: PlanNode,
  key: CacheKey,
  functions: PartitionFunctions,
): Promise<Iterable<Uint8Array>> {
  const { ports } = task
  const { actionId } = task.plan
  const writer = new PartitionWriter(ports.cache, key, node.level ?? MEMORY_LEVEL, task.spill)
  try {
    if (actionId === undefined) await functions.write(writer)
    else {
      const updates = await task.shares.apart(() => functions.write(writer))
      invariant(
        ports.sendUpdates !== undefined,
        'a host of tasks with accumulators can deliver their updates',
      )
      // First, because no reader of the cached partition would add them, even if this attempt is never accepted.
      if (updates.length > 0) await ports.sendUpdates(cachedSource(actionId, key), encodeUpdates(updates))
    }
    if (writer.checksum !== undefined) {
      if (key.checksum === undefined) reportChecksum(task, node, key, writer.checksum)
      else if (key.checksum !== writer.checksum) throw otherRows(node)
    }
    return writer.store()
  } catch (error) {
    writer.abandon()
    throw error
  }
}

/** If an earlier attempt has stored the partition, this one reports that copy as its own. */
async function reportStoredCopy(
  task: TaskContext,
  node: PlanNode,
  key: CacheKey,
  holders: readonly string[],
): Promise<void> {
  const chunks = await task.ports.cache.read(key, holders)
  if (chunks === undefined) return
  let checksum = 0
  for await (const chunk of chunks) checksum = crc32(chunk, checksum)
  reportChecksum(task, node, key, checksum)
}

function reportChecksum({ reports }: TaskContext, node: PlanNode, key: CacheKey, checksum: number): void {
  if (node.level?.pinned === true) reports.set(CHECKPOINT_CHECKSUM_ID, checksum)
  else {
    // A task may read several cached partitions.
    const earlier = reports.get(CACHE_CHECKSUMS_ID)
    const own: CacheChecksum = [key.fingerprint, key.partition, checksum]
    reports.set(CACHE_CHECKSUMS_ID, Array.isArray(earlier) ? [...earlier, own] : [own])
  }
}

function otherRows(node: PlanNode): ShoalError<'TASK_NONDETERMINISTIC'> {
  return new ShoalError(
    'TASK_NONDETERMINISTIC',
    {},
    `a cached partition of the ${operatorName(node)} was lost, and its recomputation gave other rows, because a function ` +
      `uses random numbers or the clock: use checkpoint() in place of the cache to keep such rows, or unpersist() the RDD to accept new ones`,
  )
}

function checkpointLost(node: PlanNode, partition: number): ShoalError<'CHECKPOINT_LOST'> {
  const operator = operatorName(node)
  return new ShoalError(
    'CHECKPOINT_LOST',
    { partition, operator },
    `partition ${partition} of the ${operator} is gone with the peers that cached it, and its lineage was ` +
      `truncated: compute it again. checkpoint() saves to mesh files, and persist(StorageLevel.MEMORY_AND_DISK_2) before ` +
      `localCheckpoint() caches on two peers`,
  )
}
