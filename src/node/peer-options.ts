import type { Logger, Resources } from '../base/index.ts'
import type { FileOptions, RepairDriverOptions } from '../dht/index.ts'
import type { DiskSpaceOptions, MembershipOptions, RaftOptions, VotersOptions } from '../gossip/index.ts'

/** Where a peer's tasks run: in processes of their own, or in threads of the peer. */
export type TaskIsolation = 'processes' | 'threads'

export interface PeerOptions {
  /** Holds the identity, log and blocks. It is created if missing, and locked by one process at a time. */
  dataDirectory: string
  /**
   * Seed addresses of the mesh to join: multiaddrs, or host and port. A peer creates a new mesh only if it has no seeds
   * and an empty data directory. If the directory belongs to a mesh, the peer rejoins that one, and the seeds help if
   * all known addresses have changed.
   */
  join?: readonly string[]
  /** The mesh's secret. It is required to join; otherwise it is generated or read from the data directory. */
  meshKey?: Uint8Array
  /** The display name. @default last six characters of the peer id */
  name?: string
  /**
   * Where to listen: multiaddrs, or host and port. Port 0 reuses the previous port if it is free, else picks any.
   * @default ['/ip4/127.0.0.1/tcp/0']
   */
  listen?: readonly string[]
  /** Multiaddrs to advertise instead, for a peer behind a port mapping or proxy. @default the listen addresses */
  announce?: readonly string[]
  /** The source IP address of outgoing connections, on a multi-homed machine. @default the system's choice */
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
   * The peer's relative share of the data; 0 stores none. It is recorded in the log, can be changed at run time (`shoal
   * weigh`), and is preserved if a later start omits it. @default 1
   */
  weight?: number
  /** Bytes per second that it pulls for repair and slot moves. @default 32 MiB */
  copyBytesPerSecond?: number
  /** Worker threads for tasks. @default cores of the machine; fewer where there is less than 128 MiB for each */
  workers?: number
  /** Counted labels, such as `{ gpu: 1 }`, that tasks ask for with `withResources`. @default none */
  resources?: Resources
  /**
   * Where tasks run. With processes, a task can crash only its own worker. Threads suit many peers in one process, and
   * environments where Node may not spawn. @default 'processes' on Linux, elsewhere 'threads'
   */
  tasks?: TaskIsolation
  /**
   * The memory budget beyond that of an idle peer, divided among tasks, cached partitions and outputs
   * (memory-budget.ts); at least 64 MiB. @default a share of the machine's memory in proportion to the workers
   */
  memoryBytes?: number
  /** Bytes of cached partitions. @default an eighth of the peer's share of the machine, or a quarter of `memoryBytes` */
  cacheBytes?: number
  /** Disk space for cached partitions. They never use `diskReserveBytes`. @default 8 GiB */
  cacheDiskBytes?: number
  /**
   * Memory for one task's tables and buffers; the excess spills. @default up to 512 MiB, or a third of `memoryBytes`
   */
  taskBytes?: number
  /**
   * The same for all tasks together. @default a quarter of the peer's share of the machine, or a third of `memoryBytes`
   */
  tasksBytes?: number
  /** A worker's heap in MiB. A task that exceeds it kills only its worker. @default up to 1024 */
  oldSpaceMb?: number
  /** Disk space that blocks must leave free. @default 256 MiB */
  diskReserveBytes?: number
  /**
   * Directory to find packages from that a program cannot send: in its `node_modules`, or in those of the directories above.
   * @default the working directory
   */
  packages?: string
  /** Bytes of the packages and files that programs send, unpacked on its disk. @default 16 GiB */
  packagesDiskBytes?: number
  /** Lets `shoal chaos` inject temporary network partitions and full disks. For test meshes only. @default false */
  allowChaos?: boolean
  /** @default silent */
  log?: Logger
  /** Timers, for tests and small meshes. */
  membership?: Partial<MembershipOptions>
  raft?: Partial<RaftOptions>
  voters?: Partial<VotersOptions>
  /** Disk space reserved for metadata. */
  metadataSpace?: Partial<DiskSpaceOptions>
  repair?: RepairDriverOptions
  /** Limits and timers of files and blocks: block scanner, audit, hedged reads and garbage collection. */
  files?: Partial<FileOptions>
  signal?: AbortSignal
}
