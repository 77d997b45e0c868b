import type { DraftPlace } from '../../../dht/index.ts'
import type { KeptContent, KeptKey, PrintedLine, ShuffleLocations, TaskId } from '../../../rdd/index.ts'
import type { PartPiece, StreamChunk } from '../worker/worker-protocol.ts'
import type { RunningTask } from './task-host.ts'

/** What a worker asks of the peer while it runs a task. */
export interface WorkerServices {
  readBlock(
    blockId: string,
    start: number,
    end: number,
    holders: string[],
    signal: AbortSignal,
    onRemote: (peer: string) => void,
  ): AsyncIterable<Uint8Array>
  /** The first of these blocks, at least one; null for those that need `readBlock`. */
  readSmallBlocks(
    blockIds: readonly string[],
    signal: AbortSignal,
    onRemote: (peer: string) => void,
  ): Promise<(Uint8Array | null)[]>
  /** Buckets in map order. */
  fetchBuckets(locations: ShuffleLocations, reduce: number, signal: AbortSignal): AsyncIterable<StreamChunk>
  keptRoom(task: RunningTask, place: 'memory' | 'disk', key: KeptKey, bytes: number): Promise<boolean>
  keepPartition(task: RunningTask, content: KeptContent): void
  usedPartition(key: KeptKey, damaged: boolean): void
  /** Chunks that another peer keeps. Throws NOT_FOUND when none of the holders has them. */
  fetchKept(key: KeptKey, holders: readonly string[], signal: AbortSignal): AsyncIterable<Uint8Array>
  /** No more of it will be asked. */
  taskOver(task: RunningTask): void
  /** Where the task may write the blocks that it saves, if anywhere. Never rejects. */
  openDrafts(task: RunningTask): Promise<DraftPlace | undefined>
  /** The next bytes of the file that the task saves. */
  writeOutput(task: RunningTask, piece: PartPiece): Promise<void>
  /** Lines that a task printed, in order. */
  onPrinted(task: RunningTask, lines: PrintedLine[]): void
  /** An error that no code caught, of an attempt that was over or of nobody. */
  onStray(attempt: { jobId: string; id: TaskId } | undefined, text: string): void
  /** Text that reached the worker's streams past `console`, or when no task was running. */
  onConsole(text: string): void
  /** The worker is gone: its unfinished files are nobody's now; their names begin so. */
  onWorkerEnd(filePrefix: string): void
}
