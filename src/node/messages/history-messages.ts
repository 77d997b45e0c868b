import { z } from 'zod'
import { documented } from '../../base/documented-schema.ts'
import { message } from '../../base/index.ts'
import { HISTORY, PLACEMENT } from '../config.ts'

const count = z.int().nonnegative()
/** Epoch milliseconds. */
const timeMs = z.number()

const peerSample = documented({
  /** When the sample was taken, in epoch milliseconds. */
  timeMs,
  /** The CPU usage of the peer and its workers since the previous sample, in cores. */
  cpuCores: z.number().nonnegative(),
  /** The tasks that the peer had accepted. */
  runningTasks: count,
  /** The resident memory of the peer and its workers. */
  rssBytes: count,
  /** The size of its replicas. */
  usedBytes: count,
})
/** A measurement of a peer's load. There is one for every two seconds. */
export type PeerSample = z.infer<typeof peerSample>

const meshEvent = z.discriminatedUnion('type', [
  documented({
    /** When the change was observed, in epoch milliseconds. */
    timeMs,
    /** A peer changed its state. */
    type: z.literal('peer'),
    /** The id of the peer. */
    peerId: z.string(),
    /** The name of the peer. */
    name: z.string(),
    /** `silent`: it does not answer. `gone`: it was declared dead. `stopped`: it was shut down. `left`: it is not a member. */
    state: z.enum(['up', 'silent', 'gone', 'stopped', 'left']),
    /** True for a temporary peer, which has left as soon as it is stopped or dead. */
    temporary: z.boolean().optional(),
    /** When the peer left or was declared dead, if that was before the observing peer started. */
    happenedMs: z.number().optional(),
  }),
  documented({
    /** When the change was observed, in epoch milliseconds. */
    timeMs,
    /** The leader changed. */
    type: z.literal('leader'),
    /** The id of the leader. Absent while there is none. */
    leader: z.string().optional(),
    /** The Raft term. */
    term: count,
  }),
  documented({
    /** When the change was observed, in epoch milliseconds. */
    timeMs,
    /** The set of voters changed. */
    type: z.literal('voters'),
    /** The ids of the voters. */
    voters: z.array(z.string()),
  }),
  documented({
    /** When the change was observed, in epoch milliseconds. */
    timeMs,
    /** The replication health changed. */
    type: z.literal('copies'),
    /** Blocks with fewer live replicas than they should have. */
    underReplicated: count,
    /** Blocks without a live replica. */
    missing: count,
    /** Blocks with a replication factor above 1 and only one live replica. */
    lastCopies: count,
    /** There are too few live peers for the replication factor of some blocks. */
    isShort: z.boolean(),
    /** Slots are moving between peers. */
    isMoving: z.boolean(),
  }),
])
/** A state change of the mesh, from {@link Mesh.history}. It holds until the next event of the same type and peer. */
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

/**
 * The result of {@link Mesh.history}. Samples and events are oldest first, and all times are by the attached peer's
 * clock.
 */
export interface MeshHistory {
  /** The current time, in epoch milliseconds. */
  nowMs: number
  /** The changes that the attached peer observed. The first events describe the state when it started. */
  events: MeshEvent[]
  /** The live peers that answered. */
  peers: {
    /** The id of the peer. */
    peerId: string
    /** The name of the peer. */
    name: string
    /** Its load over time. */
    samples: PeerSample[]
  }[]
}

const placement = documented({
  /** The number of slots over which the mesh distributes partitions. */
  slots: count,
  /** The number of all partitions below the paths. */
  partitions: count,
  /** The files with the first 800 of those partitions. */
  files: z.array(
    documented({
      /** The path of the file. */
      path: z.string(),
      /** The number of its partitions. */
      partitions: count,
      /** The location of each partition, in order. */
      places: z.array(
        documented({
          /** The slot that the partition maps to. */
          slot: count,
          /** The names of the peers that have a replica, live or not. */
          holders: z.array(z.string()),
        }),
      ),
    }),
  ),
})

/** The locations of the blocks below some paths, from the peer's local state. Works without a leader. */
export const placedPartitions = message({
  name: 'node.placement',
  from: 'everyone',
  request: z.object({ paths: z.array(z.string()).max(PLACEMENT.pathsMax) }),
  reply: placement,
})
/** The result of {@link Mesh.placement}: where partitions are stored. */
export type Placement = z.infer<typeof placement>
