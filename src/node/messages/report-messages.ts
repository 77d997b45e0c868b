import { z } from 'zod'
import { documented } from '../../base/documented-schema.ts'
import { message } from '../../base/index.ts'
import { resourcesSchema } from '../../base/resources-schema.ts'
import { REPORT } from '../config.ts'
import type { PeerStatus } from './log-messages.ts'

const count = z.int().nonnegative()
/** Human-readable reasons are truncated to this length. */
const REASON_MAX = 1_000
/** A machine that is merely busy stays below this. */
const OVERLOADED_SLOWDOWN = 1.5

const degradedLink = documented({
  /** The peer at the other end. */
  peer: z.string().max(128),
  /** What is wrong with the link. */
  state: z.enum(['broken', 'relayed', 'slow']),
  /** For a relayed link, the relaying member. */
  relay: z.string().max(128).optional(),
  /** For a slow link, the measured rate. */
  bytesPerSecond: count.optional(),
  /** For a slow link, the measured round-trip time. */
  rttMs: count.optional(),
})
/** A peer's broken, relayed or slow link to another live member. */
export type DegradedLink = z.infer<typeof degradedLink>

const peerVitals = documented({
  /** Its release of Shoal. */
  version: z.string(),
  /** The newest version of messages and log entries that it knows. Absent means 1. */
  meshVersion: z.int().positive().optional(),
  /** The version of its DuckDB; absent where none is installed. */
  duckdb: z.string().max(64).optional(),
  /** Its process id. */
  pid: count,
  /** The time since it started. */
  upMs: z.number(),
  /** The number of its workers. */
  workers: count,
  /** The tasks that it has accepted. */
  runningTasks: count,
  /** Its custom resources. Absent if it has none. */
  resources: resourcesSchema.optional(),
  /** The amounts that running tasks hold. Unused resources are omitted. */
  resourcesInUse: resourcesSchema.optional(),
  /** CPU usage over the last few seconds, in cores. */
  cpuCores: z.number().nonnegative(),
  /** The share of a core that its main thread used. */
  mainThreadUtilization: z.number().min(0).max(1).optional(),
  /** The factor by which it stretches its timeouts: above 1 while it lacks processor time. */
  slowdown: z.number().min(1).optional(),
  /** It was overloaded in the last ten minutes, which is how long a link's measured rate is kept. */
  wasOverloaded: z.boolean().optional(),
  /** Its resident memory. */
  rssBytes: count,
  /** The highest resident memory since it started. */
  rssPeakBytes: count,
  /** The peer's memory budget, where it has one. */
  memoryBytes: count.optional(),
  /** Bytes spilled since the peer started, by tasks and for unread outputs. */
  spilledBytes: count,
  /** The map outputs that it has fetched since it started. */
  shuffles: documented({
    /** Their size. */
    fetchedBytes: count,
    /** Their size on the wire. They are compressed between hosts. */
    wireBytes: count,
  }),
  /** Its cached partitions. */
  kept: documented({
    /** The number of cached partitions. */
    partitions: count,
    /** Their size in memory. */
    memoryBytes: count,
    /** Their size on disk. */
    diskBytes: count,
  }),
  /** The index of the last log entry that it has applied. */
  appliedIndex: count,
  /** The time since its last contact with a leader. */
  leaderSilentMs: z.number().optional(),
  /** Its broken, relayed or slow links. */
  links: z.array(degradedLink).max(REPORT.linksMax).optional(),
  /** Free space on the disk of its log. `reserve`: only metadata can be written. `full`: nothing can. */
  space: z.enum(['ok', 'low', 'reserve', 'full']),
  /** It lost its log, and cannot vote until it has recovered. */
  forgot: z.boolean(),
  /** The number of its logs that were found damaged and set aside. */
  damagedLogs: count,
  /** The newest of the damaged logs. */
  damagedLog: documented({
    /** What was damaged. */
    reason: z.string().max(REASON_MAX),
    /** Where the damaged log is now. */
    folder: z.string(),
  }).optional(),
  /** Slots that it owns. */
  slotsOwned: count,
  /** On the leader: the ids of the peers that refuse copies because their disks are full. */
  fullPeers: z.array(z.string()).optional(),
  /** Where it serves HTTP, if it does: `http://10.0.0.1:4040/`. */
  http: z.string().max(1_024).optional(),
  /** Where it serves PostgreSQL clients, if it does: `postgresql://10.0.0.1:5433/shoal_pg?sslmode=require`. */
  postgres: z.string().max(1_024).optional(),
  /** Its block store. */
  store: documented({
    /** The number of replicas. */
    blocks: count,
    /** The size of those replicas. */
    usedBytes: count,
    /** Free bytes, including the reserve; 0 if unknown. */
    freeBytes: count,
    /** The disk's id. Peers with the same id share its free space. */
    disk: z.string().max(64).optional(),
    /** The total capacity of that disk. */
    diskBytes: count.optional(),
    /** Set when the whole store has failed: the reason. */
    failure: z.string().max(REASON_MAX).optional(),
    /** Corrupt replicas that have not been repaired yet. */
    corrupt: count,
    /** Missing replicas that have not been repaired yet. */
    missing: count,
    /** Bad replicas found since the peer started. */
    found: count,
    /** How many of those were repaired. */
    repaired: count,
    /** Replicas that are due for the block scanner. */
    scrubDue: count,
    /** The age of the least recent verification. */
    scrubOldestMs: z.number().optional(),
  }),
})
/** One peer's health: load, memory, log and disk. */
export type PeerVitals = z.infer<typeof peerVitals>

