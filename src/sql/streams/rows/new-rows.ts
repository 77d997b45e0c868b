import { hash } from 'node:crypto'
import type { Dataset } from '../../../rdd/dataset/dataset.ts'
import { RDD } from '../../../rdd/dataset/rdd.ts'
import { shownKey } from '../../../rdd/engine/builtins/key-builtins.ts'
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
import type { QueryContext } from '../../statements/select/sql-query.ts'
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

/** Divides the rows that a table lacks into batches. */
class NewRows<Row extends object> implements StreamSource<{ batch: RowBatch<Row> }> {
  readonly origin: CheckpointHead['source']
  readonly isReplayable = false
  readonly #context: Context
  readonly #source: Dataset
  readonly #settings: Settings
  /** The result table before the current batch. */
  #table: Snapshot | undefined
  #current: { batch: StoredBatch; fence: ResultFence } | undefined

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
    const { batch, fence } = this.#current!
    const workerCount = countOf(await workers({ runsJobs: true, options: { signal } }))
    const stored = { environment, lineage: steps(batch.pairs, 'newRows', [VALUES]) }
    const spread = repartition(stored, Math.min(size, Math.max(1, workerCount)))
    const rows = new RDD<Row>(environment, spread, this.#source.typeSources)
    fence.batch = { rows: spread, key: this.#settings.key }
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
    const { count, examples } = await unstoredKeys(this.#context, this.#current!.batch, stored)
    if (count === 0) return step
    const shown = examples.map(each => `(${shownKey(each)})`).join(', ')
    environment.onWarning(
      `newRows(): a batch has left ${count} of its ${step.size} keys out of ${path}, such as (${key.join(', ')}) = ${shown}, ` +
        `so the next run takes them again: append a row with the unchanged key for each, also if it has no result` +
        strayNote(this.#current!.fence.batch?.strays, examples),
    )
    return step
  }

  async *#steps(batches: StoredBatch[], fence: ResultFence): AsyncGenerator<Step> {
    let remaining = batches.reduce((sum, { rowCount }) => sum + rowCount, 0)
    // An earlier run may have recorded a backlog.
    if (remaining === 0) yield { isBatch: false, size: 0, remaining }
    for (const batch of batches) {
      this.#current = { batch, fence }
      remaining -= batch.rowCount
      yield { isBatch: true, size: batch.rowCount, remaining }
    }
  }

  #load(): Promise<Snapshot | undefined> {
    const { environment, signal } = this.#context
    return loadSnapshot(environment.files, this.#settings.path, { signal })
  }
}
