import { z } from 'zod'
import { documented } from '../../base/documented-schema.ts'
import { message } from '../../base/index.ts'
import { resourcesSchema } from '../../base/resources-schema.ts'
import { outputMerge } from '../../base/paths/output-merge-schema.ts'
import { blockHealth, type StoreHealth } from '../../dht/client.ts'
import { detachedTerms, jobQuery, jobSubject } from '../../rdd/watch.ts'
import { failedStream, runDetails, type FailedStream, type RunDetails } from './run-messages.ts'
import { smallQueryDetails } from './small-query-messages.ts'

/** Atomically publishes the files that tasks have staged in `directory`. The target directory may exist already. */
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

const memberStatus = documented({
  /** The id of the peer. */
  peerId: z.string(),
  /** Its display name. */
  name: z.string(),
  /** The label of its machine. */
  host: z.string(),
  /** Its multiaddrs. */
  addresses: z.array(z.string()),
  /** Its state in the replicated log. */
  state: z.enum(['up', 'down', 'left']),
  /** Its state according to gossip. `stopped`: it was shut down on purpose, and may be started again. */
  liveness: z.enum(['alive', 'suspect', 'dead', 'stopped', 'left', 'unknown']),
  /** True if the queried peer has seen the member flap, and so gives it no new replicas, tasks or votes. */
  quarantined: z.boolean(),
  /** True while everything that the member holds moves to others. */
  draining: z.boolean(),
  /** The member's share of the data, relative to the others. */
  weight: z.number(),
  /** True if it only runs tasks: it stores no data and never votes. Absent for a permanent peer. */
  temporary: z.boolean().optional(),
  /** The label of its rack or zone. */
  zone: z.string().optional(),
  /** Its custom resources. Absent if it has none. */
  resources: resourcesSchema.optional(),
  /** Its role in Raft. A learner receives the log but does not vote. */
  role: z.enum(['leader', 'voter', 'learner']),
})

// By name, because the declarations omit the comments of types that they inline from other files.
const store: z.ZodType<StoreHealth> = blockHealth.reply
const submitted: z.ZodType<RunDetails> = runDetails
const stream: z.ZodType<FailedStream> = failedStream

const meshStatus = documented({
  /** The id of the peer that answered. */
  peerId: z.string(),
  /** Its display name. */
  name: z.string(),
  /** The id of the mesh. */
  meshId: z.string(),
  /** Its process id. */
  pid: z.number(),
  /** Its release of Shoal. */
  version: z.string(),
  /** The time since it started. */
  upMs: z.number(),
  /** The number of its workers. */
  workers: z.number(),
  /** Its custom resources. Absent if it has none. */
  resources: resourcesSchema.optional(),
  /** The memory budget of all its tasks together. */
  tasksBytes: z.number().nonnegative().optional(),
  /** Its resident memory. */
  rssBytes: z.number(),
  /** The id of the leader, if it knows one. */
  leader: z.string().optional(),
  /** The time since its last contact with a leader. `leader` may be known from gossip alone. */
  leaderSilentMs: z.number().optional(),
  /** The current Raft term. */
  term: z.number(),
  /** Its role in Raft. */
  role: z.string(),
  /** The ids of the voters. */
  voters: z.array(z.string()),
  /** The number of voters that a mesh of this size should have. */
  votersTarget: z.number(),
  /**
   * Only in a new mesh with `founders`. `voters`: it has not yet had three. `no-log`: the first founder has lost the log
   * before any other had it.
   */
  forming: z.enum(['voters', 'no-log']).optional(),
  /** The index of the last log entry that it has applied. */
  appliedIndex: z.number(),
  /** Free space on the disk of the peer's log. `reserve`: only metadata can be written. `full`: nothing can. */
  space: z.enum(['ok', 'low', 'reserve', 'full']),
  /** The peer lost its log, and cannot vote until the replicated log records its recovery. */
  forgot: z.boolean(),
  /** Its logs that were found damaged and set aside. */
  damagedLogs: z.array(
    documented({
      /** When the damage was found, in epoch milliseconds. */
      atMs: z.number(),
      /** What was damaged. */
      reason: z.string(),
      /** Where the damaged log is now. */
      folder: z.string(),
    }),
  ),
  /** All members of the mesh. Of the temporary peers that have left, only the latest 200. */
  members: z.array(memberStatus),
  /** Totals and replication health of the file system. */
  files: documented({
    /** The number of files. */
    files: z.number(),
    /** The number of directories. */
    directories: z.number(),
    /** The number of blocks. Each partition of a file is one. */
    blocks: z.number(),
    /** The size of all files, without replication. */
    sizeBytes: z.number(),
    /** The size of all replicas. */
    storedBytes: z.number(),
    /** Blocks with fewer live replicas than their replication factor. */
    underReplicated: z.number(),
    /** Blocks without a live replica. */
    missing: z.number(),
    /** Blocks with a replication factor above 1 and only one live replica. */
    lastCopies: z.number().optional(),
    /** Blocks that are on every live peer, but below their replication factor. They are not in `underReplicated`. */
    short: z.number(),
    /** Slots that are moving between peers. */
    slotsMoving: z.number(),
    /** Slots that this peer owns. */
    slotsOwned: z.number(),
  }),
  /** The answering peer's block store: space, bad replicas found and repaired, and the block scanner. */
  store: store.optional(),
  /** The checkpoints whose submitted run has failed, until a loop takes them again. */
  failedStreams: z.array(stream).optional(),
})

/** What one peer knows of itself and the mesh. Answered from local state: it works without a leader too. */
export const peerStatus = message({
  name: 'node.status',
  from: 'everyone',
  request: z.object({}),
  reply: meshStatus,
})
/** The result of `mesh.status`: what one peer knows of itself and the mesh. */
export type PeerStatus = z.infer<typeof meshStatus>

