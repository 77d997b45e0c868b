import type { z } from 'zod'
import type { WireError } from '../../base/errors.ts'
import type { CachedSource } from '../shared/cached-updates.ts'
import type { NodeId } from './plan.ts'
import type * as schema from './schema/task-schema.ts'
import type { CacheLevel } from './storage-level.ts'

/**
 * Types shared by planner, scheduler, executor and worker. A job has stages, a stage has one task per partition, and
 * each execution of a task is an attempt. An output is *sealed* once it is complete and can no longer change.
 */

/** A part of the file that a task streams to its requester. One without bytes marks the end. */
export interface FilePiece {
  /** Its offset in the file. */
  at: number
  /** The CRC-32 of all bytes before it. */
  checksum: number
  bytes: Uint8Array
}

export type Stage = z.infer<typeof schema.stage>
export type TaskId = z.infer<typeof schema.taskId>
export type TaskMetrics = z.infer<typeof schema.metrics>
export type CallCounts = z.infer<typeof schema.callCounts>
export type StageCapacity = z.infer<typeof schema.stageCapacity>

export function attemptKey(id: TaskId): string {
  return `${id.stage}.${id.partition}.${id.term}.${id.attempt}`
}

/** A shuffle that a task reads. */
export interface ShuffleInput {
  /** `<session>/<fingerprint of the shuffle node>`. */
  shuffle: string
  node: NodeId
  /** Changes when the content of any map output does. */
  version: number
}

/** The map outputs [start, end) of a shuffle. */
export interface MapRange {
  start: number
  end: number
}

/** Where the map outputs of one shuffle are: `peers[map]` holds the buckets of that map partition. */
export interface ShuffleLocations extends ShuffleInput {
  /** Immutable, so that derived data can be cached by its identity. */
  peers: readonly string[]
}

/** What a worker needs for one attempt, beside the plan. */
export interface TaskInput {
  id: TaskId
  root: NodeId
  sink: Stage['sink']
  shuffles: ShuffleInput[]
  /**
   * Block id or `cachedBlockId` → holders, best first, for the inputs of this partition. Omits stored blocks if there
   * are many.
   */
  holders: Record<string, string[]>
  /** Set for a stage that may make calls, with the number of the worker among those of its peer. */
  capacity?: StageCapacity
  worker?: number
  /** An earlier attempt has failed with an error of the task's own, so the same error would now fail the job. */
  followsError?: true
  /** The attempt records its calls in flight. `recordFrom` is what an earlier run has `skipped`. */
  tracking?: { recordFrom?: CallRecord['skipped'] }
}

/** The calls of the user's functions that an attempt has in flight. */
export interface CallRecord {
  /** Some or all of their elements, abbreviated, oldest first. */
  elements: string[]
  /** The number of all their elements. */
  count: number
  /** Functions that are being called too often to record: the id of each closure, and the number of the first such call. */
  skipped: [closure: number, call: number][]
}

export function noMetrics(): TaskMetrics {
  return {
    recordsRead: 0,
    bytesRead: 0,
    bytesFetched: 0,
    bytesWritten: 0,
    durationMs: 0,
    cacheHits: 0,
    spilledBytes: 0,
    spilledRecords: 0,
    peakBytes: 0,
    largestGroup: 0,
  }
}

/** How an attempt ended. */
export type TaskOutcome =
  /** Buckets of all reduce partitions, one after the other; bucket r is bytes [offsets[r], offsets[r+1]). */
  | {
      type: 'map-output'
      bytes: Uint8Array
      offsets: number[]
      checksum: number
      metrics: TaskMetrics
      /** What it added to accumulators (accumulator.ts). */
      updates?: Uint8Array
    }
  /** A map output that was large or spilled, in a sealed file from `TaskPorts.openSpill`. */
  | {
      type: 'map-file'
      file: string
      sizeBytes: number
      offsets: number[]
      checksum: number
      metrics: TaskMetrics
      updates?: Uint8Array
    }
  /** Rows of the partition's partial result, in the row codec (one batch after the other), with their CRC-32. */
  | {
      type: 'result'
      bytes: Uint8Array
      rows: number
      checksum: number
      metrics: TaskMetrics
      /** The length of the accumulator updates at the end of `bytes`. They are delivered atomically with the rows. */
      updateBytes?: number
    }
  /** A result that was large or spilled, in a sealed file. The file excludes the updates. */
  | {
      type: 'result-file'
      file: string
      sizeBytes: number
      rows: number
      checksum: number
      metrics: TaskMetrics
      updates?: Uint8Array
    }
  /** `fetch` names the map output that could not be read: not the task's fault. */
  | {
      type: 'failed'
      error: WireError
      fetch?: { node: NodeId; map: number; peer: string }
      calls?: CallCounts
    }

