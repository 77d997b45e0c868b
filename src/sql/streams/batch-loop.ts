import { BatchJobs } from '../../rdd/dataset/job-subjects.ts'
import { invalid } from '../../rdd/lineage/arguments.ts'
import type { ConnectionContext } from '../delta/write/transaction.ts'
import { BatchWrites, checkTables, tablesWithBatch } from './batch-writes.ts'
import type { Batch, StreamOptions } from './batch.ts'
import type { Step } from './checkpoint-record.ts'
import { HeldCheckpoint } from './held-checkpoint.ts'
import { outageRetry } from './outages.ts'
import type { StreamSource } from './source.ts'
import { WriteOutcomes } from './write-outcomes.ts'

export type BatchLimits = Required<Pick<StreamOptions, 'maxFiles' | 'maxBytes'>>

/** @throws PLAN_INVALID */
export function limitsOf({ maxFiles = 1_000, maxBytes = 2 ** 30 }: StreamOptions): BatchLimits {
  for (const [name, value] of Object.entries({ maxFiles, maxBytes }))
    if (!Number.isSafeInteger(value) || value < 1) throw invalid(`${name} is a whole number from 1 on`)
  return { maxFiles, maxBytes }
}

/**
 * Yields the batches of a source. Each is recorded before it is yielded, and is done when the caller asks for the next.
 * A `break` or an error in the caller's loop ends the generator at its `yield`, so that batch stays unfinished.
 */
export async function* batchLoop<Content extends object>(
  context: Omit<ConnectionContext, 'signal'>,
  source: StreamSource<Content>,
  { checkpoint: name, follow = false, signal }: StreamOptions,
): AsyncGenerator<Content & Batch, void, undefined> {
  if (typeof follow !== 'boolean') throw invalid('follow is true or false')
  await using checkpoint = new HeldCheckpoint(context.files, name, source.origin)
  await checkpoint.acquire({ signal })
  await checkTables({ ...context, signal }, checkpoint)
  const { state } = checkpoint
  const retry = outageRetry({ checkpoint: name, follow, signal }, context.warn)
  const known = {
    progress: state,
    tablesWithBatch: () => tablesWithBatch({ ...context, signal }, checkpoint),
  }
  if (state.head.unfinished !== undefined)
    await source.recover?.(state.head.unfinished, {
      ...known,
      record: (change, files) => checkpoint.write(() => state.next(change, files)),
    })

  async function* process(step: Step, isReplay: boolean): AsyncGenerator<Content & Batch, void, undefined> {
    if (!step.isBatch) return await checkpoint.write(() => state.done(step, state.head.tables, Date.now()))
    signal?.throwIfAborted()
    const startMs = performance.now()
    if (!isReplay) await checkpoint.write(() => state.begin(step))
    const paths = [source.origin.name, ...(step.files ?? []).map(({ path }) => path)]
    using jobs = new BatchJobs({ checkpoint: name, id: state.head.id, number: state.head.batch }, paths)
    using opened = await jobs.run(() => source.open(step, state, { signal, isReplay }))
    using writes = new BatchWrites(context, checkpoint, {
      isReplay,
      jobs,
      retry,
      advice: source.adviceOn?.(step),
      needsTxn: source.isReplayable ?? true,
      inputs: opened?.inputs ?? [],
    })
    using outcomes = new WriteOutcomes(context.connection, writes.txn.txnAppId)
    if (opened !== undefined) yield { ...opened.content, txn: writes.txn }
    const tables = writes.finish()
    const concluded = (await jobs.run(() => source.conclude?.(step, { ...known, writes: outcomes }))) ?? step
    const figures = { durationMs: Math.round(performance.now() - startMs), writtenRows: writes.writtenRows }
    await checkpoint.write(() => state.done(concluded, tables, Date.now(), figures))
  }

  for (;;) {
    const steps = await source.scan(state, { signal, lease: checkpoint })
    if (state.head.unfinished !== undefined) yield* process(state.head.unfinished, true)
    for await (const step of steps) yield* process(step, false)
    if (!follow || source.changed === undefined) return await checkTables({ ...context, signal }, checkpoint)
    await source.changed({ signal })
  }
}
