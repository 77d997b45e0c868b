import type { Logger, PeerId, Resources, Transport } from '../../base/index.ts'
import type { Deliver } from '../access/mesh-access.ts'
import type { TaskIsolation } from '../peer-options.ts'
import type { PutPart } from './results/store-part.ts'
import type { Piggyback } from './results/result-offers.ts'

export interface ExecutorPorts {
  transport: Transport
  /** True of peers on other hosts. */
  isFar(peer: PeerId): boolean
  /** A member's host label. */
  hostOf?: (peer: string) => string | undefined
  /** The current leader, as far as this peer knows. */
  leader(): PeerId | undefined
  readBlock(
    blockId: string,
    range: { start: number; end: number; onRemote?: (peer: string) => void },
    holders: string[],
    signal: AbortSignal,
  ): AsyncIterable<Uint8Array>
  /** Reads a non-empty prefix of these blocks. Null marks a block that needs `readBlock`. */
  readSmallBlocks(
    blockIds: readonly string[],
    signal: AbortSignal,
    onRemote: (peer: string) => void,
  ): Promise<(Uint8Array | null)[]>
  /** Reads a file of the mesh: a manifest or archive of packages. */
  readFile(path: string, signal: AbortSignal): AsyncIterable<Uint8Array>
  putPart: PutPart
  /** The size of the blocks that workers write to disk themselves. Undefined while this peer accepts no blocks. */
  draftBlockBytes(): number | undefined
  /** A member's name, for messages. */
  nameOf(peer: PeerId): string
  /** Permanent peers for the replicas of a cached partition, best first. */
  replicaTargets(key: string): PeerId[]
  deliver: Deliver
  /** On the leader, piggybacks small results on a reply that their program is waiting for. */
  withAnswer: Piggyback
  /** Live peers, including this one. */
  peers(): readonly PeerId[]
  log: Logger
}

export interface ExecutorOptions {
  /** The peer's name, for error messages. */
  name: string
  /** The peer may vanish at any time. @default false */
  temporary?: boolean | undefined
  /** Workers. @default cores of the machine */
  workers: number
  /** Custom resources that tasks can request. @default none */
  resources?: Resources
  /** Whether workers are processes or threads. */
  tasks: TaskIsolation
  dataDirectory: string
  outputDirectory: string
  /** The memory limit for map outputs and results; the oldest spill. */
  outputBytes: number
  /** The memory limit for cached partitions. */
  cacheBytes: number
  /** The disk limit for cached partitions. */
  cacheDiskBytes: number
  /** The memory limit for broadcasts; the least recently used spill. Each worker caches the same amount decoded. */
  broadcastBytes: number
  /** The memory limit for the tables of one task, above which it spills. */
  taskBytes: number
  /** The memory limit for the tables of all tasks. */
  tasksBytes: number
  /** The peer's total memory limit, above its idle usage. */
  totalBytes: number
  /** Disk space that tasks must leave free. */
  diskReserveBytes: number
  /** Where the peer's own packages are looked up. @default the working directory */
  packages?: string
  /** The disk limit for the unpacked packages and files of programs. */
  packagesDiskBytes?: number | undefined
  /** The heap limit of a worker. */
  oldSpaceMb: number
  /** The heap limit of a worker that runs alone, to retry a task that ran out of memory. */
  aloneOldSpaceMb: number
}
