import { z } from 'zod'
import { resourcesSchema } from '../../base/resources-schema.ts'
import { message } from '../../base/transport.ts'
import { JOBS } from '../config.ts'
import { bytes, count, SUFFIX_MAX } from '../plan/schema/fields.ts'
import { broadcastRef, bundle, packageNeeds, runtimeEnv } from '../plan/schema/plan-schema.ts'
import { endedOutcome, packedLocations, requester, stage, taskId } from '../plan/schema/task-schema.ts'
import { keptChange, nothing } from './message-fields.ts'

/** What the leader and executors say to one another. */

export const runTasks = message({
  name: 'rdd.task.run',
  from: 'peers',
  request: z.object({
    term: count,
    jobId: z.string(),
    session: z.string(),
    planHash: z.string(),
    /** Rides along the first time when it is small. */
    plan: bytes.exactOptional(),
    requester,
    /** Directory that the result tasks write their part files below, when the action saves. */
    save: z
      .object({
        path: z.string(),
        format: z.enum(['lines', 'csv', 'binary']),
        /** Copies wanted of each part, where it is said. */
        replication: count.exactOptional(),
        /** Tasks name their files, and each part is a directory of them. */
        isNamed: z.boolean().exactOptional(),
        /** Each part becomes a file of that directory as soon as it is complete, and counts from then on, whoever dies. */
        kept: z.object({ suffix: z.string().max(SUFFIX_MAX) }).exactOptional(),
      })
      .exactOptional(),
    /** Each task may run so long. */
    timeoutMs: z.number().int().min(1).max(JOBS.taskTimeoutMaxMs).exactOptional(),
    /** Name of the map outputs that the tasks make: `<session>/<fingerprint>`. */
    output: z.string().exactOptional(),
    /** Packages that the plan's closures name, checked before the first task of the job. */
    packages: packageNeeds.exactOptional(),
    runtimeEnv: runtimeEnv.exactOptional(),
    stage,
    /** That the plan refers to: tasks begin when their peer has them. */
    broadcasts: z.array(broadcastRef).exactOptional(),
    shuffles: z.array(packedLocations),
    tasks: z.array(
      z.object({
        id: taskId,
        holders: z.record(z.string(), z.array(z.string())),
        /** Earlier attempts that were called back before they began. */
        returned: count.exactOptional(),
        /** Partitions of shuffles that it will read, to be fetched while it waits for a worker. */
        prefetch: z.array(z.object({ node: count, partition: count })).exactOptional(),
      }),
    ),
  }),
  reply: nothing,
})

/** Asked of every executor before a job whose closures name packages begins. */
export const checkPackages = message({
  name: 'rdd.job.packages',
  from: 'peers',
  request: z.object({ packages: packageNeeds, bundle: bundle.exactOptional() }),
  reply: z.object({
    /** The peer's, for people. */
    name: z.string(),
    /** Where it looks for packages. */
    directory: z.string(),
    missing: z.array(
      z.object({ name: z.string(), wanted: z.string().exactOptional(), have: z.string().exactOptional() }),
    ),
    /** Of other versions that ought to do. */
    warnings: z.array(z.string()),
    /** True when all the packages come from the bundle, so that the answer cannot change. */
    isFinal: z.boolean().exactOptional(),
  }),
})

export const fetchPlan = message({
  name: 'rdd.job.plan',
  from: 'peers',
  request: z.object({ jobId: z.string(), planHash: z.string() }),
  reply: nothing,
})

export const cancelTasks = message({
  name: 'rdd.task.cancel',
  from: 'peers',
  request: z.object({ term: count, jobId: z.string(), ids: z.array(taskId) }),
  reply: nothing,
})

/** Tasks that have not begun are wanted back; each that has not is reported as ended, `returned`. */
export const recallTasks = message({
  name: 'rdd.task.recall',
  from: 'peers',
  request: z.object({ term: count, jobId: z.string(), ids: z.array(taskId) }),
  reply: nothing,
})

export const tasksEnded = message({
  name: 'rdd.task.ended',
  from: 'peers',
  request: z.object({
    /** Highest term whose leader this executor has heard: a leader of an earlier one has no use for the report. */
    term: count,
    /** In the order in which they ended. */
    tasks: z.array(z.object({ jobId: z.string(), id: taskId, outcome: endedOutcome })),
    /** What has changed among the partitions that this peer keeps. */
    kept: z.array(keptChange),
    /** Rates to other peers that it has observed since its last report. */
    links: z.array(z.object({ peer: z.string(), bytesPerSecond: z.number().min(1) })).exactOptional(),
  }),
  reply: nothing,
})

/** Changes among the partitions of cached RDDs that this peer keeps, said before the result of the task that computed them. */
export const partitionsKept = message({
  name: 'rdd.cache.kept',
  from: 'peers',
  request: z.object({ term: count, kept: z.array(keptChange) }),
  reply: nothing,
})

/** The requester of the job is behind another peer now: results that it did not take are to be offered there. */
export const moveRequester = message({
  name: 'rdd.job.requester',
  from: 'peers',
  request: z.object({ term: count, jobId: z.string(), requester }),
  reply: nothing,
})

/** The requester has taken a sealed result. */
export const resultTaken = message({
  name: 'rdd.task.taken',
  from: 'peers',
  request: z.object({ term: count, jobId: z.string(), partition: count }),
  reply: nothing,
})

export const forgetJob = message({
  name: 'rdd.job.forget',
  from: 'peers',
  request: z.object({ term: count, jobIds: z.array(z.string()) }),
  reply: nothing,
})

export const forgetSession = message({
  name: 'rdd.session.forget',
  from: 'peers',
  request: z.object({ term: count, session: z.string() }),
  reply: nothing,
})

export const dropCached = message({
  name: 'rdd.cache.drop',
  from: 'peers',
  request: z.object({
    term: count,
    fingerprints: z.array(z.string()),
    /** Their map outputs go, too. */
    shuffles: z.array(z.string()).optional(),
  }),
  reply: nothing,
})

/** What an executor has. The lists are the body, packed: they outgrow a head. */
export const inventory = message({
  name: 'rdd.executor.inventory',
  from: 'peers',
  request: z.object({ term: count }),
  /** `meshVersion`: the newest that the executor knows. Peers of 0.2.0 do not say so: they know 1. */
  reply: z.object({
    workers: count,
    meshVersion: count.exactOptional(),
    resources: resourcesSchema.exactOptional(),
  }),
})

export const inventoryBody = z.object({
  sessions: z.array(z.string()),
  kept: z.array(keptChange),
  running: z.array(z.object({ jobId: z.string(), id: taskId })),
  outputs: z.array(
    z.object({
      jobId: z.string(),
      id: taskId,
      shuffle: z.object({ key: z.string(), map: count }).exactOptional(),
      checksum: count,
      sizeBytes: count,
    }),
  ),
})
export type Inventory = z.infer<typeof inventoryBody>
