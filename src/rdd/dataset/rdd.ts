import { inspect } from 'node:util'
import type { AbortOptions } from '../../base/time/deadline.ts'
import type { Resources } from '../../base/resources.ts'
import type { CsvSaveOptions } from '../io/formats/csv/csv-text.ts'
import type { ParquetSaveOptions, SchemaOptions } from '../io/formats/parquet/parquet-bytes.ts'
import { useCallerStacks } from '../call-site.ts'
import { checkOptionsOf } from '../known-options.ts'
import { invalid } from '../lineage/arguments.ts'
import * as byKey from '../lineage/operators/by-key.ts'
import * as elements from '../lineage/operators/elements.ts'
import * as external from '../lineage/operators/external.ts'
import * as indexing from '../lineage/operators/indexing.ts'
import * as joins from '../lineage/operators/joins.ts'
import type { Lineage } from '../lineage/lineage.ts'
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
import { DetachedActions } from './actions/detached-actions.ts'
import * as actions from './actions/element-actions.ts'
import type { DatasetEnvironment } from './environment.ts'
import { future, type FutureAction } from './actions/future-action.ts'
import * as inspection from './actions/inspection.ts'
import * as persistence from './persistence.ts'
import * as numbers from './actions/numeric-actions.ts'
import { RDD_OPTIONS } from './option-names.ts'
import * as pairs from './actions/pair-actions.ts'
import * as results from './actions/result-actions.ts'
import { run, type ActionOptions } from './run.ts'
import { saveAsParquet, saveWithColumns } from './saved-columns.ts'
import { save, type FileContent, type CompressedSaveOptions, type SaveOptions } from './saving.ts'
import type { SavedTable, TableSaveOptions } from './table-sink.ts'

type PartitionFunc<K> = (key: K) => number
/** A list of values for each dataset. */
type Lists<Values extends readonly unknown[]> = { [I in keyof Values]: Values[I][] }
type PairSets<K, Values extends readonly unknown[]> = { [I in keyof Values]: RDD<Pair<K, Values[I]>> }

/** Truncates an invalid argument in its error message. */
const SHORTLY = { depth: 0, maxArrayLength: 3, maxStringLength: 40 } as const

let created = 0

/** The internals of an RDD, for actions on the context. @throws PLAN_INVALID for any other value */
export let insideOf: (rdd: RDD<unknown>) => Dataset

/**
 * A resilient distributed dataset: a lazy, immutable description of partitioned elements. Operators return new RDDs and
 * run nothing; actions run a job. Names, argument order and semantics follow PySpark; docs/operators.md lists them all.
 *
 * This class is a typed facade. Operators are implemented in ../lineage/operators/, and actions in ./actions/.
 *
 * Actions reject with the job's error: TASK_FAILED with the user's stack, CLOSURE_REFUSED, the signal's reason, …
 */
export class RDD<T> implements AsyncIterable<T> {
  readonly #dataset: Dataset
  readonly #id = created++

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

  // Operators on elements, one partition at a time. `preservesPartitioning` promises that keys stay as they are.

  map<U extends Row>(fn: (element: T) => U, preservesPartitioning = false): RDD<U> {
    return this.#derived(elements.map(this.#dataset, fn, preservesPartitioning))
  }

  filter<U extends T>(fn: (element: T) => element is U): RDD<U>
  filter<B>(fn: (element: T) => Truth<B>): RDD<T>
  filter(fn: (element: T) => unknown): RDD<T> {
    return this.#withSameTypes(elements.filter(this.#dataset, fn))
  }

  /** `fn` may return any iterable; functions over whole partitions also an async one, or a promise of either. */
  flatMap<U extends Row>(fn: (element: T) => Iterable<U>, preservesPartitioning = false): RDD<U> {
    return this.#derived(elements.flatMap(this.#dataset, fn, preservesPartitioning))
  }

  mapPartitions<U extends Row>(
    fn: (elements: Elements<T>) => Rows<U>,
    preservesPartitioning = false,
  ): RDD<U> {
    return this.#derived(elements.mapPartitions(this.#dataset, fn, preservesPartitioning))
  }

  mapPartitionsWithIndex<U extends Row>(
    fn: (index: number, elements: Elements<T>) => Rows<U>,
    preservesPartitioning = false,
  ): RDD<U> {
    return this.#derived(elements.mapPartitionsWithIndex(this.#dataset, fn, preservesPartitioning))
  }

  /** Each partition as one array. */
  glom(): RDD<T[]> {
    return this.#derived(elements.glom(this.#dataset))
  }

  /** Pairs [fn(element), element]. */
  keyBy<P extends PromiseLike<unknown>>(
    fn: (element: T) => PromisedKey<P>,
  ): NotAwaited<P, RDD<Pair<never, T>>>
  keyBy<K>(fn: (element: T) => K): RDD<Pair<K, T>>
  keyBy<K>(fn: (element: T) => K): RDD<Pair<K, T>> {
    return this.#derived(elements.keyBy(this.#dataset, fn))
  }

  /** `map` with an async function, and up to `concurrency` calls in flight per partition. Preserves order. */
  mapAsync<U extends Row>(
    fn: (element: T) => PromiseLike<U> | U,
    options: external.AsyncOptions = {},
  ): RDD<U> {
    return this.#derived(external.callAsync(this.#dataset, 'mapAsync', fn, options))
  }

