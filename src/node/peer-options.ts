import type { Logger, Resources } from '../base/index.ts'
import type { FileOptions, RepairDriverOptions } from '../dht/index.ts'
import type { DiskSpaceOptions, MembershipOptions, RaftOptions, VotersOptions } from '../gossip/index.ts'

/** Where a peer's tasks run: in processes of their own, or in threads of the peer. */
export type TaskPlace = 'processes' | 'threads'

export interface PeerOptions {
  /** Holds identity, log, blocks; made when missing; of one process at a time. */
  dataDirectory: string
  /**
   * Addresses of any peers of the mesh to join: multiaddrs, or host and port. Without any, and with an empty data directory,
   * the peer creates a mesh, once; with any it never does. A directory that belongs to a mesh goes back to it; these
   * addresses help to find it when all have changed.
   */
  join?: readonly string[]
  /** The mesh's secret: needed to join, else made at genesis or read from the data directory. */
  meshKey?: Uint8Array
  /** Shown to people. @default last six characters of the peer id */
  name?: string
  /**
   * Where to listen: multiaddrs, or host and port. Port 0 is that of the last start where it is free, else any.
   * @default ['/ip4/127.0.0.1/tcp/0']
   */
  listen?: readonly string[]
  /**
   * Multiaddrs that others are told instead, where they cannot dial those it listens on: behind a port mapping or a proxy.
   * @default those it listens on
   */
  announce?: readonly string[]
  /** Local IP address that its own connections come from, on a machine with several. @default the system's choice */
  dialFrom?: string
  /** False: it neither relays for members that cannot reach each other, nor uses their relays. @default true */
  relay?: boolean
  /**
   * Finds members on the LAN by mDNS when their addresses have changed. Only where the peer listens on a private IPv4 address.
   * @default true, unless SHOAL_NO_MDNS is set
   */
  mdns?: boolean
  /** Replicas and voters are spread over hosts first. @default the machine's host name */
  host?: string
  /** Spread over zones before hosts. @default none */
  zone?: string
  /**
   * Share of the data it takes, relative to the others: twice the weight, twice the data; 0 takes none. It is kept in the log, may be
   * changed while the peer runs (`shoal weigh`), and stays as it was when a later start names none. @default 1
   */
  weight?: number
  /** Bytes per second that it pulls for repair and slot moves. @default 32 MiB */
  copyBytesPerSecond?: number
  /** Worker threads for tasks. @default cores of the machine; fewer where there is less than 128 MiB for each */
  workers?: number
  /** Counted labels, such as `{ gpu: 1 }`, that tasks ask for with `withResources`. @default none */
  resources?: Resources
  /**
   * Where tasks run. A process of its own is all that a task can harm. Threads are for many peers in one process, and where
   * Node may start no process. @default 'processes' on Linux, elsewhere 'threads'
   */
  tasks?: TaskPlace
  /**
   * Bytes that the peer may take beside those of an idle one, divided among tasks, cached partitions and outputs
   * (memory-budget.ts); at least 64 MiB. @default the machine's memory, shared out by workers
   */
  memoryBytes?: number
  /** Bytes of cached partitions. @default an eighth of the peer's share of the machine, or a quarter of `memoryBytes` */
  cacheBytes?: number
  /** Bytes of cached partitions on its disk, beside `diskReserveBytes`. @default 8 GiB */
  cacheDiskBytes?: number
  /** Bytes one task may hold in tables and buffers; what is more goes to disk. @default up to 512 MiB, or a third of `memoryBytes` */
  taskBytes?: number
  /** The same of all its tasks together. @default a quarter of the peer's share of the machine, or a third of `memoryBytes` */
  tasksBytes?: number
  /** Heap of a worker thread in MiB; a task that needs more ends its thread only. @default up to 1024 */
  oldSpaceMb?: number
  /** Free space of the disk that is never given to blocks. @default 256 MiB */
  diskReserveBytes?: number
  /**
   * Directory to find packages from that a program cannot send: in its `node_modules`, or in those of the directories above.
   * @default the working directory
   */
  packages?: string
  /** Bytes of the packages and files that programs send, unpacked on its disk. @default 16 GiB */
  packagesDiskBytes?: number
  /**
   * Obey orders to cut itself off from other peers or to call its disk full, for a while: of `shoal chaos`, on a mesh for
   * trying things out. @default false
   */
  allowChaos?: boolean
  /** @default silent */
  log?: Logger
  /** Timers, for tests and small meshes. */
  membership?: Partial<MembershipOptions>
  raft?: Partial<RaftOptions>
  voters?: Partial<VotersOptions>
  /** Room kept on the disk for metadata. */
  metadataSpace?: Partial<DiskSpaceOptions>
  repair?: RepairDriverOptions
  /** Bounds and times of files and blocks: the scrub, the audit, hedged reads, garbage. */
  files?: Partial<FileOptions>
  signal?: AbortSignal
}
