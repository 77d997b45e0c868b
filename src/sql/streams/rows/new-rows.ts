import { hash } from 'node:crypto'
import { ASYNC_CALLS } from '../../../rdd/config.ts'
import type { Dataset } from '../../../rdd/dataset/dataset.ts'
import { addBatchPaths } from '../../../rdd/dataset/job-subjects.ts'
import { RDD } from '../../../rdd/dataset/rdd.ts'
import { shownKey } from '../../../rdd/engine/builtins/key-builtins.ts'
import { implicitColumns } from '../../../rdd/lineage/implicit-columns.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import { steps, VALUES } from '../../../rdd/lineage/builders.ts'
import { repartition } from '../../../rdd/lineage/operators/partitions.ts'
import type { Strays } from '../../../rdd/plan/result-rules.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { filesOnlyIn } from '../../delta/commit/conflicts.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { loadSnapshot } from '../../delta/log/table-log.ts'
import { useFence } from '../../delta/write/write-txn.ts'
import { countOf } from '../../planner/steps/locality.ts'
import { writablePath } from '../../sources/catalog/catalog.ts'
import type { QueryContext } from '../../query/sql-query.ts'
import { batchLoop } from '../batch-loop.ts'
import { ROWS_PREFIX, type CheckpointHead, type Step } from '../checkpoint-record.ts'
import type { BatchEnd, Lease, Progress, Recovery, StreamSource } from '../source.ts'
import { missingRows, unstoredKeys, type JobContext, type StoredBatch } from './missing-rows.ts'
import type { NewRowsOptions, RowBatch } from './options.ts'
import { ResultFence } from './result-fence.ts'
import { storedKeys, type RowsOf } from './stored-keys.ts'

export { soundRows } from './sound-rows.ts'

type Context = JobContext & Pick<QueryContext, 'workers'> & { rowsOf: RowsOf }

/** Implements `mesh.newRows`. */
export async function* newRows<Row extends object>(
  context: Context,
  source: Dataset,
  { key, missingIn, maxRows = 1_000, signal }: NewRowsOptions<Row>,
): AsyncGenerator<RowBatch<Row>, void, undefined> {
  const { files, connection, onWarning: warn } = context.environment
  const names = typeof key === 'string' ? [key] : key
  if (!Array.isArray(names) || names.length === 0 || names.some(name => typeof name !== 'string'))
    throw invalid(`newRows(): key is the name of a column, or a list of names, such as ['file', 'page']`)
  if (typeof missingIn !== 'string')
    throw invalid('newRows(): missingIn is the name of the table that the loop appends its results to')
  if (!Number.isSafeInteger(maxRows) || maxRows < 1)
    throw invalid('newRows(): maxRows is a whole number from 1 on')
  const path = await writablePath(files, missingIn, { signal })
  const rows = new NewRows<Row>({ ...context, signal }, source, { path, key: [...names], maxRows })
  for await (const { batch } of batchLoop({ files, connection, warn }, rows, {
    checkpoint: checkpointOf(path),
    signal,
  }))
    yield batch
}

/** It holds the lease on the table, and the figures for monitoring. No batch depends on what it records. */
function checkpointOf(path: string): string {
  return (
    ROWS_PREFIX + (/^\/tables\/(\w{1,80})$/.exec(path)?.[1] ?? `path-${hash('sha256', path).slice(0, 16)}`)
  )
}

/** Names a row that was stored in place of one of these keys, or without any. */
function strayNote(strays: Strays | undefined, unstored: readonly string[]): string {
  const found = [...unstored, undefined].filter(key => strays?.has(key))
  if (found.length === 0) return ''
  const [key] = found
  const given = strays!.get(key)
  return (
    `. A stray row was stored ${given === undefined ? 'without a key' : `under the key (${shownKey(given)})`}` +
    `${key === undefined ? '' : ` for (${shownKey(key)})`}, and each run may add another: delete it, and take the key from the input`
  )
}

interface Settings {
  /** That of the result table. */
  path: string
  key: readonly string[]
  maxRows: number
}

interface Current {
  batch: StoredBatch
  fence: ResultFence
  isPostponed: boolean
}

/**
 * Divides the rows that a table lacks into batches.
 *
 * If a batch makes few calls and all fail, the fault may be that of its rows or of the service. Such a batch is postponed:
 * it stores nothing, and comes again after the next one that does. If the failures go on, the job stops before that.
 */
class NewRows<Row extends object> implements StreamSource<{ batch: RowBatch<Row> }> {
  readonly origin: CheckpointHead['source']
  readonly isReplayable = false
  readonly #context: Context
  readonly #source: Dataset
  readonly #settings: Settings
  /** The result table before the current batch. */
  #table: Snapshot | undefined
  #current: Current | undefined

  constructor(context: Context, source: Dataset, settings: Settings) {
    this.origin = { kind: 'rows', name: settings.path }
    this.#context = context
    this.#source = source
    this.#settings = settings
  }

