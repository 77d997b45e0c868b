import { createHash } from 'node:crypto'
import type { WireError } from '../../../base/index.ts'
import type { DraftPiece, DraftPlace } from '../../../dht/worker.ts'
import {
  attemptKey,
  type KeptContent,
  type KeptKey,
  type PrintedLine,
  type TaskInput,
  type TaskOutcome,
} from '../../../rdd/worker.ts'
import type { FilePart } from './file-part.ts'
import type { Attempt } from './stray-errors.ts'
import type { WorkerCells } from './worker-cells.ts'

/**
 * Messages between the peer's main thread and a worker thread. Bytes are transferred, never cloned; streams towards the
 * worker are bounded by credit, so back-pressure reaches from the user's loop to the sending peer.
 */

/** Bytes of one stream that may be on the way to a worker before it asks for more. */
export const STREAM_CREDIT_BYTES = 4 * 1024 * 1024

/** Bytes of a saved part that a worker may be ahead of what its peer has taken, so that both work at the same time. */
export const OUTPUT_CREDIT_BYTES = 4 * 1024 * 1024

/** What a worker hands to its peer of a saved part: bytes, or how many it has added to a draft. */
export type PartPiece = Uint8Array | DraftPiece

export function bytesOfPiece(piece: PartPiece): number {
  return piece instanceof Uint8Array ? piece.length : piece.addedBytes
}

/** A worker process that has lost the way to its peer exits with this. */
export const LINE_LOST_CODE = 70

/** Name, among the peer's outputs, of the file of an attempt whose output does not fit into memory. */
export function keptFileOf({ jobId, input }: { jobId: string; input: TaskInput }): string {
  return `${createHash('sha256').update(jobId).digest('hex').slice(0, 16)}-${attemptKey(input.id)}.out`
}

export interface WorkerSettings {
  /** Holds this peer's blocks, for direct reads. */
  dataDirectory: string
  self: string
  /** What one task may hold. */
  memoryLimitBytes: number
  /** Of the peer, and what all their tasks may hold together. */
  workers: number
  tasksBytes: number
  /** For what tasks have no memory for. */
  spillDirectory: string
  /** For partitions that are to be kept on disk. */
  keptDirectory: string
  /** Free space of the disk that such files leave. */
  diskReserveBytes: number
  /** Directory to find packages from that closures name. */
  packages: string
}

/** What a worker that is a thread of the peer's process shares with it. */
export interface ThreadSettings extends WorkerSettings {
  cells: WorkerCells
  /** What the tasks of all workers may hold together, and where they keep account of it (memory-grants.ts). */
  memoryBytes: number
  memoryCells: Int32Array<SharedArrayBuffer>
  /** This worker's cell. */
  worker: number
}

/** What a worker that is a process of its own is told first. */
export interface ProcessSettings extends WorkerSettings {
  /** What peer and workers may have together. */
  totalBytes: number
  /** What its tasks may hold without asking. */
  shareBytes: number
  /** Encoded bytes of kept partitions that it may have copies of. */
  copiedBytesMax: number
}

/** Where a kept partition is read: the same memory, or the same file, for all workers of the peer; or at the peer. */
export type KeptAt = { chunks: readonly Uint8Array[] } | { file: string; fileBytes: number } | 'peer'

/** What a worker takes on before its first task, for the rest of its life. */
export interface WorkerEnvironment {
  /** Equal for tasks that may share a worker. */
  key: string
  variables: Record<string, string>
  /** The session whose end is the end of the worker. */
  program: string | undefined
  /** Of the unpacked bundle. */
  root?: string
  cwd?: string
}

/** A bucket that a worker reads from a file of its peer. */
export interface BucketFile {
  map: number
  /** It comes after so many bytes of its chunk. */
  at: number
  file: FilePart
}

/** The next bytes of a stream. Those of a shuffle are whole batches, of any number of buckets. */
export interface StreamChunk {
  bytes: Uint8Array
  files?: readonly BucketFile[]
}

/** The first message to a process. */
export interface FirstMessage {
  type: 'settings'
  settings: ProcessSettings
}

export type ToWorker =
  /** One after the other, until the hand is closed (worker-cells.ts). `plan` comes with the first tasks of the job that this worker gets. */
  | {
      type: 'run'
      jobId: string
      plan: Uint8Array | undefined
      inputs: readonly TaskInput[]
      hand: number
    }
  | { type: 'environment'; environment: WorkerEnvironment }
  | { type: 'forget-job'; jobId: string }
  | { type: 'cached'; key: KeptKey; at: KeptAt }
  /** The answer to a `room`. */
  | { type: 'room-made'; request: number; granted: boolean }
  | { type: 'uncached'; key: KeptKey }
  /** Before the first task that reads it. */
  | { type: 'broadcast'; id: string; bytes: Uint8Array }
  | { type: 'forget-broadcasts'; ids: string[] }
  /** Of kept partitions: memory is short. */
  | { type: 'forget-copies' }
  | ({ type: 'chunk'; stream: number } & StreamChunk)
  | { type: 'end'; stream: number }
  | { type: 'error'; stream: number; error: WireError }
  | { type: 'drafts-opened'; task: number; place: DraftPlace | undefined }
  /** `task` as the `output` had it. */
  | { type: 'output-taken'; task: number; bytes: number; error?: WireError }

export type FromWorker =
  /** It has loaded all that it needs, and begins with what it was sent. */
  | { type: 'ready'; residentBytes: number }
  | { type: 'ended'; outcome: TaskOutcome }
  /** It begins nothing more, for what an earlier task left behind. */
  | { type: 'retiring' }
  /** An error that no code caught, of an attempt that was over or of nobody. */
  | { type: 'stray'; attempt: Attempt | undefined; text: string }
  | { type: 'read-block'; stream: number; blockId: string; start: number; end: number; holders: string[] }
  /** The stream has one chunk: the packed list of what `readSmallBlocks` gives. */
  | { type: 'read-small'; stream: number; blockIds: string[] }
  | { type: 'fetch-buckets'; stream: number; node: number; reduce: number }
  | { type: 'credit'; stream: number; bytes: number }
  /** The reader lost interest. */
  | { type: 'close-stream'; stream: number }
  /** The running task printed. */
  | { type: 'printed'; lines: PrintedLine[] }
  | { type: 'fetch-kept'; stream: number; key: KeptKey; holders: readonly string[] }
  | { type: 'room'; request: number; place: 'memory' | 'disk'; key: KeptKey; bytes: number }
  | { type: 'keep'; content: KeptContent }
  /** A cached partition was read, or cannot be. */
  | { type: 'used'; key: KeptKey; damaged: boolean }
  /** `task` numbers the tasks of the worker. */
  | { type: 'output'; task: number; bytes: Uint8Array }
  /** The task saves a large file. */
  | { type: 'open-drafts'; task: number }
  /** Stands for an `output`, and is answered like one. */
  | { type: 'drafted'; task: number; piece: DraftPiece }
