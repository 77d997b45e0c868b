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
import { firstFileTypes, withRowTypes } from '../columns/row-types.ts'
import type { FileContent, OutputOptions } from '../saving/saving.ts'

/**
 * The actions that run without a client, from {@link RDD.detached}. Each resolves to a {@link DetachedJob} once the
 * mesh has accepted the job. Helper jobs, such as sampling for a sort, run before that, and captured values are read at
 * the call.
 *
 * An action may reject with NO_QUORUM or CLOSURE_REFUSED, and a save with ALREADY_EXISTS. It rejects with PLAN_INVALID
 * if the RDD uses something that ends with this program: an accumulator, a local file, a stream, a local checkpoint, or
 * a checkpoint without a path.
 * @example
 * const job = await mesh.range(3).detached().saveAsTextFile('/out/detached')
 * await job.wait()
 * await mesh.textFile('/out/detached').collect() // → [ '0', '1', '2' ]
 */
export class DetachedActions<T> {
  readonly #dataset: Dataset
  readonly #options: Detaching

  static {
    checkOptionsOf(DetachedActions.prototype, DETACHED_OPTIONS)
  }

  /** Programs call {@link RDD.detached} instead. */
  constructor(dataset: Dataset, options: DetachOptions) {
    const { ttlMs = DETACHED.ttlMs } = options
    if (!Number.isSafeInteger(ttlMs) || ttlMs < 1 || ttlMs > DETACHED.ttlMaxMs)
      throw invalid(`detached(): ttlMs is a whole number from 1 to ${DETACHED.ttlMaxMs}, not ${ttlMs}`)
    this.#dataset = dataset
    this.#options = { ...options, ttlMs }
  }

  /** Submits {@link RDD.saveAsTextFile} as a detached job. */
  async saveAsTextFile(
    path: string,
    options?: OutputOptions & CompressionOptions,
  ): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, textSink(options), options)
  }

  /** Submits {@link RDD.saveAsObjectFile} as a detached job. */
  async saveAsObjectFile(
    path: string,
    options?: OutputOptions & CompressionOptions,
  ): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, objectSink(options), options)
  }

  /** Submits {@link RDD.saveAsJsonLines} as a detached job. */
  async saveAsJsonLines(
    path: string,
    options?: OutputOptions & CompressionOptions & PartitionOptions,
  ): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, jsonLinesSink(options), options)
  }

  /**
   * Submits {@link RDD.saveAsCsv} as a detached job. Declare the `columns` of a long save: to infer them, the results
   * of your functions pass through a shuffle, and no part is durable until all are computed.
   */
  async saveAsCsv(
    path: string,
    options?: OutputOptions & CompressionOptions & PartitionOptions & CsvSaveOptions,
  ): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, csvSink(options), options)
  }

  /**
   * Submits {@link RDD.saveAsParquet} as a detached job. Declare the `columns` of a long save: to infer them, the
   * results of your functions pass through a shuffle, and no part is durable until all are computed.
   */
  async saveAsParquet(
    path: string,
    options?: OutputOptions & PartitionOptions & ParquetSaveOptions,
  ): Promise<DetachedJob<void>> {
    const given = { ...options, signal: this.#options.signal }
    const { dataset, inference } = await withRowTypes(this.#dataset, 'saveAsParquet', given, path)
    const isInferredAppend = options?.mode === 'append' && options.columns === undefined
    const stored = isInferredAppend ? await firstFileTypes(dataset, path, { signal: given.signal }) : []
    return detachSaving(dataset, this.#options, path, parquetSink(options, inference, stored), options)
  }

  /** Submits {@link RDD.saveAsBinaryFiles} as a detached job. */
  async saveAsBinaryFiles(
    this: DetachedActions<Pair<string, FileContent>>,
    path: string,
    options?: OutputOptions,
  ): Promise<DetachedJob<void>> {
    return detachSaving(this.#dataset, this.#options, path, binarySink(), options)
  }

  /** Submits {@link RDD.collect} as a detached job. */
  async collect(): Promise<DetachedJob<T[]>> {
    return detach(this.#dataset, this.#options, results.collect<T>())
  }

  /** Submits {@link RDD.count} as a detached job. */
  async count(): Promise<DetachedJob<number>> {
    return detach(this.#dataset, this.#options, results.count())
  }

  /** Submits {@link RDD.forEach} as a detached job. A task that is retried repeats its calls. */
  async forEach(fn: (element: T) => unknown): Promise<DetachedJob<void>> {
    return detach(this.#dataset, this.#options, results.forEach(this.#dataset, fn))
  }

  /** Submits {@link RDD.forEachPartition} as a detached job. A task that is retried repeats its call. */
  async forEachPartition(fn: (elements: Elements<T>) => unknown): Promise<DetachedJob<void>> {
    return detach(this.#dataset, this.#options, results.forEachPartition(this.#dataset, fn))
  }

  /** Submits {@link RDD.reduce} as a detached job. For an empty RDD, `result()` rejects with EMPTY_RDD. */
  async reduce(fn: (left: T, right: T) => T): Promise<DetachedJob<T>> {
    return detach(this.#dataset, this.#options, results.reduce(this.#dataset, fn))
  }

  /** Submits {@link RDD.fold} as a detached job. `zero` must be neutral, because each partition starts from a copy. */
  async fold(zero: T, fn: (left: T, right: T) => T): Promise<DetachedJob<T>> {
    return detach(this.#dataset, this.#options, results.aggregate(this.#dataset, zero, fn, fn, 'fold'))
  }

  /**
   * Submits {@link RDD.aggregate} as a detached job. `zero` must be neutral, because each partition starts from a copy.
   */
  async aggregate<U>(
    zero: U,
    seqOp: (accumulated: U, element: T) => U,
    combOp: (left: U, right: U) => U,
  ): Promise<DetachedJob<U>> {
    return detach(this.#dataset, this.#options, results.aggregate(this.#dataset, zero, seqOp, combOp))
  }
}
