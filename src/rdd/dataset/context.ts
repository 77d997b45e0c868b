import type { AbortOptions } from '../../base/time/deadline.ts'
import { callSite } from '../call-site.ts'
import { takeUndeclared } from '../../rows/index.ts'
import type { BadRecordOptions, CorruptFileOptions } from '../io/formats/bad-record-options.ts'
import type { CsvOptions } from '../io/formats/csv/csv-options.ts'
import type { JsonOptions } from '../io/formats/json-line.ts'
import { checkOptions, checkOptionsOf, emitWarning } from '../known-options.ts'
import { partitionCount } from '../lineage/arguments.ts'
import type { Lineage } from '../lineage/lineage.ts'
import * as sources from '../lineage/sources.ts'
import type { TextFileOptions } from '../lineage/sources.ts'
import { ClassRegistry } from '../plan/class-registry.ts'
import type { Detacher } from '../plan/detached-job.ts'
import type { FileResolver, JobRunner } from '../plan/job-runner.ts'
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
import { insideOf, RDD } from './rdd.ts'
import type { TableSink } from './table-sink.ts'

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
}

interface JsonLinesOptions extends TextFileOptions, JsonOptions, BadRecordOptions {}

export interface DatasetOptions {
  runner: JobRunner
  files: FileResolver
  /** Accepts detached jobs. @default none: they are refused */
  detacher?: Detacher
  /** The default partition count of parallelize and range. It does not depend on the size of the mesh. @default 8 */
  defaultPartitions?: number
  /** The default of the actions' option `speculation`. @default true */
  speculation?: boolean
  /** Bytes of one captured closure before it is refused. @default 1 MiB */
  maxClosureBytes?: number
  /** Global object to look up free names of functions in: a REPL's context. */
  globals?: object
  /** Environment variables, further packages and files for tasks. */
  runtimeEnv?: RuntimeEnvOptions
  /** Receives warnings about captured functions, unknown options and undecodable text. @default process.emitWarning */
  onWarning?: (text: string) => void
}

/** The default `minPartitions` of text files, unless `defaultPartitions` is lower, as in PySpark. */
const TEXT_PARTITIONS_MIN = 2

/** The internals of a context, for the subclass that extends it. */
export let environmentOf: (context: DatasetContext) => DatasetEnvironment

/** Creates RDDs, like Spark's SparkContext. Programs get its subclass `SqlContext`, which adds queries and tables. */
export class DatasetContext {
  readonly #environment: DatasetEnvironment
  readonly #variables: SharedVariables

  static {
    checkOptionsOf(DatasetContext.prototype, CONTEXT_OPTIONS, context => context.#environment.onWarning)
    environmentOf = context => context.#environment
  }

  protected constructor(options: DatasetOptions, extension: ContextExtension) {
    const {
      runner,
      files,
      detacher,
      defaultPartitions = 8,
      speculation = true,
      maxClosureBytes,
      globals,
      onWarning = emitWarning,
    } = options
    this.#variables = new SharedVariables({
      onWarning,
      globals,
      drop: (ref, generation, isDestroyed) => runner.dropBroadcast?.(ref, generation, isDestroyed),
    })
    runner.share?.(this.#variables)
    const classes = new ClassRegistry()
    const remoteFiles = new RemoteFiles(files)
    this.#environment = {
      ...extension,
      runner: new JobGroups(runner, this.#variables, speculation, remoteFiles),
      files: remoteFiles,
      detacher,
      persisted: new Map(),
      checkpoints: new Set(),
      defaultPartitions: partitionCount('defaultPartitions', defaultPartitions),
      classes,
      capture: {
        classes: classes.ids,
        runtimeEnv: checkedRuntimeEnv(options.runtimeEnv),
        ...(maxClosureBytes !== undefined && { maxBytes: maxClosureBytes }),
        ...(globals !== undefined && { globals }),
      },
      onWarning,
    }
  }