/**
 * The services that a task needs from its host. A worker implements them by messages to its peer, or by direct reads of
 * local files and shared memory.
 */
export interface TaskPorts {
  /** Bytes [start, end) of a block, checksums verified, in chunks of about 64 KiB to 1 MiB, each with memory of its own; sync when local. */
  readBlock(
    blockId: string,
    start: number,
    end: number,
    holders: string[],
  ): AsyncIterable<Uint8Array> | Iterable<Uint8Array>
  /**
   * The buckets for one reduce partition, in chunks of whole batches. They come strictly in map order, or results would
   * differ between runs. Throws FETCH_FAILED {shuffle, map, peer}.
   * @param maps Only the buckets of these map outputs.
   */
  fetchBuckets(shuffle: ShuffleInput, reduce: number, maps?: MapRange): AsyncIterable<Uint8Array>
  /** Partitions of cached RDDs. */
  cache: CachePorts
  /** The value of a broadcast that the plan names, decoded once in the thread. Absent where plans have none. */
  broadcast?(id: string): unknown
  /** Resolves when the requester has the accumulator updates of a partition. Absent where plans have no accumulators. */
  sendUpdates?(source: CachedSource, updates: Uint8Array): Promise<void>
  /** Writes the next bytes of a saved part, or its encoded `SinkChunk`s if it is named. Resolves when more may come, and the chunk may be overwritten. */
  writeOutput(chunk: Uint8Array, isNamed?: boolean): Promise<void>
  /** Receives the counts of the attempt's calls about once a second. */
  reportCalls?(counts: CallCounts): void
  /** True once the attempt should stop. Polled once per slice. */
  cancelled(): boolean
  /** Replaces the record of a tracked attempt, in a place that outlives the worker. */
  recordCalls?(record: CallRecord | undefined): void
  /** The memory budget for hash tables and buffers. The excess is spilled. */
  memoryLimitBytes: number
  /**
   * Sets the attempt's total reservation. Returns false, and changes nothing, if the peer has too little memory.
   * @param isNeeded The attempt cannot spill, so only other grants limit it, not memory pressure.
   */
  reserveMemory(totalBytes: number, isNeeded?: boolean): boolean
  /**
   * Frees an unreferenced buffer at once, whether it came from these ports or from the task. Otherwise every 64 MB of
   * them would trigger a full garbage collection. Absent where buffers may be shared.
   */
  free?(bytes: Uint8Array): void
  /** Creates a spill file. A `kept` one will be sealed, and outlives the attempt. */
  openSpill(kind: 'scratch' | 'kept'): SpillFile
  /** Map outputs of this size go to a file, which readers on the same peer open themselves. @default none do */
  fileBytesMin?: number
  /** Results of this size go to a file as they grow. @default none do */
  resultFileBytesMin?: number
  /** Resolves when the requester has taken the piece. @default files are returned whole */
  sendFilePiece?: (piece: FilePiece) => Promise<void>
  /** @default settings for a process outside a mesh */
  native?: NativePorts
}

/** Settings for native code, which manages its own files and memory. */
export interface NativePorts {
  peer: string
  /** Directories with this prefix belong to the worker, and are deleted when it exits. */
  pathPrefix: string
  /** For files that the workers of the peer share. It is emptied when the peer starts. */
  copiesDirectory?: string
  /** Limits them further than a peer does. */
  copiesBytesMax?: number
  /** For files that the tasks of the running job share. They create it, and the peer removes it when the job has ended. */
  jobDirectory?(): string
  /** Disk space to leave free. */
  diskReserveBytes: number
  /** The peer's number of workers, and the memory budget of all their tasks. */
  workers: number
  tasksBytes: number
  /** The files of this peer's blocks. `read` throws for a block that is damaged or not here. */
  blocks?: { pathOf(blockId: string): string; read(blockId: string): Iterable<Uint8Array> }
}

