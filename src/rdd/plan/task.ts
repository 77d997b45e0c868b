import type { z } from 'zod'
import type { WireError } from '../../base/errors.ts'
import type { NodeId } from './plan.ts'
import type * as schema from './schema/task-schema.ts'
import type { KeptLevel } from './storage-level.ts'

/** Vocabulary between planner, scheduler, executor and worker. Job → stage → task → attempt. */

export type Stage = z.infer<typeof schema.stage>
export type TaskId = z.infer<typeof schema.taskId>
export type TaskMetrics = z.infer<typeof schema.metrics>

export function attemptKey(id: TaskId): string {
  return `${id.stage}.${id.partition}.${id.term}.${id.attempt}`
}

/** A shuffle that a task reads. */
export interface ShuffleInput {
  /** `<session>/<fingerprint of the shuffle node>`. */
  shuffle: string
  node: NodeId
  /** Another one when any of the map outputs has another content. */
  version: number
}

/** Where the map outputs of one shuffle are: `peers[map]` holds the buckets of that map partition. */
export interface ShuffleLocations extends ShuffleInput {
  /** Never changed, so that what is derived from it can be cached by its identity. */
  peers: readonly string[]
}

/** What a worker needs for one attempt, beside the plan. */
export interface TaskInput {
  id: TaskId
  root: NodeId
  sink: Stage['sink']
  shuffles: ShuffleInput[]
  /** Holders of the blocks and cached partitions that this partition reads, best first: blockId or keptBlockId → peers. Many stored blocks are left out. */
  holders: Record<string, string[]>
}

/** Of a task that has done nothing yet. */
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
  /** The same when it is large, or memory did not suffice: in a sealed file of `TaskPorts.openSpill`. */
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
      /** So many of the last bytes are what it added to accumulators. They go with the rows, whole or not at all. */
      updateBytes?: number
    }
  /** The same when it is large, or memory did not suffice: in a sealed file. The updates are not in it. */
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
  | { type: 'failed'; error: WireError; fetch?: { node: NodeId; map: number; peer: string } }

/**
 * What a task may ask of the process around it. In a worker thread these are messages to the peer's main thread, or
 * direct reads of local files and shared memory.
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
   */
  fetchBuckets(shuffle: ShuffleInput, reduce: number): AsyncIterable<Uint8Array>
  /** Partitions of cached RDDs. */
  kept: KeptPorts
  /** The value of a broadcast that the plan names, decoded once in the thread. Absent where plans have none. */
  broadcast?(id: string): unknown
  /** Writes the next bytes of a saved part, or its encoded `FilePiece`s if it is named. Resolves when more may come, and the chunk may be overwritten. */
  writeOutput(chunk: Uint8Array, isNamed?: boolean): Promise<void>
  /** True once the attempt should stop; looked at once per slice. */
  cancelled(): boolean
  /** Bytes a task may hold in tables and buffers; what is more goes to disk. */
  memoryLimitBytes: number
  /**
   * The attempt wants to hold so many bytes in all; false when the peer has no more to give, and nothing has changed.
   * @param isNeeded It cannot spill instead, so only the grants of others stand against it, not a shortage.
   */
  reserveMemory(totalBytes: number, isNeeded?: boolean): boolean
  /**
   * Nobody refers any more to bytes that came from here or that the task made: their memory is free at once. Left to the
   * collector each 64 MB of them would set off a collection of the whole heap. Absent where others may have the same bytes.
   */
  free?(bytes: Uint8Array): void
  /** A new file for what there is no memory for. `kept`: it will be sealed and outlives the attempt. */
  openSpill(kind: 'scratch' | 'kept'): SpillFile
  /** Map outputs of this size go to a file, which readers on the same peer open themselves. @default none do */
  fileBytesMin?: number
  /** Results of this size go to a file as they grow. @default none do */
  resultFileBytesMin?: number
  /** @default those of a process that is no peer */
  native?: NativePorts
}

/** What native code needs, which opens files and takes memory by itself. */
export interface NativePorts {
  peer: string
  /** Directories whose paths begin with this are the worker's own, and go when it ends. */
  pathPrefix: string
  /** For files that the workers of the peer share. It is emptied when the peer starts. */
  copiesDirectory?: string
  /** Free space of that disk that is left to others. */
  diskReserveBytes: number
  /** Of the peer, and what all their tasks may hold together. */
  workers: number
  tasksBytes: number
  /** The files of this peer's blocks. `read` throws for a block that is damaged or not here. */
  blocks?: { pathOf(blockId: string): string; read(blockId: string): Iterable<Uint8Array> }
}

export interface KeptKey {
  fingerprint: string
  partition: number
  /** What it is computed from (kept-version.ts); undefined where that cannot change, and of who takes whatever is there. */
  version?: string | undefined
}

/** What is kept is what is wanted, and not computed from what has changed since. */
export function isOfVersion(kept: Pick<KeptKey, 'version'>, wanted: Pick<KeptKey, 'version'>): boolean {
  return wanted.version === undefined || wanted.version === kept.version
}

/** A kept partition: rows as chunks of whole batches, in shared memory or (each with its checksum, kept-rows.ts) in a file. */
export type KeptContent = KeptKey & { level: KeptLevel; sizeBytes: number } & (
    | { chunks: readonly Uint8Array[] }
    | { file: string; fileBytes: number }
  )

/** Chunks of whole batches in the row codec. */
export type KeptRows = Iterable<Uint8Array> | AsyncIterable<Uint8Array>

export interface KeptPorts {
  /** Of this peer, else of the first holder that has it; undefined when none has. Throws KEPT_DAMAGED while it is read. */
  read(key: KeptKey, holders: readonly string[]): KeptRows | undefined | Promise<KeptRows | undefined>
  /**
   * So much more is to be kept of a partition; 0 gives back what it was granted so far. Others, used longest ago, make room, but none of
   * the same RDD: it would be needed next. False when that does not suffice.
   */
  room(place: 'memory' | 'disk', key: KeptKey, bytes: number): Promise<boolean>
  /** Hands over a whole partition, for which there was room. */
  keep(content: KeptContent): void
  /** A file for a partition, to be sealed and handed over. */
  openFile(): SpillFile
  readFile(content: { file: string; fileBytes: number }): Iterable<Uint8Array>
}

export const KEPT_BLOCK = 'kept/'

/** The name of a kept partition among the blocks that a task reads. */
export function keptBlockId({ fingerprint, partition }: KeptKey): string {
  return `${KEPT_BLOCK}${fingerprint}/${partition}`
}

/** A file of one attempt, read and written at once, without waiting. All but `close` throw DISK_FULL or DISK_FAILED. */
export interface SpillFile {
  /** Adds at the end; where the bytes begin. */
  append(bytes: Uint8Array): number
  read(start: number, end: number): Uint8Array
  /** Complete; the name by which it is handed over. It is closed by this. */
  seal(): string
  /** Removes it, unless it was sealed. */
  close(): void
}
