import { z } from 'zod'
import { message } from '../../base/index.ts'

/** Orders and questions about who holds what; any peer answers them, from its own replicated state. */

/** Name or id of a member. */
const peer = z.string().min(1).max(128)
const count = z.int().nonnegative()

/** How far a member's data has moved off. */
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
  /** Those of them that are not on enough other living peers yet. */
  unsafe: count,
  /** True while the member still votes and another peer could take its place. */
  votes: z.boolean(),
  /** True when nothing keeps the member any more. */
  done: z.boolean(),
})
export type DrainProgress = z.infer<typeof drainProgress>

/**
 * Marks a member as draining, or takes that back. It leaves by itself once everything is elsewhere; a dead one is forgotten.
 */
export const drainPeer = message({
  name: 'node.peer.drain',
  from: 'everyone',
  request: z.object({
    peer,
    cancel: z.boolean().optional(),
    /** True to leave even if fewer copies remain than wanted, for want of peers. */
    degraded: z.boolean().optional(),
    /** True to keep it out when its process is started again, until the drain is called off. */
    forGood: z.boolean().optional(),
  }),
  reply: drainProgress,
})

/** Takes a dead member out at once. */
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
  /** Copies for which no peer is left. */
  unplaced: count,
  /** Files that would have blocks without any living copy, or with one; at most 100 each. */
  lost: z.array(endangeredPath),
  lostBlocks: count,
  single: z.array(endangeredPath),
  singleBlocks: count,
})
export type DeathPlan = z.infer<typeof failureImpact>

/** Says what would be done if that member died now. Changes nothing. */
export const planIfPeerDies = message({
  name: 'node.plan.death',
  from: 'everyone',
  request: z.object({ peer }),
  reply: failureImpact,
})
