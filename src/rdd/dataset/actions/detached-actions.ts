import { DETACHED } from '../../config.ts'
import type { CsvSaveOptions } from '../../io/formats/csv/csv-text.ts'
import type { ParquetSaveOptions } from '../../io/formats/parquet/parquet-bytes.ts'
import { checkOptionsOf } from '../../known-options.ts'
import { invalid } from '../../lineage/arguments.ts'
import {
  binarySink,
  csvSink,
  jsonLinesSink,
  objectSink,
  parquetSink,
  textSink,
  type PackedOptions,
  type PartitionOptions,
} from '../../lineage/saved-lineage.ts'
import type { DetachedJob, DetachOptions } from '../../plan/detached-job.ts'
import type { Dataset, Elements, Pair } from '../dataset.ts'
import { detach, detachSaving, type Detaching } from './detach.ts'
import { DETACHED_OPTIONS } from '../option-names.ts'
import * as results from './result-actions.ts'
import type { FileContent, OutputOptions } from '../saving.ts'

/**
 * The actions that can do without a client. Each resolves when the mesh has taken the job on; the jobs that a plan needs first
 * (samples for sorts, counts for indexes) have run by then. What a function captures is read when the action is called.
 * All reject with NO_QUORUM, CLOSURE_REFUSED, PLAN_INVALID; those that save with ALREADY_EXISTS, too.
 */
export class DetachedActions<T> {
  readonly #dataset: Dataset
  readonly #options: Detaching

  static {
    checkOptionsOf(
      DetachedActions.prototype,
      DETACHED_OPTIONS,
      actions => actions.#dataset.environment.onWarning,
    )
  }

  constructor(dataset: Dataset, options: DetachOptions) {
    const { ttlMs = DETACHED.ttlMs } = options
    if (!Number.isSafeInteger(ttlMs) || ttlMs < 1 || ttlMs > DETACHED.ttlMaxMs)
      throw invalid(`detached(): ttlMs is a whole number from 1 to ${DETACHED.ttlMaxMs}, not ${ttlMs}`)
    this.#dataset = dataset
    this.#options = { ...options, ttlMs }
  }

  async saveAsTextFile(path: string, options?: OutputOptions & PackedOptions): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, textSink(options), options)
  }

  async saveAsObjectFile(path: string, options?: OutputOptions & PackedOptions): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, objectSink(options), options)
  }

  async saveAsJsonLines(
    path: string,
    options?: OutputOptions & PackedOptions & PartitionOptions,
  ): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, jsonLinesSink(options), options)
  }

  async saveAsCsv(
    path: string,
    options?: OutputOptions & PackedOptions & PartitionOptions & CsvSaveOptions,
  ): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, csvSink(options), options)
  }

  async saveAsParquet(
    path: string,
    options?: OutputOptions & PartitionOptions & ParquetSaveOptions,
  ): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, parquetSink(options), options)
  }

  async saveAsBinaryFiles(
    this: DetachedActions<Pair<string, FileContent>>,
    path: string,
    options?: OutputOptions,
  ): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, binarySink(), options)
  }

  /** All elements, in partition order. */
  async collect(): Promise<DetachedJob<T[]>> {
    return detach(this.#dataset, this.#options, results.collect<T>())
  }

  async count(): Promise<DetachedJob<number>> {
    return detach(this.#dataset, this.#options, results.count())
  }

  /** Calls `fn` with each element, on the peers: again with those of a partition whose task did not come to its end. */
  async forEach(fn: (element: T) => unknown): Promise<DetachedJob<void>> {
    return detach(this.#dataset, this.#options, results.forEach(this.#dataset, fn))
  }

  /** The same once for each partition. */
  async forEachPartition(fn: (elements: Elements<T>) => unknown): Promise<DetachedJob<void>> {
    return detach(this.#dataset, this.#options, results.forEachPartition(this.#dataset, fn))
  }

  /** `fn` should be associative. The result, when it is asked for, rejects with EMPTY_RDD if there was nothing. */
  async reduce(fn: (left: T, right: T) => T): Promise<DetachedJob<T>> {
    return detach(this.#dataset, this.#options, results.reduce(this.#dataset, fn))
  }

  /** `zero` is copied for each partition: it must be neutral. */
  async fold(zero: T, fn: (left: T, right: T) => T): Promise<DetachedJob<T>> {
    return detach(this.#dataset, this.#options, results.aggregate(this.#dataset, zero, fn, fn, 'fold'))
  }

  /** `seqOp` folds elements into a copy of `zero` in each partition, `combOp` merges what comes of that, neighbours first. */
  async aggregate<U>(
    zero: U,
    seqOp: (accumulated: U, element: T) => U,
    combOp: (left: U, right: U) => U,
  ): Promise<DetachedJob<U>> {
    return detach(this.#dataset, this.#options, results.aggregate(this.#dataset, zero, seqOp, combOp))
  }
}
