import { z } from 'zod'
import { documented } from '../../base/documented-schema.ts'
import { message } from '../../base/index.ts'
import { BATCH_FILES_MAX, SMALL_BLOCK_BYTES } from '../config.ts'
import { blockId, count, offset, PAGE_MAX, path, peerId, sha256 } from './message-fields.ts'

/** Damaged replicas that one peer lists; the rest are only counted. */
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
  /** The block offset at which the body starts: above 0 during pipeline recovery. */
  offset,
  /** The rest of the pipeline, in order. */
  next: z.array(peerId).max(PIPELINE_MAX),
  /** The minimum number of replicas required from the receiver and its downstream peers. */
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
 * Body: a block, which the receiver stores and forwards as it arrives. The reply has the outcomes of its own and the
 * downstream replicas; the sender continues with any peer that it omits. Fenced like `dht.block.write`. A repetition skips
 * the bytes that the receiver has.
 */
export const blockPipe = message({
  name: 'dht.block.pipe',
  from: 'peers',
  bodyClass: 'replica',
  // With a single class, opposing pipelines could use up both peers' request limits and deadlock.
  requestClass: ({ next }) =>
    next.length > 1 ? 'pipeline-head' : next.length > 0 ? 'pipeline-middle' : 'replica',
  request: pipeRequest,
  reply: z.object({ replicas: z.array(replicaOutcome).max(PIPELINE_MAX + 1) }),
})

/** Sent upstream: the sender and all its downstream peers have received `bytes`, which may not be durable yet. */
export const blockAck = message({
  name: 'dht.block.ack',
  from: 'peers',
  request: z.object({ blockId, bytes: count }),
  reply: z.void(),
})

/** From the writer: the block is aborted, so its pipeline will not be recovered. If this is lost, the owners time out. */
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
  request: z.object({
    blockId,
    start: offset.optional(),
    end: offset.optional(),
    isCopy: z.boolean().optional(),
  }),
  /** `isIdle` answers `isCopy`: the holder has no other work, so the copy need not be throttled. */
  reply: z.object({ bytes: count, isIdle: z.boolean().optional() }),
})

/**
 * The receiver verifies its replica or pulls one from a holder, and replies once it is on disk with this size and hash. A
 * repetition joins a copy that is under way.
 */
export const blockCopy = message({
  name: 'dht.block.copy',
  from: 'peers',
  request: z.object({
    blockId,
    bytes: count,
    sha256,
    /** Peers that should have the block, the best first. */
    from: z.array(peerId).max(SOURCES_MAX).readonly(),
    /** The slot's epoch according to the planner; refused with STALE_EPOCH if the receiver's is newer. */
    fence: z.object({ slot: count, epoch: count }).optional(),
    /** The block is at risk of loss, so the copy is not throttled. */
    urgent: z.boolean().optional(),
  }),
  /** `copied` is false if the existing replica passed verification. */
  reply: storedBlock.extend({ copied: z.boolean() }),
})

/** The state in which a check found a replica, and the outcome. */
const replicaVerdict = z.object({
  found: z.enum(['good', 'corrupt', 'missing']),
  /**
   * `good`: intact on this disk. `reported`: removed from the holders, so the leader re-replicates the block. `bad`: no
   * other replica is available, or the report failed; it is retried. `unneeded`: this peer is not a holder.
   */
  now: z.enum(['good', 'reported', 'bad', 'unneeded']),
})
export type ReplicaVerdict = z.infer<typeof replicaVerdict>

/** The holder verifies its replica against the log and repairs it if needed. BUSY if too many checks are running. */
export const blockCheck = message({
  name: 'dht.block.check',
  from: 'peers',
  request: z.object({ blockId }),
  reply: replicaVerdict,
})

const auditResult = documented({
  /** Slots in which the log and the disk differed. */
  listed: count,
  /** Blocks that the log lists for this peer but that are not on its disk; they are reported. */
  missing: count,
  /** Blocks whose size differs from the log's; they are checked and repaired. */
  misfits: count,
  /** Blocks that the log does not list for this peer; they are left to the orphan collector. */
  surplus: count,
})
export type AuditResult = z.infer<typeof auditResult>

