import { z } from 'zod'
import { message } from '../../base/index.ts'
import { BATCH_FILES_MAX, SMALL_BLOCK_BYTES } from '../config.ts'
import { blockId, count, offset, PAGE_MAX, path, peerId, sha256 } from './message-fields.ts'

/** Damaged copies that one peer names; the rest is counted. */
export const DAMAGED_MAX = 1_000

/** Peers named as sources of one copy. */
const SOURCES_MAX = 16

const storedBlock = z.object({ blockId, bytes: count, sha256 })

/**
 * Body: one replica. The answer means durable: data, checksums and directory entry were synced.
 * The fence is the file's lease: refused with LEASE_LOST when this peer has applied `leaseIndex` and knows no such lease.
 */
export const blockWrite = message({
  name: 'dht.block.write',
  from: 'peers',
  bodyClass: 'replica',
  request: z.object({ blockId, path, leaseIndex: count }),
  reply: storedBlock.extend({ durable: z.literal(true) }),
})

/** Body: small replicas, one after the other. All are stored or none. Durable and fenced like `dht.block.write`. */
export const blockWriteMany = message({
  name: 'dht.block.write.many',
  from: 'peers',
  bodyClass: 'replica',
  request: z.object({
    blocks: z
      .array(
        z.object({ blockId, bytes: z.int().min(1).max(SMALL_BLOCK_BYTES), leaseIndex: count.optional() }),
      )
      .min(1)
      .max(BATCH_FILES_MAX),
  }),
  reply: z.object({ blocks: z.array(z.object({ bytes: count, sha256 })).max(BATCH_FILES_MAX) }),
})

/** A pipeline acknowledges the multiples of this. */
export const ACK_BYTES = 2 ** 20
/** Peers of one pipeline: the old and the new owners of a slot that moves, at the highest replication. */
const PIPELINE_MAX = 32

const pipeRequest = z.object({
  blockId,
  path,
  leaseIndex: count,
  /** Of the body's first byte in the block: more than 0 when a broken pipeline is rebuilt. */
  offset,
  /** The rest of the pipeline, in order. */
  next: z.array(peerId).max(PIPELINE_MAX),
  /** Replicas from the receiver on without which the block is not safe. */
  needed: z.int().positive(),
})
export type PipeRequest = z.infer<typeof pipeRequest>

const replicaOutcome = z.union([
  z.object({ peer: peerId, bytes: count, sha256 }),
  z.object({ peer: peerId, code: z.string().max(64), reason: z.string().max(1_000) }),
])
/** A replica that is durable, or why it is not. */
export type ReplicaOutcome = z.infer<typeof replicaOutcome>

/**
 * Body: a block, which the receiver stores and forwards at once. The answer says what became of its own replica and of those
 * behind it; the sender goes on with the peers that it does not name. Fenced like `dht.block.write`.
 */
export const blockPipe = message({
  name: 'dht.block.pipe',
  from: 'peers',
  bodyClass: 'replica',
  // In one class, pipelines that run in opposite directions could take all places at both peers, and wait for each other.
  requestClass: ({ next }) =>
    next.length > 1 ? 'pipeline-head' : next.length > 0 ? 'pipeline-middle' : 'replica',
  request: pipeRequest,
  reply: z.object({ replicas: z.array(replicaOutcome).max(PIPELINE_MAX + 1) }),
})

/** To the predecessor in a pipeline: all peers from the sender on have received so many bytes. It does not mean durable. */
export const blockAck = message({
  name: 'dht.block.ack',
  from: 'peers',
  request: z.object({ blockId, bytes: count }),
  reply: z.void(),
})

/** From the writer: the block is given up, so its pipeline will not be rebuilt. */
export const blockAbort = message({
  name: 'dht.block.abort',
  from: 'peers',
  request: z.object({ blockId }),
  reply: z.void(),
})

/** Body of the reply: the bytes [start, end) of the block, each checked against its chunk's checksum by the holder. */
export const blockRead = message({
  name: 'dht.block.read',
  from: 'peers',
  bodyClass: 'fetch',
  request: z.object({ blockId, start: offset.optional(), end: offset.optional() }),
  reply: z.object({ bytes: count }),
})

