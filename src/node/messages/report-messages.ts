import { z } from 'zod'
import { message } from '../../base/index.ts'
import { resourcesSchema } from '../../base/resources-schema.ts'
import { REPORT } from '../config.ts'
import type { PeerStatus } from './log-messages.ts'

const count = z.int().nonnegative()
/** Characters of texts that are for people only. The rest is cut. */
const REASON_MAX = 1_000

const degradedLink = z.object({
  peer: z.string().max(128),
  state: z.enum(['broken', 'relayed', 'slow']),
  /** Of a relayed link: the member in between. */
  relay: z.string().max(128).optional(),
  /** Of a slow link: whichever figure makes it slow. */
  bytesPerSecond: count.optional(),
  rttMs: count.optional(),
})
/** A peer's link to another living member that is not a good, direct one. */
export type PoorLink = z.infer<typeof degradedLink>

const peerVitals = z.object({
  version: z.string(),
  /** The newest version of messages and log entries that it knows. Peers of 0.1.0 do not say so: they know 1. */
  meshVersion: z.int().positive().optional(),
  /** The version of its DuckDB; absent where none is installed. */
  duckdb: z.string().max(64).optional(),
  pid: count,
  upMs: z.number(),
  /** Worker threads, and the tasks that were taken on for them. */
  workers: count,
  runningTasks: count,
  /** Both are absent when it has no labels. A label that no task uses is not in `resourcesInUse`. */
  resources: resourcesSchema.optional(),
  resourcesInUse: resourcesSchema.optional(),
  /** Processor time of the process, in cores that were busy, over the last seconds. */
  cpuCores: z.number().nonnegative(),
  rssBytes: count,
  /** The highest value since the process began. */
  rssPeakBytes: count,
  /** The peer's memory budget, where it has one. */
  memoryBytes: count.optional(),
  /**
   * Bytes that went to disk for want of memory since the peer started: of tasks, and of outputs that nobody had read
   * yet.
   */
  spilledBytes: count,
  /**
   * Bytes of map outputs that the peer has fetched since its start, and what they took on the network. They are
   * compressed between hosts.
   */
  shuffles: z.object({ fetchedBytes: count, wireBytes: count }),
  /** Kept partitions of cached RDDs, and their bytes. */
  kept: z.object({ partitions: count, memoryBytes: count, diskBytes: count }),
  appliedIndex: count,
  /** How long ago it last heard a leader. Peers before 0.3.0 report neither this nor `links`. */
  leaderSilentMs: z.number().optional(),
  links: z.array(degradedLink).max(REPORT.linksMax).optional(),
  /** As in PeerStatus: `reserve` and `full` mean that it takes nothing but metadata, or nothing. */
  space: z.enum(['ok', 'low', 'reserve', 'full']),
  forgot: z.boolean(),
  damagedLogs: count,
  /** The newest of the damaged logs. */
  damagedLog: z.object({ reason: z.string().max(REASON_MAX), folder: z.string() }).optional(),
  slotsOwned: count,
  /** Where it serves HTTP, if it does: `http://10.0.0.1:4040/`. */
  http: z.string().max(1_024).optional(),
  store: z.object({
    /** Copies of blocks, and their bytes. */
    blocks: count,
    usedBytes: count,
    /** Free bytes, the reserve included; 0 when the disk does not say. */
    freeBytes: count,
    /** Names the disk: peers with the same one share its free bytes. */
    disk: z.string().max(64).optional(),
    /** The size of that disk, with all that others keep on it. */
    diskBytes: count.optional(),
    /** Set when the whole store has failed: the reason. */
    failure: z.string().max(REASON_MAX).optional(),
    /** Bad copies that nobody could mend so far, by what is wrong with them. */
    corrupt: count,
    missing: count,
    /** Bad copies that were found since the peer started, and those of them that were mended. */
    found: count,
    repaired: count,
    /** Copies that the scrub should verify by now, and the age of the oldest verification. */
    scrubDue: count,
    scrubOldestMs: z.number().optional(),
  }),
})
/** How one peer is: its load, its memory, its log, its disk. */
export type PeerVitals = z.infer<typeof peerVitals>

/** True when a peer has lately heard no leader, although it may know of one from gossip. */
export function missesLeader(peer: Pick<PeerVitals, 'leaderSilentMs'> | undefined): boolean {
  return (peer?.leaderSilentMs ?? 0) >= REPORT.leaderSilentMs
}

/** Asks a peer how it is. */
export const vitals = message({
  name: 'node.vitals',
  from: 'everyone',
  request: z.object({}),
  reply: peerVitals,
})

const reportedPeer = z.object({ peerId: z.string(), name: z.string(), vitals: peerVitals.optional() })
/** A member in a report. It has no `vitals` when it did not answer in time. */
export type ReportedPeer = z.infer<typeof reportedPeer>

/** Has a peer ask all living members how they are. The answer comes in pages. Works without a leader. */
export const meshVitals = message({
  name: 'node.vitals.all',
  from: 'everyone',
  request: z.object({ startAt: count }),
  reply: z.object({ peers: z.array(reportedPeer).max(REPORT.pagePeers), more: z.boolean() }),
})

/** The status of the mesh as one peer sees it, and the vitals of every living peer. */
export interface MeshReport {
  status: PeerStatus
  peers: (ReportedPeer & {
    /** Set when the peer stays behind the log: the entries that it has yet to apply. */
    behind?: number
  })[]
}
