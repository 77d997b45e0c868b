import type { WireError } from '../../../base/errors.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { SkipOptions } from '../../../base/paths/hidden-files.ts'
import type { Revision } from '../../../base/revision.ts'
import type { OutputLayout, OutputMerge } from '../../../base/paths/output-layout.ts'
import type { AttemptOutcome } from '../attempt.ts'
import type { InputVersion } from '../input-version.ts'
import type { FileStore } from './file-store.ts'
import type { FoundFile } from '../inputs/file-layout.ts'
import type { DropBroadcast, SharedAtRequester } from '../../shared/shared-variables.ts'
import type { Plan, StoredFile, TextSplit } from '../plan.ts'
import type { QueryTrace, TracedStep } from '../traces/query-trace.ts'
import type { JobSubject } from '../schema/job-subject.ts'
import type { StepProfile } from '../schema/step-profile.ts'
import type { StatementStep, StatementTrace } from '../traces/statement-trace.ts'
import type { FilePiece } from '../task.ts'

/**
 * The ports through which the requester (the program that called an action) runs jobs and finds files. `src/node`
 * implements them for a mesh, and `rdd/local` in memory.
 */

/** What all jobs of an action share, helper jobs included. It is fixed when the action is called. */
export interface JobLabels {
  group?: string
  /** The group's description, which prefixes the names of its jobs. */
  description?: string
  tags: readonly string[]
  /** False: no task gets a speculative attempt. */
  speculation: boolean
  /** False turns the optimizer off. @default the option of the context */
  optimize?: boolean
  /** The action's option `name`. */
  name?: string
  /** Where the program called the action, as "job.ts:12". */
  callSite?: string
  /** For job lists: the path that the action saves to. */
  output?: string
  /** Set as soon as the action turns out to run a query. */
  query?: QueryTrace
  /** Set if it only shows a query's first rows or its plan. */
  isPreview?: boolean
}

export interface RunOptions extends AbortOptions {
  /** For job lists and progress. */
  name?: string
  /** Replaces `name` in the web UI. Programs read `name`, so it cannot change. */
  title?: string
  /** For job lists: where the program called the action. */
  callSite?: string
  /** For job lists: its paths and its batch. */
  subject?: JobSubject
  /** Groups and tags to cancel it by (job-groups.ts). @default those set when it runs */
  labels?: JobLabels
  /** Yields partitions in ascending order, for streaming. Otherwise they are yielded as they finish. */
  ordered: boolean
  /** The job only inspects an RDD for an operator, e.g. for sort bounds. Its results do not update accumulators. */
  isHelper?: boolean
  /** It continues a job whose results the program has, so it must fail if a shuffle is recomputed differently. */
  hasEarlierResults?: boolean
  /** The error for which the program has stopped reading the results, unless it has cancelled or has enough. */
  failure?: () => WireError | undefined
  /** The query that the job belongs to. */
  query?: QueryTrace
  /** The step of that query that it runs. @default the last */
  step?: TracedStep
  /** The statement that the job belongs to. */
  statement?: StatementTrace
  /** The step of that statement. @default its current one */
  statementStep?: StatementStep
  /** Gets the profile of the query's step after the last result. The job then also waits for the reports of its tasks. */
  onProfile?: ((profile: StepProfile) => void) | undefined
  /** Gets the task counts of each stage while the job runs on a mesh. */
  onProgress?: (stages: readonly { id: number; tasks: number; done: number; running: number }[]) => void
  /** Gets the pieces of a plan whose `resultFiles` are streamed. @returns false, after a wait, if it has no room */
  onFilePiece?: (piece: FilePiece) => Promise<boolean>
  /** By shuffle node: its map outputs may be dropped once these objects are garbage-collected. */
  shuffleOwners?: ReadonlyMap<number, readonly object[]>
}

/** The cache usage of one RDD. */
export interface CacheReport {
  fingerprint: string
  /** Partitions with at least one replica. */
  partitions: number
  /** Replicas of all partitions. */
  copies: number
  memoryBytes: number
  diskBytes: number
}

/** One partition's partial result: row-codec bytes, complete and verified. */
export interface PartialResult {
  partition: number
  bytes: Uint8Array
  /** In place of `bytes`, for a large result of an ordered job. It can be read until the next result is asked for. */
  spooled?: AsyncIterable<Uint8Array>
  /** What its task added to accumulators. */
  updates?: Uint8Array
  inputs?: InputVersion
}