/**
 * "Have this block, verified": the receiver checks the copy it has, or pulls one from a holder, and answers only when
 * it has it on disk with this length and hash.
 */
export const blockCopy = message({
  name: 'dht.block.copy',
  from: 'peers',
  request: z.object({
    blockId,
    bytes: count,
    sha256,
    from: z.array(peerId).max(SOURCES_MAX),
    /** The slot's epoch as the asking planner sees it; where the slot has moved on it is refused with STALE_EPOCH. */
    fence: z.object({ slot: count, epoch: count }).optional(),
    /** Hardly a copy is left: do not slow it down. */
    urgent: z.boolean().optional(),
  }),
  reply: storedBlock.extend({ copied: z.boolean() }),
})

const replicaVerdict = z.object({
  found: z.enum(['good', 'corrupt', 'missing']),
  now: z.enum(['good', 'reported', 'bad', 'unneeded']),
})

/**
 * "Your replica seems bad", or "is it good?": the holder reads it whole, compares it with the log, and mends it when it is bad.
 * Refused with BUSY when it has enough to check already.
 */
export const blockCheck = message({
  name: 'dht.block.check',
  from: 'peers',
  request: z.object({ blockId }),
  reply: replicaVerdict,
})

const storeHealth = z.object({
  blocks: count,
  usedBytes: count,
  /** Before the reserve is taken off; 0 when the disk does not say. */
  freeBytes: count,
  /** Why the whole store is given up. */
  failure: z.string().max(1_000).optional(),
  /** Since the peer started: bad replicas found, and what became of them. */
  corruptFound: count,
  missingFound: count,
  repaired: count,
  reported: count,
  /** Bad ones that nobody could mend so far; no more than DAMAGED_MAX are named. */
  damagedCount: count,
  damaged: z.array(z.object({ blockId, state: z.enum(['corrupt', 'missing']) })).max(DAMAGED_MAX),
  /** Kept aside until good copies exist. */
  quarantined: count,
  scrub: z.object({
    blocks: count,
    bytes: count,
    bad: count,
    due: count,
    /** Of the block that was longest not verified: how long ago. */
    oldestAgeMs: z.number().optional(),
  }),
  /** The newest comparison of log and disk. */
  audit: z.object({ listed: count, missing: count, misfits: count, surplus: count }).optional(),
  /** Reads of blocks by this peer; how many asked a second holder, and how often that one was faster. */
  reads: z.object({ reads: count, hedged: count, won: count }),
})
export type StoreHealth = z.infer<typeof storeHealth>

/** How a peer's blocks are: its own counters, from memory. */
export const blockHealth = message({
  name: 'dht.block.health',
  from: 'everyone',
  request: z.object({}),
  reply: storeHealth,
})

const meshHealth = z.object({
  peers: z.array(z.object({ peer: peerId, name: z.string(), health: storeHealth.optional() })),
})
export type MeshHealth = z.infer<typeof meshHealth>

/** The same of all living peers, asked by the one that answers; without `health` a peer did not say. */
export const meshBlockHealth = message({
  name: 'dht.block.health.all',
  from: 'everyone',
  request: z.object({}),
  reply: meshHealth,
})

/**
 * Deletes a replica that is one too many. The receiver decides from its own applied state: only when that has reached
 * `appliedIndex`, and only a block of which it is neither holder nor owner.
 */
export const blockDelete = message({
  name: 'dht.block.delete',
  from: 'peers',
  request: z.object({ blockId, appliedIndex: count }),
  reply: z.object({ deleted: z.boolean() }),
})

/** How safe the files are, as this peer sees it. */
export const replicationStatus = message({
  name: 'dht.replication.status',
  from: 'everyone',
  request: z.object({ worstMax: z.int().nonnegative().max(PAGE_MAX).optional() }),
  reply: z.object({
    underReplicated: count,
    missing: count,
    short: count,
    movingSlots: count,
    worst: z.array(z.object({ path: z.string(), blockId, index: count, live: count, wanted: count })),
  }),
})
