import { z } from 'zod'
import { message } from '../../base/index.ts'

/** Admin requests about data placement. Any peer serves them from its replicated state. */

/** Name or id of a member. */
const peer = z.string().min(1).max(128)
const count = z.int().nonnegative()

const drainProgress = z.object({
  peerId: z.string(),
  name: z.string(),
  state: z.enum(['up', 'down', 'left']),
  draining: z.boolean(),
  /** Slots of which the member is still an owner. */
  slots: count,
  /** Blocks of which the member is still a holder, and their bytes. */
  blocks: count,
  bytes: count,
  /** Those blocks that do not yet have enough live replicas elsewhere. */
  unsafe: count,
  /** True while the member still votes and another peer could take its place. */
  votes: z.boolean(),
  /** True once the member may leave. */
  done: z.boolean(),
})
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
  }),
  reply: drainProgress,
})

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

const endangeredPath = z.object({ path: z.string(), blocks: count })
const failureImpact = z.object({
  peerId: z.string(),
  name: z.string(),
  /** Blocks that the member holds, and their bytes. */
  blocks: count,
  bytes: count,
  /** The copies that would be made: blocks and bytes from one peer to another, the largest first. */
  copies: z.array(z.object({ from: z.string(), to: z.string(), blocks: count, bytes: count })),
  copyBlocks: count,
  copyBytes: count,
  /** Time until copying begins, and how long it takes at `bytesPerSecond` into each peer. */
  graceMs: z.number(),
  copyMs: z.number(),
  bytesPerSecond: z.number(),
  /** Replicas for which there is no target peer. */
  unplaced: count,
  /** Files with blocks that would have no live replica (`lost`) or one (`single`); at most 100 each. */
  lost: z.array(endangeredPath),
  lostBlocks: count,
  single: z.array(endangeredPath),
  singleBlocks: count,
})
export type FailureImpact = z.infer<typeof failureImpact>

/** A dry run of the repair that this member's failure would cause. */
export const planIfPeerDies = message({
  name: 'node.plan.death',
  from: 'everyone',
  request: z.object({ peer }),
  reply: failureImpact,
})