  /** `flatMap` likewise; `fn` may also return an async iterable, whose elements are gathered. */
  flatMapAsync<U extends Row>(
    fn: (element: T) => PromiseLike<Iterable<U> | AsyncIterable<U>> | Iterable<U> | AsyncIterable<U>,
    options: external.AsyncOptions = {},
  ): RDD<U> {
    return this.#derived(external.callAsync(this.#dataset, 'flatMapAsync', fn, options))
  }

  /**
   * Calls `fn` with arrays of consecutive rows, one call at a time in each partition. It may return any number of results.
   * Its second argument is the result of `setup`, which runs once for each worker and program.
   */
  mapBatches<U extends Row, Resource = undefined>(
    fn: (rows: T[], resource: NoInfer<Awaited<Resource>>) => Rows<U | PromiseLike<U>>,
    options: external.BatchOptions<Resource> = {},
  ): RDD<U> {
    return this.#derived(external.mapBatches(this.#dataset, fn, options))
  }

  /**
   * Pipes each partition through its own process of an external command, one element per line, and yields the output
   * lines. No shell is involved: `command` is an array, or a string that is split at unquoted white space.
   * @param env Added to the peer's environment.
   * @param checkCode If true, a failed command fails the task with its error output. If false, its output is used
   * anyway.
   */
  pipe(
    command: string | readonly string[],
    env: Readonly<Record<string, string>> = {},
    checkCode = true,
  ): RDD<string> {
    return this.#derived(external.pipe(this.#dataset, command, env, checkCode))
  }

  /**
   * A new RDD with the same elements. Tasks of a stage that computes it run only on peers that have these labels
   * (`shoal peer --resources gpu=1`), and only as many at once as the amounts allow.
   */
  withResources(resources: Resources): RDD<T> {
    return this.#withSameTypes(elements.withResources(this.#dataset, resources))
  }

  // Sampling. The same seed gives the same sample on any peers. Without one, each call picks a random seed.

  /**
   * About `fraction` of the elements, drawn independently.
   * @param withReplacement Each element appears `fraction` times on average, which may exceed 1.
   */
  sample(withReplacement: boolean, fraction: number, seed?: number): RDD<T> {
    return this.#withSameTypes(sampling.sample(this.#dataset, withReplacement, fraction, seed))
  }

