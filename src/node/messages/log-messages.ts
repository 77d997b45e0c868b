import { z } from 'zod'
import { message } from '../../base/index.ts'
import { resourcesSchema } from '../../base/resources-schema.ts'
import { outputMerge } from '../../base/output-merge-schema.ts'
import { blockHealth } from '../../dht/client.ts'
import { detachedTerms, jobQuery } from '../../rdd/watch.ts'
import { runDetails } from './run-messages.ts'

/** Atomically publishes a saved dataset's part files as one directory. */
export const commitOutput = message({
  name: 'node.output.commit',
  from: 'everyone',
  request: z.object({
    path: z.string(),
    /** The commit's id. A retry with the same id gets the original result. */
    winner: z.string(),
    suffix: z.string().max(64),
    overwrite: z.boolean(),
    parts: z.array(z.object({ fileId: z.string(), blockCount: z.int().nonnegative() })),
  }),
  reply: z.object({ files: z.number() }),
})

/** The same for files that tasks have named and staged in `directory`. It can add them to a directory that exists. */
export const mergeOutput = message({
  name: 'node.output.merge',
  from: 'everyone',
  request: z.object({
    path: z.string(),
    winner: z.string(),
    directory: z.string(),
    parts: z.int().nonnegative(),
    merge: outputMerge,
  }),
  reply: z.object({}),
})

/** The most part files in one `holdOutput` request. */
export const HELD_PARTS_MAX = 1_000

/** Extends the leases of finished part files. The requester sends it periodically while the rest is computed. */
export const holdOutput = message({
  name: 'node.output.hold',
  from: 'everyone',
  request: z.object({ fileIds: z.array(z.string().max(64)).max(HELD_PARTS_MAX) }),
  reply: z.object({ held: z.int().nonnegative() }),
})

const memberStatus = z.object({
  peerId: z.string(),
  name: z.string(),
  host: z.string(),
  addresses: z.array(z.string()),
  /** State of the member in the log. */
  state: z.enum(['up', 'down', 'left']),
  /** What gossip sees now; `stopped`: its process was stopped on purpose, and may be started again. */
  liveness: z.enum(['alive', 'suspect', 'dead', 'stopped', 'left', 'unknown']),
  /** True if the queried peer has seen the member flap, and so gives it no new replicas, tasks or votes. */
  quarantined: z.boolean(),
  /** True while everything that the member holds moves to others. */
  draining: z.boolean(),
  /** The member's share of the data, relative to the others. */
  weight: z.number(),
  zone: z.string().optional(),
  /** The resources of its last start, according to gossip. Absent if it has none. */
  resources: resourcesSchema.optional(),
  role: z.enum(['leader', 'voter', 'learner']),
})

/** What one peer knows of itself and the mesh. Answered from local state: it works without a leader too. */
export const peerStatus = message({
  name: 'node.status',
  from: 'everyone',
  request: z.object({}),
  reply: z.object({
    peerId: z.string(),
    name: z.string(),
    meshId: z.string(),
    pid: z.number(),
    version: z.string(),
    upMs: z.number(),
    workers: z.number(),
    /** Absent when it has no labels. */
    resources: resourcesSchema.optional(),
    /** The memory budget of all its tasks together. */
    tasksBytes: z.number().nonnegative().optional(),
    rssBytes: z.number(),
    leader: z.string().optional(),
    /** The time since its last contact with a leader. `leader` may be known from gossip alone. */
    leaderSilentMs: z.number().optional(),
    term: z.number(),
    role: z.string(),
    voters: z.array(z.string()),
    votersTarget: z.number(),
    appliedIndex: z.number(),
    /** Free space on the disk of the peer's log. `reserve`: only metadata can be written. `full`: nothing can. */
    space: z.enum(['ok', 'low', 'reserve', 'full']),
    /** The peer lost its log, and cannot vote until the replicated log records its recovery. */
    forgot: z.boolean(),
    /** Logs of the asked peer that were found damaged and set aside. */
    damagedLogs: z.array(z.object({ atMs: z.number(), reason: z.string(), folder: z.string() })),
    members: z.array(memberStatus),
    files: z.object({
      files: z.number(),
      directories: z.number(),
      blocks: z.number(),
      sizeBytes: z.number(),
      storedBytes: z.number(),
      /** Blocks with fewer live replicas than their replication factor. `missing` counts those with none. */
      underReplicated: z.number(),
      missing: z.number(),
      /** Blocks with a replication factor above 1 and only one live replica. */
      lastCopies: z.number().optional(),
      /**
       * Blocks that are on every live peer, but whose replication factor is higher. Not counted in `underReplicated`.
       */
      short: z.number(),
      slotsMoving: z.number(),
      slotsOwned: z.number(),
    }),
    /** The answering peer's block store: space, bad replicas found and repaired, and the block scanner. */
    store: blockHealth.reply.optional(),
  }),
})
export type PeerStatus = z.infer<typeof peerStatus.reply>

