import type { AbortOptions } from '../../base/time/deadline.ts'
import type { ColumnTypes } from '../../rows/types/declared-types.ts'
import { watchEncoded } from '../../rows/index.ts'
import type { BadRecordOptions, CorruptFileOptions } from '../io/formats/bad-record-options.ts'
import type { CsvOptions } from '../io/formats/csv/csv-options.ts'
import type { JsonOptions } from '../io/formats/json-line.ts'
import { checkArgumentCounts } from '../argument-counts.ts'
import { checkOptions, checkOptionsOf } from '../known-options.ts'
import { emitWarning, unlessMuted } from './muted-warnings.ts'
import { checkChoice, partitionCount } from '../lineage/arguments.ts'
import type { Lineage } from '../lineage/lineage.ts'
import * as sources from '../lineage/sources.ts'
import type { TextFileOptions } from '../lineage/sources.ts'
import { ClassRegistry } from '../plan/class-registry.ts'
import type { Detacher } from '../plan/detached-job.ts'
import type { FileResolver, JobRunner } from '../plan/ports/job-runner.ts'
import { checkedRuntimeEnv, type RuntimeEnvOptions } from '../plan/runtime-env.ts'
import { RemoteFiles } from '../io/remote/remote-files.ts'
import type { Accumulator, AccumulatorParam } from '../shared/accumulator.ts'
import type { Broadcast } from '../shared/broadcast.ts'
import { isParam, invalidAccumulator, SharedVariables } from '../shared/shared-variables.ts'
import type { Elements, Pair, Row, Rows } from './dataset.ts'
import { runJob } from './actions/element-actions.ts'
import type { ActionOptions } from './run.ts'
import type { DatasetEnvironment } from './environment.ts'
import { JobGroups } from './job-groups.ts'
import { ACCUMULATOR_PARAM, CONTEXT_OPTIONS } from './option-names.ts'
import { insideOf, RDD, unionOf } from './rdd.ts'
import type { FrameTypes, TableSink } from './saving/table-sink.ts'

/** RDDs know their context, which makes them: declared here, so that neither needs to import the other. */
declare module './environment.ts' {
  interface DatasetEnvironment extends ContextExtension {
    /** The persisted RDDs, by id. */
    persisted: Map<number, RDD<unknown>>
  }
}

/** The type of `rdd.context`. A subclass of `DatasetContext` adds its members by declaration merging. */
export interface ExtendedContext extends DatasetContext {}

/** What a subclass registers with its context. */
export interface ContextExtension {
  /** Returns the instance of the subclass. */
  context: () => ExtendedContext
  tableSink: TableSink
  toFrame<Row extends object, Types extends ColumnTypes>(
    rdd: RDD<Row>,
    options?: FrameTypes<Row, Types>['options'],
  ): FrameTypes<Row, Types>['frame']
}

/** Options of `jsonLines`. */
interface JsonLinesOptions extends TextFileOptions, JsonOptions, BadRecordOptions {}

/** Options of `wholeTextFiles`. */
interface WholeTextOptions extends CorruptFileOptions {
  /** The approximate number of partitions, if there are enough files. @default defaultPartitions */
  minPartitions?: number
}

/** Options of a context. */
export interface DatasetOptions {
  runner: JobRunner
  files: FileResolver
  /** Submits detached jobs, which are rejected without it. `connect()` provides one. @internal */
  detacher?: Detacher
  /**
   * The default number of partitions of `parallelize` and `range`. It does not depend on the size of the mesh.
   * @default 8
   */
  defaultPartitions?: number
  /** The default of {@link ActionOptions.speculation}. @default true */
  speculation?: boolean
  /** The default of {@link ActionOptions.optimize}. @default true */
  optimize?: boolean
  /**
   * The default of the option `integers` of all queries, readers and udfs. With `'number'`, 64-bit integers are numbers, and
   * a value beyond 2^53 fails the job. `'bigint'` also allows functions to divide two columns of bigints.
   * @default bigints
   */
  integers?: 'bigint' | 'number'
  /**
   * The size limit of a serialized closure. A larger one fails with CLOSURE_REFUSED; broadcast large values instead.
   * @default 1 MiB
   */
  maxClosureBytes?: number
  /** The global object in which the free variables of functions are looked up, such as the context of a REPL. */
  globals?: object
  /** Environment variables, additional packages and files for tasks. */
  runtimeEnv?: RuntimeEnvOptions
  /**
   * Receives warnings, such as those about captured functions and malformed input.
   * @default process.emitWarning
   */
  onWarning?: (text: string) => void
}

