import { z } from 'zod'
import { message } from '../../base/index.ts'
import { resourcesSchema } from '../../base/resources-schema.ts'
import { REPORT } from '../config.ts'
import type { PeerStatus } from './log-messages.ts'

const count = z.int().nonnegative()
/** Human-readable reasons are truncated to this length. */
const REASON_MAX = 1_000
/** A machine that is merely busy stays below this. */
const OVERLOADED_SLOWDOWN = 1.5

const degradedLink = z.object({
  peer: z.string().max(128),
  state: z.enum(['broken', 'relayed', 'slow']),
  /** For a relayed link, the relaying member. */
  relay: z.string().max(128).optional(),
  /** For a slow link, the measurements that make it slow. */
  bytesPerSecond: count.optional(),
  rttMs: count.optional(),
})
/** A peer's broken, relayed or slow link to another live member. */
export type DegradedLink = z.infer<typeof degradedLink>

const peerVitals = z.object({
  version: z.string(),
  /** The newest version of messages and log entries that it knows. Peers of 0.1.0 do not say so: they know 1. */
  meshVersion: z.int().positive().optional(),
  /** The version of its DuckDB; absent where none is installed. */
  duckdb: z.string().max(64).optional(),
  pid: count,
  upMs: z.number(),
  /** The number of workers, and of the tasks accepted for them. */
  workers: count,
  runningTasks: count,
  /** Both are absent when it has no labels. A label that no task uses is not in `resourcesInUse`. */
  resources: resourcesSchema.optional(),
  resourcesInUse: resourcesSchema.optional(),
  /** CPU usage over the last few seconds, in cores. */
  cpuCores: z.number().nonnegative(),
  /** The part of it that its main thread used. */
  mainThreadUtilization: z.number().min(0).max(1).optional(),
  /** The factor by which it stretches its timeouts: above 1 while it lacks processor time. */
  slowdown: z.number().min(1).optional(),
  /** It was overloaded in the last ten minutes, which is how long a link's measured rate is kept. */
  wasOverloaded: z.boolean().optional(),
  rssBytes: count,
  /** The highest value since the process began. */
  rssPeakBytes: count,
  /** The peer's memory budget, where it has one. */
  memoryBytes: count.optional(),
  /** Bytes spilled since the peer started, by tasks and for unread outputs. */
  spilledBytes: count,
  /** Map output bytes fetched since the peer started, and their size on the wire. They are compressed between hosts. */
  shuffles: z.object({ fetchedBytes: count, wireBytes: count }),
  /** Cached RDD partitions, and their size. */
  kept: z.object({ partitions: count, memoryBytes: count, diskBytes: count }),
  appliedIndex: count,
  /** The time since its last contact with a leader. */
  leaderSilentMs: z.number().optional(),
  links: z.array(degradedLink).max(REPORT.linksMax).optional(),
  /** As in `PeerStatus`. `reserve`: only metadata can be written. `full`: nothing can. */
  space: z.enum(['ok', 'low', 'reserve', 'full']),
  forgot: z.boolean(),
  damagedLogs: count,
  /** The newest of the damaged logs. */
  damagedLog: z.object({ reason: z.string().max(REASON_MAX), folder: z.string() }).optional(),
  slotsOwned: count,
  /** Where it serves HTTP, if it does: `http://10.0.0.1:4040/`. */
  http: z.string().max(1_024).optional(),
  store: z.object({
    /** The number of replicas, and their size. */
    blocks: count,
    usedBytes: count,
    /** Free bytes, including the reserve; 0 if unknown. */
    freeBytes: count,
    /** The disk's id. Peers with the same id share its free space. */
    disk: z.string().max(64).optional(),
    /** The total capacity of that disk. */
    diskBytes: count.optional(),
    /** Set when the whole store has failed: the reason. */
    failure: z.string().max(REASON_MAX).optional(),
    /** Bad replicas that have not been repaired yet. */
    corrupt: count,
    missing: count,
    /** Bad replicas found since the peer started, and how many of them were repaired. */
    found: count,
    repaired: count,
    /** Replicas that are due for the block scanner, and the age of the oldest verification. */
    scrubDue: count,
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

const reportedPeer = z.object({ peerId: z.string(), name: z.string(), vitals: peerVitals.optional() })
/** A member in a report. It has no `vitals` when it did not answer in time. */
export type ReportedPeer = z.infer<typeof reportedPeer>

/** Makes a peer collect the vitals of all live members. The reply is paginated. Works without a leader. */
export const meshVitals = message({
  name: 'node.vitals.all',
  from: 'everyone',
  request: z.object({
    startAt: count,
    /** The members to ask, instead of all. Peers of 0.3.0 ignore it. */
    only: z.array(z.string().max(128)).optional(),
  }),
  reply: z.object({ peers: z.array(reportedPeer).max(REPORT.pagePeers), more: z.boolean() }),
})

/** The status of the mesh as one peer sees it, and the vitals of every live peer. */
export interface MeshReport {
  status: PeerStatus
  peers: (ReportedPeer & {
    /** Set if the peer lags: the number of log entries that it has yet to apply. */
    behind?: number
  })[]
}
