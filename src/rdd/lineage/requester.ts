import { hasCode, ShoalError, toWire, type WireError } from '../../base/errors.ts'
import { atCaller } from '../call-site.ts'
import { decodeRows, wholeBatches } from '../../rows/index.ts'
import type { JobRunner, RunOptions } from '../plan/ports/job-runner.ts'
import type { Plan } from '../plan/plan.ts'
import { settleSnapshots } from './snapshots.ts'

/** The requester (the program that called the action) receives partial results in any order, and folds them here. */

export interface PartialRows {
  partition: number
  rows: unknown[]
  /** The task's accumulator updates, unless its result comes in pieces. */
  updates?: Uint8Array | undefined
}

/** Partitions of the plan's last node that its action computes. */
export function resultPartitions(plan: Plan): readonly number[] {
  return plan.only ?? Array.from({ length: plan.nodes.at(-1)!.partitions }, (_, partition) => partition)
}

/**
 * Runs the plan and yields each partition's rows exactly once; in an ordered job, a large partition comes in several
 * pieces. Throws INTERNAL if the runner repeats, omits or reorders a partition, which would silently corrupt the
 * result.
 */
export async function* partials(
  runner: JobRunner,
  plan: Plan,
  options: RunOptions,
): AsyncGenerator<PartialRows, void, undefined> {
  options.signal?.throwIfAborted()
  const expected = new Set(resultPartitions(plan))
  if (expected.size === 0) return
  let previous = -1
  let hasFailed = false
  let failure: WireError | undefined
  const run: RunOptions = { ...options, failure: () => failure }
  try {
    for await (const { partition, bytes, spooled, updates } of runner.run(plan, run)) {
      if (!expected.delete(partition))
        throw broken(`partition ${partition} was handed over twice or never asked for`)
      if (options.ordered && partition < previous)
        throw broken(`partition ${partition} came after ${previous}`)
      previous = partition
      if (spooled === undefined) yield { partition, rows: decodeRows(bytes), updates }
      else {
        for await (const batches of wholeBatches(spooled)) {
          options.signal?.throwIfAborted()
          yield { partition, rows: decodeRows(batches) }
        }
      }
    }
  } catch (error) {
    hasFailed = true
    const isCancelled =
      options.signal?.aborted === true || hasCode(error, 'CANCELLED') || hasCode(error, 'JOB_CANCELLED')
    if (!isCancelled) failure = failureOf(error)
    throw atCaller(error)
  } finally {
    settleSnapshots(plan, hasFailed)
  }
  if (expected.size > 0) throw broken(`the job ended without partition ${[...expected].join(', ')}`)
}

/**
 * Calls `fold` with each partition's rows in partition order. Results that arrive early are buffered: at most those of
 * the partitions in flight, with a few rows each.
 */
export async function foldInOrder(
  results: AsyncGenerator<PartialRows, void, undefined>,
  expected: readonly number[],
  fold: (rows: unknown[]) => void,
): Promise<void> {
  const early = new Map<number, unknown[]>()
  let next = 0
  for await (const { partition, rows } of results) {
    early.set(partition, rows)
    for (let due = expected[next]; due !== undefined; due = expected[next]) {
      const ready = early.get(due)
      if (ready === undefined) break
      early.delete(due)
      try {
        fold(ready)
      } catch (error) {
        // Merely leaving the loop would cancel the job.
        await results.throw(error)
      }
      next++
    }
  }
}

/** What the user's code throws in the program has the same code as in a task. */
function failureOf(error: unknown): WireError {
  if (error instanceof ShoalError) return toWire(error)
  const message = `the program failed to merge the results: ${toWire(error).message}`
  return { code: 'TASK_FAILED', message, details: {} }
}

function broken(reason: string): ShoalError<'INTERNAL'> {
  return new ShoalError('INTERNAL', { reason }, `the job runner broke its contract: ${reason}`)
}
