import { z } from 'zod'
import { message } from '../../base/index.ts'
import { HISTORY, PLACEMENT } from '../config.ts'

const count = z.int().nonnegative()
/** In ms since 1970. */
const timeMs = z.number()

const peerSample = z.object({
  timeMs,
  /** Cores that peer and workers kept busy since the sample before. */
  cpuCores: z.number().nonnegative(),
  runningTasks: count,
  rssBytes: count,
  /** Bytes of its copies. */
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
/** From this moment on, one fact about the mesh is so. It holds until the next event of its type, and of its peer. */
export type MeshEvent = z.infer<typeof meshEvent>

/** What a peer remembers of itself and of the mesh, by its own clock. Works without a leader. */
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
  /** What the attached peer saw change. The first events say what it found at its start. */
  events: MeshEvent[]
  /** The living peers that answered. */
  peers: { peerId: string; name: string; samples: PeerSample[] }[]
}

/** Where the partitions below some paths lie, as far as the asked peer knows. Works without a leader. */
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
        /** Of partitions 0, 1, …: the slot, and the names of the peers that hold a copy, living or not. */
        places: z.array(z.object({ slot: count, holders: z.array(z.string()) })),
      }),
    ),
  }),
})
export type Placement = z.infer<typeof placedPartitions.reply>