export type { InputVersion }

/** Splits a received result into its rows and its accumulator updates. */
export function partialOf(
  partition: number,
  {
    bytes,
    updateBytes,
    inputs,
  }: { bytes: Uint8Array; updateBytes?: number | undefined; inputs?: InputVersion | undefined },
): PartialResult {
  const whole = { partition, bytes, ...(inputs && { inputs }) }
  if (updateBytes === undefined) return whole
  const end = bytes.byteLength - updateBytes
  return { ...whole, bytes: bytes.subarray(0, end), updates: bytes.subarray(end) }
}

export interface JobRunner {
  /** Called once, with the requester's shared variables. */
  share?(variables: SharedAtRequester): void
  /** Has peers drop their copies of a broadcast, up to this generation; best effort, does not wait. */
  dropBroadcast?: DropBroadcast
  /**
   * Runs the plan and yields each partition's result exactly once, with backpressure. Ending the iteration early
   * cancels the remaining tasks. Rejects with the job's error, or with the signal's reason.
   */
  run(plan: Plan, options: RunOptions): AsyncIterable<PartialResult>
  /** Whether it runs plans that omit lineage (omitted-lineage.ts). @default false */
  readonly acceptsOmittedLineage?: boolean
  /** Whether all peers can list a query that runs without a job. @default true */
  allowsAttempts?(options: AbortOptions): Promise<boolean>
  /** Lists a query that the requester has run itself; best effort, does not wait. */
  recordAttempt?(plan: Plan, options: RunOptions, outcome: AttemptOutcome): void
  /** Lists a row change that has committed without a job, as a small query; best effort, never rejects. */
  recordChange?(statement: StatementTrace, labels: JobLabels & { subject: JobSubject }): Promise<void>
  /** The number of workers of all live peers. */
  workerCount?(options: AbortOptions): Promise<number>
  /**
   * Reports that a query was cancelled, or that a query or statement has failed outside of its jobs; best effort, does
   * not wait.
   */
  endQuery?(query: QueryTrace | StatementTrace, reason: string, hasFailed: boolean): void
  /** Forgets cached partitions with these fingerprints, wherever they are; best effort, does not wait. */
  forget(fingerprints: readonly string[]): void
  /** The leader's view of the cache for these fingerprints. Omits those with no cached partition. */
  cacheReports?(fingerprints: readonly string[], options?: AbortOptions): Promise<CacheReport[]>
}

export interface CheckOptions extends AbortOptions {
  /** Files of this layout are to be added, so the directory may exist. */
  append?: OutputLayout
}

/** Where the tasks of a save store their files until the commit. Disposing of it removes what was not merged. */
export interface StagedOutput extends Disposable {
  /** The path of the plan's action. */
  readonly directory: string
  /** Makes the files of all partitions visible below `path`, at once. @throws ALREADY_EXISTS, also for a name that two files have */
  merge(path: string, partitions: number, how: OutputMerge, options?: AbortOptions): Promise<void>
}

export interface ResolveOptions extends AbortOptions, SkipOptions {
  /** How files of the requester's own machine (`file:` paths) are cut into blocks when they are stored. @default 'binary' */
  cut?: FoundFile['cut']
  /**
   * The caller never splits files of up to this many blocks. They may be reported as not `packed`, which saves reading
   * each. @default 0
   */
  undividedBlocks?: number
  /**
   * The caller may read the first bytes of text and the footers of Parquet next, so they may be prefetched. @default
   * false
   */
  isSampled?: boolean
  /** Each path names one file, so they may be looked up in batches. @default false */
  areFiles?: boolean
}

export interface ListOptions extends AbortOptions {
  /** Only names that sort after this one. */
  startAfter?: string
}

export interface SmallReadOptions extends AbortOptions {
  /** The most bytes to read of each file. @default all */
  end?: number
}

export interface FileVersion {
  /** Literal. That of a `file:` file is its URL. */
  path: string
  sizeBytes: number
  /** It or the size changes whenever the content may have changed. */
  stamp: string
  /** Identifies the content. */
  digest?: string
}

export type ListedFile = FileVersion & { modifiedMs: number }

/** `changed`: the file stays, because it has other content now. `taken`: it stays, because the target has other content. */
export type MoveOutcome = 'done' | 'changed' | 'taken'

