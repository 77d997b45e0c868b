import { inspect } from 'node:util'
import type { TemporalValue } from '../../base/values/temporal.ts'
import type { AbortOptions } from '../../base/time/deadline.ts'
import type { Resources } from '../../base/resources.ts'
import type { ColumnTypes } from '../../rows/types/declared-types.ts'
import type { CsvSaveOptions } from '../io/formats/csv/csv-text.ts'
import type { ParquetSaveOptions, SchemaOptions } from '../io/formats/parquet/parquet-bytes.ts'
import { checkArgumentCounts } from '../argument-counts.ts'
import { useCallerStacks } from '../call-site.ts'
import { checkArguments, checkOptionsOf, type RefusedCall } from '../known-options.ts'
import { flag, invalid } from '../lineage/arguments.ts'
import * as byKey from '../lineage/operators/by-key.ts'
import * as elements from '../lineage/operators/elements.ts'
import * as external from '../lineage/operators/external.ts'
import * as indexing from '../lineage/operators/indexing.ts'
import * as joins from '../lineage/operators/joins.ts'
import type { Lineage, UserFunction } from '../lineage/lineage.ts'
import * as partitions from '../lineage/operators/partitions.ts'
import * as sampling from '../lineage/operators/sampling.ts'
import {
  binarySink,
  csvSink,
  jsonLinesSink,
  objectSink,
  textSink,
  type PartitionOptions,
} from '../lineage/saved-lineage.ts'
import * as sorting from '../lineage/operators/sorting.ts'
import type { DetachOptions } from '../plan/detached-job.ts'
import { StorageLevel, type StorageLevelName } from '../plan/storage-level.ts'
import type { BadRecords } from '../shared/drop-ledger.ts'
import type { Bound } from '../../rows/values/histogram.ts'
import type { Stats } from '../../rows/values/stat-counter.ts'
import * as approximately from './actions/approx-actions.ts'
import type { BoundedNumber } from './actions/approximate.ts'
import { badRecords } from './actions/bad-records.ts'
import type {
  Combined,
  Dataset,
  Elements,
  NotAwaited,
  Pair,
  PromisedKey,
  Row,
  Rows,
  Truth,
  Widen,
} from './dataset.ts'
import type { Forwarded } from './forwarded-options.ts'
import { DetachedActions } from './actions/detached-actions.ts'
import * as actions from './actions/element-actions.ts'
import type { DatasetEnvironment } from './environment.ts'
import { failedFuture, future, type FutureAction } from './actions/future-action.ts'
import * as inspection from './actions/inspection.ts'
import * as persistence from './caching/persistence.ts'
import * as numbers from './actions/numeric-actions.ts'
import { mistakeOfNames, RDD_ARGUMENTS, RDD_OPTIONS } from './option-names.ts'
import * as pairs from './actions/pair-actions.ts'
import * as results from './actions/result-actions.ts'
import { run, type ActionOptions } from './run.ts'
import type { FittingName, GivenOptions } from './saving/save-check.ts'
import { saveAsParquet, saveWithColumns } from './columns/saved-columns.ts'
import { save, type FileContent, type CompressedSaveOptions, type SaveOptions } from './saving/saving.ts'
import type { FrameTypes, SavedTable, TableSaveOptions } from './saving/table-sink.ts'
import { reportRefusedWrite, watchSaves } from './saving/watched-write.ts'

// RDD is a typed facade. Operators are implemented in ../lineage/operators/, and actions in ./actions/.

/** Maps a key to an integer. Its non-negative remainder modulo the number of partitions selects the partition. */
type PartitionFunc<K> = (key: K) => number
/** An array of values for each RDD. */
type Lists<Values extends readonly unknown[]> = { [I in keyof Values]: Values[I][] }
/** An RDD of pairs for each value type. */
type PairSets<K, Values extends readonly unknown[]> = { [I in keyof Values]: RDD<Pair<K, Values[I]>> }

/** Truncates an invalid argument in its error message. */
const SHORTLY = { depth: 0, maxArrayLength: 3, maxStringLength: 40 } as const

let created = 0

/** The internals of an RDD, for actions on the context. @throws PLAN_INVALID for any other value */
export let insideOf: (rdd: RDD<unknown>) => Dataset

/**
 * A resilient distributed dataset: an immutable, partitioned collection whose elements are computed on the peers.
 * Create one with a method of the context, such as `mesh.parallelize` or `mesh.textFile`. Names, argument order and
 * semantics are those of PySpark unless a method says otherwise.
 *
 * - **Lazy** methods (transformations) return a new RDD and run nothing.
 * - **Actions** run a job and take {@link ActionOptions} as their last argument. They reject with the job's error, such
 *   as TASK_FAILED with the stack of your function, CLOSURE_REFUSED, or the reason of the signal.
 * - **A shuffle** redistributes elements between partitions, and so between peers. An operator by key skips it for an
 *   input that is already partitioned as needed; {@link RDD.explain} shows this. The optional `numPartitions` defaults
 *   to that of the largest input, and the optional `partitionFunc` replaces the hash of the key.
 * - **Types.** Methods for pairs (`[key, value]`) and for numbers compile only if the elements have that type. A nested
 *   pair needs `as const`: `map(i => ['u', [i, '/p'] as const])`.
 * - **Equality** of keys and elements is by value, also for arrays, plain objects, dates, typed arrays, Maps and Sets.
 *   `1` equals `1n` but not `'1'`, NaN equals NaN, and −0 equals 0. A Map that an action returns is an ordinary one, so
 *   iterate over it if its keys are objects.
 * - **Order** is ascending by type and then by value: booleans, numbers and bigints (NaN last), strings (by UTF-16 code
 *   unit), dates, arrays (element by element), typed arrays, Maps, Sets, objects, null, undefined.
 * - **Samples** depend only on the seed and the partitioned data, not on the peers. Without a seed, each call of the
 *   method chooses a random one.
 * @example
 * const words = mesh.parallelize(['to be or', 'not to be']).flatMap(line => line.split(' '))
 * const counts = words.map(word => [word, 1]).reduceByKey((a, b) => a + b)
 * await counts.sortByKey().collect() // → [ [ 'be', 2 ], [ 'not', 1 ], [ 'or', 1 ], [ 'to', 2 ] ]
 */
export class RDD<T> implements AsyncIterable<T> {
  readonly #dataset: Dataset
  readonly #id = created++

  /** Programs do not call this: they get RDDs from the context and from other RDDs. */
  constructor(environment: DatasetEnvironment, lineage: Lineage, typeSources?: Dataset['typeSources']) {
    this.#dataset = { environment, lineage, typeSources }
  }

  /** The internals of an operator's other RDD. @throws PLAN_INVALID for any other value */
  static #inside(this: void, other: RDD<unknown>): Dataset {
    if (typeof other === 'object' && other !== null && #dataset in other) return other.#dataset
    throw invalid(`another RDD is needed here, not ${inspect(other, SHORTLY)}; parallelize() makes one of it`)
  }

  static {
    insideOf = RDD.#inside
  }

  /** An RDD of the same context. */
  #derived<U>(lineage: Lineage): RDD<U> {
    return new RDD(this.#dataset.environment, lineage)
  }

  /** An RDD whose elements are some of this one's, so that rows keep their SQL types. */
  #withSameTypes<U>(lineage: Lineage): RDD<U> {
    return new RDD(this.#dataset.environment, lineage, this.#dataset.typeSources)
  }

  // Operators on elements.

  /**
   * Applies `fn` to each element. For an async function, use {@link RDD.mapAsync}. Lazy; does not shuffle.
   * @param preservesPartitioning Pass true if `fn` changes no key, so that the partitioner is preserved.
   * @example
   * await mesh.range(4).map(n => n * n).collect() // → [ 0, 1, 4, 9 ]
   */
  map<U extends Row>(fn: (element: T) => U, preservesPartitioning = false): RDD<U> {
    return this.#derived(
      elements.map(this.#dataset, fn, flag('map', 'preservesPartitioning', preservesPartitioning)),
    )
  }

  /**
   * Keeps the elements that pass a type guard, and narrows their type. Preserves the partitioner. Lazy; does not
   * shuffle.
   * @example
   * await mesh.parallelize([1, null, 3]).filter(n => n !== null).sum() // → 4
   */
  filter<U extends T>(fn: (element: T) => element is U): RDD<U>
  /**
   * Keeps the elements for which `fn` returns a truthy value. Preserves the partitioner. Lazy; does not shuffle.
   * @example
   * await mesh.range(6).filter(n => n % 2 === 0).collect() // → [ 0, 2, 4 ]
   */
  filter<B>(fn: (element: T) => Truth<B>): RDD<T>
  filter(fn: (element: T) => unknown): RDD<T> {
    return this.#withSameTypes(elements.filter(this.#dataset, fn))
  }

  /**
   * Replaces each element with all elements of the iterable that `fn` returns for it. Lazy; does not shuffle.
   * @param preservesPartitioning Pass true if `fn` changes no key, so that the partitioner is preserved.
   * @example
   * await mesh.parallelize(['a b', 'c']).flatMap(line => line.split(' ')).collect() // → [ 'a', 'b', 'c' ]
   */
  flatMap<U extends Row>(fn: (element: T) => Iterable<U>, preservesPartitioning = false): RDD<U> {
    return this.#derived(
      elements.flatMap(this.#dataset, fn, flag('flatMap', 'preservesPartitioning', preservesPartitioning)),
    )
  }

