import type { DraftPlace } from '../../../dht/index.ts'
import type {
  CacheContent,
  CachedSource,
  CacheKey,
  FilePiece,
  MapRange,
  CallCounts,
  PrintedLine,
  ShuffleLocations,
  TaskId,
} from '../../../rdd/index.ts'
import type { ProfileStore } from '../profile-store.ts'
import type { PartChunk, StreamChunk } from '../worker/worker-protocol.ts'
import type { RunningTask } from './task-host.ts'

/** What a running task can ask of its peer. `setUpWorkers` implements it, and `TaskRequestHandler` calls it. */
export interface WorkerServices {
  readBlock(
    blockId: string,
    start: number,
    end: number,
    holders: string[],
    signal: AbortSignal,
    onRemote: (peer: string) => void,
  ): AsyncIterable<Uint8Array>
  /** Reads a non-empty prefix of these blocks. Null marks a block that needs `readBlock`. */
  readSmallBlocks(
    blockIds: readonly string[],
    signal: AbortSignal,
    onRemote: (peer: string) => void,
  ): Promise<(Uint8Array | null)[]>
  /** The reduce partition's bucket of each map output, in map order. */
  fetchBuckets(
    locations: ShuffleLocations,
    reduce: number,
    signal: AbortSignal,
    maps?: MapRange,
  ): AsyncIterable<StreamChunk>
  reserveCache(task: RunningTask, place: 'memory' | 'disk', key: CacheKey, bytes: number): Promise<boolean>
  cachePartition(task: RunningTask, content: CacheContent): void
  /** Resolves when the requester has the accumulator updates of a partition that the task is about to cache. */
  sendUpdates(task: RunningTask, source: CachedSource, updates: Uint8Array): Promise<void>
  usedPartition(key: CacheKey, damaged: boolean): void
  /** Reads a cached partition from its holders. Throws NOT_FOUND if none has it. */
  fetchCached(key: CacheKey, holders: readonly string[], signal: AbortSignal): AsyncIterable<Uint8Array>
  /** The task will make no more requests. */
  taskOver(task: RunningTask): void
  /** Where the task may write drafts (block files that the peer then adopts), if anywhere. Never rejects. */
  openDrafts(task: RunningTask): Promise<DraftPlace | undefined>
  /** The next bytes of the file that the task saves. */
  writeOutput(task: RunningTask, chunk: PartChunk): Promise<void>
  /** Resolves when the requester has taken this piece of a streamed result. */
  sendFilePiece(task: RunningTask, piece: FilePiece, signal: AbortSignal): Promise<void>
  /** Lines that a task printed, in order. */
  onPrinted(task: RunningTask, lines: PrintedLine[]): void
  /** The calls that a running task has made so far. */
  onCalls(task: RunningTask, counts: CallCounts): void
  /** An uncaught error that belongs to a finished attempt, or to none. */
  onUncaught(attempt: { jobId: string; id: TaskId } | undefined, text: string): void
  /** Output that bypassed `console`, or was printed while no task ran. */
  onConsole(text: string): void
  profiles: Pick<ProfileStore, 'add'>
  /** The worker has exited, so its unfinished files with this prefix can be deleted. */
  onWorkerEnd(filePrefix: string): void
}
