import type { Logger, PeerId, Resources, Transport } from '../../base/index.ts'
import type { Deliver } from '../access/mesh-access.ts'
import type { TaskPlace } from '../peer-options.ts'
import type { PutPart } from './results/part-files.ts'
import type { WithAnswer } from './results/result-offers.ts'

export interface ExecutorPorts {
  transport: Transport
  /** True of peers on other hosts. */
  isFar(peer: PeerId): boolean
  /** The leader as this peer knows it; results of tasks are reported to whoever leads when they end. */
  leader(): PeerId | undefined
  readBlock(
    blockId: string,
    range: { start: number; end: number; onRemote?: (peer: string) => void },
    holders: string[],
    signal: AbortSignal,
  ): AsyncIterable<Uint8Array>
  /** The first of these blocks, at least one; null for those that need `readBlock`. */
  readSmallBlocks(
    blockIds: readonly string[],
    signal: AbortSignal,
    onRemote: (peer: string) => void,
  ): Promise<(Uint8Array | null)[]>
  /** Reads a file of the mesh: a manifest or archive of packages. */
  readFile(path: string, signal: AbortSignal): AsyncIterable<Uint8Array>
  putPart: PutPart
  /** The size of the blocks that workers write. Undefined while this peer takes no blocks. */
  draftPartitionBytes(): number | undefined
  /** Peers for further copies of a kept partition, best first. */
  replicaTargets(key: string): PeerId[]
  deliver: Deliver
  /** While this peer leads: small results go with the answer that their requester waits for. */
  withAnswer: WithAnswer
  /** Living peers, this one among them. */
  peers(): readonly PeerId[]
  log: Logger
}

export interface ExecutorOptions {
  /** The peer's, for errors that people read. */
  name: string
  /** Workers. @default cores of the machine */
  workers: number
  /** What its tasks may need. @default none */
  resources?: Resources
  /** What workers are. */
  tasks: TaskPlace
  dataDirectory: string
  outputDirectory: string
  /** Bytes of sealed outputs kept in memory. */
  outputBytes: number
  /** Bytes of cached partitions in memory… */
  cacheBytes: number
  /** …and on disk. */
  cacheDiskBytes: number
  /** Bytes of broadcasts in memory; the least recently used go to disk. Each worker keeps as much of them decoded. */
  broadcastBytes: number
  /** Bytes that one task may hold in its tables; what is more goes to disk… */
  taskBytes: number
  /** …and those of all workers together. */
  tasksBytes: number
  /** What the peer may have in all, beyond what it takes when idle. */
  totalBytes: number
  /** Free space of the disk that tasks leave. */
  diskReserveBytes: number
  /** Where the peer's own packages are looked up. @default the working directory */
  packages?: string
  /** Bytes of the unpacked packages and files of programs. */
  packagesDiskBytes?: number | undefined
  /** Heap of a worker thread… */
  oldSpaceMb: number
  /** …and of one that runs alone, for a task that needs more. */
  aloneOldSpaceMb: number
}
