import { createHash } from 'node:crypto'
import { join } from 'node:path'
import type { WireError } from '../../../base/index.ts'
import type { DraftAppend, DraftPlace } from '../../../dht/worker.ts'
import {
  attemptKey,
  type CacheContent,
  type CachedSource,
  type CacheKey,
  type CallCounts,
  type CallRecord,
  type FilePiece,
  type MapRange,
  type PrintedLine,
  type TaskInput,
  type TaskOutcome,
} from '../../../rdd/worker.ts'
import type { FilePart } from './file-part.ts'
import type { Attempt } from './uncaught-errors.ts'
import type { WorkerCells } from './worker-cells.ts'

/**
 * The messages between a peer (`WorkerHandle`) and one of its workers (`task-worker.ts`). A worker is a child process,
 * the default on Linux, or a thread. A process exchanges them over a pipe (`MessagePipe`), which copies bytes; a thread
 * uses `postMessage`, which transfers or shares large buffers. Streams in both directions are bounded by credit, so
 * backpressure reaches from the user's loop to the sending peer.
 */

/** The flow-control window of one stream to a worker. */
export const STREAM_CREDIT_BYTES = 4 * 1024 * 1024

/** The flow-control window for saved output from a worker to its peer. */
export const OUTPUT_CREDIT_BYTES = 4 * 1024 * 1024

/** Saved output for the peer: bytes, or a note of bytes appended to a draft (a block file that the worker writes). */
export type PartChunk = Uint8Array | DraftAppend

export function bytesOfChunk(chunk: PartChunk): number {
  return chunk instanceof Uint8Array ? chunk.length : chunk.addedBytes
}

/** The exit code of a worker process whose pipe to the peer broke. */
export const PIPE_LOST_CODE = 70

/** The name of an attempt's output file in the output store's directory. */
export function outputFileOf({ jobId, input }: { jobId: string; input: TaskInput }): string {
  return `${fileNameOf(jobId)}-${attemptKey(input.id)}.out`
}

/** The directory of the files that a job's tasks on one peer share. */
export function jobDirectoryOf(cacheDirectory: string, jobId: string): string {
  return join(cacheDirectory, 'jobs', fileNameOf(jobId))
}

function fileNameOf(jobId: string): string {
  return createHash('sha256').update(jobId).digest('hex').slice(0, 16)
}

/** The path of a worker's `CallFile`, which is deleted with its other files. */
export function callFileOf(cacheDirectory: string, filePrefix: string): string {
  return join(cacheDirectory, `${filePrefix}calls`)
}

export interface WorkerSettings {
  /** Holds this peer's blocks, for direct reads. */
  dataDirectory: string
  self: string
  /** The memory limit of one task. */
  memoryLimitBytes: number
  /** The peer's number of workers. `tasksBytes` is their combined task memory. */
  workers: number
  tasksBytes: number
  spillDirectory: string
  /** Holds the files of cached partitions. */
  cacheDirectory: string
  /** Disk space that spill and cache files must leave free. */
  diskReserveBytes: number
  /** The directory from which the packages of closures are resolved. */
  packages: string
}

export interface ThreadSettings extends WorkerSettings {
  cells: WorkerCells
  /** The size of the task memory pool, whose cells follow (memory-grants.ts). */
  memoryBytes: number
  memoryCells: Int32Array<SharedArrayBuffer>
  /** This worker's cell. */
  worker: number
}

export interface ProcessSettings extends WorkerSettings {
  /** The memory limit for the peer and its workers together. */
  totalBytes: number
  /** The task memory that needs no request. */
  shareBytes: number
  /** The limit for copies of cached partitions, in encoded bytes. */
  copiedBytesMax: number
}

/** Where a worker reads a cached partition: in shared memory, in a file, or through a request to the peer. */
export type CacheLocation = { chunks: readonly Uint8Array[] } | { file: string; fileBytes: number } | 'peer'

/** The runtime environment that a worker enters before its first task, and never leaves. */
export interface WorkerEnvironment {
  /** Equal for tasks that may share a worker. */
  key: string
  variables: Record<string, string>
  /** The peer's variables that tasks must not find. */
  absent?: readonly string[]
  /** The worker is retired when this session ends. */
  program: string | undefined
  /** Where the program's packages and files are unpacked. */
  root?: string
  cwd?: string
}