/** Asks for the version of the mesh. The leader answers at once, without asking its peers. */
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

const jobRecord = documented({
  /** The id that `shoal jobs` shows. */
  jobId: z.string(),
  /** The name of the job. */
  name: z.string(),
  /** Where the program called the action, as "job.ts:12". */
  callSite: z.string().optional(),
  /** The id of the client or peer that called the action. */
  requester: z.string(),
  /** The id of the peer through which it receives results. */
  relay: z.string(),
  /** The state of the job. */
  status: z.enum(['running', 'done', 'failed', 'cancelled']),
  /** When it started, in epoch milliseconds. */
  startedMs: z.number(),
  /** When it ended. */
  endedMs: z.number().optional(),
  /** Why it failed or was cancelled. */
  reason: z.string().optional(),
  /** The code of its error. */
  code: z.string().optional(),
  /** The number of tasks in all its stages, once it has ended. */
  tasks: z.number().optional(),
  /** The number of retried attempts, including those known to be lost in the last failover. */
  retried: z.number().optional(),
  /** Set for a job that runs a step of a query, and for a small query. */
  query: jobQuery.optional(),
  /** Set for a small query, which ran in its program without a job. It has the id of the query, and no events. */
  small: smallQueryDetails.optional(),
  ...jobSubject.shape,
  /** Set for a detached job. */
  detached: detachedTerms.optional(),
  /** When the result, or the parts of a resumable save, expire, in epoch milliseconds. */
  keptUntilMs: z.number().optional(),
  /** For a detached job, the last run that had to start over. */
  partsRun: z.number().optional(),
  /** Set for a run of a submitted program, which is listed like a job. */
  submitted: submitted.optional(),
  /** Set for a job that a submitted program has started. */
  startedBy: documented({
    /** The id of the program's run. */
    runId: z.string(),
    /** The attempt of that run. */
    attempt: z.number(),
  }).optional(),
})

const electionView = documented({
  /** The id of the peer. */
  peerId: z.string(),
  /** Its display name. */
  name: z.string(),
  /** Its role in Raft. */
  role: z.string(),
  /** Its current term. */
  term: z.number(),
  /** The id of the leader, if it knows one. */
  leader: z.string().optional(),
  /** True when the peer leads and an entry of its own term is committed. */
  ready: z.boolean(),
  /** The peer that it voted for in this term. */
  votedFor: z.string().optional(),
  /** The time since its last contact with a leader. */
  heardLeaderAgoMs: z.number().optional(),
  /** The ids of the voters. */
  voters: z.array(z.string()),
  /** False while a change of the voters is in progress. */
  votersCommitted: z.boolean(),
  /** The index of the last committed log entry. */
  commitIndex: z.number(),
  /** The index of the last entry that it has applied. */
  appliedIndex: z.number(),
  /** The index of the last entry in its log. */
  lastIndex: z.number(),
  /** The index of the last entry in its snapshot. */
  snapshotIndex: z.number(),
  /** The last time it was a candidate, and the answers that it got. */
  candidacy: documented({
    /** The term of that election. */
    term: z.number(),
    /** The time since that election. */
    agoMs: z.number(),
    /** The ids of the peers that voted for it. */
    granted: z.array(z.string()),
    /** The ids of the peers that refused. */
    refused: z.array(z.string()),
  }).optional(),
  /** The peers that it sends the log to, while it leads. */
  followers: z.array(
    documented({
      /** The id of the follower. */
      peerId: z.string(),
      /** Whether the follower votes. */
      voter: z.boolean(),
      /** The index up to which its log matches the leader's. */
      match: z.number(),
      /** Whether the leader searches for that index, streams entries or sends a snapshot. */
      state: z.enum(['probe', 'replicate', 'snapshot']),
      /** The time since its last reply. */
      silentMs: z.number(),
      /** It lost its log, and cannot vote until it has recovered. */
      forgot: z.boolean(),
    }),
  ),
  /** Recent changes of the leader or of its own role, oldest first. */
  changes: z.array(
    documented({
      /** When it changed, in epoch milliseconds. */
      atMs: z.number(),
      /** The term after the change. */
      term: z.number(),
      /** The id of the leader after the change. */
      leader: z.string().optional(),
      /** Its role after the change. */
      role: z.string(),
      /** The cause of the change. */
      reason: z.string(),
    }),
  ),
})
/** One peer's view of the leader election. */
export type ElectionView = z.infer<typeof electionView>

const elections = documented({
  /** The view of the attached peer. */
  here: electionView,
  /** The view of the leader, if it answered. */
  leader: electionView.optional(),
})

/** The election state of the queried peer, and of the leader if it answers. */
export const leaderWhy = message({
  name: 'node.leader.why',
  from: 'everyone',
  request: z.object({}),
  reply: elections,
})
/** The result of `mesh.leaderWhy`. */
export type LeaderWhy = z.infer<typeof elections>

/** The jobs that the mesh remembers, oldest first. */
export const listJobs = message({
  name: 'node.jobs',
  from: 'everyone',
  request: z.object({}),
  reply: z.object({ jobs: z.array(jobRecord) }),
})
/** An entry of `mesh.jobs`: a job, a small query, or a run of a submitted program. */
export type JobListing = z.infer<typeof jobRecord>

/** Asks the leader to write the starts and ends of jobs that it holds back. */
export const recordJobs = message({
  name: 'node.jobs.record',
  from: 'peers',
  request: z.object({}),
  reply: z.object({ hasWritten: z.boolean() }),
})

/** Notifies an attached client of a new leader. */
export const leaderChanged = message({
  name: 'node.leader.changed',
  from: 'peers',
  request: z.object({ term: z.number() }),
  reply: z.void(),
})