  /**
   * Replaces each partition with the iterable that `fn` returns for an iterator over it. `fn` may be async or an async
   * generator. Lazy; does not shuffle.
   * @param preservesPartitioning Pass true if `fn` changes no key, so that the partitioner is preserved.
   * @example
   * const numbers = mesh.parallelize([1, 2, 3, 4], 2)
   * await numbers.mapPartitions(part => [part.reduce((a, b) => a + b, 0)]).collect() // → [ 3, 7 ]
   */
  mapPartitions<U extends Row>(
    fn: (elements: Elements<T>) => Rows<U>,
    preservesPartitioning = false,
  ): RDD<U> {
    return this.#derived(
      elements.mapPartitions(
        this.#dataset,
        fn,
        flag('mapPartitions', 'preservesPartitioning', preservesPartitioning),
      ),
    )
  }

  /**
   * Like {@link RDD.mapPartitions}, but `fn` first gets the index of the partition. Lazy; does not shuffle.
   * @example
   * const letters = mesh.parallelize(['a', 'b', 'c'], 2)
   * await letters.mapPartitionsWithIndex((i, part) => part.map(s => s + i)).collect() // → [ 'a0', 'b1', 'c1' ]
   */
  mapPartitionsWithIndex<U extends Row>(
    fn: (index: number, elements: Elements<T>) => Rows<U>,
    preservesPartitioning = false,
  ): RDD<U> {
    return this.#derived(
      elements.mapPartitionsWithIndex(
        this.#dataset,
        fn,
        flag('mapPartitionsWithIndex', 'preservesPartitioning', preservesPartitioning),
      ),
    )
  }

  /**
   * Turns each partition into one array. Lazy; does not shuffle.
   * @example
   * await mesh.parallelize([1, 2, 3, 4], 2).glom().collect() // → [ [ 1, 2 ], [ 3, 4 ] ]
   */
  glom(): RDD<T[]> {
    return this.#derived(elements.glom(this.#dataset))
  }

  /** A promise cannot be a key, so this overload returns `never`. Await the keys with {@link RDD.mapAsync} first. */
  keyBy<P extends PromiseLike<unknown>>(
    fn: (element: T) => PromisedKey<P>,
  ): NotAwaited<P, RDD<Pair<never, T>>>
  /**
   * Turns each element into the pair `[fn(element), element]`. Lazy; does not shuffle.
   * @example
   * await mesh.parallelize(['fig', 'pear']).keyBy(s => s.length).collect() // → [ [ 3, 'fig' ], [ 4, 'pear' ] ]
   */
  keyBy<K>(fn: (element: T) => K): RDD<Pair<K, T>>
  keyBy<K>(fn: (element: T) => K): RDD<Pair<K, T>> {
    return this.#derived(elements.keyBy(this.#dataset, fn))
  }

  /** With `timeoutMs`, the function also gets a signal that aborts at the timeout. */
  mapAsync<U extends Row, E extends Row = never>(
    fn: (element: T, call: external.CallContext) => PromiseLike<U> | U,
    options: external.AsyncOptions<T, PromiseLike<E> | E> & { timeoutMs: number },
  ): RDD<U | E>
  /** For options whose type was taken from a signature. Their `onError` does not change the type of the rows. */
  mapAsync<U extends Row, Options>(
    fn: (element: T) => PromiseLike<U> | U,
    options: Forwarded<Options>,
  ): RDD<U>
  /**
   * Applies an async function to each element, with up to `concurrency` calls at once in each partition. The results
   * keep the order of the elements. Not in Spark. Lazy; does not shuffle.
   * @example
   * await mesh.range(3).mapAsync(async n => n * 10, { concurrency: 4, retries: 2 }).collect() // → [ 0, 10, 20 ]
   * @example
   * const parsed = mesh.parallelize(['1', '{']).mapAsync(async text => JSON.parse(text), { onError: () => null })
   * await parsed.collect() // → [ 1, null ]
   */
  mapAsync<U extends Row, E extends Row = never>(
    fn: (element: T) => PromiseLike<U> | U,
    options?: external.AsyncOptions<T, PromiseLike<E> | E>,
  ): RDD<U | E>
  mapAsync(fn: UserFunction, options: external.AsyncOptions<T, unknown> = {}): RDD<unknown> {
    return this.#derived(external.callAsync(this.#dataset, 'mapAsync', fn, options))
  }

  /** With `timeoutMs`, the function also gets a signal that aborts at the timeout. */
  flatMapAsync<U extends Row, E extends Row = never>(
    fn: (element: T, call: external.CallContext) => Rows<U>,
    options: external.AsyncOptions<T, Rows<E>> & { timeoutMs: number },
  ): RDD<U | E>
  /** For options whose type was taken from a signature. Their `onError` does not change the type of the rows. */
  flatMapAsync<U extends Row, Options>(fn: (element: T) => Rows<U>, options: Forwarded<Options>): RDD<U>
  /**
   * Like {@link RDD.mapAsync}, but `fn` returns any number of results, as an iterable or an async iterable. The results
   * of one call must fit in memory. Not in Spark. Lazy; does not shuffle.
   * @example
   * await mesh.parallelize([1, 2]).flatMapAsync(async n => [n, -n]).collect() // → [ 1, -1, 2, -2 ]
   */
  flatMapAsync<U extends Row, E extends Row = never>(
    fn: (element: T) => PromiseLike<Iterable<U> | AsyncIterable<U>> | Iterable<U> | AsyncIterable<U>,
    options?: external.AsyncOptions<T, Rows<E>>,
  ): RDD<U | E>
  flatMapAsync(fn: UserFunction, options: external.AsyncOptions<T, unknown> = {}): RDD<unknown> {
    return this.#derived(external.callAsync(this.#dataset, 'flatMapAsync', fn, options))
  }

  /** With `timeoutMs`, the function also gets a signal that aborts at the timeout. */
  mapBatches<U extends Row, Resource = undefined, E extends Row = never>(
    fn: (
      rows: T[],
      resource: NoInfer<Awaited<Resource>>,
      call: external.CallContext,
    ) => Rows<U | PromiseLike<U>>,
    options: external.BatchOptions<Resource, T, Rows<E | PromiseLike<E>>> & { timeoutMs: number },
  ): RDD<U | E>
  /** For options whose type was taken from a signature. Their `onError` does not change the type of the rows. */
  mapBatches<U extends Row, Options, Resource = undefined>(
    fn: (rows: T[], resource: NoInfer<Awaited<Resource>>) => Rows<U | PromiseLike<U>>,
    options: Forwarded<Options> & ({ setup?: () => Resource } | undefined),
  ): RDD<U>
  /**
   * Calls `fn` with arrays of consecutive rows and the result of `setup`, by default one call at a time in each partition, like
   * `mapInPandas` of Spark's DataFrames. `fn` may be async, and returns any number of results as an iterable or an
   * async iterable. Promises in an array are awaited together. Lazy; does not shuffle.
   * @example
   * const options = { batchSize: 2, setup: () => new Intl.ListFormat('en') }
   * const letters = mesh.parallelize(['a', 'b', 'c'], 1)
   * await letters.mapBatches((rows, list) => [list.format(rows)], options).collect() // → [ 'a and b', 'c' ]
   */
  mapBatches<U extends Row, Resource = undefined, E extends Row = never>(
    fn: (rows: T[], resource: NoInfer<Awaited<Resource>>) => Rows<U | PromiseLike<U>>,
    options?: external.BatchOptions<Resource, T, Rows<E | PromiseLike<E>>>,
  ): RDD<U | E>
  mapBatches(fn: UserFunction, options: external.BatchOptions<unknown, T, unknown> = {}): RDD<unknown> {
    return this.#derived(external.mapBatches(this.#dataset, fn, options))
  }

  /**
   * Streams each partition through its own process of a command on the peer, one element per line, and returns the
   * lines of its output. Lazy; does not shuffle.
   * @param command The program and its arguments. There is no shell: a string is split at white space, and quotes group
   * words.
   * @param env Variables to add to the environment of the command.
   * @param checkCode By default, unlike in PySpark, a command that fails also fails the task, with its error output.
   * Pass false to ignore the exit code.
   * @example
   * await mesh.parallelize(['ab', 'cd'], 1).pipe('tr a-z A-Z').collect() // → [ 'AB', 'CD' ]
   */
  pipe(
    command: string | readonly string[],
    env: Readonly<Record<string, string>> = {},
    checkCode = true,
  ): RDD<string> {
    return this.#derived(external.pipe(this.#dataset, command, env, flag('pipe', 'checkCode', checkCode)))
  }

  /**
   * Returns an RDD with the same elements and partitioner whose tasks need counted labels of their peer
   * (`shoal peer --resources gpu=1`). Unlike in Spark, this RDD does not change. Lazy; does not shuffle.
   *
   * The requirement applies to the whole stage, as far as the nearest shuffles before and after the call. A peer runs
   * only as many such tasks at once as its amounts allow. If no peer has enough, the job fails with RESOURCE_MISSING.
   * `createLocal()` ignores labels.
   * @param resources Up to 32 labels, each with the positive integer amount that one task needs.
   * @example
   * const onGpu = mesh.range(100).map(n => n * n).withResources({ gpu: 1 })
   * const plan = await onGpu.explain()
   * plan.includes('gpu=1') // → true
   */
  withResources(resources: Resources): RDD<T> {
    return this.#withSameTypes(elements.withResources(this.#dataset, resources))
  }

  // Sampling.

  /**
   * Samples each element independently, which keeps approximately `fraction` of them. Lazy; does not shuffle.
   * @param withReplacement If true, each element appears `fraction` times on average, and `fraction` may exceed 1.
   * @example
   * await mesh.range(1000).sample(false, 0.1, 42).count() // → 108
   */
  sample(withReplacement: boolean, fraction: number, seed?: number): RDD<T> {
    return this.#withSameTypes(
      sampling.sample(this.#dataset, flag('sample', 'withReplacement', withReplacement), fraction, seed),
    )
  }

  /**
   * Splits the elements at random into RDDs whose sizes are approximately proportional to `weights`. Each element goes
   * to exactly one of them. Lazy; does not shuffle.
   * @example
   * const parts = mesh.range(1000).randomSplit([0.8, 0.2], 42)
   * await Promise.all(parts.map(part => part.count())) // → [ 798, 202 ]
   */
  randomSplit(weights: readonly number[], seed?: number): RDD<T>[] {
    return sampling.randomSplit(this.#dataset, weights, seed).map(part => this.#withSameTypes(part))
  }

  // Several datasets.

  /**
   * Concatenates the partitions of this RDD and the others, and keeps duplicates. If all have the same partitioner, it
   * is preserved, and partitions with the same index are merged. Lazy; does not shuffle.
   * @example
   * await mesh.parallelize([1, 2]).union(mesh.parallelize([2, 3])).collect() // → [ 1, 2, 2, 3 ]
   */
  union<U = T>(...others: RDD<U>[]): RDD<T | U> {
    return unionOf<T | U>(this, others)
  }

  /**
   * Keeps the distinct elements that are in both RDDs. Lazy; shuffles.
   * @example
   * await mesh.parallelize([1, 2, 2]).intersection(mesh.parallelize([2, 3])).collect() // → [ 2 ]
   */
  intersection<U>(other: RDD<U>, numPartitions?: number): RDD<T & U> {
    return this.#withSameTypes(joins.intersection(this.#dataset, RDD.#inside(other), numPartitions))
  }

  /**
   * Keeps the elements that are not in `other`, with their duplicates. Lazy; shuffles.
   * @example
   * await mesh.parallelize([1, 1, 2]).subtract(mesh.parallelize([2, 3])).collect() // → [ 1, 1 ]
   */
  subtract<U>(other: RDD<U>, numPartitions?: number): RDD<T> {
    return this.#withSameTypes(joins.subtract(this.#dataset, RDD.#inside(other), numPartitions))
  }

  /**
   * Pairs every element with every element of `other`. The number of partitions is the product of both. Lazy; does not
   * shuffle.
   * @example
   * const sizes = mesh.parallelize(['S', 'L'], 1)
   * await mesh.parallelize(['red'], 1).cartesian(sizes).collect() // → [ [ 'red', 'S' ], [ 'red', 'L' ] ]
   */
  cartesian<U>(other: RDD<U>): RDD<Pair<T, U>> {
    return this.#derived(partitions.cartesian(this.#dataset, RDD.#inside(other)))
  }

  /**
   * Pairs elements by position. Both RDDs need the same number of partitions, with equal lengths, or the job fails with
   * ZIP_LENGTHS. {@link RDD.zipByIndex} accepts any partitioning. Lazy; does not shuffle.
   * @example
   * await mesh.parallelize(['a', 'b']).zip(mesh.parallelize([1, 2])).collect() // → [ [ 'a', 1 ], [ 'b', 2 ] ]
   */
  zip<U>(other: RDD<U>): RDD<Pair<T, U>> {
    return this.#derived(partitions.zip(this.#dataset, RDD.#inside(other)))
  }

  /**
   * Pairs elements by position, however the RDDs are partitioned. An action first runs jobs that count both, and fails
   * with ZIP_LENGTHS if the counts differ. Not in Spark. Lazy; shuffles `other`.
   * @example
   * const numbers = mesh.parallelize([1, 2], 2)
   * await mesh.parallelize(['a', 'b'], 1).zipByIndex(numbers).collect() // → [ [ 'a', 1 ], [ 'b', 2 ] ]
   */
  zipByIndex<U>(other: RDD<U>): RDD<Pair<T, U>> {
    return this.#derived(indexing.zipByIndex(this.#dataset, RDD.#inside(other)))
  }

  /**
   * Like {@link RDD.mapPartitions}, but `fn` gets an iterator over the corresponding partition of each RDD. All need
   * the same number of partitions. From Spark's Scala API. Lazy; does not shuffle.
   * @example
   * const [left, right] = [mesh.parallelize(['a', 'b'], 2), mesh.parallelize([1, 2, 3], 2)]
   * await left.zipPartitions([right], (a, b) => [[...a, ...b].join('')]).collect() // → [ 'a1', 'b23' ]
   */
  zipPartitions<Others extends readonly unknown[], U extends Row>(
    others: readonly [...{ [I in keyof Others]: RDD<Others[I]> }],
    fn: (...sides: [Elements<T>, ...{ [I in keyof Others]: Elements<Others[I]> }]) => Rows<U>,
  ): RDD<U> {
    // A bare RDD, as Spark takes it, has a `map` too.
    if (!Array.isArray(others))
      throw invalid('zipPartitions() takes the other RDDs in an array: write zipPartitions([other], fn)')
    return this.#derived(partitions.zipPartitions([this.#dataset, ...others.map(RDD.#inside)], fn))
  }

  /**
   * Pairs each element with its index in the RDD. An action first runs a job that counts all partitions but the last.
   * Lazy; does not shuffle.
   * @example
   * await mesh.parallelize(['a', 'b']).zipWithIndex().collect() // → [ [ 'a', 0 ], [ 'b', 1 ] ]
   */
  zipWithIndex(): RDD<Pair<T, number>> {
    return this.#derived(indexing.zipWithIndex(this.#dataset))
  }

  /**
   * Pairs each element with a unique id: k·n + i for element k of partition i of n. The ids may have gaps, but need no
   * counting job. Lazy; does not shuffle.
   * @example
   * await mesh.parallelize(['a', 'b', 'c'], 2).zipWithUniqueId().values().collect() // → [ 0, 1, 3 ]
   */
  zipWithUniqueId(): RDD<Pair<T, number>> {
    return this.#derived(indexing.zipWithUniqueId(this.#dataset))
  }

  // Repartitioning, grouping and sorting.

  /**
   * Merges adjacent partitions until at most `numPartitions` remain. This also reduces the parallelism of the preceding
   * operators, back to the last shuffle. Lazy; does not shuffle by default.
   * @param shuffle If true, this is the same as {@link RDD.repartition}.
   * @example
   * await mesh.parallelize([1, 2, 3, 4], 4).coalesce(2).glom().collect() // → [ [ 1, 2 ], [ 3, 4 ] ]
   */
  coalesce(numPartitions: number, shuffle = false): RDD<T> {
    return this.#withSameTypes(
      partitions.coalesce(this.#dataset, numPartitions, flag('coalesce', 'shuffle', shuffle)),
    )
  }

  /**
   * Distributes the elements evenly, round-robin, over `numPartitions` partitions. Lazy; shuffles.
   * @example
   * await mesh.parallelize([1, 2, 3, 4], 1).repartition(2).glom().collect() // → [ [ 1, 3 ], [ 2, 4 ] ]
   */
  repartition(numPartitions: number): RDD<T> {
    return this.#withSameTypes(partitions.repartition(this.#dataset, numPartitions))
  }

  /**
   * Removes duplicates. Of equal elements, the first is kept. Lazy; shuffles.
   * @example
   * await mesh.parallelize([1, 2, 1, 2]).distinct().count() // → 2
   */
  distinct(numPartitions?: number): RDD<T> {
    return this.#withSameTypes(byKey.distinct(this.#dataset, numPartitions))
  }

  /** A promise cannot be a key, so this overload returns `never`. Await the keys with {@link RDD.mapAsync} first. */
  groupBy<P extends PromiseLike<unknown>>(
    fn: (element: T) => PromisedKey<P>,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<P>,
  ): NotAwaited<P, RDD<Pair<never, T[]>>>
  /**
   * Groups the elements by the result of `fn`, into pairs `[key, elements]`. Lazy; shuffles.
   * @example
   * await mesh.range(5).groupBy(n => n % 2).sortByKey().collect() // → [ [ 0, [ 0, 2, 4 ] ], [ 1, [ 1, 3 ] ] ]
   */
  groupBy<K>(
    fn: (element: T) => K,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, T[]>>
  groupBy<K>(
    fn: (element: T) => K,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, T[]>> {
    return this.#derived(byKey.groupBy(this.#dataset, fn, numPartitions, partitionFunc))
  }

  /** A promise cannot be a key, so this overload returns `never`. Await the keys with {@link RDD.mapAsync} first. */
  sortBy<P extends PromiseLike<unknown>>(
    keyFunc: (element: T) => PromisedKey<P>,
    ascending?: boolean,
    numPartitions?: number,
  ): NotAwaited<P, RDD<T>>
  /**
   * Sorts the elements by `keyFunc(element)`, ascending by default. The sort is stable. Return an array to sort by
   * several keys. Lazy; shuffles.
   *
   * An action first runs a job that samples the keys, to find ranges of about equal size; the same data always gives
   * the same ranges. If the input is text files with only `map`, `filter` and `flatMap` applied, that job reads a few
   * places in the files. Otherwise it computes the whole input, and the sort computes it again, so call
   * {@link RDD.cache} before sorting an expensive RDD. Calls of `mapAsync`, `flatMapAsync` and `mapBatches` are made
   * only once.
   * @example
   * await mesh.parallelize(['pear', 'fig', 'apple']).sortBy(s => s.length).collect() // → [ 'fig', 'pear', 'apple' ]
   */
  sortBy(keyFunc: (element: T) => unknown, ascending?: boolean, numPartitions?: number): RDD<T>
  sortBy(keyFunc: (element: T) => unknown, ascending = true, numPartitions?: number): RDD<T> {
    return this.#withSameTypes(
      sorting.sortBy(this.#dataset, keyFunc, flag('sortBy', 'ascending', ascending), numPartitions),
    )
  }

  // Operators on pairs.

  /**
   * Keeps the key of each pair. Lazy; does not shuffle.
   * @example
   * await mesh.parallelize([['a', 1], ['b', 2]]).keys().collect() // → [ 'a', 'b' ]
   */
  keys<K>(this: RDD<Pair<K, unknown>>): RDD<K> {
    return this.#derived(elements.keys(this.#dataset))
  }

  /**
   * Keeps the value of each pair. Lazy; does not shuffle.
   * @example
   * await mesh.parallelize([['a', 1], ['b', 2]]).values().collect() // → [ 1, 2 ]
   */
  values<V>(this: RDD<Pair<unknown, V>>): RDD<V> {
    return this.#derived(elements.values(this.#dataset))
  }

  /**
   * Applies `fn` to the value of each pair. Preserves the partitioner. Lazy; does not shuffle.
   * @example
   * await mesh.parallelize([['a', 1], ['b', 2]]).mapValues(n => n * 10).collect() // → [ [ 'a', 10 ], [ 'b', 20 ] ]
   */
  mapValues<K, V, U extends Row>(this: RDD<Pair<K, V>>, fn: (value: V) => U): RDD<Pair<K, U>> {
    return this.#derived(elements.mapValues(this.#dataset, fn))
  }

  /**
   * Pairs each key with every element that `fn` returns for its value. Preserves the partitioner. Lazy; does not
   * shuffle.
   * @example
   * await mesh.parallelize([['a', 'x y']]).flatMapValues(s => s.split(' ')).collect() // → [ [ 'a', 'x' ], [ 'a', 'y' ] ]
   */
  flatMapValues<K, V, U extends Row>(this: RDD<Pair<K, V>>, fn: (value: V) => Iterable<U>): RDD<Pair<K, U>> {
    return this.#derived(elements.flatMapValues(this.#dataset, fn))
  }

  /**
   * Takes a stratified sample: like {@link RDD.sample}, with a fraction for each key. Lazy; does not shuffle.
   * @param fractions A Map, or an object if the keys are strings. A key without a fraction fails the job.
   * @example
   * const pairs = mesh.range(200).keyBy(n => (n < 100 ? 'low' : 'high'))
   * await pairs.sampleByKey(false, { low: 0.1, high: 0.5 }, 42).countByKey() // → Map(2) { 'low' => 9, 'high' => 59 }
   */
  sampleByKey<K, V>(
    this: RDD<Pair<K, V>>,
    withReplacement: boolean,
    fractions: sampling.Fractions<K>,
    seed?: number,
  ): RDD<Pair<K, V>> {
    return this.#derived(
      sampling.sampleByKey(
        this.#dataset,
        flag('sampleByKey', 'withReplacement', withReplacement),
        fractions,
        seed,
      ),
    )
  }

  /**
   * Like {@link RDD.sampleByKey}, but takes exactly ⌈fraction · count⌉ pairs of each key. An action first runs a job
   * that counts them. From Spark's Scala API. Lazy; does not shuffle.
   * @example
   * const pairs = mesh.range(200).keyBy(n => (n < 100 ? 'low' : 'high'))
   * await pairs.sampleByKeyExact(false, { low: 0.1, high: 0.5 }).countByKey() // → Map(2) { 'low' => 10, 'high' => 50 }
   */
  sampleByKeyExact<K, V>(
    this: RDD<Pair<K, V>>,
    withReplacement: boolean,
    fractions: sampling.Fractions<K>,
    seed?: number,
  ): RDD<Pair<K, V>> {
    return this.#derived(
      sampling.sampleByKeyExact(
        this.#dataset,
        flag('sampleByKeyExact', 'withReplacement', withReplacement),
        fractions,
        seed,
      ),
    )
  }

  /**
   * Partitions the pairs by the hash of their key, or by `partitionFunc(key)` modulo `numPartitions`. To partition by a
   * part of the key, use {@link portableHash}. Lazy; shuffles unless already partitioned as needed.
   * @example
   * const pairs = mesh.range(4).keyBy(n => n)
   * await pairs.partitionBy(2, key => key % 2).keys().glom().collect() // → [ [ 0, 2 ], [ 1, 3 ] ]
   */
  partitionBy<K, V>(
    this: RDD<Pair<K, V>>,
    numPartitions: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, V>> {
    return this.#derived(partitions.partitionBy(this.#dataset, numPartitions, partitionFunc))
  }

  /**
   * Partitions the pairs into ordered key ranges of about equal size, like Scala's `RangePartitioner`, but does not
   * sort within them. It samples the keys as {@link RDD.sortBy} does. Lazy; shuffles.
   * @example
   * const pairs = mesh.parallelize([4, 2, 3, 1]).keyBy(n => n)
   * await pairs.partitionByRange(2).keys().glom().collect() // → [ [ 2, 1 ], [ 4, 3 ] ]
   */
  partitionByRange<K, V>(this: RDD<Pair<K, V>>, numPartitions?: number, ascending = true): RDD<Pair<K, V>> {
    return this.#derived(
      sorting.partitionByRange(
        this.#dataset,
        numPartitions,
        flag('partitionByRange', 'ascending', ascending),
      ),
    )
  }

  /**
   * Sorts the pairs by key, or by `keyFunc(key)`. It is stable, and samples the keys as {@link RDD.sortBy} does. Lazy;
   * shuffles.
   * @example
   * await mesh.parallelize([['b', 1], ['a', 2]]).sortByKey().collect() // → [ [ 'a', 2 ], [ 'b', 1 ] ]
   */
  sortByKey<K, V>(
    this: RDD<Pair<K, V>>,
    ascending = true,
    numPartitions?: number,
    keyFunc?: (key: K) => unknown,
  ): RDD<Pair<K, V>> {
    return this.#derived(
      sorting.sortByKey(this.#dataset, flag('sortByKey', 'ascending', ascending), numPartitions, keyFunc),
    )
  }

  /**
   * Partitions the pairs like {@link RDD.partitionBy}, and sorts each partition by key, or by `keyFunc(key)`. Lazy;
   * shuffles unless already partitioned as needed.
   * @example
   * const pairs = mesh.parallelize([3, 2, 1, 0]).keyBy(n => n)
   * await pairs.repartitionAndSortWithinPartitions(2, key => key % 2).keys().glom().collect() // → [ [ 0, 2 ], [ 1, 3 ] ]
   */
  repartitionAndSortWithinPartitions<K, V>(
    this: RDD<Pair<K, V>>,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
    ascending = true,
    keyFunc?: (key: K) => unknown,
  ): RDD<Pair<K, V>> {
    const sorted = sorting.repartitionAndSortWithinPartitions
    return this.#derived(
      sorted(
        this.#dataset,
        numPartitions,
        partitionFunc,
        flag('repartitionAndSortWithinPartitions', 'ascending', ascending),
        keyFunc,
      ),
    )
  }

  /**
   * Keeps the pairs with `lower` ≤ key ≤ `upper`. After `sortByKey` or `partitionByRange`, partitions outside the range
   * are not computed. From Spark's Scala API. Lazy; does not shuffle.
   * @example
   * await mesh.range(100).keyBy(n => n).sortByKey().filterByRange(10, 12).keys().collect() // → [ 10, 11, 12 ]
   */
  filterByRange<K, V>(this: RDD<Pair<K, V>>, lower: K, upper: K): RDD<Pair<K, V>> {
    return this.#derived(sorting.filterByRange(this.#dataset, lower, upper))
  }

  /**
   * Collects all values of each key in one array, in partition order. To aggregate them, {@link RDD.reduceByKey} moves
   * less data. Lazy; shuffles unless already partitioned as needed.
   * @example
   * const pairs = mesh.parallelize([['a', 1], ['b', 2], ['a', 3]])
   * await pairs.groupByKey().sortByKey().collect() // → [ [ 'a', [ 1, 3 ] ], [ 'b', [ 2 ] ] ]
   */
  groupByKey<K, V>(
    this: RDD<Pair<K, V>>,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, V[]>> {
    return this.#derived(byKey.groupByKey(this.#dataset, numPartitions, partitionFunc))
  }

  /**
   * Reduces the values of each key, with a map-side combine. `fn` must be associative, but need not be commutative,
   * because values arrive in partition order. Lazy; shuffles unless already partitioned as needed.
   * @example
   * const pairs = mesh.parallelize([['a', 1], ['b', 2], ['a', 3]])
   * await pairs.reduceByKey((a, b) => a + b).sortByKey().collect() // → [ [ 'a', 4 ], [ 'b', 2 ] ]
   */
  reduceByKey<K, V>(
    this: RDD<Pair<K, V>>,
    fn: (left: Widen<V>, right: Widen<V>) => Combined<Widen<V>>,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, Widen<V>>> {
    return this.#derived(byKey.reduceByKey(this.#dataset, fn, numPartitions, partitionFunc))
  }

  /**
   * Aggregates the values of each key; the general form of `reduceByKey`, `foldByKey` and `aggregateByKey`. Lazy;
   * shuffles unless already partitioned as needed.
   * @param createCombiner Makes a combiner from the first value of a key in a partition.
   * @param mergeValue Adds a further value to a combiner.
   * @param mergeCombiners Merges two combiners of the same key.
   * @example
   * const pairs = mesh.parallelize([['a', 1], ['a', 2]])
   * await pairs.combineByKey(n => `${n}`, (s, n) => `${s}+${n}`, (s, t) => `${s}+${t}`).collect() // → [ [ 'a', '1+2' ] ]
   */
  combineByKey<K, V, C>(
    this: RDD<Pair<K, V>>,
    createCombiner: (value: V) => C,
    mergeValue: (combiner: C, value: V) => Combined<C>,
    mergeCombiners: (left: C, right: C) => Combined<C>,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, C>> {
    const combiner = { create: createCombiner, mergeValue, mergeCombiners }
    return this.#derived(byKey.combineByKey(this.#dataset, combiner, numPartitions, partitionFunc))
  }

  /**
   * Aggregates the values of each key into an array, starting from an empty one. Lazy; shuffles unless already
   * partitioned as needed.
   * @example
   * const pairs = mesh.parallelize([['a', 1], ['a', 2]])
   * await pairs.aggregateByKey([], (all, n) => [...all, n], (a, b) => [...a, ...b]).collect() // → [ [ 'a', [ 1, 2 ] ] ]
   */
  aggregateByKey<K, V>(
    this: RDD<Pair<K, V>>,
    zero: readonly [],
    seqFunc: (accumulated: Widen<V>[], value: V) => Widen<V>[],
    combFunc: (left: Widen<V>[], right: Widen<V>[]) => Widen<V>[],
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, Widen<V>[]>>
  /**
   * Aggregates the values of each key into a result of another type. `seqFunc` adds a value to a result, and `combFunc`
   * merges two results. Lazy; shuffles unless already partitioned as needed.
   * @param zero A neutral value, which is serialized now. Each key starts from its own copy in each partition.
   * @example
   * const pairs = mesh.parallelize([['a', 'fig'], ['a', 'pear']])
   * await pairs.aggregateByKey(0, (sum, s) => sum + s.length, (a, b) => a + b).collect() // → [ [ 'a', 7 ] ]
   */
  aggregateByKey<K, V, U>(
    this: RDD<Pair<K, V>>,
    zero: U,
    seqFunc: (accumulated: U, value: V) => Combined<U>,
    combFunc: (left: U, right: U) => Combined<U>,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, U>>
  aggregateByKey<K, V, U>(
    this: RDD<Pair<K, V>>,
    zero: U,
    seqFunc: (accumulated: U, value: V) => Combined<U>,
    combFunc: (left: U, right: U) => Combined<U>,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, U>> {
    const aggregated = byKey.aggregateByKey
    return this.#derived(aggregated(this.#dataset, zero, seqFunc, combFunc, numPartitions, partitionFunc))
  }

  /**
   * Like {@link RDD.reduceByKey}, but each key starts from its own copy of the neutral value `zero` in each partition.
   * Lazy; shuffles unless already partitioned as needed.
   * @example
   * await mesh.parallelize([['a', 2], ['a', 3]]).foldByKey(1, (a, b) => a * b).collect() // → [ [ 'a', 6 ] ]
   */
  foldByKey<K, V>(
    this: RDD<Pair<K, V>>,
    zero: Widen<V>,
    fn: (left: Widen<V>, right: Widen<V>) => Combined<Widen<V>>,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, Widen<V>>> {
    return this.#derived(byKey.foldByKey(this.#dataset, zero, fn, numPartitions, partitionFunc))
  }

  /**
   * Estimates the number of distinct values of each key, as {@link RDD.countApproxDistinct} does. From Spark's Scala
   * API. Lazy; shuffles unless already partitioned as needed.
   * @example
   * await mesh.parallelize([['a', 1], ['a', 1], ['a', 2]]).countApproxDistinctByKey().collect() // → [ [ 'a', 2 ] ]
   */
  countApproxDistinctByKey<K, V>(
    this: RDD<Pair<K, V>>,
    relativeSD = 0.05,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, number>> {
    const counted = byKey.countApproxDistinctByKey
    return this.#derived(counted(this.#dataset, relativeSD, numPartitions, partitionFunc))
  }

  // Joins.

  /**
   * Computes the inner join by key: a pair `[key, [left, right]]` for each combination of values with that key. If one
   * side is small, a lookup in a {@link Broadcast} Map avoids the shuffle. Lazy; shuffles unless already partitioned as
   * needed.
   * @example
   * const left = mesh.parallelize([['a', 1], ['b', 2]])
   * await left.join(mesh.parallelize([['a', 'x'], ['c', 'y']])).collect() // → [ [ 'a', [ 1, 'x' ] ] ]
   */
  join<K, V, W>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, W>>,
    numPartitions?: number,
  ): RDD<Pair<K, Pair<V, W>>> {
    return this.#derived(joins.join('join', this.#dataset, RDD.#inside(other), numPartitions))
  }

  /**
   * Like {@link RDD.join}, but also keeps the keys that `other` lacks, with `null` as the right value. Lazy; shuffles
   * unless already partitioned as needed.
   * @example
   * const [left, right] = [mesh.parallelize([['a', 1], ['b', 2]]), mesh.parallelize([['a', 'x']])]
   * await left.leftOuterJoin(right).sortByKey().collect() // → [ [ 'a', [ 1, 'x' ] ], [ 'b', [ 2, null ] ] ]
   */
  leftOuterJoin<K, V, W>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, W>>,
    numPartitions?: number,
  ): RDD<Pair<K, Pair<V, W | null>>> {
    return this.#derived(joins.join('leftOuterJoin', this.#dataset, RDD.#inside(other), numPartitions))
  }

  /**
   * Like {@link RDD.join}, but also keeps the keys that only `other` has, with `null` as the left value. Lazy; shuffles
   * unless already partitioned as needed.
   * @example
   * const [left, right] = [mesh.parallelize([['a', 1]]), mesh.parallelize([['a', 'x'], ['b', 'y']])]
   * await left.rightOuterJoin(right).sortByKey().collect() // → [ [ 'a', [ 1, 'x' ] ], [ 'b', [ null, 'y' ] ] ]
   */
  rightOuterJoin<K, V, W>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, W>>,
    numPartitions?: number,
  ): RDD<Pair<K, Pair<V | null, W>>> {
    return this.#derived(joins.join('rightOuterJoin', this.#dataset, RDD.#inside(other), numPartitions))
  }

  /**
   * Like {@link RDD.join}, but keeps the keys of both RDDs, with `null` for a missing side. Lazy; shuffles unless
   * already partitioned as needed.
   * @example
   * const [left, right] = [mesh.parallelize([['a', 1]]), mesh.parallelize([['b', 'y']])]
   * await left.fullOuterJoin(right).sortByKey().collect() // → [ [ 'a', [ 1, null ] ], [ 'b', [ null, 'y' ] ] ]
   */
  fullOuterJoin<K, V, W>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, W>>,
    numPartitions?: number,
  ): RDD<Pair<K, Pair<V | null, W | null>>> {
    return this.#derived(joins.join('fullOuterJoin', this.#dataset, RDD.#inside(other), numPartitions))
  }

  /**
   * Keeps the pairs whose key is in `other` (a semi join). Lazy; shuffles unless already partitioned as needed.
   * @example
   * const left = mesh.parallelize([['a', 1], ['b', 2]])
   * await left.intersectByKey(mesh.parallelize([['a', 'x']])).collect() // → [ [ 'a', 1 ] ]
   */
  intersectByKey<K, V>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, unknown>>,
    numPartitions?: number,
  ): RDD<Pair<K, V>> {
    return this.#derived(joins.intersectByKey(this.#dataset, RDD.#inside(other), numPartitions))
  }

  /**
   * Keeps the pairs whose key is not in `other` (an anti join). Lazy; shuffles unless already partitioned as needed.
   * @example
   * const left = mesh.parallelize([['a', 1], ['b', 2]])
   * await left.subtractByKey(mesh.parallelize([['a', 'x']])).collect() // → [ [ 'b', 2 ] ]
   */
  subtractByKey<K, V>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, unknown>>,
    numPartitions?: number,
  ): RDD<Pair<K, V>> {
    return this.#derived(joins.subtractByKey(this.#dataset, RDD.#inside(other), numPartitions))
  }

  /**
   * Groups both RDDs by key, into pairs `[key, [leftValues, rightValues]]`. A side without the key has an empty array.
   * Lazy; shuffles unless already partitioned as needed.
   * @example
   * const [left, right] = [mesh.parallelize([['a', 1], ['a', 2]]), mesh.parallelize([['a', 'x']])]
   * await left.cogroup(right).first() // → [ 'a', [ [ 1, 2 ], [ 'x' ] ] ]
   */
  cogroup<K, V, W>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, W>>,
    numPartitions?: number,
  ): RDD<Pair<K, Pair<V[], W[]>>> {
    return this.#derived(joins.cogroup('cogroup', [this.#dataset, RDD.#inside(other)], numPartitions))
  }

  /**
   * Like {@link RDD.cogroup} for any number of RDDs: each key gets one array of values for each RDD, in the order
   * given. Lazy; shuffles unless already partitioned as needed.
   * @example
   * const pairs = mesh.parallelize([['a', 1]])
   * const grouped = pairs.groupWith(pairs.mapValues(n => `${n}`), pairs.mapValues(n => -n))
   * await grouped.first() // → [ 'a', [ [ 1 ], [ '1' ], [ -1 ] ] ]
   */
  groupWith<K, V, Others extends readonly unknown[]>(
    this: RDD<Pair<K, V>>,
    ...others: PairSets<K, Others>
  ): RDD<Pair<K, readonly [V[], ...Lists<Others>]>> {
    return this.#derived(joins.cogroup('groupWith', [this.#dataset, ...others.map(RDD.#inside)]))
  }

  // Actions on elements.

  /**
   * Returns all elements, in partition order. If they do not fit in this program's memory, use
   * {@link RDD.toLocalIterator}. Action; does not shuffle.
   * @example
   * await mesh.range(3).collect() // → [ 0, 1, 2 ]
   */
  async collect(options?: ActionOptions): Promise<T[]> {
    return run(this.#dataset, results.collect<T>(), options)
  }

  /**
   * Streams the elements in order, fetching one partition at a time. A partition above 32 MiB is buffered in a
   * temporary file. Leaving the loop early cancels the job. Action; does not shuffle.
   * @example
   * await Array.fromAsync(mesh.range(3).toLocalIterator()) // → [ 0, 1, 2 ]
   */
  toLocalIterator(options?: ActionOptions): AsyncGenerator<T, void, undefined> {
    return actions.toLocalIterator(this.#dataset, options)
  }

  /**
   * Lets `for await` stream the elements, as {@link RDD.toLocalIterator} does. Action; does not shuffle.
   * @example
   * let total = 0
   * for await (const n of mesh.range(4)) total += n
   * total // → 6
   */
  [Symbol.asyncIterator](): AsyncGenerator<T, void, undefined> {
    return this.toLocalIterator()
  }

  /**
   * Returns the number of elements. Action; does not shuffle.
   * @example
   * await mesh.range(1000).count() // → 1000
   */
  async count(options?: ActionOptions): Promise<number> {
    return run(this.#dataset, results.count(), options)
  }

  /**
   * Returns the first `num` elements. It computes one partition, and then more in further jobs until it has enough.
   * Action; does not shuffle.
   * @example
   * await mesh.range(1000).take(3) // → [ 0, 1, 2 ]
   */
  async take(num: number, options?: ActionOptions): Promise<T[]> {
    return actions.take(this.#dataset, num, options)
  }

  /**
   * Returns the first element. Action; does not shuffle.
   * @throws EMPTY_RDD if there is none
   * @example
   * await mesh.parallelize(['a', 'b']).first() // → 'a'
   */
  async first(options?: ActionOptions): Promise<T> {
    return actions.first(this.#dataset, options)
  }

  /**
   * Returns whether the RDD has no elements. It stops at the first one. Action; does not shuffle.
   * @example
   * await mesh.range(10).filter(n => n > 10).isEmpty() // → true
   */
  async isEmpty(options?: ActionOptions): Promise<boolean> {
    return actions.isEmpty(this.#dataset, options)
  }

  /**
   * Reduces all elements to one. `fn` must be associative, but need not be commutative, because partitions are merged
   * in order. Action; does not shuffle.
   * @throws EMPTY_RDD if there are no elements
   * @example
   * await mesh.parallelize([1, 2, 3, 4]).reduce((a, b) => a * b) // → 24
   */
  async reduce(
    fn: (left: Widen<T>, right: Widen<T>) => Widen<T>,
    options?: ActionOptions,
  ): Promise<Widen<T>> {
    return run(this.#dataset, results.reduce(this.#dataset, fn), options)
  }

  /**
   * Like {@link RDD.reduce}, but starts from `zero`, so the RDD may be empty. Action; does not shuffle.
   * @param zero A neutral value. It is copied for each partition, and once more for the result.
   * @example
   * await mesh.parallelize(['a', 'b', 'c']).fold('', (a, b) => a + b) // → 'abc'
   */
  async fold(
    zero: Widen<T>,
    fn: (left: Widen<T>, right: Widen<T>) => Widen<T>,
    options?: ActionOptions,
  ): Promise<Widen<T>> {
    return run(this.#dataset, results.aggregate(this.#dataset, zero, fn, fn, 'fold'), options)
  }

  /**
   * Aggregates the elements into an array, starting from an empty one. Action; does not shuffle.
   * @example
   * await mesh.range(3).aggregate([], (all, n) => [n, ...all], (a, b) => [...b, ...a]) // → [ 2, 1, 0 ]
   */
  aggregate(
    zero: readonly [],
    seqOp: (accumulated: Widen<T>[], element: T) => Widen<T>[],
    combOp: (left: Widen<T>[], right: Widen<T>[]) => Widen<T>[],
    options?: ActionOptions,
  ): Promise<Widen<T>[]>
  /**
   * Aggregates the elements into a result of another type. `seqOp` adds an element to the result of its partition, and
   * `combOp` merges these results in partition order. Action; does not shuffle.
   * @param zero A neutral value. It is copied for each partition, and once more for the result.
   * @example
   * await mesh.parallelize(['fig', 'pear']).aggregate(0, (sum, s) => sum + s.length, (a, b) => a + b) // → 7
   */
  aggregate<U>(
    zero: U,
    seqOp: (accumulated: U, element: T) => Combined<U>,
    combOp: (left: U, right: U) => Combined<U>,
    options?: ActionOptions,
  ): Promise<U>
  async aggregate<U>(
    zero: U,
    seqOp: (accumulated: U, element: T) => U,
    combOp: (left: U, right: U) => U,
    options?: ActionOptions,
  ): Promise<U> {
    return run(this.#dataset, results.aggregate(this.#dataset, zero, seqOp, combOp), options)
  }

  /**
   * Like {@link RDD.aggregate}, but first merges the results of adjacent partitions on the peers, in order. Use it for
   * many partitions or large results. Action; shuffles only partial results.
   * @param depth The approximate number of levels in the tree of merges; 2 by default.
   * @example
   * await mesh.parallelize(['fig', 'pear']).treeAggregate(0, (sum, s) => sum + s.length, (a, b) => a + b) // → 7
   */
  treeAggregate<U>(
    zero: U,
    seqOp: (accumulated: U, element: T) => Combined<U>,
    combOp: (left: U, right: U) => Combined<U>,
    depth?: number,
    options?: ActionOptions,
  ): Promise<U>
  async treeAggregate<U>(
    zero: U,
    seqOp: (accumulated: U, element: T) => U,
    combOp: (left: U, right: U) => U,
    depth = 2,
    options?: ActionOptions,
  ): Promise<U> {
    const action = results.aggregate(this.#dataset, zero, seqOp, combOp, 'treeAggregate')
    return actions.runAsTree(this.#dataset, action, depth, options)
  }

  /**
   * Like {@link RDD.reduce}, but merges as {@link RDD.treeAggregate} does. Action; shuffles only partial results.
   * @throws EMPTY_RDD if there are no elements
   * @example
   * await mesh.range(101).treeReduce((a, b) => a + b) // → 5050
   */
  async treeReduce(
    fn: (left: Widen<T>, right: Widen<T>) => Widen<T>,
    depth = 2,
    options?: ActionOptions,
  ): Promise<Widen<T>> {
    const action = results.reduce(this.#dataset, fn, 'treeReduce')
    return actions.runAsTree(this.#dataset, action, depth, options)
  }

  /**
   * Returns whether any element, or the result of `fn` for it, is truthy. It stops at the first match. Not in Spark.
   * Action; does not shuffle.
   * @example
   * await mesh.range(10).any(n => n > 8) // → true
   */
  async any<B>(fn?: (element: T) => Truth<B>, options?: ActionOptions): Promise<boolean> {
    return actions.any(this.#dataset, fn, options)
  }

  /**
   * Returns whether every element, or the result of `fn` for it, is truthy; true for an empty RDD. It stops at the
   * first mismatch. Not in Spark. Action; does not shuffle.
   * @example
   * await mesh.range(10).all(n => n > 8) // → false
   */
  async all<B>(fn?: (element: T) => Truth<B>, options?: ActionOptions): Promise<boolean> {
    return actions.all(this.#dataset, fn, options)
  }

  /**
   * Returns a uniform random sample of exactly `num` elements, in random order. One job counts the elements, and a
   * second fetches the sample. Action; does not shuffle.
   * @param withReplacement If true, an element may be drawn several times. If false, a smaller RDD is returned whole.
   * @example
   * await mesh.range(100).takeSample(false, 3, 42) // → [ 89, 30, 15 ]
   */
  async takeSample(
    withReplacement: boolean,
    num: number,
    seed?: number,
    options?: ActionOptions,
  ): Promise<T[]> {
    return actions.takeSample(
      this.#dataset,
      flag('takeSample', 'withReplacement', withReplacement),
      num,
      seed,
      options,
    )
  }

  /**
   * A promise cannot be a key, so this overload resolves to `never`. Await the keys with {@link RDD.mapAsync} first.
   */
  min<P extends PromiseLike<unknown>>(
    key: (element: T) => PromisedKey<P>,
    options?: ActionOptions,
  ): Promise<NotAwaited<P, T>>
  /**
   * Returns the smallest element, or the one with the smallest `key(element)`. The first wins a tie. Action; does not
   * shuffle.
   * @throws EMPTY_RDD if there are no elements
   * @example
   * await mesh.parallelize(['pear', 'fig', 'apple']).min() // → 'apple'
   */
  min(key?: (element: T) => unknown, options?: ActionOptions): Promise<T>
  async min(key?: (element: T) => unknown, options?: ActionOptions): Promise<T> {
    return actions.min(this.#dataset, key, options)
  }

  /**
   * A promise cannot be a key, so this overload resolves to `never`. Await the keys with {@link RDD.mapAsync} first.
   */
  max<P extends PromiseLike<unknown>>(
    key: (element: T) => PromisedKey<P>,
    options?: ActionOptions,
  ): Promise<NotAwaited<P, T>>
  /**
   * Returns the largest element, or the one with the largest `key(element)`. The first wins a tie. Action; does not
   * shuffle.
   * @throws EMPTY_RDD if there are no elements
   * @example
   * await mesh.parallelize(['pear', 'fig', 'apple']).max(s => s.length) // → 'apple'
   */
  max(key?: (element: T) => unknown, options?: ActionOptions): Promise<T>
  async max(key?: (element: T) => unknown, options?: ActionOptions): Promise<T> {
    return actions.max(this.#dataset, key, options)
  }

  /**
   * A promise cannot be a key, so this overload resolves to `never`. Await the keys with {@link RDD.mapAsync} first.
   */
  takeOrdered<P extends PromiseLike<unknown>>(
    num: number,
    key: (element: T) => PromisedKey<P>,
    options?: ActionOptions,
  ): Promise<NotAwaited<P, T[]>>
  /**
   * Returns the `num` smallest elements in ascending order, optionally by `key(element)`. Ties stay in partition order.
   * Action; does not shuffle.
   * @example
   * await mesh.parallelize([5, 1, 4, 2]).takeOrdered(2) // → [ 1, 2 ]
   */
  takeOrdered(num: number, key?: (element: T) => unknown, options?: ActionOptions): Promise<T[]>
  async takeOrdered(num: number, key?: (element: T) => unknown, options?: ActionOptions): Promise<T[]> {
    return actions.best(this.#dataset, 'takeOrdered', num, key, options)
  }

  /**
   * A promise cannot be a key, so this overload resolves to `never`. Await the keys with {@link RDD.mapAsync} first.
   */
  top<P extends PromiseLike<unknown>>(
    num: number,
    key: (element: T) => PromisedKey<P>,
    options?: ActionOptions,
  ): Promise<NotAwaited<P, T[]>>
  /**
   * Returns the `num` largest elements in descending order, optionally by `key(element)`. Ties stay in partition order.
   * Action; does not shuffle.
   * @example
   * await mesh.parallelize([['a', 5], ['b', 1], ['c', 9]]).top(2, ([, n]) => n) // → [ [ 'c', 9 ], [ 'a', 5 ] ]
   */
  top(num: number, key?: (element: T) => unknown, options?: ActionOptions): Promise<T[]>
  async top(num: number, key?: (element: T) => unknown, options?: ActionOptions): Promise<T[]> {
    return actions.best(this.#dataset, 'top', num, key, options)
  }

  /**
   * Returns how often each element occurs, in order of first occurrence. Action; does not shuffle.
   * @example
   * await mesh.parallelize(['a', 'b', 'a']).countByValue() // → Map(2) { 'a' => 2, 'b' => 1 }
   */
  async countByValue(options?: ActionOptions): Promise<Map<T, number>> {
    return actions.occurrences(this.#dataset, 'countByValue', 'countValues', options)
  }

  /**
   * Calls `fn` with each element on the peers, so this program does not see its changes to captured variables. An async
   * function is awaited, with up to 16 calls at once in each partition. A task that is retried repeats its calls.
   * Action; does not shuffle.
   * @example
   * const total = mesh.accumulator(0)
   * await mesh.range(5).forEach(n => total.add(n))
   * total.value // → 10
   */
  async forEach(fn: (element: T) => unknown, options?: ActionOptions): Promise<void> {
    return run(this.#dataset, results.forEach(this.#dataset, fn), options)
  }

  /**
   * Calls `fn` on the peers with an iterator over each partition. An async function is awaited. Action; does not
   * shuffle.
   * @example
   * const sizes = mesh.accumulator<number>([])
   * await mesh.parallelize([1, 2, 3], 2).forEachPartition(part => sizes.add(part.toArray().length))
   * sizes.value // → [ 1, 2 ]
   */
  async forEachPartition(fn: (elements: Elements<T>) => unknown, options?: ActionOptions): Promise<void> {
    return run(this.#dataset, results.forEachPartition(this.#dataset, fn), options)
  }

  /**
   * PySpark's spelling of {@link RDD.forEach}. Action; does not shuffle.
   * @example
   * const total = mesh.accumulator(0)
   * await mesh.range(5).foreach(n => total.add(n))
   * total.value // → 10
   */
  async foreach(fn: (element: T) => unknown, options?: ActionOptions): Promise<void> {
    return this.forEach(fn, options)
  }

  /**
   * PySpark's spelling of {@link RDD.forEachPartition}. Action; does not shuffle.
   * @example
   * const calls = mesh.accumulator(0)
   * await mesh.parallelize([1, 2, 3], 2).foreachPartition(() => calls.add(1))
   * calls.value // → 2
   */
  async foreachPartition(fn: (elements: Elements<T>) => unknown, options?: ActionOptions): Promise<void> {
    return this.forEachPartition(fn, options)
  }

  // Actions on pairs.

  /**
   * Returns the pairs as a Map. If a key has several values, the last wins. Action; does not shuffle.
   * @example
   * await mesh.parallelize([['a', 1], ['b', 2], ['a', 3]]).collectAsMap() // → Map(2) { 'a' => 3, 'b' => 2 }
   */
  async collectAsMap<K, V>(this: RDD<Pair<K, V>>, options?: ActionOptions): Promise<Map<K, V>> {
    return pairs.collectAsMap(this.#dataset, options)
  }

  /**
   * Returns how often each key occurs, in order of first occurrence. Action; does not shuffle.
   * @example
   * await mesh.parallelize([['a', 1], ['b', 2], ['a', 3]]).countByKey() // → Map(2) { 'a' => 2, 'b' => 1 }
   */
  async countByKey<K>(this: RDD<Pair<K, unknown>>, options?: ActionOptions): Promise<Map<K, number>> {
    return actions.occurrences(this.#dataset, 'countByKey', 'countKeys', options)
  }

  /**
   * Returns all values of one key. If the RDD has a partitioner, only one partition is read. Action; does not shuffle.
   * @example
   * await mesh.parallelize([['a', 1], ['b', 2], ['a', 3]]).lookup('a') // → [ 1, 3 ]
   */
  async lookup<K, V>(this: RDD<Pair<K, V>>, key: K, options?: ActionOptions): Promise<V[]> {
    return pairs.lookup(this.#dataset, key, options)
  }

  /**
   * Like {@link RDD.reduceByKey}, but each partition sends one value per key to this program, which merges them into a
   * Map. Action; does not shuffle.
   * @example
   * const pairs = mesh.parallelize([['a', 1], ['b', 2], ['a', 3]])
   * await pairs.reduceByKeyLocally((a, b) => a + b) // → Map(2) { 'a' => 4, 'b' => 2 }
   */
  async reduceByKeyLocally<K, V extends Row>(
    this: RDD<Pair<K, V>>,
    fn: (left: Widen<V>, right: Widen<V>) => Widen<V>,
    options?: ActionOptions,
  ): Promise<Map<K, Widen<V>>> {
    return pairs.reduceByKeyLocally(this.#dataset, fn, options)
  }

  // Actions on numbers.

  /**
   * Returns the sum of numbers and bigints as a number, or 0 for an empty RDD. Any other element, including null, fails
   * the job. Action; does not shuffle.
   * @example
   * await mesh.parallelize([1, 2, 3]).sum() // → 6
   */
  async sum(this: RDD<number | bigint>, options?: ActionOptions): Promise<number> {
    return numbers.sum(this.#dataset, options)
  }

  /**
   * Returns the count, sum, mean, minimum, maximum, variances and standard deviations, computed in one pass. An element
   * that is not a number or a bigint, including null, fails the job. Action; does not shuffle.
   * @example
   * const stats = await mesh.parallelize([1, 2, 6]).stats()
   * stats.mean // → 3
   * stats.max // → 6
   */
  async stats(this: RDD<number | bigint>, options?: ActionOptions): Promise<Stats> {
    return numbers.stats(this.#dataset, 'stats', options)
  }

  /**
   * Returns the arithmetic mean, or 0 for an empty RDD. See {@link RDD.stats}. Action; does not shuffle.
   * @example
   * await mesh.parallelize([1, 2, 6]).mean() // → 3
   */
  async mean(this: RDD<number | bigint>, options?: ActionOptions): Promise<number> {
    return (await numbers.stats(this.#dataset, 'mean', options)).mean
  }

  /**
   * Returns the population variance, which divides by the count. See {@link RDD.stats}. Action; does not shuffle.
   * @example
   * await mesh.parallelize([1, 5]).variance() // → 4
   */
  async variance(this: RDD<number | bigint>, options?: ActionOptions): Promise<number> {
    return (await numbers.stats(this.#dataset, 'variance', options)).variance
  }

  /**
   * Returns the population standard deviation. See {@link RDD.stats}. Action; does not shuffle.
   * @example
   * await mesh.parallelize([1, 5]).stdev() // → 2
   */
  async stdev(this: RDD<number | bigint>, options?: ActionOptions): Promise<number> {
    return (await numbers.stats(this.#dataset, 'stdev', options)).stdev
  }

  /**
   * Returns the sample variance, which divides by the count − 1. See {@link RDD.stats}. Action; does not shuffle.
   * @example
   * await mesh.parallelize([1, 3, 5]).sampleVariance() // → 4
   */
  async sampleVariance(this: RDD<number | bigint>, options?: ActionOptions): Promise<number> {
    return (await numbers.stats(this.#dataset, 'sampleVariance', options)).sampleVariance
  }

  /**
   * Returns the sample standard deviation. See {@link RDD.stats}. Action; does not shuffle.
   * @example
   * await mesh.parallelize([1, 3, 5]).sampleStdev() // → 2
   */
  async sampleStdev(this: RDD<number | bigint>, options?: ActionOptions): Promise<number> {
    return (await numbers.stats(this.#dataset, 'sampleStdev', options)).sampleStdev
  }

  /**
   * Counts numbers in buckets, and returns `[bounds, counts]`. A bucket includes its lower bound, and only the last
   * includes its upper bound. null, NaN and values out of range are not counted. Action; does not shuffle.
   * @param buckets Ascending bounds, or a number of equal buckets between the minimum and the maximum, which an extra
   * job finds.
   * @throws EMPTY_RDD if `buckets` is a number and there are no values
   * @example
   * await mesh.parallelize([0, 1, 2, 10]).histogram(2) // → [ [ 0, 5, 10 ], [ 3, 1 ] ]
   */
  histogram(
    this: RDD<number | bigint | null | undefined>,
    buckets: number | readonly number[],
    options?: ActionOptions,
  ): Promise<[bounds: number[], counts: number[]]>
  /**
   * Counts strings, dates or `Temporal` values in buckets, by the same rules as numbers. Action; does not shuffle.
   * @param buckets Ascending bounds, or 1 for a single bucket from the minimum to the maximum.
   * @example
   * await mesh.parallelize(['apple', 'fig', 'pear']).histogram(['a', 'm', 'z']) // → [ [ 'a', 'm', 'z' ], [ 2, 1 ] ]
   */
  histogram<B extends string | Date | TemporalValue>(
    this: RDD<B | null | undefined>,
    buckets: 1 | readonly Widen<B>[],
    options?: ActionOptions,
  ): Promise<[bounds: Widen<B>[], counts: number[]]>
  async histogram(
    buckets: number | readonly Bound[],
    options?: ActionOptions,
  ): Promise<[bounds: Bound[], counts: number[]]> {
    return numbers.histogram(this.#dataset, buckets, options)
  }

  // Approximate actions.

  /**
   * Estimates the number of elements from the partitions that finish within `timeoutMs`, and cancels the rest. If all
   * finish, the result is exact. Action; does not shuffle.
   * @param confidence The probability that the true value is between `low` and `high`.
   * @example
   * await mesh.range(100).countApprox(30_000) // → { mean: 100, low: 100, high: 100, confidence: 0.95, isFinal: true }
   */
  async countApprox(timeoutMs: number, confidence = 0.95, options?: ActionOptions): Promise<BoundedNumber> {
    return approximately.countApprox(this.#dataset, timeoutMs, confidence, options)
  }

  /**
   * Estimates the sum within `timeoutMs`, as {@link RDD.countApprox} does the count. Action; does not shuffle.
   * @example
   * await mesh.range(5).sumApprox(30_000) // → { mean: 10, low: 10, high: 10, confidence: 0.95, isFinal: true }
   */
  async sumApprox(
    this: RDD<number | bigint>,
    timeoutMs: number,
    confidence = 0.95,
    options?: ActionOptions,
  ): Promise<BoundedNumber> {
    return approximately.sumApprox(this.#dataset, timeoutMs, confidence, options)
  }

  /**
   * Estimates the mean within `timeoutMs`, as {@link RDD.countApprox} does the count. Action; does not shuffle.
   * @example
   * await mesh.range(5).meanApprox(30_000) // → { mean: 2, low: 2, high: 2, confidence: 0.95, isFinal: true }
   */
  async meanApprox(
    this: RDD<number | bigint>,
    timeoutMs: number,
    confidence = 0.95,
    options?: ActionOptions,
  ): Promise<BoundedNumber> {
    return approximately.meanApprox(this.#dataset, timeoutMs, confidence, options)
  }

  /**
   * Estimates how often each element occurs, as {@link RDD.countApprox} does the count. Elements that were not seen in
   * time are missing. From Spark's Scala API. Action; does not shuffle.
   * @example
   * const counts = await mesh.parallelize(['a', 'b', 'a']).countByValueApprox(30_000)
   * counts.get('a')?.mean // → 2
   */
  async countByValueApprox(
    timeoutMs: number,
    confidence = 0.95,
    options?: ActionOptions,
  ): Promise<Map<T, BoundedNumber>> {
    return approximately.occurrences(this.#dataset, 'countByValueApprox', timeoutMs, confidence, options)
  }

  /**
   * Estimates how often each key occurs, as {@link RDD.countApprox} does the count. Keys that were not seen in time are
   * missing. From Spark's Scala API. Action; does not shuffle.
   * @example
   * const counts = await mesh.parallelize([['a', 1], ['b', 2], ['a', 3]]).countByKeyApprox(30_000)
   * counts.get('a')?.mean // → 2
   */
  async countByKeyApprox<K>(
    this: RDD<Pair<K, unknown>>,
    timeoutMs: number,
    confidence = 0.95,
    options?: ActionOptions,
  ): Promise<Map<K, BoundedNumber>> {
    return approximately.occurrences(this.#dataset, 'countByKeyApprox', timeoutMs, confidence, options)
  }

  /**
   * Estimates the number of distinct elements, using HyperLogLog with 64-bit hashes and Ertl's estimator. Action; does
   * not shuffle.
   * @param relativeSD The relative standard deviation of the estimate, at least 0.0021. Halving it quadruples the
   * memory.
   * @example
   * await mesh.range(10_000).map(n => n % 1000).countApproxDistinct() // → 1000
   */
  async countApproxDistinct(relativeSD = 0.05, options?: ActionOptions): Promise<number> {
    return approximately.countApproxDistinct(this.#dataset, relativeSD, options)
  }

  // Actions that return a cancellable promise. All others are cancelled through `signal`.

  /**
   * Like {@link RDD.collect}, but the promise has `cancel()`. From Spark's Scala API. Action; does not shuffle.
   * @example
   * await mesh.range(3).collectAsync() // → [ 0, 1, 2 ]
   */
  collectAsync(options?: ActionOptions): FutureAction<T[]> {
    return future('collectAsync', options, all => this.collect(all))
  }

  /**
   * Like {@link RDD.count}, but the promise has `cancel()`. From Spark's Scala API. Action; does not shuffle.
   * @example
   * const counting = mesh.range(1e9).countAsync()
   * counting.cancel()
   * await counting.catch(error => error.code) // → 'CANCELLED'
   */
  countAsync(options?: ActionOptions): FutureAction<number> {
    return future('countAsync', options, all => this.count(all))
  }

  /**
   * Like {@link RDD.take}, but the promise has `cancel()`. From Spark's Scala API. Action; does not shuffle.
   * @example
   * await mesh.range(1000).takeAsync(2) // → [ 0, 1 ]
   */
  takeAsync(num: number, options?: ActionOptions): FutureAction<T[]> {
    return future('takeAsync', options, all => this.take(num, all))
  }

  /** With `timeoutMs`, the function also gets a signal that aborts at the timeout. */
  forEachAsync(
    fn: (element: T, call: external.CallContext) => unknown,
    options: ActionOptions & external.AsyncOptions<T, unknown> & { timeoutMs: number },
  ): FutureAction<void>
  /** For options whose type was taken from a signature, which may be that of another RDD. */
  forEachAsync<Options>(
    fn: (element: T) => unknown,
    options: Forwarded<Options> & (ActionOptions | undefined),
  ): FutureAction<void>
  /**
   * Like {@link RDD.forEach}, but it takes the options of {@link RDD.mapAsync}, and the promise has `cancel()`. From Spark's
   * Scala API. Action; does not shuffle.
   * @example
   * const total = mesh.accumulator(0)
   * await mesh.range(5).forEachAsync(async n => total.add(n), { concurrency: 2 })
   * total.value // → 10
   */
  forEachAsync(
    fn: (element: T) => unknown,
    options?: ActionOptions & external.AsyncOptions<T, unknown>,
  ): FutureAction<void>
  forEachAsync(
    fn: UserFunction,
    options: ActionOptions & external.AsyncOptions<T, unknown> = {},
  ): FutureAction<void> {
    const calls = this.#derived<never>(external.callAsync(this.#dataset, 'forEachAsync', fn, options))
    return future('forEachAsync', options, async all => void (await calls.count(all)))
  }

  /**
   * Like {@link RDD.forEachPartition}, but the promise has `cancel()`. From Spark's Scala API. Action; does not
   * shuffle.
   * @example
   * const calls = mesh.accumulator(0)
   * await mesh.parallelize([1, 2, 3], 2).forEachPartitionAsync(async () => calls.add(1))
   * calls.value // → 2
   */
  forEachPartitionAsync(fn: (elements: Elements<T>) => unknown, options?: ActionOptions): FutureAction<void> {
    return future('forEachPartitionAsync', options, all => this.forEachPartition(fn, all))
  }

  // Saves.

  /**
   * Saves `String(element)` on each line. Objects that would be written as `[object Object]` are rejected. Action; does
   * not shuffle.
   *
   * Like the other file formats, it writes a directory in the mesh or in S3, with a file such as `part-00000` for each
   * partition and an empty `_SUCCESS`. In the mesh the commit is atomic: a failed job leaves nothing behind.
   * @throws ALREADY_EXISTS before anything runs if the path exists, unless `mode` says otherwise
   * @example
   * await mesh.range(3).saveAsTextFile('/out/numbers')
   * await mesh.textFile('/out/numbers').collect() // → [ '0', '1', '2' ]
   */
  async saveAsTextFile(path: string, options?: CompressedSaveOptions): Promise<void> {
    return save(this.#dataset, path, textSink(options), options)
  }

  /**
   * Saves the elements in Shoal's own serialization, which `objectFile` reads. It preserves every value that can be
   * collected, including Date, Temporal, Map, Set, bigint and typed arrays. The directory is written as by
   * {@link RDD.saveAsTextFile}. Action; does not shuffle.
   * @example
   * await mesh.parallelize([new Set([1n])]).saveAsObjectFile('/out/sets')
   * await mesh.objectFile('/out/sets').collect() // → [ Set(1) { 1n } ]
   */
  async saveAsObjectFile(path: string, options?: CompressedSaveOptions): Promise<void> {
    return save(this.#dataset, path, objectSink(options), options)
  }

  /**
   * Saves one JSON value on each line. Bigints are written as digits, Sets as arrays, Maps as objects, bytes as base64,
   * and NaN and Infinity as Python writes them. The directory is written as by {@link RDD.saveAsTextFile}. Action; does
   * not shuffle.
   * @example
   * await mesh.parallelize([{ id: 1n, tags: new Set(['new']) }]).saveAsJsonLines('/out/events')
   * await mesh.textFile('/out/events').collect() // → [ '{"id":1,"tags":["new"]}' ]
   */
  async saveAsJsonLines(path: string, options?: CompressedSaveOptions & PartitionOptions): Promise<void> {
    return save(this.#dataset, path, jsonLinesSink(options), options)
  }

  /**
   * Saves objects or arrays as CSV (RFC 4180). null is written as an empty value, dates as ISO 8601, and nested values
   * as JSON. The directory is written as by {@link RDD.saveAsTextFile}. Action; does not shuffle.
   * @example
   * await mesh.parallelize([{ city: 'Oslo', rank: 1 }], 1).saveAsCsv('/out/cities', { header: true })
   * await mesh.textFile('/out/cities').collect() // → [ 'city,rank', 'Oslo,1' ]
   */
  async saveAsCsv(
    path: string,
    options?: CompressedSaveOptions & PartitionOptions & CsvSaveOptions,
  ): Promise<void> {
    return saveWithColumns(this.#dataset, path, csvSink(options), options)
  }

  /**
   * Saves objects as Parquet, with nullable columns. Their types are declared, inferred, or those of the query or
   * Parquet files that the rows come from, unless an operator such as `map` has replaced the rows. The directory is
   * written as by {@link RDD.saveAsTextFile}. Action; does not shuffle.
   * @example
   * await mesh.parallelize([{ id: 7, price: 1.5 }]).saveAsParquet('/out/orders', { types: { id: 'BIGINT' } })
   * await mesh.parquet('/out/orders').collect() // → [ { id: 7n, price: 1.5 } ]
   */
  async saveAsParquet(
    path: string,
    options?: SaveOptions & PartitionOptions & ParquetSaveOptions,
  ): Promise<void> {
    return saveAsParquet(this.#dataset, path, options)
  }

  /**
   * Saves objects to a Delta table in one transaction, and creates the table if it is missing. A directory with other
   * files is rejected in every mode. Like SQL, it needs DuckDB. Action; does not shuffle.
   * @param name The name of a table in `/tables`, or a mesh path that begins with `/`.
   * @example
   * const visits = mesh.parallelize([{ page: '/' }, { page: '/docs' }], 1)
   * await visits.saveAsTable('page_visits') // → { version: 0, rowCount: 2, skipped: false }
   */
  saveAsTable<Rows, Name extends string, const Options>(
    this: Rows,
    name: FittingName<Rows, Name, Options>,
    options?: GivenOptions<Options, TableSaveOptions & SchemaOptions>,
  ): Promise<SavedTable>
  async saveAsTable(name: string, options?: TableSaveOptions & SchemaOptions): Promise<SavedTable> {
    return this.#dataset.environment.tableSink.save(this.#dataset, name, options)
  }

  /**
   * Converts objects to the rows of a DataFrame, whose first action computes them once. Arrays and objects stay nested,
   * and `undefined` becomes null. An empty RDD needs `columns`, and a query takes no options. Lazy; does not shuffle.
   * @example
   * await mesh.parallelize([{ n: 1 }, { n: 2 }]).toDF().where(e => e.n.gt(1)).collect() // → [ { n: 2 } ]
   */
  toDF<Row extends object, const Types extends ColumnTypes = never>(
    this: RDD<Row>,
    options?: FrameTypes<Row, Types>['options'],
  ): FrameTypes<Row, Types>['frame'] {
    return this.#dataset.environment.toFrame(this, options)
  }

  /**
   * Saves each pair `[name, content]` as a file in the directory `path`. A name is relative and may contain folders.
   * Not in Spark. Action; does not shuffle.
   * @throws INVALID_PATH for `_SUCCESS`, an absolute name, or one with `.`, `..` or an empty part; ALREADY_EXISTS for a
   * name that occurs twice
   * @example
   * await mesh.parallelize([['notes/a.txt', 'hello']]).saveAsBinaryFiles('/out/files')
   * await mesh.wholeTextFiles('/out/files').collect() // → [ [ '/out/files/notes/a.txt', 'hello' ] ]
   */
  async saveAsBinaryFiles(
    this: RDD<Pair<string, FileContent>>,
    path: string,
    options?: SaveOptions,
  ): Promise<void> {
    return save(this.#dataset, path, binarySink(), options)
  }

  /**
   * Returns the actions that run without a client. Each resolves to a {@link DetachedJob} once the mesh has accepted
   * it, and the program may then exit. The job survives leader changes and restarts of the whole mesh, and never
   * recomputes a finished partition. Not in Spark. Runs no job itself.
   * @example
   * const job = await mesh.range(1000).detached({ name: 'count numbers' }).count()
   * await job.result() // → 1000
   */
  detached(options: DetachOptions = {}): DetachedActions<T> {
    return new DetachedActions(this.#dataset, options)
  }

  // Persistence and naming. As in PySpark, these mutate this RDD, but never its elements.

  /**
   * Marks this RDD for caching in the peers' memory, like {@link RDD.persist} without an argument. Lazy; does not
   * shuffle.
   * @example
   * const squares = mesh.range(4).map(n => n * n).cache()
   * await squares.count() // → 4
   * await squares.sum() // → 14
   */
  cache(): this {
    return this.persist()
  }

  /**
   * Marks this RDD for caching, and returns it. Later actions cache the partitions that they compute, until
   * {@link RDD.unpersist} or the end of the program. A partition that is evicted or lost is recomputed. Lazy; does not
   * shuffle.
   * @param level A {@link StorageLevel} or its name; MEMORY_ONLY by default, as in PySpark.
   * @throws PLAN_INVALID if the RDD already has another level; unpersist it first
   * @example
   * mesh.range(10).persist('MEMORY_AND_DISK').getStorageLevel().name // → 'MEMORY_AND_DISK'
   */
  persist(level: StorageLevel | StorageLevelName = StorageLevel.MEMORY_ONLY): this {
    persistence.persist(this.#dataset, level)
    return this.#listed()
  }

  /**
   * Drops the cached partitions on all peers, and stops caching. This destroys a local checkpoint. Runs no job.
   * @example
   * mesh.range(10).cache().unpersist().isCached // → false
   */
  unpersist(): this {
    persistence.unpersist(this.#dataset)
    return this.#listed()
  }

  /** Updates the context's list of persisted RDDs. */
  #listed(): this {
    const { persisted } = this.#dataset.environment
    if (this.isCached) persisted.set(this.#id, this)
    else persisted.delete(this.#id)
    return this
  }

  /**
   * Returns the storage level, or `StorageLevel.NONE` if the RDD is not persisted. Runs no job.
   * @example
   * mesh.range(10).cache().getStorageLevel() === StorageLevel.MEMORY_ONLY // → true
   */
  getStorageLevel(): StorageLevel {
    return this.#dataset.lineage.marks.level ?? StorageLevel.NONE
  }

  /**
   * Whether the RDD is marked for caching, like PySpark's `is_cached`. {@link RDD.toDebugString} shows how much of it
   * is cached. Runs no job.
   * @example
   * mesh.range(10).cache().isCached // → true
   */
  get isCached(): boolean {
    return this.#dataset.lineage.marks.level !== undefined
  }

  /**
   * Saves the elements in a mesh directory, and truncates the lineage: this RDD and those derived from it read that
   * directory from then on. Unlike in PySpark, this happens immediately. It preserves the partitioner, and changes
   * nothing if it fails. Action; does not shuffle.
   * @param path A new directory, which you must remove yourself. The default is one in `/.checkpoints`, which is moved
   * to the trash when the context closes. An action that cannot read one of its files fails with CHECKPOINT_LOST.
   * @example
   * const squares = await mesh.range(4).map(n => n * n).checkpoint()
   * await squares.collect() // → [ 0, 1, 4, 9 ]
   */
  async checkpoint(path?: string, options?: ActionOptions): Promise<this> {
    await persistence.checkpoint(this.#dataset, path, options)
    return this
  }

  /**
   * Caches all partitions on permanent peers immediately, and truncates the lineage. The level is MEMORY_AND_DISK, or
   * the current one plus disk. It is cheaper than {@link RDD.checkpoint}, but an action that needs a lost partition
   * fails with CHECKPOINT_LOST. To survive the loss or drain of a peer, persist the RDD with two replicas first. It
   * preserves the partitioner, and changes nothing if it fails. Action; does not shuffle.
   * @example
   * const squares = await mesh.range(4).map(n => n * n).localCheckpoint()
   * squares.getStorageLevel().name // → 'MEMORY_AND_DISK'
   */
  async localCheckpoint(options?: ActionOptions): Promise<this> {
    await persistence.localCheckpoint(this.#dataset, options)
    return this.#listed()
  }

  /**
   * Returns whether the RDD has a checkpoint, local or not. Runs no job.
   * @example
   * const numbers = await mesh.range(4).localCheckpoint()
   * numbers.isCheckpointed() // → true
   */
  isCheckpointed(): boolean {
    return this.#dataset.lineage.marks.checkpoint !== undefined
  }

  /**
   * Returns whether the RDD has a local checkpoint. Runs no job.
   * @example
   * const numbers = await mesh.range(4).localCheckpoint()
   * numbers.isLocallyCheckpointed() // → true
   */
  isLocallyCheckpointed(): boolean {
    return this.isCheckpointed() && this.getCheckpointFile() === undefined
  }

  /**
   * Returns the directory of the checkpoint, or undefined if there is none or only a local one. Runs no job.
   * @example
   * const numbers = await mesh.range(4).checkpoint('/out/checkpoint')
   * numbers.getCheckpointFile() // → '/out/checkpoint'
   */
  getCheckpointFile(): string | undefined {
    return this.#dataset.lineage.marks.checkpoint?.path
  }

  /**
   * Sets the name that plans and progress reports show, and returns this RDD. Runs no job.
   * @example
   * mesh.range(10).setName('ids').name() // → 'ids'
   */
  setName(name: string): this {
    this.#dataset.lineage.marks.name = name
    return this
  }

  /**
   * Returns the name that {@link RDD.setName} has set, if any. Runs no job.
   * @example
   * mesh.range(10).name() // → undefined
   */
  name(): string | undefined {
    return this.#dataset.lineage.marks.name
  }

  // Inspection.

  /**
   * The context that created the RDD, such as `mesh`. Runs no job.
   * @example
   * mesh.range(10).context === mesh // → true
   */
  get context(): ReturnType<DatasetEnvironment['context']> {
    return this.#dataset.environment.context()
  }

  /**
   * Returns a number that identifies the RDD within this process. Runs no job.
   * @example
   * const numbers = mesh.range(10).cache()
   * mesh.getPersistentRDDs().has(numbers.id()) // → true
   */
  id(): number {
    return this.#id
  }

  /**
   * Returns the number of partitions. Unlike in PySpark it is async, because input files must be looked up. Runs no
   * job.
   * @example
   * await mesh.parallelize([1, 2, 3], 2).getNumPartitions() // → 2
   */
  async getNumPartitions(options?: AbortOptions): Promise<number> {
    return inspection.getNumPartitions(this.#dataset, options)
  }

  /**
   * Returns how the pairs are partitioned, if that is known. RDDs with the same partitioner are joined without a
   * shuffle. Runs no job.
   * @example
   * await mesh.parallelize([['a', 1]]).partitionBy(4).partitioner() // → { kind: 'hash', numPartitions: 4 }
   */
  async partitioner(options?: AbortOptions): Promise<inspection.Partitioner | undefined> {
    return inspection.partitioner(this.#dataset, options)
  }

  /**
   * Returns the malformed records and corrupt files that the sources of this RDD skip. It reads only the partitions
   * that no action has read yet, without calling your functions and regardless of `maxErrors`. Not in Spark. Action;
   * does not shuffle.
   * @example
   * await mesh.fs.put('/in/broken.jsonl', Buffer.from('{"id":1}\n{"id":\n'), { parents: true })
   * const { examples } = await mesh.jsonLines('/in/broken.jsonl', { mode: 'dropMalformed' }).badRecords()
   * examples.map(({ line, text }) => [line, text]) // → [ [ 2, '{"id":' ] ]
   */
  async badRecords(options?: ActionOptions): Promise<BadRecords> {
    return badRecords(this.#dataset, options)
  }

  /**
   * Describes the plan: its stages, the operators with their source lines, and why each shuffle is or is not needed.
   * Unless `optimize` is false, it also shows the fields that `collect` would read and the files that it would skip.
   * Not in Spark. Runs no job.
   * @example
   * const plan = await mesh.range(10).keyBy(n => n % 2).groupByKey().explain()
   * plan.split('\n')[0] // → 'collect of 8 partitions in 2 stages'
   */
  async explain(options?: Pick<ActionOptions, 'signal' | 'optimize'>): Promise<string> {
    return inspection.explain(this.#dataset, options)
  }

  /**
   * Describes the lineage in Spark's format, indented at each shuffle, with the sizes of cached partitions. Runs no
   * job.
   * @example
   * const lineage = await mesh.range(10).map(n => n + 1).toDebugString()
   * lineage.split('\n').map(line => line.split(' at ')[0]) // → [ '(8) map', ' |  range' ]
   */
  async toDebugString(options?: AbortOptions): Promise<string> {
    return inspection.toDebugString(this.#dataset, options)
  }

  /**
   * Returns the name, operator and source line of the RDD, as in `RDD "people" reduceByKey at job.ts:12`. Runs no job.
   * @example
   * mesh.range(10).setName('ids').toString().split(' at ')[0] // → 'RDD "ids" range'
   */
  toString(): string {
    return persistence.describe(this.#dataset.lineage)
  }

  /** Lets the REPL and `console.log` show the result of `toString`. @internal */
  [inspect.custom](): string {
    return this.toString()
  }
}

/** Takes an array, because spreading a long one into a call would overflow the stack. */
export function unionOf<T>(first: RDD<unknown>, others: readonly RDD<unknown>[]): RDD<T> {
  const all = [first, ...others].map(insideOf)
  const typeSources = new Set(all.flatMap(each => [...(each.typeSources ?? [undefined])]))
  return new RDD(insideOf(first).environment, partitions.union(all), typeSources)
}

const FUTURES = ['collectAsync', 'countAsync', 'takeAsync', 'forEachAsync', 'forEachPartitionAsync']

/** A stream learns of a refused save, and a refused future can still be cancelled. */
export function onRefusedAction(rdd: RDD<unknown>, call: RefusedCall): FutureAction<never> | undefined {
  reportRefusedWrite(insideOf(rdd).environment, call)
  return FUTURES.includes(call.method) ? failedFuture(call.error) : undefined
}

watchSaves(RDD.prototype, rdd => insideOf(rdd).environment)
useCallerStacks(RDD.prototype)
checkOptionsOf(RDD.prototype, RDD_OPTIONS, onRefusedAction)
checkArguments(RDD.prototype, 'toDF', mistakeOfNames)
checkArgumentCounts<RDD<unknown>>(RDD.prototype, RDD_ARGUMENTS)