/** A bucket (one map task's rows for a reduce partition) that a worker reads from a file of its peer. */
export interface BucketFile {
  map: number
  /** The offset in the chunk at which this bucket belongs. */
  at: number
  file: FilePart
}

/** The next bytes of a stream. Those of a shuffle are any number of whole buckets, or a part of one. */
export interface StreamChunk {
  bytes: Uint8Array
  files?: readonly BucketFile[]
  /** The bucket goes on in the next chunk, and may be cut inside a batch. */
  continues?: boolean
}

/** The first message to a process. */
export interface FirstMessage {
  type: 'settings'
  settings: ProcessSettings
}

export type ToWorker =
  /** Runs tasks in order until the batch is closed (worker-cells.ts). `plan` is sent with a job's first batch only. */
  | {
      type: 'run'
      jobId: string
      plan: Uint8Array | undefined
      inputs: readonly TaskInput[]
      batch: number
    }
  | { type: 'environment'; environment: WorkerEnvironment }
  | { type: 'forget-job'; jobId: string }
  | { type: 'cached'; key: CacheKey; at: CacheLocation }
  /** The reply to `reserve-cache`. */
  | { type: 'cache-reserved'; request: number; granted: boolean }
  | { type: 'uncached'; key: CacheKey }
  /** Before the first task that reads it. */
  | { type: 'broadcast'; id: string; bytes: Uint8Array }
  | { type: 'forget-broadcasts'; ids: string[] }
  /** Drops the copies of cached partitions under memory pressure. */
  | { type: 'forget-copies' }
  | { type: 'stop-profile' }
  | ({ type: 'chunk'; stream: number } & StreamChunk)
  | { type: 'end'; stream: number }
  | { type: 'error'; stream: number; error: WireError }
  | { type: 'drafts-opened'; task: number; place: DraftPlace | undefined }
  /** Acknowledges an `output`, echoing its `task`. */
  | { type: 'output-taken'; task: number; bytes: number; error?: WireError }

export type FromWorker =
  | { type: 'ready'; residentBytes: number }
  /** `inFlight`: the calls of a tracked task at its cancellation. */
  | { type: 'ended'; outcome: TaskOutcome; inFlight?: CallRecord | undefined }
  /** The worker starts no more tasks, because an earlier one may have corrupted its state. */
  | { type: 'retiring' }
  | { type: 'profile-started'; session: string }
  | { type: 'profile-ended'; gzipped?: Uint8Array }
  /** An uncaught error that belongs to a finished attempt, or to none. */
  | { type: 'uncaught'; attempt: Attempt | undefined; text: string }
  | { type: 'read-block'; stream: number; blockId: string; start: number; end: number; holders: string[] }
  /** The stream has one chunk: the encoded result of `readSmallBlocks`. */
  | { type: 'read-small'; stream: number; blockIds: string[] }
  /** The stream has one empty chunk, once the requester has taken the piece. */
  | ({ type: 'file-piece'; stream: number } & FilePiece)
  | { type: 'fetch-buckets'; stream: number; node: number; reduce: number; maps?: MapRange }
  | { type: 'credit'; stream: number; bytes: number }
  /** The reader stopped before the end. */
  | { type: 'close-stream'; stream: number }
  | { type: 'printed'; lines: PrintedLine[] }
  | { type: 'calls'; counts: CallCounts }
  | { type: 'fetch-cached'; stream: number; key: CacheKey; holders: readonly string[] }
  | { type: 'reserve-cache'; request: number; place: 'memory' | 'disk'; key: CacheKey; bytes: number }
  | { type: 'updates'; stream: number; source: CachedSource; bytes: Uint8Array }
  | { type: 'cache'; content: CacheContent }
  /** A cached partition was read, or found to be corrupt. */
  | { type: 'used'; key: CacheKey; damaged: boolean }
  /** Bytes of the file that the task saves. `task` counts the worker's tasks, so that late replies can be ignored. */
  | { type: 'output'; task: number; bytes: Uint8Array }
  /** Asks for a directory for drafts, because the task saves a large file. */
  | { type: 'open-drafts'; task: number }
  /** Reports bytes that were written to a draft. It is acknowledged like an `output`. */
  | { type: 'drafted'; task: number; piece: DraftAppend }
