import { z } from 'zod'
import { message } from '../../base/index.ts'
import { HISTORY, PLACEMENT } from '../config.ts'

const count = z.int().nonnegative()
/** Epoch milliseconds. */
const timeMs = z.number()

const peerSample = z.object({
  timeMs,
  /** The CPU usage of the peer and its workers since the previous sample, in cores. */
  cpuCores: z.number().nonnegative(),
  runningTasks: count,
  rssBytes: count,
  /** The size of its replicas. */
  usedBytes: count,
})
export type PeerSample = z.infer<typeof peerSample>

const meshEvent = z.discriminatedUnion('type', [
  z.object({
    timeMs,
    type: z.literal('peer'),
    peerId: z.string(),
    name: z.string(),
    state: z.enum(['up', 'silent', 'gone', 'stopped', 'left']),
  }),
  z.object({ timeMs, type: z.literal('leader'), leader: z.string().optional(), term: count }),
  z.object({ timeMs, type: z.literal('voters'), voters: z.array(z.string()) }),
  z.object({
    timeMs,
    type: z.literal('copies'),
    /** As in the status. */
    underReplicated: count,
    missing: count,
    lastCopies: count,
    isShort: z.boolean(),
    isMoving: z.boolean(),
  }),
])
/** A state change of the mesh. It is valid until the next event of the same type and peer. */
export type MeshEvent = z.infer<typeof meshEvent>

/** A peer's recent samples and mesh events, by its own clock. Works without a leader. */
export const peerHistory = message({
  name: 'node.history',
  from: 'everyone',
  request: z.object({ lastMs: z.number().nonnegative().optional(), withEvents: z.boolean() }),
  reply: z.object({
    nowMs: timeMs,
    samples: z.array(peerSample).max(HISTORY.samplesMax),
    events: z.array(meshEvent),
  }),
})

/** The last minutes of a mesh, the oldest first. All times are by the clock of the attached peer. */
export interface MeshHistory {
  nowMs: number
  /** The changes that the attached peer observed. The first events describe the state when it started. */
  events: MeshEvent[]
  /** The live peers that answered. */
  peers: { peerId: string; name: string; samples: PeerSample[] }[]
}

/** The locations of the partitions below some paths, from the peer's local state. Works without a leader. */
export const placedPartitions = message({
  name: 'node.placement',
  from: 'everyone',
  request: z.object({ paths: z.array(z.string()).max(PLACEMENT.pathsMax) }),
  reply: z.object({
    /** Slots of the ring. */
    slots: count,
    /** Partitions below the paths. `files` has the first of them. */
    partitions: count,
    files: z.array(
      z.object({
        path: z.string(),
        partitions: count,
        /** For partitions 0, 1, …: the slot, and the names of all holders, live or not. */
        places: z.array(z.object({ slot: count, holders: z.array(z.string()) })),
      }),
    ),
  }),
})
export type Placement = z.infer<typeof placedPartitions.reply>