  /** Parts with about these shares of the elements; each element is in exactly one. */
  randomSplit(weights: readonly number[], seed?: number): RDD<T>[] {
    return sampling.randomSplit(this.#dataset, weights, seed).map(part => this.#withSameTypes(part))
  }

  // Several datasets.

  /** Concatenates the partitions of all RDDs, including duplicates. */
  union<U = T>(...others: RDD<U>[]): RDD<T | U> {
    const all = [this.#dataset, ...others.map(RDD.#inside)]
    const typeSources = new Set(all.flatMap(each => [...(each.typeSources ?? [undefined])]))
    return new RDD(this.#dataset.environment, partitions.union(all), typeSources)
  }

  /** The distinct elements that are in both RDDs, compared by content. */
  intersection<U>(other: RDD<U>, numPartitions?: number): RDD<T & U> {
    return this.#withSameTypes(joins.intersection(this.#dataset, RDD.#inside(other), numPartitions))
  }

  /** The elements that are absent from the other RDD, compared by content, with their duplicates. */
  subtract<U>(other: RDD<U>, numPartitions?: number): RDD<T> {
    return this.#withSameTypes(joins.subtract(this.#dataset, RDD.#inside(other), numPartitions))
  }

  /** Every element with every element of the other: as many partitions as the product of both. */
  cartesian<U>(other: RDD<U>): RDD<Pair<T, U>> {
    return this.#derived(partitions.cartesian(this.#dataset, RDD.#inside(other)))
  }

  /**
   * Pairs elements by position. Both RDDs need equal partition counts and sizes (ZIP_LENGTHS names the partition and
   * both sizes); otherwise use zipByIndex.
   */
  zip<U>(other: RDD<U>): RDD<Pair<T, U>> {
    return this.#derived(partitions.zip(this.#dataset, RDD.#inside(other)))
  }

  /**
   * Pairs elements by global index, whatever the partitioning. Runs jobs that count both RDDs, and shuffles the other
   * one.
   * @throws ZIP_LENGTHS from the first action, if the lengths differ
   */
  zipByIndex<U>(other: RDD<U>): RDD<Pair<T, U>> {
    return this.#derived(indexing.zipByIndex(this.#dataset, RDD.#inside(other)))
  }

  /** `fn` gets an iterator over the same partition of each RDD. All need equal partition counts. */
  zipPartitions<Others extends readonly unknown[], U extends Row>(
    others: readonly [...{ [I in keyof Others]: RDD<Others[I]> }],
    fn: (...sides: [Elements<T>, ...{ [I in keyof Others]: Elements<Others[I]> }]) => Rows<U>,
  ): RDD<U> {
    return this.#derived(partitions.zipPartitions([this.#dataset, ...others.map(RDD.#inside)], fn))
  }

  /** Pairs [element, global index]. With several partitions, the first action runs a counting job. */
  zipWithIndex(): RDD<Pair<T, number>> {
    return this.#derived(indexing.zipWithIndex(this.#dataset))
  }

  /** Pairs [element, unique id]: k·n + i for the k-th element of partition i of n. Runs no job. */
  zipWithUniqueId(): RDD<Pair<T, number>> {
    return this.#derived(indexing.zipWithUniqueId(this.#dataset))
  }

  // Repartitioning, grouping and sorting.

  /**
   * Merges adjacent partitions without a shuffle; use repartition to get more. This also reduces the parallelism of the
   * preceding operators, back to the last shuffle.
   */
  coalesce(numPartitions: number, shuffle = false): RDD<T> {
    return this.#withSameTypes(partitions.coalesce(this.#dataset, numPartitions, shuffle))
  }

  /** Distributes the elements round-robin over `numPartitions` partitions. Always shuffles. */
  repartition(numPartitions: number): RDD<T> {
    return this.#withSameTypes(partitions.repartition(this.#dataset, numPartitions))
  }

  /** Keeps the first occurrence of each element, compared by content. */
  distinct(numPartitions?: number): RDD<T> {
    return this.#withSameTypes(byKey.distinct(this.#dataset, numPartitions))
  }

  /** Pairs [key, its elements]. */
  groupBy<P extends PromiseLike<unknown>>(
    fn: (element: T) => PromisedKey<P>,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<P>,
  ): NotAwaited<P, RDD<Pair<never, T[]>>>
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

  /**
   * Sorted by `keyFunc(element)` in the default order: numbers by value. Stable. The first action that needs it runs
   * a small job that samples the keys, so that the partitions come out even.
   */
  sortBy<P extends PromiseLike<unknown>>(
    keyFunc: (element: T) => PromisedKey<P>,
    ascending?: boolean,
    numPartitions?: number,
  ): NotAwaited<P, RDD<T>>
  sortBy(keyFunc: (element: T) => unknown, ascending?: boolean, numPartitions?: number): RDD<T>
  sortBy(keyFunc: (element: T) => unknown, ascending = true, numPartitions?: number): RDD<T> {
    return this.#withSameTypes(sorting.sortBy(this.#dataset, keyFunc, ascending, numPartitions))
  }

  // Operators on pairs: they exist where elements are pairs, `[key, value]`. Keys are compared by content. An
  // optional `numPartitions` defaults to that of the largest parent; where a parent is partitioned as wanted, nothing
  // is shuffled. `partitionFunc(key)` is taken modulo `numPartitions`, never negative.

  keys<K>(this: RDD<Pair<K, unknown>>): RDD<K> {
    return this.#derived(elements.keys(this.#dataset))
  }

  values<V>(this: RDD<Pair<unknown, V>>): RDD<V> {
    return this.#derived(elements.values(this.#dataset))
  }

  mapValues<K, V, U extends Row>(this: RDD<Pair<K, V>>, fn: (value: V) => U): RDD<Pair<K, U>> {
    return this.#derived(elements.mapValues(this.#dataset, fn))
  }

  flatMapValues<K, V, U extends Row>(this: RDD<Pair<K, V>>, fn: (value: V) => Iterable<U>): RDD<Pair<K, U>> {
    return this.#derived(elements.flatMapValues(this.#dataset, fn))
  }

  /**
   * A sample with its own fraction for each key; a key without one is an error when its first pair is met.
   * @param fractions A Map, or an object for keys that are strings.
   */
  sampleByKey<K, V>(
    this: RDD<Pair<K, V>>,
    withReplacement: boolean,
    fractions: sampling.Fractions<K>,
    seed?: number,
  ): RDD<Pair<K, V>> {
    return this.#derived(sampling.sampleByKey(this.#dataset, withReplacement, fractions, seed))
  }

  /** The same with exactly ceil(fraction · count) pairs of each key: the first action runs a job that counts them. */
  sampleByKeyExact<K, V>(
    this: RDD<Pair<K, V>>,
    withReplacement: boolean,
    fractions: sampling.Fractions<K>,
    seed?: number,
  ): RDD<Pair<K, V>> {
    return this.#derived(sampling.sampleByKeyExact(this.#dataset, withReplacement, fractions, seed))
  }

  partitionBy<K, V>(
    this: RDD<Pair<K, V>>,
    numPartitions: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, V>> {
    return this.#derived(partitions.partitionBy(this.#dataset, numPartitions, partitionFunc))
  }

  /** Partitions into ordered key ranges of about equal size, without sorting within them. */
  partitionByRange<K, V>(this: RDD<Pair<K, V>>, numPartitions?: number, ascending = true): RDD<Pair<K, V>> {
    return this.#derived(sorting.partitionByRange(this.#dataset, numPartitions, ascending))
  }

  sortByKey<K, V>(
    this: RDD<Pair<K, V>>,
    ascending = true,
    numPartitions?: number,
    keyFunc?: (key: K) => unknown,
  ): RDD<Pair<K, V>> {
    return this.#derived(sorting.sortByKey(this.#dataset, ascending, numPartitions, keyFunc))
  }

  /** Partitioned by `partitionFunc`, each partition sorted by `keyFunc(key)`: cheaper than doing one after the other. */
  repartitionAndSortWithinPartitions<K, V>(
    this: RDD<Pair<K, V>>,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
    ascending = true,
    keyFunc?: (key: K) => unknown,
  ): RDD<Pair<K, V>> {
    const sorted = sorting.repartitionAndSortWithinPartitions
    return this.#derived(sorted(this.#dataset, numPartitions, partitionFunc, ascending, keyFunc))
  }

  /** Pairs with `lower` ≤ key ≤ `upper`. After a sort by key, partitions out of the range are not computed at all. */
  filterByRange<K, V>(this: RDD<Pair<K, V>>, lower: K, upper: K): RDD<Pair<K, V>> {
    return this.#derived(sorting.filterByRange(this.#dataset, lower, upper))
  }

  /** All values of each key in one array, in partition order. To reduce them, reduceByKey moves less. */
  groupByKey<K, V>(
    this: RDD<Pair<K, V>>,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, V[]>> {
    return this.#derived(byKey.groupByKey(this.#dataset, numPartitions, partitionFunc))
  }

  /** Combines before sending. `fn` should be associative; values come in partition order. */
  reduceByKey<K, V>(
    this: RDD<Pair<K, V>>,
    fn: (left: Widen<V>, right: Widen<V>) => Combined<Widen<V>>,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, Widen<V>>> {
    return this.#derived(byKey.reduceByKey(this.#dataset, fn, numPartitions, partitionFunc))
  }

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

  /** Each key starts from its own copy of `zero`, as of now. An empty array gathers values. */
  aggregateByKey<K, V>(
    this: RDD<Pair<K, V>>,
    zero: readonly [],
    seqFunc: (accumulated: Widen<V>[], value: V) => Widen<V>[],
    combFunc: (left: Widen<V>[], right: Widen<V>[]) => Widen<V>[],
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, Widen<V>[]>>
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

  foldByKey<K, V>(
    this: RDD<Pair<K, V>>,
    zero: Widen<V>,
    fn: (left: Widen<V>, right: Widen<V>) => Combined<Widen<V>>,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, Widen<V>>> {
    return this.#derived(byKey.foldByKey(this.#dataset, zero, fn, numPartitions, partitionFunc))
  }

  /** Pairs [key, estimated number of distinct values]. @param relativeSD As in countApproxDistinct. */
  countApproxDistinctByKey<K, V>(
    this: RDD<Pair<K, V>>,
    relativeSD = 0.05,
    numPartitions?: number,
    partitionFunc?: PartitionFunc<K>,
  ): RDD<Pair<K, number>> {
    const counted = byKey.countApproxDistinctByKey
    return this.#derived(counted(this.#dataset, relativeSD, numPartitions, partitionFunc))
  }

  // Joins. Each left value of a key is paired with each right one.

  join<K, V, W>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, W>>,
    numPartitions?: number,
  ): RDD<Pair<K, Pair<V, W>>> {
    return this.#derived(joins.join('join', this.#dataset, RDD.#inside(other), numPartitions))
  }

  /** `null` where the other has no such key. */
  leftOuterJoin<K, V, W>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, W>>,
    numPartitions?: number,
  ): RDD<Pair<K, Pair<V, W | null>>> {
    return this.#derived(joins.join('leftOuterJoin', this.#dataset, RDD.#inside(other), numPartitions))
  }

  /** `null` where this one has no such key. */
  rightOuterJoin<K, V, W>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, W>>,
    numPartitions?: number,
  ): RDD<Pair<K, Pair<V | null, W>>> {
    return this.#derived(joins.join('rightOuterJoin', this.#dataset, RDD.#inside(other), numPartitions))
  }

  /** `null` where either has no such key. */
  fullOuterJoin<K, V, W>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, W>>,
    numPartitions?: number,
  ): RDD<Pair<K, Pair<V | null, W | null>>> {
    return this.#derived(joins.join('fullOuterJoin', this.#dataset, RDD.#inside(other), numPartitions))
  }

  /** A semi join: the pairs whose key is present in the other RDD. */
  intersectByKey<K, V>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, unknown>>,
    numPartitions?: number,
  ): RDD<Pair<K, V>> {
    return this.#derived(joins.intersectByKey(this.#dataset, RDD.#inside(other), numPartitions))
  }

  /** Pairs whose key is absent from the other RDD. */
  subtractByKey<K, V>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, unknown>>,
    numPartitions?: number,
  ): RDD<Pair<K, V>> {
    return this.#derived(joins.subtractByKey(this.#dataset, RDD.#inside(other), numPartitions))
  }

  /** The values of each key in each of the two, an empty array where it has none. */
  cogroup<K, V, W>(
    this: RDD<Pair<K, V>>,
    other: RDD<Pair<K, W>>,
    numPartitions?: number,
  ): RDD<Pair<K, Pair<V[], W[]>>> {
    return this.#derived(joins.cogroup('cogroup', [this.#dataset, RDD.#inside(other)], numPartitions))
  }

  /** cogroup of any number of datasets: an array of values for each, in the order given. */
  groupWith<K, V, Others extends readonly unknown[]>(
    this: RDD<Pair<K, V>>,
    ...others: PairSets<K, Others>
  ): RDD<Pair<K, readonly [V[], ...Lists<Others>]>> {
    return this.#derived(joins.cogroup('groupWith', [this.#dataset, ...others.map(RDD.#inside)]))
  }

  // Actions on elements.

  /** All elements, in partition order. They must fit into memory here: else use toLocalIterator. */
  async collect(options?: ActionOptions): Promise<T[]> {
    return run(this.#dataset, results.collect<T>(), options)
  }

  /** Streams the partitions in order, each on demand. Leaving the loop cancels the job. */
  toLocalIterator(options?: ActionOptions): AsyncGenerator<T, void, undefined> {
    return actions.toLocalIterator(this.#dataset, options)
  }

  [Symbol.asyncIterator](): AsyncGenerator<T, void, undefined> {
    return this.toLocalIterator()
  }

  async count(options?: ActionOptions): Promise<number> {
    return run(this.#dataset, results.count(), options)
  }

  /** The first `num` elements. Scans one partition, then more as needed, in several small jobs. */
  async take(num: number, options?: ActionOptions): Promise<T[]> {
    return actions.take(this.#dataset, num, options)
  }

  /** @throws EMPTY_RDD */
  async first(options?: ActionOptions): Promise<T> {
    return actions.first(this.#dataset, options)
  }

  async isEmpty(options?: ActionOptions): Promise<boolean> {
    return actions.isEmpty(this.#dataset, options)
  }

  /** `fn` should be associative; it need not be commutative, as partitions are folded in order. @throws EMPTY_RDD */
  async reduce(
    fn: (left: Widen<T>, right: Widen<T>) => Widen<T>,
    options?: ActionOptions,
  ): Promise<Widen<T>> {
    return run(this.#dataset, results.reduce(this.#dataset, fn), options)
  }

  /** `zero` is copied for each partition and once for the result: it must be neutral. */
  async fold(
    zero: Widen<T>,
    fn: (left: Widen<T>, right: Widen<T>) => Widen<T>,
    options?: ActionOptions,
  ): Promise<Widen<T>> {
    return run(this.#dataset, results.aggregate(this.#dataset, zero, fn, fn, 'fold'), options)
  }

  /** `seqOp` folds elements into a copy of `zero` in each partition, `combOp` the partitions' results into another. */
  aggregate(
    zero: readonly [],
    seqOp: (accumulated: Widen<T>[], element: T) => Widen<T>[],
    combOp: (left: Widen<T>[], right: Widen<T>[]) => Widen<T>[],
    options?: ActionOptions,
  ): Promise<Widen<T>[]>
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
   * `aggregate` whose partial results are merged on the peers, in about `depth` levels: for many partitions or large
   * results. Neighbours are merged in order, so `combOp` need not be commutative.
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

  /** `reduce` likewise. @throws EMPTY_RDD */
  async treeReduce(
    fn: (left: Widen<T>, right: Widen<T>) => Widen<T>,
    depth = 2,
    options?: ActionOptions,
  ): Promise<Widen<T>> {
    const action = results.reduce(this.#dataset, fn, 'treeReduce')
    return actions.runAsTree(this.#dataset, action, depth, options)
  }

  /** Whether some element, or `fn` of it, is truthy. Stops at the first match. */
  async any<B>(fn?: (element: T) => Truth<B>, options?: ActionOptions): Promise<boolean> {
    return actions.any(this.#dataset, fn, options)
  }

  /** Whether every element, or `fn` of it, is truthy. True for an empty RDD. Stops at the first mismatch. */
  async all<B>(fn?: (element: T) => Truth<B>, options?: ActionOptions): Promise<boolean> {
    return actions.all(this.#dataset, fn, options)
  }

  /**
   * Exactly `num` elements, drawn uniformly, in random order; all, if there are no more.
   * @param withReplacement Elements may come several times.
   */
  async takeSample(
    withReplacement: boolean,
    num: number,
    seed?: number,
    options?: ActionOptions,
  ): Promise<T[]> {
    return actions.takeSample(this.#dataset, withReplacement, num, seed, options)
  }

  /** The minimum in the default order of the elements or of `key(element)`. The first wins a tie. @throws EMPTY_RDD */
  min<P extends PromiseLike<unknown>>(
    key: (element: T) => PromisedKey<P>,
    options?: ActionOptions,
  ): Promise<NotAwaited<P, T>>
  min(key?: (element: T) => unknown, options?: ActionOptions): Promise<T>
  async min(key?: (element: T) => unknown, options?: ActionOptions): Promise<T> {
    return actions.min(this.#dataset, key, options)
  }

  /** The maximum. The first wins a tie. @throws EMPTY_RDD */
  max<P extends PromiseLike<unknown>>(
    key: (element: T) => PromisedKey<P>,
    options?: ActionOptions,
  ): Promise<NotAwaited<P, T>>
  max(key?: (element: T) => unknown, options?: ActionOptions): Promise<T>
  async max(key?: (element: T) => unknown, options?: ActionOptions): Promise<T> {
    return actions.max(this.#dataset, key, options)
  }

  /** The `num` least in the default order of elements or of `key(element)`, ascending; ties in partition order. */
  takeOrdered<P extends PromiseLike<unknown>>(
    num: number,
    key: (element: T) => PromisedKey<P>,
    options?: ActionOptions,
  ): Promise<NotAwaited<P, T[]>>
  takeOrdered(num: number, key?: (element: T) => unknown, options?: ActionOptions): Promise<T[]>
  async takeOrdered(num: number, key?: (element: T) => unknown, options?: ActionOptions): Promise<T[]> {
    return actions.takeOrdered(this.#dataset, num, key, options)
  }

  /** The `num` greatest, descending. */
  top<P extends PromiseLike<unknown>>(
    num: number,
    key: (element: T) => PromisedKey<P>,
    options?: ActionOptions,
  ): Promise<NotAwaited<P, T[]>>
  top(num: number, key?: (element: T) => unknown, options?: ActionOptions): Promise<T[]>
  async top(num: number, key?: (element: T) => unknown, options?: ActionOptions): Promise<T[]> {
    return actions.top(this.#dataset, num, key, options)
  }

  /** How often each element occurs (by content), in order of first occurrence. */
  async countByValue(options?: ActionOptions): Promise<Map<T, number>> {
    return actions.occurrences(this.#dataset, 'countByValue', 'countValues', options)
  }

  /**
   * Calls `fn` with each element, on the peers, so its changes to variables are not visible here. It may be async: up
   * to 16 calls run concurrently per partition, and all are awaited.
   */
  async forEach(fn: (element: T) => unknown, options?: ActionOptions): Promise<void> {
    return run(this.#dataset, results.forEach(this.#dataset, fn), options)
  }

  async forEachPartition(fn: (elements: Elements<T>) => unknown, options?: ActionOptions): Promise<void> {
    return run(this.#dataset, results.forEachPartition(this.#dataset, fn), options)
  }

  /** PySpark's spelling of forEach. */
  foreach(fn: (element: T) => unknown, options?: ActionOptions): Promise<void> {
    return this.forEach(fn, options)
  }

  /** PySpark's spelling of forEachPartition. */
  foreachPartition(fn: (elements: Elements<T>) => unknown, options?: ActionOptions): Promise<void> {
    return this.forEachPartition(fn, options)
  }

  // Actions on pairs. Keys are compared by content.

  /** Pairs as a Map; of several values of one key the last wins. */
  async collectAsMap<K, V>(this: RDD<Pair<K, V>>, options?: ActionOptions): Promise<Map<K, V>> {
    return pairs.collectAsMap(this.#dataset, options)
  }

  /** How often each key occurs, in order of first occurrence. */
  async countByKey<K>(this: RDD<Pair<K, unknown>>, options?: ActionOptions): Promise<Map<K, number>> {
    return actions.occurrences(this.#dataset, 'countByKey', 'countKeys', options)
  }

  /** All values of one key. Reads one partition when the partitioner of this RDD is known, else all. */
  async lookup<K, V>(this: RDD<Pair<K, V>>, key: K, options?: ActionOptions): Promise<V[]> {
    return pairs.lookup(this.#dataset, key, options)
  }

  /** Like reduceByKey, but returns a Map. Each partition sends one value per key. */
  async reduceByKeyLocally<K, V extends Row>(
    this: RDD<Pair<K, V>>,
    fn: (left: Widen<V>, right: Widen<V>) => Widen<V>,
    options?: ActionOptions,
  ): Promise<Map<K, Widen<V>>> {
    return pairs.reduceByKeyLocally(this.#dataset, fn, options)
  }

  // Actions on numbers: they exist where the elements are numbers or bigints, and give numbers. Other elements fail them, null too.

  /** 0 for an empty RDD. */
  async sum(this: RDD<number | bigint>, options?: ActionOptions): Promise<number> {
    return numbers.sum(this.#dataset, options)
  }

  /** Count, sum, mean, extremes, variance and deviation in one pass. */
  async stats(this: RDD<number | bigint>, options?: ActionOptions): Promise<Stats> {
    return numbers.stats(this.#dataset, 'stats', options)
  }

  async mean(this: RDD<number | bigint>, options?: ActionOptions): Promise<number> {
    return (await numbers.stats(this.#dataset, 'mean', options)).mean
  }

  /** The population variance (divided by the count). */
  async variance(this: RDD<number | bigint>, options?: ActionOptions): Promise<number> {
    return (await numbers.stats(this.#dataset, 'variance', options)).variance
  }

  async stdev(this: RDD<number | bigint>, options?: ActionOptions): Promise<number> {
    return (await numbers.stats(this.#dataset, 'stdev', options)).stdev
  }

  /** Divided by the count − 1. */
  async sampleVariance(this: RDD<number | bigint>, options?: ActionOptions): Promise<number> {
    return (await numbers.stats(this.#dataset, 'sampleVariance', options)).sampleVariance
  }

  async sampleStdev(this: RDD<number | bigint>, options?: ActionOptions): Promise<number> {
    return (await numbers.stats(this.#dataset, 'sampleStdev', options)).sampleStdev
  }

  /**
   * Returns [bounds, counts]. Buckets include their lower bound, and only the last includes its upper one. null, NaN
   * and out-of-range values are not counted.
   * @param buckets Ascending bounds, or a number of equal buckets between the minimum and maximum, which an extra job
   * finds. For strings and dates that number must be 1.
   * @throws EMPTY_RDD if `buckets` is a number and the RDD is empty
   */
  histogram(
    this: RDD<number | bigint | null | undefined>,
    buckets: number | readonly number[],
    options?: ActionOptions,
  ): Promise<[bounds: number[], counts: number[]]>
  histogram<B extends string | Date>(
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

  // Approximate actions. They extrapolate from the partitions that finish within `timeoutMs`, with a confidence
  // interval, and cancel the rest.

  async countApprox(timeoutMs: number, confidence = 0.95, options?: ActionOptions): Promise<BoundedNumber> {
    return approximately.countApprox(this.#dataset, timeoutMs, confidence, options)
  }

  async sumApprox(
    this: RDD<number | bigint>,
    timeoutMs: number,
    confidence = 0.95,
    options?: ActionOptions,
  ): Promise<BoundedNumber> {
    return approximately.sumApprox(this.#dataset, timeoutMs, confidence, options)
  }

  async meanApprox(
    this: RDD<number | bigint>,
    timeoutMs: number,
    confidence = 0.95,
    options?: ActionOptions,
  ): Promise<BoundedNumber> {
    return approximately.meanApprox(this.#dataset, timeoutMs, confidence, options)
  }

  /** How often each element occurs, of those that were seen in time. */
  async countByValueApprox(
    timeoutMs: number,
    confidence = 0.95,
    options?: ActionOptions,
  ): Promise<Map<T, BoundedNumber>> {
    return approximately.countByValueApprox(this.#dataset, timeoutMs, confidence, options)
  }

  async countByKeyApprox<K>(
    this: RDD<Pair<K, unknown>>,
    timeoutMs: number,
    confidence = 0.95,
    options?: ActionOptions,
  ): Promise<Map<K, BoundedNumber>> {
    return approximately.countByKeyApprox(this.#dataset, timeoutMs, confidence, options)
  }

  /**
   * Estimates the number of distinct elements (by content) with HyperLogLog, using 2^p bytes per partition.
   * @param relativeSD The relative standard deviation of the estimate, at least 0.0021.
   */
  async countApproxDistinct(relativeSD = 0.05, options?: ActionOptions): Promise<number> {
    return approximately.countApproxDistinct(this.#dataset, relativeSD, options)
  }

  // Actions that return a cancellable promise. All others are cancelled through `signal`.

  collectAsync(options?: ActionOptions): FutureAction<T[]> {
    return future('collectAsync', options, all => this.collect(all))
  }

  countAsync(options?: ActionOptions): FutureAction<number> {
    return future('countAsync', options, all => this.count(all))
  }

  takeAsync(num: number, options?: ActionOptions): FutureAction<T[]> {
    return future('takeAsync', options, all => this.take(num, all))
  }

  /** `fn` may be async: up to `concurrency` calls run per partition, and all are awaited. */
  forEachAsync(
    fn: (element: T) => unknown,
    options: ActionOptions & external.AsyncOptions = {},
  ): FutureAction<void> {
    const calls = this.#derived<never>(external.callAsync(this.#dataset, 'forEachAsync', fn, options))
    return future('forEachAsync', options, async all => void (await calls.count(all)))
  }

  forEachPartitionAsync(fn: (elements: Elements<T>) => unknown, options?: ActionOptions): FutureAction<void> {
    return future('forEachPartitionAsync', options, all => this.forEachPartition(fn, all))
  }

  // Saves write a mesh directory with one part file (`part-00000…`) per partition and an empty `_SUCCESS`. The commit
  // is atomic, even if peers die: a failed job leaves nothing visible. They reject with ALREADY_EXISTS before anything
  // runs, unless `mode` says otherwise.

  /** `String(element)` and a newline for each element. Objects without a text of their own are refused. */
  async saveAsTextFile(path: string, options?: CompressedSaveOptions): Promise<void> {
    return save(this.#dataset, path, textSink(options), options)
  }

  /** What objectFile reads: every value that can be collected, Date, Map, Set, BigInt and typed arrays too. */
  async saveAsObjectFile(path: string, options?: CompressedSaveOptions): Promise<void> {
    return save(this.#dataset, path, objectSink(options), options)
  }

  /** The JSON of each element and a newline; bigints, NaN, maps and sets too. */
  async saveAsJsonLines(path: string, options?: CompressedSaveOptions & PartitionOptions): Promise<void> {
    return save(this.#dataset, path, jsonLinesSink(options), options)
  }

  /** Writes arrays or objects as RFC 4180 records. */
  async saveAsCsv(
    path: string,
    options?: CompressedSaveOptions & PartitionOptions & CsvSaveOptions,
  ): Promise<void> {
    return saveWithColumns(this.#dataset, path, csvSink(options), options)
  }

  /** Writes objects as rows. All columns are nullable. Rows of a query or of Parquet files keep their types until `map`. */
  async saveAsParquet(
    path: string,
    options?: SaveOptions & PartitionOptions & ParquetSaveOptions,
  ): Promise<void> {
    return saveAsParquet(this.#dataset, path, options)
  }

  /**
   * Writes rows that are objects to a Delta table, all or nothing. It needs DuckDB, as `sql` does.
   * @param name That of a stored table, or a path of the mesh that begins with `/`.
   */
  async saveAsTable(name: string, options?: TableSaveOptions & SchemaOptions): Promise<SavedTable> {
    return this.#dataset.environment.tableSink.save(this.#dataset, name, options)
  }

  /** A file for each pair of name and content. A name is relative to `path`, may have folders, and must be unique. */
  async saveAsBinaryFiles(
    this: RDD<Pair<string, FileContent>>,
    path: string,
    options?: SaveOptions,
  ): Promise<void> {
    return save(this.#dataset, path, binarySink(), options)
  }

  /**
   * Actions that resolve to a job handle, and then need no client: `await rdd.detached().saveAsTextFile('/out')`. They
   * survive failovers and restarts of the whole mesh, and never recompute a finished partition.
   */
  detached(options: DetachOptions = {}): DetachedActions<T> {
    return new DetachedActions(this.#dataset, options)
  }

  // Persistence and naming. As in PySpark, these mutate this RDD, but never its elements.

  /** The same as `persist()`: from the next action on, peers cache the partitions that they compute in memory. */
  cache(): this {
    return this.persist()
  }

  /**
   * Caches computed partitions from the next action on, until `unpersist` or the end of this program. Partitions that
   * do not fit into memory are recomputed on demand (MEMORY_ONLY) or go to disk.
   * @param level @default MEMORY_ONLY, as in PySpark
   * @throws PLAN_INVALID if it already has another level: unpersist it first.
   */
  persist(level: StorageLevel | StorageLevelName = StorageLevel.MEMORY_ONLY): this {
    persistence.persist(this.#dataset, level)
    return this.#listed()
  }

  /** Drops its cached partitions on all peers. This destroys a local checkpoint. */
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

  getStorageLevel(): StorageLevel {
    return this.#dataset.lineage.marks.level ?? StorageLevel.NONE
  }

  /** Whether it is marked for caching. `toDebugString` shows how much is actually cached. */
  get isCached(): boolean {
    return this.#dataset.lineage.marks.level !== undefined
  }

  /**
   * Saves the elements to a mesh directory now, and truncates the lineage: this RDD and those already derived from it
   * read the directory from then on, even after peers die. The partitioner is preserved.
   * @throws ALREADY_EXISTS, or the job's error; nothing has changed then.
   * @param path The directory is yours to remove. @default a new one in `/.checkpoints`, which goes to the trash when
   * this program ends
   */
  async checkpoint(path?: string, options?: ActionOptions): Promise<this> {
    await persistence.checkpoint(this.#dataset, path, options)
    return this
  }

  /**
   * Computes and caches all partitions now, and truncates the lineage. It is as fast as `persist`, but a partition that
   * is lost with its peer cannot be recomputed (CHECKPOINT_LOST). The level is MEMORY_AND_DISK, or the current one plus
   * disk. Persist with two replicas first to survive the loss of a peer.
   * @throws the job's error; nothing has changed then.
   */
  async localCheckpoint(options?: ActionOptions): Promise<this> {
    await persistence.localCheckpoint(this.#dataset, options)
    return this.#listed()
  }

  /** Also true after a local checkpoint. */
  isCheckpointed(): boolean {
    return this.#dataset.lineage.marks.checkpoint !== undefined
  }

  isLocallyCheckpointed(): boolean {
    return this.isCheckpointed() && this.getCheckpointFile() === undefined
  }

  /** Undefined without a checkpoint, and for a local one. */
  getCheckpointFile(): string | undefined {
    return this.#dataset.lineage.marks.checkpoint?.path
  }

  setName(name: string): this {
    this.#dataset.lineage.marks.name = name
    return this
  }

  name(): string | undefined {
    return this.#dataset.lineage.marks.name
  }

  // Inspection. These resolve files, but run no job.

  /** The context that created it, such as `mesh`. */
  get context(): ReturnType<DatasetEnvironment['context']> {
    return this.#dataset.environment.context()
  }

  /** Unique within this process. */
  id(): number {
    return this.#id
  }

  async getNumPartitions(options?: AbortOptions): Promise<number> {
    return inspection.getNumPartitions(this.#dataset, options)
  }

  /** The partitioner, if known. Two RDDs with equal partitioners join without a shuffle. */
  async partitioner(options?: AbortOptions): Promise<inspection.Partitioner | undefined> {
    return inspection.partitioner(this.#dataset, options)
  }

  /** The malformed records and corrupt files that its sources leave out. Reads only the partitions that no action has read. */
  async badRecords(options?: ActionOptions): Promise<BadRecords> {
    return badRecords(this.#dataset, options)
  }

  /** Stages, operators with the lines that called them, partitions, and why each shuffle is or is not needed. */
  async explain(options?: AbortOptions): Promise<string> {
    return inspection.explain(this.#dataset, options)
  }

  /** The lineage, indented by shuffle, as Spark prints it. */
  async toDebugString(options?: AbortOptions): Promise<string> {
    return inspection.toDebugString(this.#dataset, options)
  }

  /** `RDD "people" reduceByKey at job.ts:12`: what a REPL shows. */
  toString(): string {
    return persistence.describe(this.#dataset.lineage)
  }

  [inspect.custom](): string {
    return this.toString()
  }
}

useCallerStacks(RDD.prototype)
checkOptionsOf(RDD.prototype, RDD_OPTIONS, rdd => insideOf(rdd).environment.onWarning)