  /**
   * A copy of local data in `numSlices` partitions; slice i is floor(i·n/s) … floor((i+1)·n/s).
   * @throws VALUE_REFUSED for values that cannot be serialized, such as functions.
   */
  parallelize<T extends Row>(data: Iterable<T>, numSlices?: number): RDD<T> {
    takeUndeclared()
    const lineage = sources.parallelize(data, numSlices ?? this.#environment.defaultPartitions)
    this.#variables.warnOfUndeclared(takeUndeclared())
    return this.#made(lineage)
  }

  /**
   * Reads a stream or any other iterable to its end, now and only once. It may exceed memory, since it is spooled with
   * backpressure into files of the mesh that last for this session. Partitions are in order, with about equal element
   * counts.
   * @throws the source's error; the signal's reason, after which the source is closed; VALUE_REFUSED for unserializable
   * values
   */
  async fromAsync<T extends Row>(
    source: AsyncIterable<T> | Iterable<T>,
    numSlices?: number,
    options: AbortOptions = {},
  ): Promise<RDD<T>> {
    const { files, defaultPartitions } = this.#environment
    return this.#made(await sources.fromAsync(source, numSlices ?? defaultPartitions, files, options))
  }

  emptyRDD<T = never>(): RDD<T> {
    return this.#made(sources.emptyRDD())
  }

  /** Whole numbers from `start` up or down to, not including, `end`; `range(end)` counts from 0. */
  range(start: number, end?: number, step = 1, numSlices?: number): RDD<number> {
    const [from, to] = end === undefined ? [0, start] : [start, end]
    return this.#made(sources.range(from, to, step, numSlices ?? this.#environment.defaultPartitions))
  }

  /**
   * The lines of mesh files, in order, without line endings. A path may be a directory (its files, except `_…` and
   * `.…`), a glob (`*`, `?`, `[…]`, `{…}`), a comma-separated list, or an array. A `file:` path
   * (`file:///var/log/*.log`, `file:a.txt`) is local, and is uploaded for this session. Compressed and UTF-16 files are
   * one partition each. The first action resolves the files, and later ones read the same version. @param options A
   * number: `minPartitions`.
   */
  textFile(path: string | readonly string[], options?: number | TextFileOptions): RDD<string> {
    return this.#made(sources.textFile(path, textOptions(options), this.#textPartitions))
  }

  /**
   * Pairs [path, text] of whole files. Small files share a partition.
   * @param options A number: `minPartitions`, if there are enough files. @default defaultPartitions
   */
  wholeTextFiles(
    path: string | readonly string[],
    options?: number | (CorruptFileOptions & { minPartitions?: number }),
  ): RDD<Pair<string, string>> {
    const given = textOptions(options ?? {})
    const partitions = given.minPartitions ?? this.#environment.defaultPartitions
    return this.#made(sources.wholeFiles('wholeTextFiles', path, partitions, given))
  }

  /** Pairs [path, bytes], as they are stored. */
  binaryFiles(path: string | readonly string[], minPartitions?: number): RDD<Pair<string, Uint8Array>> {
    const partitions = minPartitions ?? this.#environment.defaultPartitions
    return this.#made(sources.wholeFiles('binaryFiles', path, partitions))
  }

  /** Records of `recordLength` bytes each. @throws BAD_CONTENT (as the job's error) when a file does not end with a whole one */
  binaryRecords(
    path: string | readonly string[],
    recordLength: number,
    options?: CorruptFileOptions,
  ): RDD<Uint8Array> {
    return this.#made(sources.binaryRecords(path, recordLength, options))
  }

  /** Reads the output of saveAsObjectFile, with one partition per file. */
  objectFile<T = unknown>(path: string | readonly string[], options?: CorruptFileOptions): RDD<T> {
    return this.#made(sources.objectFile(path, options))
  }

  /**
   * Records of CSV files (RFC 4180): objects if the columns have names (`header`, `columns`), else arrays of strings.
   * `Row` is not checked. The blocks of a file are read in parallel. @throws BAD_CONTENT, naming the file, for malformed CSV
   */
  csv<const Name>(
    path: string | readonly string[],
    options: CsvOptions & { columns: readonly Name[] },
  ): RDD<Record<NoInfer<Name> & string, string> & Record<string, string>>
  csv<Row = Record<string, string>>(
    path: string | readonly string[],
    options: CsvOptions & ({ header: true } | { columns: readonly string[] }),
  ): RDD<NoInfer<Row>>
  csv<Row = string[]>(path: string | readonly string[], options?: CsvOptions): RDD<NoInfer<Row>>
  csv(path: string | readonly string[], options: CsvOptions = {}): RDD<string[] | Record<string, string>> {
    return this.#made(sources.csv(path, options, this.#environment.files))
  }

  /** The values of JSON Lines files. Empty lines are skipped. */
  jsonLines<T = unknown>(path: string | readonly string[], options?: number | JsonLinesOptions): RDD<T> {
    return this.#made(sources.jsonLines(path, textOptions(options), this.#textPartitions))
  }

  /**
   * A read-only value that each peer fetches once, from other peers, instead of with every closure. Functions read it
   * as `b.value`. It may be anything that a function can capture, up to 1 GiB. It is serialized now, and sent on first
   * use.
   * @throws VALUE_REFUSED, CLOSURE_REFUSED for values that cannot be serialized
   */
  broadcast<T>(value: T): Broadcast<T> {
    return this.#variables.makeBroadcast(value, this.#environment.classes.ids)
  }

  /**
   * A total that tasks add to with `add(term)` and that is read here, as `value`, when the action has resolved: a sum of
   * numbers or bigints, a list of what was added, or what `{ zero, add, merge }` makes. Each task counts once.
   */
  accumulator(initial: number): Accumulator<number>
  accumulator(initial: bigint): Accumulator<bigint>
  accumulator<T>(initial: readonly T[]): Accumulator<T[], T>
  accumulator<V, T = V>(param: AccumulatorParam<V, T>): Accumulator<V, T>
  accumulator(given: unknown): unknown {
    if (typeof given === 'number' || typeof given === 'bigint') return this.#variables.makeSum(given)
    if (Array.isArray(given)) return this.#variables.makeList(given)
    if (!isParam(given)) throw invalidAccumulator(given)
    checkOptions('accumulator', callSite(), given, ACCUMULATOR_PARAM, this.#environment.onWarning)
    return this.#variables.makeCustom(given)
  }

  union<T>(datasets: readonly RDD<T>[]): RDD<T> {
    const [first, ...others] = datasets
    return first === undefined ? this.emptyRDD<T>() : first.union(...others)
  }

  /**
   * Applies a function, which may be async, to the given partitions, and returns the results in that order. Other
   * partitions are not computed.
   * @param partitions Indexes from 0. @default all
   */
  async runJob<T, U extends Row>(
    rdd: RDD<T>,
    partitionFunc: (elements: Elements<T>) => Rows<U>,
    partitions?: readonly number[],
    options?: ActionOptions,
  ): Promise<U[]> {
    return runJob(insideOf(rdd), partitionFunc, partitions, options)
  }

  /** The currently persisted RDDs, by id. */
  getPersistentRDDs(): Map<number, RDD<unknown>> {
    return new Map(this.#environment.persisted)
  }

  /** The directories in `/.checkpoints` to remove when this context ends. */
  protected ownCheckpoints(): string[] {
    return [...this.#environment.checkpoints]
  }

  /**
   * Registers classes, so that their instances keep their class when rows are shuffled, spilled, cached or collected.
   * Other instances become plain objects. All functions of a job share the class, so `instanceof` works everywhere. An
   * instance is rebuilt from its own enumerable fields, without running a constructor. Register a class before those
   * whose methods use it.
   * @throws CLOSURE_REFUSED for #private state, subclasses of Map, Array, Error…, and classes that cannot be captured
   */
  registerClass(...classes: (abstract new (...args: never[]) => object)[]): void {
    for (const type of classes) this.#environment.classes.add(type, this.#environment.capture)
  }

  /** Puts subsequent actions into this group. Without an id, clears the group. */
  setJobGroup(groupId?: string, description?: string): void {
    this.#environment.runner.set(groupId, description)
  }

  /** Adds a tag to subsequent actions. The option `tags` tags a single action. */
  addJobTag(tag: string): void {
    this.#environment.runner.tags.add(tag)
  }

  removeJobTag(tag: string): void {
    this.#environment.runner.tags.delete(tag)
  }

  getJobTags(): Set<string> {
    return new Set(this.#environment.runner.tags)
  }

  clearJobTags(): void {
    this.#environment.runner.tags.clear()
  }

  /**
   * Cancels this context's running jobs in the group, and returns their number. Their actions reject with CANCELLED.
   */
  cancelJobGroup(groupId: string): number {
    return this.#environment.runner.cancel(`group ${groupId}`, ({ group }) => group === groupId)
  }

  cancelJobsWithTag(tag: string): number {
    return this.#environment.runner.cancel(`tag ${tag}`, ({ tags }) => tags.includes(tag))
  }

  /** Cancels all running jobs of this context, but not those of other contexts. */
  cancelAllJobs(): number {
    return this.#environment.runner.cancel('this context')
  }

  get #textPartitions(): number {
    return Math.min(this.#environment.defaultPartitions, TEXT_PARTITIONS_MIN)
  }

  #made<T>(lineage: Lineage): RDD<T> {
    return new RDD(this.#environment, lineage)
  }
}

function textOptions(options: number | TextFileOptions = {}): TextFileOptions {
  return typeof options === 'number' ? { minPartitions: options } : options
}