/** Tells which files are new or have changed, without resolving them, and removes those that have not changed. */
export interface FileVersions {
  /** The files that a reader of the pattern would read, in any order. None if nothing matches. It may leave out those that are not at or below a `changed` path. */
  list(
    pattern: string,
    options: AbortOptions & SkipOptions & Pick<Revision, 'changed'>,
  ): Promise<ListedFile[]>
  /** Each file as it is now. Undefined if it is gone, or if it came without a digest and its save is unfinished. */
  identify(files: FileVersion[], options: AbortOptions): Promise<(Required<FileVersion> | undefined)[]>
  /** Removes a file if it still has this digest; in the mesh, to the trash. A file that is gone counts as done. */
  removeUnchanged(file: Required<FileVersion>, options: AbortOptions): Promise<'done' | 'changed'>
  /**
   * Moves a file if it still has this digest. The target appears whole, and is never replaced. The call can be repeated
   * after a crash: it is done if the file is gone, and if the target has its content, which leaves only the removal.
   * @param target Another literal path in the same kind of storage. Missing directories are created.
   */
  moveUnchanged(file: Required<FileVersion>, target: string, options: AbortOptions): Promise<MoveOutcome>
  /**
   * Moves many files with few requests, or removes those without a target. It may leave any of them to the two methods above.
   * @returns the paths that are done
   */
  moveAllUnchanged?(
    moves: readonly { file: Required<FileVersion>; target: string | undefined }[],
    options: AbortOptions,
  ): Promise<Set<string>>
}

export interface FileResolver {
  /** Files that it has found are valid only for resolvers with the same scope. @default all resolvers of this process */
  readonly cacheScope?: object | undefined
  readonly store: FileStore
  /** Splits of all files, in the order of the paths, at least `minPartitions` of them where the bytes allow. Throws NOT_FOUND. */
  resolveText(
    paths: readonly string[],
    minPartitions: number,
    options?: AbortOptions &
      SkipOptions & {
        /** Each file is one split. @default false: only compressed and UTF-16 files are */
        isWhole?: boolean
      },
  ): Promise<TextSplit[]>
  /** The files themselves, in the same order. Throws NOT_FOUND. */
  resolveFiles(paths: readonly string[], options?: ResolveOptions): Promise<FoundFile[]>
  /** Whether all peers infer the form of a CSV file, as those of 0.8.0 do not. @default true */
  infersCsv?(options: AbortOptions): Promise<boolean>
  /** For the files of this pattern. */
  versionsOf(pattern: string): Promise<FileVersions>
  /** The first names in a directory, hidden ones included; none if there is no such directory. */
  namesIn?(directory: string, limit: number, options?: ListOptions): Promise<string[]>
  /** Reads bytes [start, end) of a resolved file in this process. */
  readStored(file: StoredFile, start: number, end: number, options?: AbortOptions): AsyncIterable<Uint8Array>
  /** Reads files of at most 64 KiB, many at once: one result for each file, in order, not to be changed. Undefined where `readStored` is needed. */
  readSmall?(files: readonly StoredFile[], options?: SmallReadOptions): AsyncIterable<Uint8Array | undefined>
  /** Stores bytes for as long as the session lasts. */
  keep(content: Uint8Array, options?: AbortOptions): Promise<FoundFile>
  /** Names a directory for a stored result, which ends with the session at the latest. */
  newResultPath(): string
  /** Removes such a directory, or a file of `keep`; best effort, does not wait. */
  discard(path: string): void
  /**
   * Frees the session's copies of these inputs: uploaded `file:` files and converted workbooks. Datasets that have
   * resolved them can no longer read them, and new ones copy them again. Does not wait.
   * @param paths As in `FileVersion`.
   */
  discardCopies?(paths: readonly string[]): void
  /** Names the cause if a job has failed because it reads such a copy. Otherwise it returns the same error. */
  explainFailure?(error: unknown): unknown
  /** Has the next `discardCopies` of this path call `discard`. */
  onDiscardCopies?(path: string, discard: () => void): void
  /**
   * Keeps resolved files readable for jobs, even if they are removed or replaced, while any of `owners` is reachable.
   * An owner has only its latest hold. @returns false if that is not possible
   */
  hold(fileIds: readonly string[], owners: readonly object[], options: AbortOptions): Promise<boolean>
  /** Throws ALREADY_EXISTS, or as `checkAppend` does, so that a job fails before it runs and not after. */
  checkOutput(path: string, options?: CheckOptions): Promise<void>
  /** Creates the staging directory of a save. */
  stageOutput(options?: AbortOptions): Promise<StagedOutput>
}