const storeHealth = documented({
  /** The number of replicas. */
  blocks: count,
  /** The size of those replicas. */
  usedBytes: count,
  /** Free disk space, including the reserve; 0 if unknown. */
  freeBytes: count,
  /** Why the whole store has failed. */
  failure: z.string().max(1_000).optional(),
  /** Corrupt replicas found since the peer started. */
  corruptFound: count,
  /** Missing replicas found since the peer started. */
  missingFound: count,
  /** Bad replicas that the peer repaired itself. */
  repaired: count,
  /** Bad replicas that it reported to the leader for re-replication. */
  reported: count,
  /** Bad replicas that have not been repaired yet. */
  damagedCount: count,
  /** Up to 1,000 of those. */
  damaged: z
    .array(
      documented({
        /** The id of the block. */
        blockId,
        /** What is wrong with the replica. */
        state: z.enum(['corrupt', 'missing']),
      }),
    )
    .max(DAMAGED_MAX),
  /** Corrupt replicas, retained until enough good ones exist. */
  quarantined: count,
  /** The progress of the block scanner. */
  scrub: documented({
    /** Replicas that it has verified since the peer started. */
    blocks: count,
    /** The size of those replicas. */
    bytes: count,
    /** How many of those were bad. */
    bad: count,
    /** Replicas that are due for verification. */
    due: count,
    /** The age of the least recent verification. */
    oldestAgeMs: z.number().optional(),
  }),
  /** The latest comparison of the log with the disk. */
  audit: auditResult.optional(),
  /** Counts of this peer's block reads. */
  reads: documented({
    /** All reads. */
    reads: count,
    /** Reads that were also sent to a second holder. */
    hedged: count,
    /** Hedged reads in which the second holder was faster. */
    won: count,
  }),
})
/** The state of one peer's block store. */
export interface StoreHealth extends z.infer<typeof storeHealth> {}

/** The health counters of one peer's block store. */
export const blockHealth = message({
  name: 'dht.block.health',
  from: 'everyone',
  request: z.object({}),
  reply: storeHealth,
})

const meshHealth = documented({
  /** The live peers. */
  peers: z.array(
    documented({
      /** The id of the peer. */
      peer: peerId,
      /** Its display name. */
      name: z.string(),
      /** The state of its block store. Absent if it did not answer. */
      health: storeHealth.optional(),
    }),
  ),
})
/** The result of `fs.blockHealth`. */
export type MeshHealth = z.infer<typeof meshHealth>

/** Store health of all live peers, gathered by the receiver. `health` is absent if a peer did not answer. */
export const meshBlockHealth = message({
  name: 'dht.block.health.all',
  from: 'everyone',
  request: z.object({}),
  reply: meshHealth,
})

/**
 * Deletes an excess replica. The receiver does so only if it has applied `appliedIndex`, and its own state shows that
 * it is neither a holder nor an owner of the block.
 */
export const blockDelete = message({
  name: 'dht.block.delete',
  from: 'peers',
  request: z.object({ blockId, appliedIndex: count }),
  reply: z.object({ deleted: z.boolean() }),
})

const underReplicatedBlock = documented({
  /** The path of the file. */
  path: z.string(),
  /** The id of the block. */
  blockId,
  /** The index of the partition in its file. */
  index: count,
  /** The number of live replicas; 0 if the block is missing. */
  live: count,
  /** The replication factor. */
  wanted: count,
})
/** A block with too few live replicas. */
export type UnderReplicatedBlock = z.infer<typeof underReplicatedBlock>

const replicationHealth = documented({
  /** Visible blocks with fewer live replicas than `min(replication, live peers)`. */
  underReplicated: count,
  /** The subset with no live replica, whose files cannot be read in full. */
  missing: count,
  /** Other blocks that are on every live peer, but still below their replication factor. */
  short: count,
  /** Slots that change owners. */
  movingSlots: count,
  /** The most under-replicated blocks, missing ones first. */
  worst: z.array(underReplicatedBlock),
})
/** The result of `fs.health`. */
export type ReplicationHealth = z.infer<typeof replicationHealth>

/** Replication health, as seen by the receiver. */
export const replicationStatus = message({
  name: 'dht.replication.status',
  from: 'everyone',
  request: z.object({ worstMax: z.int().nonnegative().max(PAGE_MAX).optional() }),
  reply: replicationHealth,
})