/** True if a peer has had no recent contact with a leader, although it may know of one from gossip. */
export function missesLeader(peer: Pick<PeerVitals, 'leaderSilentMs' | 'slowdown'> | undefined): boolean {
  return (peer?.leaderSilentMs ?? 0) >= REPORT.leaderSilentMs * (peer?.slowdown ?? 1)
}

/** True if a peer lacks so much processor time that its links would seem slow. */
export function isOverloaded(peer: Pick<PeerVitals, 'slowdown'> | undefined): boolean {
  return (peer?.slowdown ?? 1) >= OVERLOADED_SLOWDOWN
}

export const vitals = message({
  name: 'node.vitals',
  from: 'everyone',
  request: z.object({}),
  reply: peerVitals,
})

const reportedPeer = documented({
  /** The id of the peer. */
  peerId: z.string(),
  /** Its display name. */
  name: z.string(),
  /** True if it only runs tasks: it stores no data and never votes. Absent for a permanent peer. */
  temporary: z.boolean().optional(),
  /** Its load, memory, log and disk. Absent if it did not answer in time. */
  vitals: peerVitals.optional(),
})
/** A live peer in the result of `mesh.report`. */
export type ReportedPeer = z.infer<typeof reportedPeer>

/** Makes a peer collect the vitals of all live members. The reply is paginated. Works without a leader. */
export const meshVitals = message({
  name: 'node.vitals.all',
  from: 'everyone',
  request: z.object({
    startAt: count,
    /** The members to ask, instead of all. */
    only: z.array(z.string().max(128)).optional(),
  }),
  reply: z.object({ peers: z.array(reportedPeer).max(REPORT.pagePeers), more: z.boolean() }),
})

/** The status of the mesh as one peer sees it, and the vitals of every live peer. */
export interface MeshReport {
  /** The status, as the attached peer sees it. */
  status: PeerStatus
  /** The live peers. */
  peers: (ReportedPeer & {
    /** Set if the peer lags: the number of log entries that it has yet to apply. */
    behind?: number
  })[]
}

/** Asks the leader how many tasks are running or could start. `tasks` is absent while a new leader lacks some jobs. */
export const countActiveTasks = message({
  name: 'node.tasks.active',
  from: 'peers',
  request: z.object({}),
  reply: z.object({ tasks: count.optional() }),
})