  /** The anti join finds whatever an unfinished batch has not stored. */
  async recover(_unfinished: Step, recovery: Recovery): Promise<void> {
    await recovery.record({ unfinished: undefined }, [])
  }

  async scan(_progress: Progress, { lease }: AbortOptions & { lease: Lease }): Promise<AsyncIterable<Step>> {
    const { key, maxRows } = this.#settings
    this.#table = await this.#load()
    const stored = storedKeys(this.#table, key, this.#context.rowsOf)
    const batches = await missingRows(this.#context, this.#source.lineage, stored, maxRows)
    return this.#steps(batches, new ResultFence(lease, this.#table))
  }

  async open({ size, remaining }: Step): Promise<{ content: { batch: RowBatch<Row> } } & Disposable> {
    const { environment, workers, signal } = this.#context
    const current = this.#current!
    const { batch, fence } = current
    // Failed calls add up over the jobs of successive batches, whichever action runs them.
    if (batch.pairs.op === 'files') addBatchPaths(batch.pairs.paths)
    const workerCount = countOf(await workers({ runsJobs: true, options: { signal } }))
    const stored = { environment, lineage: steps(batch.pairs, 'newRows', [VALUES]) }
    const spread = repartition(stored, Math.min(size, Math.max(1, workerCount)))
    spread.marks.implicitColumns = implicitColumns(this.#source.lineage)
    const rows = new RDD<Row>(environment, spread, this.#source.typeSources)
    const postpone = (): boolean => {
      const isPostponed = environment.runner.failing.takePostponement(checkpointOf(this.#settings.path))
      current.isPostponed ||= isPostponed
      return isPostponed
    }
    fence.batch = { rows: spread, key: this.#settings.key, postpone }
    const endFence = useFence(environment.connection, this.#settings.path, fence)
    const watch = new AbortController()
    void fence.watchLease(watch.signal)
    return {
      content: { batch: { rows, rowCount: size, remainingCount: remaining } },
      [Symbol.dispose]() {
        watch.abort()
        endFence()
      },
    }
  }

  /** Warns of the keys that the body has not stored. It reads only the files that the table has gained. */
  async conclude(step: Step, { writes }: BatchEnd): Promise<Step> {
    const { environment, rowsOf, signal } = this.#context
    const { path, key } = this.#settings
    await writes.settle({ signal })
    const before = this.#table
    const after = await this.#load()
    this.#table = after
    const gained = after && before ? { ...after, files: filesOnlyIn(after, before) } : after
    const stored = storedKeys(gained, key, rowsOf)
    const current = this.#current!
    const { count, examples } = await unstoredKeys(this.#context, current.batch, stored)
    // Another write of the body has stored some keys, which it would store again.
    if (count < step.size) current.isPostponed = false
    if (count === 0 || current.isPostponed) return step
    const shown = examples.map(each => `(${shownKey(each)})`).join(', ')
    environment.onWarning(
      `newRows(): a batch has left ${count} of its ${step.size} keys out of ${path}, such as (${key.join(', ')}) = ${shown}, ` +
        `so the next run takes them again: append a row with the unchanged key for each, also if it has no result` +
        strayNote(current.fence.batch?.strays, examples),
    )
    return step
  }

  async *#steps(batches: StoredBatch[], fence: ResultFence): AsyncGenerator<Step> {
    let remaining = batches.reduce((sum, { rowCount }) => sum + rowCount, 0)
    // An earlier run may have recorded a backlog.
    if (remaining === 0) yield { isBatch: false, size: 0, remaining }
    const { failing } = this.#context.environment.runner
    const checkpoint = checkpointOf(this.#settings.path)
    // An earlier loop of this program may have had another API key.
    failing.forget(checkpoint, 'succeeded')
    const postponed: StoredBatch[] = []
    const begin = (batch: StoredBatch, mayPostpone: boolean): Step => {
      this.#current = { batch, fence, isPostponed: false }
      failing.allowPostponing(checkpoint, mayPostpone ? batch.rowCount : undefined)
      remaining -= batch.rowCount
      return { isBatch: true, size: batch.rowCount, remaining }
    }
    for (const batch of batches) {
      // Only later batches can show whether all calls fail.
      yield begin(batch, batch !== batches.at(-1) && remaining >= ASYNC_CALLS.allFailedMin)
      if (this.#current?.isPostponed === true) {
        postponed.push(batch)
        remaining += batch.rowCount
      } else if (postponed.length > 0) {
        // Their first failures must not count beside their second ones.
        failing.forget(checkpoint, 'failed')
        for (const again of postponed.splice(0)) yield begin(again, false)
      }
    }
  }

  #load(): Promise<Snapshot | undefined> {
    const { environment, signal } = this.#context
    return loadSnapshot(environment.files, this.#settings.path, { signal })
  }
}