/** The part of these ports that lies on a peer's disk. */
export type PeerFiles = Required<
  Pick<NativePorts, 'pathPrefix' | 'copiesDirectory' | 'diskReserveBytes' | 'blocks'>
>

export type { CachedSource }

export function cachedSource(actionId: string, { fingerprint, partition }: CacheKey): CachedSource {
  return [`${actionId}/${fingerprint}`, partition]
}

export interface CacheKey {
  fingerprint: string
  partition: number
  /** See `cacheVersion`. Undefined if the inputs cannot change, or if the reader accepts any version. */
  version?: string | undefined
  /** For a pinned or checked level: the CRC-32 of its rows. Attempts may have stored different ones, and only one counts. */
  checksum?: number | undefined
}

/** What tells the copies of one partition apart. */
export type CacheVersion = Pick<CacheKey, 'version' | 'checksum'>

/** Whether the cached partition was computed from the wanted inputs, and has the wanted rows. */
export function isOfVersion(cached: CacheVersion, wanted: CacheVersion): boolean {
  // A copy from a peer of 0.8.0 has no checksum.
  const { checksum = wanted.checksum } = cached
  return (
    (wanted.version === undefined || wanted.version === cached.version) &&
    (wanted.checksum === undefined || wanted.checksum === checksum)
  )
}

/** Whether a new copy would replace other rows that have a checksum, which their program may have accepted. */
export function contradicts(stored: CacheVersion, offered: CacheVersion): boolean {
  return stored.version === offered.version && !isOfVersion(stored, offered)
}

/** A cached partition, as chunks of whole batches: in shared memory, or in a file with a checksum per chunk. */
export type CacheContent = CacheKey & { level: CacheLevel; sizeBytes: number } & (
    | { chunks: readonly Uint8Array[] }
    | { file: string; fileBytes: number }
  )

/** Chunks of whole batches in the row codec. */
export type CachedRows = Iterable<Uint8Array> | AsyncIterable<Uint8Array>

export interface CachePorts {
  /** Reads from this peer, else from the first holder; undefined on a miss. Iteration may throw KEPT_DAMAGED. */
  read(key: CacheKey, holders: readonly string[]): CachedRows | undefined | Promise<CachedRows | undefined>
  /**
   * Reserves `bytes` more for a partition; 0 releases its reservation. Evicts the least recently used partitions, but
   * none of the same RDD, which would be needed next. Returns false if that frees too little.
   */
  reserve(place: 'memory' | 'disk', key: CacheKey, bytes: number): Promise<boolean>
  /** Stores a complete partition whose space is reserved. */
  put(content: CacheContent): void
  /** Creates a file for a partition, to be sealed and stored. */
  openFile(): SpillFile
  readFile(content: { file: string; fileBytes: number }): Iterable<Uint8Array>
}

export const CACHED_BLOCK = 'kept/'

/** The id of a cached partition among the blocks that a task reads. */
export function cachedBlockId({ fingerprint, partition }: CacheKey): string {
  return `${CACHED_BLOCK}${fingerprint}/${partition}`
}

/** A file of one attempt, with synchronous I/O. All methods but `close` may throw DISK_FULL or DISK_FAILED. */
export interface SpillFile {
  /** Returns the offset of the appended bytes. */
  append(bytes: Uint8Array): number
  read(start: number, end: number): Uint8Array
  /** Completes and closes the file, and returns its name. */
  seal(): string
  /** Removes it, unless it was sealed. */
  close(): void
}

/** Job ids are `<session>/<number>`, and keys of shuffles `<session>/<fingerprint>`. */
export function sessionOf(id: string): string {
  return id.slice(0, id.lastIndexOf('/'))
}
