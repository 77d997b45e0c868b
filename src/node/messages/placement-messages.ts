import { z } from 'zod'
import { documented } from '../../base/documented-schema.ts'
import { message } from '../../base/index.ts'

/** Admin requests about data placement. Any peer serves them from its replicated state. */

/** Name or id of a member. */
const peer = z.string().min(1).max(128)
const count = z.int().nonnegative()

const noticeMs = z.number().min(0)

const drainProgress = documented({
  /** The id of the peer. */
  peerId: z.string(),
  /** Its display name. */
  name: z.string(),
  /** Its state in the replicated log. */
  state: z.enum(['up', 'down', 'left']),
  /** True while it is being drained. */
  draining: z.boolean(),
  /** Slots that it still owns. */
  slots: count,
  /** Blocks that it still holds. */
  blocks: count,
  /** The size of those blocks. */
  bytes: count,
  /** Those blocks that do not yet have enough live replicas elsewhere. */
  unsafe: count,
  /** True while the member still votes and another peer could take its place. */
  votes: z.boolean(),
  /** Jobs that have run tasks on it, or may read its outputs or cached partitions. It waits for them until its notice is over. */
  jobs: count.default(0),
  /** The names of the peers that refuse copies because their disks are full. Data moves to the others. */
  fullPeers: z.array(z.string()).default([]),
  /** True once the member may leave. */
  done: z.boolean(),
})
/** The progress of decommissioning a peer. */
export type DrainProgress = z.infer<typeof drainProgress>

/** Starts or cancels a drain. The member leaves by itself once its data has moved. A dead member is forgotten. */
export const drainPeer = message({
  name: 'node.peer.drain',
  from: 'everyone',
  request: z.object({
    peer,
    cancel: z.boolean().optional(),
    /** Leave even if too few peers remain for the replication factor. */
    degraded: z.boolean().optional(),
    /** Refuse the member if it restarts, until the drain is cancelled. */
    forGood: z.boolean().optional(),
    /** How long the member waits for its jobs at most, from now on. */
    noticeMs: noticeMs.optional(),
  }),
  reply: drainProgress,
})

/** Tells a draining member how long it may wait for its jobs. The jobs end with its process, so the log need not know. */
export const giveNotice = message({
  name: 'node.peer.notice',
  from: 'peers',
  request: z.object({ noticeMs }),
  reply: z.object({}),
})

/** Asks the leader for the part of a drain's progress that the log does not have. */
export const drainDelays = message({
  name: 'node.peer.drain-delays',
  from: 'peers',
  request: z.object({ peer }),
  reply: z.object({ jobs: count, fullPeers: z.array(z.string()) }),
})
export type DrainDelays = z.infer<typeof drainDelays.reply>

/** Removes a dead member at once. */
export const forgetPeer = message({
  name: 'node.peer.forget',
  from: 'everyone',
  request: z.object({ peer }),
  reply: z.object({ peerId: z.string(), name: z.string() }),
})

export const drainStatus = message({
  name: 'node.peer.draining',
  from: 'everyone',
  request: z.object({ peer }),
  reply: drainProgress,
})

/** Changes a member's share of the data while it runs. */
export const weighPeer = message({
  name: 'node.peer.weigh',
  from: 'everyone',
  request: z.object({ peer, weight: z.number().min(0).max(1_000) }),
  reply: z.object({ peerId: z.string(), name: z.string(), weight: z.number() }),
})

const endangeredPath = documented({
  /** The path of the file. */
  path: z.string(),
  /** The number of its blocks that are affected. */
  blocks: count,
})
const failureImpact = documented({
  /** The id of the peer. */
  peerId: z.string(),
  /** Its display name. */
  name: z.string(),
  /** Blocks that it holds. */
  blocks: count,
  /** The size of those blocks. */
  bytes: count,
  /** The transfers that repair would make, largest first. */
  copies: z.array(
    documented({
      /** The name of the source peer. */
      from: z.string(),
      /** The name of the target peer. */
      to: z.string(),
      /** The number of blocks. */
      blocks: count,
      /** Their size. */
      bytes: count,
    }),
  ),
  /** The blocks of all transfers. */
  copyBlocks: count,
  /** The bytes of all transfers. */
  copyBytes: count,
  /** The time until copying would begin. */
  graceMs: z.number(),
  /** How long copying would take. */
  copyMs: z.number(),
  /** The assumed rate into each peer. */
  bytesPerSecond: z.number(),
  /** Replicas for which there is no target peer. */
  unplaced: count,
  /** Up to 100 files with blocks that would have no live replica. */
  lost: z.array(endangeredPath),
  /** The number of all such blocks. */
  lostBlocks: count,
  /** Up to 100 files with blocks that would have one live replica. */
  single: z.array(endangeredPath),
  /** The number of all such blocks. */
  singleBlocks: count,
})
/** The result of `mesh.planIfPeerDies`: the repair that a peer's failure would cause. */
export type FailureImpact = z.infer<typeof failureImpact>

/** A dry run of the repair that this member's failure would cause. */
export const planIfPeerDies = message({
  name: 'node.plan.death',
  from: 'everyone',
  request: z.object({ peer }),
  reply: failureImpact,
})
