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
  type CompressionOptions,
  type PartitionOptions,
} from '../../lineage/saved-lineage.ts'
import type { DetachedJob, DetachOptions } from '../../plan/detached-job.ts'
import type { Dataset, Elements, Pair } from '../dataset.ts'
import { detach, detachSaving, type Detaching } from './detach.ts'
import { DETACHED_OPTIONS } from '../option-names.ts'
import * as results from './result-actions.ts'
import { withRowTypes } from '../row-types.ts'
import type { FileContent, OutputOptions } from '../saving.ts'

/**
 * The actions that can run without a client. Each resolves when the mesh has accepted the job; its helper jobs (samples
 * for sorts, counts for indexes) have run by then. Captured values are read when the action is called. All may reject
 * with NO_QUORUM, CLOSURE_REFUSED or PLAN_INVALID, and saves also with ALREADY_EXISTS.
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

  async saveAsTextFile(
    path: string,
    options?: OutputOptions & CompressionOptions,
  ): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, textSink(options), options)
  }

  async saveAsObjectFile(
    path: string,
    options?: OutputOptions & CompressionOptions,
  ): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, objectSink(options), options)
  }

  async saveAsJsonLines(
    path: string,
    options?: OutputOptions & CompressionOptions & PartitionOptions,
  ): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, jsonLinesSink(options), options)
  }

  async saveAsCsv(
    path: string,
    options?: OutputOptions & CompressionOptions & PartitionOptions & CsvSaveOptions,
  ): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, csvSink(options), options)
  }

  async saveAsParquet(
    path: string,
    options?: OutputOptions & PartitionOptions & ParquetSaveOptions,
  ): Promise<DetachedJob<void>> {
    const given = { ...options, signal: this.#options.signal }
    const { dataset, inference } = await withRowTypes(this.#dataset, 'saveAsParquet', given, path)
    return detachSaving(dataset, this.#options, path, parquetSink(options, inference), options)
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

  /** Calls `fn` with each element on the peers, at least once: a retried task repeats its partition. */
  async forEach(fn: (element: T) => unknown): Promise<DetachedJob<void>> {
    return detach(this.#dataset, this.#options, results.forEach(this.#dataset, fn))
  }

  /** The same once for each partition. */
  async forEachPartition(fn: (elements: Elements<T>) => unknown): Promise<DetachedJob<void>> {
    return detach(this.#dataset, this.#options, results.forEachPartition(this.#dataset, fn))
  }

  /** `fn` should be associative. For an empty RDD, `result()` rejects with EMPTY_RDD. */
  async reduce(fn: (left: T, right: T) => T): Promise<DetachedJob<T>> {
    return detach(this.#dataset, this.#options, results.reduce(this.#dataset, fn))
  }

  /** `zero` is copied for each partition: it must be neutral. */
  async fold(zero: T, fn: (left: T, right: T) => T): Promise<DetachedJob<T>> {
    return detach(this.#dataset, this.#options, results.aggregate(this.#dataset, zero, fn, fn, 'fold'))
  }

  /** `seqOp` folds each partition into a copy of `zero`. `combOp` merges the results of adjacent partitions. */
  async aggregate<U>(
    zero: U,
    seqOp: (accumulated: U, element: T) => U,
    combOp: (left: U, right: U) => U,
  ): Promise<DetachedJob<U>> {
    return detach(this.#dataset, this.#options, results.aggregate(this.#dataset, zero, seqOp, combOp))
  }
}