/** Asks for the version of the mesh. The leader first raises it, if all peers know a newer one. */
export const meshVersion = message({
  name: 'node.version',
  from: 'everyone',
  request: z.object({}),
  reply: z.object({
    version: z.int().positive(),
    /** Names of the peers that keep it from rising: those that know no newer one, and those that did not answer. */
    outdated: z.array(z.string()),
    silent: z.array(z.string()),
  }),
})
export type VersionStatus = z.infer<typeof meshVersion.reply>

const jobRecord = z.object({
  jobId: z.string(),
  name: z.string(),
  /** Where the program called the action, as "job.ts:12". */
  callSite: z.string().optional(),
  requester: z.string(),
  relay: z.string(),
  status: z.enum(['running', 'done', 'failed', 'cancelled']),
  startedMs: z.number(),
  endedMs: z.number().optional(),
  reason: z.string().optional(),
  code: z.string().optional(),
  tasks: z.number().optional(),
  retried: z.number().optional(),
  /** Set for a job that runs a step of a query. */
  query: jobQuery.optional(),
  /** Set for a detached job. */
  detached: detachedTerms.optional(),
  /** When the result, or the parts of a resumable save, expire, in epoch milliseconds. */
  keptUntilMs: z.number().optional(),
  /** The last run of a resumed save that started over. */
  partsRun: z.number().optional(),
  /** Set for a run of a submitted program, which is listed like a job. */
  submitted: runDetails.optional(),
  /** Set for a job that a submitted program has started. */
  startedBy: z.object({ runId: z.string(), attempt: z.number() }).optional(),
})

const electionView = z.object({
  peerId: z.string(),
  name: z.string(),
  role: z.string(),
  term: z.number(),
  leader: z.string().optional(),
  /** True when the peer leads and an entry of its own term is committed. */
  ready: z.boolean(),
  /** The peer that it voted for in this term. */
  votedFor: z.string().optional(),
  heardLeaderAgoMs: z.number().optional(),
  voters: z.array(z.string()),
  votersCommitted: z.boolean(),
  commitIndex: z.number(),
  appliedIndex: z.number(),
  lastIndex: z.number(),
  snapshotIndex: z.number(),
  /** The last time it was a candidate, and the answers that it got. */
  candidacy: z
    .object({
      term: z.number(),
      agoMs: z.number(),
      granted: z.array(z.string()),
      refused: z.array(z.string()),
    })
    .optional(),
  /** The peers that it sends the log to, while it leads. */
  followers: z.array(
    z.object({
      peerId: z.string(),
      voter: z.boolean(),
      match: z.number(),
      state: z.enum(['probe', 'replicate', 'snapshot']),
      silentMs: z.number(),
      forgot: z.boolean(),
    }),
  ),
  /** Recent changes of the leader or of its own role, oldest first. `atMs` is in epoch milliseconds by its clock. */
  changes: z.array(
    z.object({
      atMs: z.number(),
      term: z.number(),
      leader: z.string().optional(),
      role: z.string(),
      reason: z.string(),
    }),
  ),
})
export type ElectionView = z.infer<typeof electionView>

/** The election state of the queried peer, and of the leader if it answers. */
export const leaderWhy = message({
  name: 'node.leader.why',
  from: 'everyone',
  request: z.object({}),
  reply: z.object({ here: electionView, leader: electionView.optional() }),
})
export type LeaderWhy = z.infer<typeof leaderWhy.reply>

/** The jobs that the mesh remembers, oldest first. */
export const listJobs = message({
  name: 'node.jobs',
  from: 'everyone',
  request: z.object({}),
  reply: z.object({ jobs: z.array(jobRecord) }),
})
export type JobListing = z.infer<typeof jobRecord>

/** Notifies an attached client of a new leader. */
export const leaderChanged = message({
  name: 'node.leader.changed',
  from: 'peers',
  request: z.object({ term: z.number() }),
  reply: z.void(),
})