/** The default `minPartitions` of text files, unless `defaultPartitions` is lower, as in PySpark. */
const TEXT_PARTITIONS_MIN = 2

/** The internals of a context, for the subclass that extends it. */
export let environmentOf: (context: DatasetContext) => DatasetEnvironment

/**
 * Creates RDDs and shared variables, like Spark's SparkContext. The results of `connect()` and `createLocal()` have all
 * of its methods.
 *
 * Methods that read files are lazy: the first action looks the files up, and later actions read the same versions. They
 * accept the same paths as {@link DatasetContext.textFile}.
 */
export class DatasetContext {
  readonly #environment: DatasetEnvironment
  readonly #variables: SharedVariables
  /** The option `defaultPartitions`, if the program has set it. */
  readonly #namedPartitions: number | undefined

  static {
    checkOptionsOf(DatasetContext.prototype, CONTEXT_OPTIONS)
    checkArgumentCounts(DatasetContext.prototype, {
      1: ['union'],
      2: ['binaryFiles', 'parallelize'],
      4: ['range'],
    })
    environmentOf = context => context.#environment
  }

  protected constructor(options: DatasetOptions, extension: ContextExtension) {
    const {
      runner,
      files,
      detacher,
      defaultPartitions = 8,
      speculation = true,
      optimize = true,
      integers,
      maxClosureBytes,
      globals,
    } = options
    checkChoice('connect', 'integers', integers, ['bigint', 'number'])
    this.#namedPartitions = options.defaultPartitions
    const onWarning = unlessMuted(options.onWarning ?? emitWarning)
    const runtimeEnv = checkedRuntimeEnv(options.runtimeEnv)
    this.#variables = new SharedVariables({
      envVars: runtimeEnv.envVars,
      onWarning,
      globals,
      drop: (ref, generation, isDestroyed) => runner.dropBroadcast?.(ref, generation, isDestroyed),
    })
    runner.share?.(this.#variables)
    const classes = new ClassRegistry()
    const remoteFiles = new RemoteFiles(files)
    this.#environment = {
      ...extension,
      runner: new JobGroups(runner, this.#variables, { speculation, optimize }, remoteFiles),
      files: remoteFiles,
      detacher,
      persisted: new Map(),
      checkpoints: new Set(),
      defaultPartitions: partitionCount('defaultPartitions', defaultPartitions),
      integers,
      classes,
      capture: {
        classes: classes.ids,
        runtimeEnv,
        ...(maxClosureBytes !== undefined && { maxBytes: maxClosureBytes }),
        ...(globals !== undefined && { globals }),
      },
      onWarning,
    }
  }

  /**
   * Creates an RDD from local data, which is copied at the call.
   * @param numSlices The number of partitions, `defaultPartitions` by default. Of n elements in s partitions, partition
   * i starts at index ⌊i·n/s⌋.
   * @throws VALUE_REFUSED for a value that cannot be serialized, such as a function
   * @example
   * await mesh.parallelize([1, 2, 3, 4, 5], 2).glom().collect() // → [ [ 1, 2 ], [ 3, 4, 5 ] ]
   */
  parallelize<T extends Row>(data: Iterable<T>, numSlices?: number): RDD<T> {
    const { classes, capture, defaultPartitions } = this.#environment
    const rows = Array.isArray(data) ? data : [...data]
    const {
      result: lineage,
      ids,
      lost,
    } = classes.encodeWithFound(capture, () => sources.parallelize(rows, numSlices ?? defaultPartitions))
    lineage.marks.classes = ids
    lineage.marks.lostClasses = lost
    this.#variables.warnOfUndeclared(lost.map(({ name }) => name))
    return this.#made(lineage, numSlices)
  }

  /**
   * Creates an RDD from a stream or any other iterable, which it reads to the end now, exactly once. The data may
   * exceed memory: it is written with backpressure to temporary mesh files that last as long as the connection. The
   * partitions are in order and of about equal length.
   * @param options Its `signal` aborts reading and closes the source.
   * @throws the error of the source; VALUE_REFUSED for a value that cannot be serialized
   * @example
   * const { Readable } = await import('node:stream')
   * const letters = await mesh.fromAsync(Readable.from(['a', 'b', 'c']))
   * await letters.collect() // → [ 'a', 'b', 'c' ]
   */
  async fromAsync<T extends Row>(
    source: AsyncIterable<T> | Iterable<T>,
    numSlices?: number,
    options: AbortOptions = {},
  ): Promise<RDD<T>> {
    const { files, defaultPartitions } = this.#environment
    using watch = watchEncoded()
    const lineage = await sources.fromAsync(source, numSlices ?? defaultPartitions, files, options)
    lineage.marks.classes = watch.ids
    return this.#made(lineage, numSlices)
  }

  /**
   * Creates an RDD without elements or partitions.
   * @example
   * await mesh.emptyRDD().count() // → 0
   */
  emptyRDD<T = never>(): RDD<T> {
    return this.#made(sources.emptyRDD())
  }

  /**
   * Creates an RDD of the integers from `start` up to, but not including, `end`. `range(end)` starts at 0, and a
   * negative `step` counts down.
   * @param numSlices The number of partitions, `defaultPartitions` by default.
   * @example
   * await mesh.range(3).collect() // → [ 0, 1, 2 ]
   * await mesh.range(10, 0, -4).collect() // → [ 10, 6, 2 ]
   */
  range(start: number, end?: number, step = 1, numSlices?: number): RDD<number> {
    const [from, to] = end === undefined ? [0, start] : [start, end]
    return this.#made(
      sources.range(from, to, step, numSlices ?? this.#environment.defaultPartitions),
      numSlices,
    )
  }

  /**
   * Reads the lines of text files, in order and without line endings. gzip and zstd are detected from the content. A
   * compressed or UTF-16 file is one partition.
   * @param path A file; a directory, for all files below it except names that begin with `_` or `.`; a glob (`*`, `**`,
   * `?`, `[…]`, `{a,b}`); or a comma-separated list or an array of these. A path may also be an `s3://` or `https://`
   * URL. A `file:` path is on this machine, and is uploaded for as long as the connection lasts.
   * @param options A number stands for `minPartitions`.
   * @example
   * await mesh.fs.put('/in/poem.txt', Buffer.from('one fish\ntwo fish\n'), { parents: true })
   * await mesh.textFile('/in/poem.txt').collect() // → [ 'one fish', 'two fish' ]
   */
  textFile(path: string | readonly string[], options?: number | TextFileOptions): RDD<string> {
    const given = textOptions(options)
    return this.#made(sources.textFile(path, given, this.#textPartitions), given.minPartitions)
  }

  /**
   * Reads each file as one pair `[path, text]`. Small files share a partition.
   * @param path As for {@link DatasetContext.textFile}.
   * @param options A number stands for `minPartitions`.
   * @example
   * await mesh.fs.put('/in/notes/a.txt', Buffer.from('hello'), { parents: true })
   * await mesh.wholeTextFiles('/in/notes').collect() // → [ [ '/in/notes/a.txt', 'hello' ] ]
   */
  wholeTextFiles(
    path: string | readonly string[],
    options?: number | WholeTextOptions,
  ): RDD<Pair<string, string>> {
    const given = textOptions(options ?? {})
    const partitions = given.minPartitions ?? this.#environment.defaultPartitions
    return this.#made(sources.wholeFiles('wholeTextFiles', path, partitions, given), given.minPartitions)
  }

  /**
   * Reads each file as one pair `[path, bytes]`, without decompressing it. Small files share a partition.
   * @param path As for {@link DatasetContext.textFile}.
   * @param minPartitions The approximate number of partitions if there are enough files; `defaultPartitions` by
   * default.
   * @example
   * await mesh.fs.put('/in/blobs/a.bin', Uint8Array.of(1, 2, 3), { parents: true })
   * await mesh.binaryFiles('/in/blobs').mapValues(bytes => bytes.length).collect() // → [ [ '/in/blobs/a.bin', 3 ] ]
   */
  binaryFiles(path: string | readonly string[], minPartitions?: number): RDD<Pair<string, Uint8Array>> {
    const partitions = minPartitions ?? this.#environment.defaultPartitions
    return this.#made(sources.wholeFiles('binaryFiles', path, partitions), minPartitions)
  }

  /**
   * Reads files as records of `recordLength` bytes each. A file that ends with an incomplete record fails the job with
   * BAD_CONTENT.
   * @param path As for {@link DatasetContext.textFile}.
   * @example
   * await mesh.fs.put('/in/records.bin', Uint8Array.of(1, 2, 3, 4), { parents: true })
   * await mesh.binaryRecords('/in/records.bin', 2).map(bytes => [...bytes]).collect() // → [ [ 1, 2 ], [ 3, 4 ] ]
   */
  binaryRecords(
    path: string | readonly string[],
    recordLength: number,
    options?: CorruptFileOptions,
  ): RDD<Uint8Array> {
    return this.#made(sources.binaryRecords(path, recordLength, options))
  }

  /**
   * Reads what {@link RDD.saveAsObjectFile} has written, with one partition for each file. `T` is not checked.
   * @param path As for {@link DatasetContext.textFile}.
   * @example
   * await mesh.parallelize([new Map([['a', 1]])]).saveAsObjectFile('/in/maps')
   * await mesh.objectFile<Map<string, number>>('/in/maps').first() // → Map(1) { 'a' => 1 }
   */
  objectFile<T = unknown>(path: string | readonly string[], options?: CorruptFileOptions): RDD<T> {
    const lineage = sources.objectFile(path, options)
    lineage.marks.classes = this.#environment.classes.saved
    return this.#made(lineage)
  }

  /**
   * Reads CSV files (RFC 4180) as objects whose properties are named by `columns`. A malformed record fails the job
   * with BAD_CONTENT, which gives its file and line.
   * @param path As for {@link DatasetContext.textFile}.
   * @example
   * await mesh.fs.put('/in/routes.csv', Buffer.from('LIS,OSL\n'), { parents: true })
   * await mesh.csv('/in/routes.csv', { columns: ['from', 'to'] }).collect() // → [ { from: 'LIS', to: 'OSL' } ]
   */
  csv<const Name>(
    path: string | readonly string[],
    options: CsvOptions & { columns: readonly Name[] },
  ): RDD<Record<NoInfer<Name> & string, string> & Record<string, string>>
  /**
   * Reads CSV files (RFC 4180) as objects whose properties are named by the header or by `columns`. Values are strings
   * unless you pass `types`; then state their types as `Row`, which is not checked. A malformed record fails the job
   * with BAD_CONTENT, which gives its file and line.
   * @param path As for {@link DatasetContext.textFile}.
   * @example
   * await mesh.fs.put('/in/prices.csv', Buffer.from('item,price\nfig,2.5\n'), { parents: true })
   * const prices = mesh.csv<{ item: string; price: number }>('/in/prices.csv', { header: true, types: true })
   * await prices.collect() // → [ { item: 'fig', price: 2.5 } ]
   */
  csv<Row = Record<string, string>>(
    path: string | readonly string[],
    options: CsvOptions & ({ header: true } | { columns: readonly string[] }),
  ): RDD<NoInfer<Row>>
  /**
   * Reads CSV files (RFC 4180) as arrays of strings. Pass `header: true` or `columns` to get objects. A malformed
   * record fails the job with BAD_CONTENT, which gives its file and line.
   * @param path As for {@link DatasetContext.textFile}.
   * @example
   * await mesh.fs.put('/in/plain.csv', Buffer.from('a,"b,c"\n'), { parents: true })
   * await mesh.csv('/in/plain.csv').collect() // → [ [ 'a', 'b,c' ] ]
   */
  csv<Row = string[]>(path: string | readonly string[], options?: CsvOptions): RDD<NoInfer<Row>>
  csv(path: string | readonly string[], options: CsvOptions = {}): RDD<string[] | Record<string, string>> {
    return this.#made(sources.csv(path, options, this.#environment.files))
  }

  /**
   * Reads the JSON value on each line, and skips empty lines. Integers beyond 2^53 become bigints, and `NaN` and
   * `Infinity` are accepted. `T` is not checked. An invalid line fails the job with BAD_CONTENT, which gives its file
   * and line.
   * @param path As for {@link DatasetContext.textFile}.
   * @param options A number stands for `minPartitions`.
   * @example
   * await mesh.fs.put('/in/users.jsonl', Buffer.from('{"id":1}\n{"id":2}\n'), { parents: true })
   * await mesh.jsonLines<{ id: number }>('/in/users.jsonl').collect() // → [ { id: 1 }, { id: 2 } ]
   */
  jsonLines<T = unknown>(path: string | readonly string[], options?: number | JsonLinesOptions): RDD<T> {
    const given = textOptions(options)
    return this.#made(sources.jsonLines(path, given, this.#textPartitions), given.minPartitions)
  }

  /**
   * Creates a read-only value that each peer receives once, instead of with every closure. It is serialized now, and
   * sent when a job first uses it.
   * @param value Anything that a closure can capture, up to 1 GiB, but no other broadcast variable or accumulator.
   * @throws VALUE_REFUSED or CLOSURE_REFUSED if it cannot be serialized
   * @example
   * const prices = mesh.broadcast(new Map([['fig', 3], ['pear', 4]]))
   * await mesh.parallelize(['pear', 'fig']).map(item => prices.value.get(item)).collect() // → [ 4, 3 ]
   */
  broadcast<T>(value: T): Broadcast<T> {
    const { classes, capture } = this.#environment
    return this.#variables.makeBroadcast(value, encode =>
      classes.withFound(capture, encode, ({ traces }) => traces),
    )
  }

  /**
   * Creates a sum of numbers that tasks add to, and that this program reads once the action has resolved.
   * @example
   * const blanks = mesh.accumulator(0)
   * await mesh.parallelize(['a', '', '']).forEach(line => blanks.add(line === '' ? 1 : 0))
   * blanks.value // → 2
   */
  accumulator(initial: number): Accumulator<number>
  /**
   * Creates a sum of bigints that tasks add to, and that this program reads once the action has resolved.
   * @example
   * const total = mesh.accumulator(0n)
   * await mesh.parallelize([1n, 2n]).forEach(n => total.add(n))
   * total.value // → 3n
   */
  accumulator(initial: bigint): Accumulator<bigint>
  /**
   * Creates an array that tasks append to, and that this program reads once the action has resolved.
   * @example
   * const invalid = mesh.accumulator<string>([])
   * await mesh.parallelize(['1', 'x']).forEach(text => /^\d+$/.test(text) || invalid.add(text))
   * invalid.value // → [ 'x' ]
   */
  accumulator<T>(initial: readonly T[]): Accumulator<T[], T>
  /**
   * Creates an accumulator with your own functions, whose total this program reads once the action has resolved.
   * @example
   * const largest = mesh.accumulator<number>({ zero: 0, add: (a, n) => Math.max(a, n), merge: (a, b) => Math.max(a, b) })
   * await mesh.parallelize([3, 9, 4]).forEach(n => largest.add(n))
   * largest.value // → 9
   */
  accumulator<V, T = V>(param: AccumulatorParam<V, T>): Accumulator<V, T>
  accumulator(given: unknown): unknown {
    if (typeof given === 'number' || typeof given === 'bigint') return this.#variables.makeSum(given)
    if (Array.isArray(given)) return this.#variables.makeList(given)
    if (!isParam(given)) throw invalidAccumulator(given)
    checkOptions('accumulator', given, ACCUMULATOR_PARAM)
    return this.#variables.makeCustom(given)
  }

  /**
   * Concatenates any number of RDDs, as {@link RDD.union} does. Lazy; does not shuffle.
   * @example
   * await mesh.union([mesh.range(2), mesh.range(3)]).collect() // → [ 0, 1, 0, 1, 2 ]
   */
  union<T>(datasets: readonly RDD<T>[]): RDD<T> {
    const [first, ...others] = datasets
    return first === undefined ? this.emptyRDD<T>() : unionOf<T>(first, others)
  }

  /**
   * Calls a function, which may be async, with an iterator over each of the given partitions, and concatenates the
   * iterables that it returns, in that order. Other partitions are not computed. Action; does not shuffle.
   * @param partitions Indexes from 0; all partitions by default.
   * @example
   * const numbers = mesh.parallelize([1, 2, 3, 4, 5, 6], 3)
   * await mesh.runJob(numbers, part => [part.toArray()], [2, 0]) // → [ [ 5, 6 ], [ 1, 2 ] ]
   */
  async runJob<T, U extends Row>(
    rdd: RDD<T>,
    partitionFunc: (elements: Elements<T>) => Rows<U>,
    partitions?: readonly number[],
    options?: ActionOptions,
  ): Promise<U[]> {
    return runJob(insideOf(rdd), partitionFunc, partitions, options)
  }

  /** Returns the RDDs of this context that are marked for caching, by their {@link RDD.id}. */
  getPersistentRDDs(): Map<number, RDD<unknown>> {
    return new Map(this.#environment.persisted)
  }

  /** The directories in `/.checkpoints` to remove when this context ends. */
  protected ownCheckpoints(): string[] {
    return [...this.#environment.checkpoints]
  }

  /**
   * Registers classes, so that their instances keep their class when rows are shuffled, spilled, cached or collected.
   * Most classes need no call: Shoal registers those that use no package and change no shared state. Instances of other
   * classes become plain objects, with a warning. An instance is rebuilt from its own enumerable fields, without
   * calling the constructor. All functions of a job share the class, so `instanceof` works everywhere. Register a class
   * before those whose methods use it.
   * @throws CLOSURE_REFUSED for a class with #private fields, or #private methods that are called after its constructor, a
   * subclass of a built-in such as Map, Array or Error, or a class that cannot be serialized
   * @example
   * class Point { x = 0 }
   * mesh.registerClass(Point)
   * await mesh.range(1).map(() => new Point()).collect() // → [ Point { x: 0 } ]
   */
  registerClass(...classes: (abstract new (...args: never[]) => object)[]): void {
    for (const type of classes) this.#environment.classes.add(type, this.#environment.capture)
  }

  /**
   * Puts all later actions of this context into a group, which {@link DatasetContext.cancelJobGroup} can cancel.
   * Without arguments, it clears the group.
   * @param description Precedes the names of these jobs in job lists.
   */
  setJobGroup(groupId?: string, description?: string): void {
    this.#environment.runner.set(groupId, description)
  }

  /**
   * Tags all later actions of this context. To tag a single action, use {@link ActionOptions.tags}.
   * @example
   * mesh.addJobTag('nightly')
   * mesh.getJobTags() // → Set(1) { 'nightly' }
   * mesh.removeJobTag('nightly')
   */
  addJobTag(tag: string): void {
    this.#environment.runner.tags.add(tag)
  }

  /** Stops adding this tag to later actions. Running jobs keep it. */
  removeJobTag(tag: string): void {
    this.#environment.runner.tags.delete(tag)
  }

  /** Returns a copy of the tags that later actions get. */
  getJobTags(): Set<string> {
    return new Set(this.#environment.runner.tags)
  }

  /** Stops adding any tags to later actions. Running jobs keep theirs. */
  clearJobTags(): void {
    this.#environment.runner.tags.clear()
  }

  /**
   * Cancels this context's running jobs in the group, and returns their number. Their actions reject with CANCELLED.
   */
  cancelJobGroup(groupId: string): number {
    return this.#environment.runner.cancel(`group ${groupId}`, ({ group }) => group === groupId)
  }

  /**
   * Cancels this context's running jobs with the tag, and returns their number. Their actions reject with CANCELLED.
   * @example
   * const rows = mesh.range(100_000).toLocalIterator({ tags: ['preview'] })
   * await rows.next()
   * mesh.cancelJobsWithTag('preview') // → 1
   */
  cancelJobsWithTag(tag: string): number {
    return this.#environment.runner.cancel(`tag ${tag}`, ({ tags }) => tags.includes(tag))
  }

  /**
   * Cancels all running jobs of this context, and returns their number. Their actions reject with CANCELLED. Detached
   * jobs and those of other contexts continue.
   */
  cancelAllJobs(): number {
    return this.#environment.runner.cancel('this context')
  }

  get #textPartitions(): number {
    return Math.min(this.#environment.defaultPartitions, TEXT_PARTITIONS_MIN)
  }

  /** @param partitions The number that the program has given for this source. */
  #made<T>(lineage: Lineage, partitions = this.#namedPartitions): RDD<T> {
    lineage.marks.namedPartitions = partitions
    return new RDD(this.#environment, lineage)
  }
}

function textOptions(options: number | TextFileOptions = {}): TextFileOptions {
  return typeof options === 'number' ? { minPartitions: options } : options
}
