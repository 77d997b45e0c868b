import { z } from 'zod'
import { resourcesSchema } from '../../base/resources-schema.ts'
import { message } from '../../base/transport/transport.ts'
import { JOBS } from '../config.ts'
import { bytes, count, SUFFIX_MAX } from '../plan/schema/fields.ts'
import { broadcastRef, bundle, packageNeeds, runtimeEnv } from '../plan/schema/plan-schema.ts'
import {
  callCounts,
  endedOutcome,
  inputVersion,
  packedLocations,
  requester,
  stage,
  stageCapacity,
  taskId,
} from '../plan/schema/task-schema.ts'
import { cacheChange, nothing } from './message-fields.ts'

/** Messages between the leader and executors. An executor rejects a `term` below the newest it has seen (STALE_LEADER). */

/** A batch of tasks of one stage. An attempt that the executor already has is not started again. */
export const runTasks = message({
  name: 'rdd.task.run',
  from: 'peers',
  request: z.object({
    term: count,
    jobId: z.string(),
    session: z.string(),
    planHash: z.string(),
    /** A small plan is sent inline with the first batch. */
    plan: bytes.exactOptional(),
    requester,
    /** Directory that the result tasks write their part files below, when the action saves. */
    save: z
      .object({
        path: z.string(),
        format: z.enum(['lines', 'csv', 'binary']),
        /** The replication factor of the parts, if specified. */
        replication: count.exactOptional(),
        /** Tasks name their files, and each part is a directory of them. */
        isNamed: z.boolean().exactOptional(),
        /** As in the plan's action: each task stages one file, whose name ends in this. */
        suffix: z.string().max(SUFFIX_MAX).exactOptional(),
        /** Set for a detached job. Its parts are its whole result, so nothing is delivered to a program. */
        kept: z.object({ suffix: z.string().max(SUFFIX_MAX) }).exactOptional(),
      })
      .exactOptional(),
    /** As in the plan. */
    pool: z.string().exactOptional(),
    /** Per task. */
    timeoutMs: z.number().int().min(1).max(JOBS.taskTimeoutMaxMs).exactOptional(),
    /** With `timeoutMs`: no other executor would try a task again that exceeds it. */
    isOnlyExecutor: z.literal(true).exactOptional(),
    /**
     * The executor may run the map tasks of a plan of DuckDB 1.5. Otherwise it leaves them to the peers of 0.8.0: the
     * leader would take its other bytes for other rows when an output is recomputed.
     */
    writesFormerShuffles: z.literal(true).exactOptional(),
    /** Name of the map outputs that the tasks make: `<session>/<fingerprint>`. */
    output: z.string().exactOptional(),
    /** Packages that the plan's closures name, checked before the first task of the job. */
    packages: packageNeeds.exactOptional(),
    runtimeEnv: runtimeEnv.exactOptional(),
    stage,
    /** Set for a stage that may make calls. */
    capacity: stageCapacity.exactOptional(),
    /**
     * Few executors have all tasks of the stage, so they fetch in large replies. With `awaitsInput`, the executor answers
     * when it has prefetched the buckets.
     */
    fewReaders: z.object({ awaitsInput: z.boolean() }).exactOptional(),
    /** Tasks start once their executor has these. */
    broadcasts: z.array(broadcastRef).exactOptional(),
    shuffles: z.array(packedLocations),
    tasks: z.array(
      z.object({
        id: taskId,
        holders: z.record(z.string(), z.array(z.string())),
        /** Earlier attempts that were recalled before they started. */
        returned: count.exactOptional(),
        /** An earlier attempt has failed with an error of the task's own. */
        followsError: z.boolean().exactOptional(),
        /** Partitions of shuffles that it will read, to be fetched while it waits for a worker. */
        prefetch: z.array(z.object({ node: count, partition: count })).exactOptional(),
      }),
    ),
  }),
  reply: nothing,
})

/** Sent to every executor before a job that imports packages starts. */
export const checkPackages = message({
  name: 'rdd.job.packages',
  from: 'peers',
  request: z.object({ packages: packageNeeds, bundle: bundle.exactOptional() }),
  reply: z.object({
    /** The peer's name, for error messages. */
    name: z.string(),
    /** Where it looks for packages. */
    directory: z.string(),
    missing: z.array(
      z.object({ name: z.string(), wanted: z.string().exactOptional(), have: z.string().exactOptional() }),
    ),
    /** About versions that differ but should be compatible. */
    warnings: z.array(z.string()),
    /** True when all the packages come from the bundle, so that the answer cannot change. */
    isFinal: z.boolean().exactOptional(),
  }),
})

/** Executor → leader. The body of the reply is the plan with this hash. */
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

/** Work stealing. The executor reports each of these tasks that has not started as `returned`. */
export const recallTasks = message({
  name: 'rdd.task.recall',
  from: 'peers',
  request: z.object({ term: count, jobId: z.string(), ids: z.array(taskId) }),
  reply: nothing,
})

/** Executor → leader, repeated until it is answered. Each attempt counts once. */
export const tasksEnded = message({
  name: 'rdd.task.ended',
  from: 'peers',
  request: z.object({
    /** The highest term that this executor has seen. A leader of an earlier term has no use for the report. */
    term: count,
    /** In the order in which they ended. */
    tasks: z.array(z.object({ jobId: z.string(), id: taskId, outcome: endedOutcome })),
    /** Changes to this peer's cached partitions. */
    kept: z.array(cacheChange),
    /** Rates to other peers that it has observed since its last report. */
    links: z
      .array(z.object({ peer: z.string(), bytesPerSecond: z.number().min(1), sampledMs: count }))
      .exactOptional(),
  }),
  reply: nothing,
})

const callReport = z.object({ jobId: z.string(), id: taskId, calls: callCounts })
export type CallReport = z.infer<typeof callReport>

/** Executor → leader: the calls of running attempts so far. Only attempts that were launched with a `capacity` report. */
export const callsCounted = message({
  name: 'rdd.task.calls',
  from: 'peers',
  request: z.object({ tasks: z.array(callReport) }),
  reply: nothing,
})

/** Reports changes to this peer's cached partitions, ahead of the result of the task that computed them. */
export const partitionsCached = message({
  name: 'rdd.cache.kept',
  from: 'peers',
  request: z.object({ term: count, kept: z.array(cacheChange) }),
  reply: nothing,
})

/** The requester has moved to another peer, where unaccepted results must be offered. The highest epoch counts. */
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

/** Drops the session's map outputs and cached partitions. */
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
    /** Shuffles whose map outputs are dropped too. */
    shuffles: z.array(z.string()).optional(),
  }),
  reply: nothing,
})

/** Asks for an executor's state. The lists can outgrow a header, so they are the body (`inventoryBody`, as msgpack). */
export const inventory = message({
  name: 'rdd.executor.inventory',
  from: 'peers',
  request: z.object({ term: count }),
  /** `meshVersion`: the newest that the executor knows. */
  reply: z.object({
    workers: count,
    meshVersion: count,
    resources: resourcesSchema.exactOptional(),
  }),
})

export const inventoryBody = z.object({
  sessions: z.array(z.string()),
  kept: z.array(cacheChange),
  running: z.array(z.object({ jobId: z.string(), id: taskId })),
  outputs: z.array(
    z.object({
      jobId: z.string(),
      id: taskId,
      shuffle: z.object({ key: z.string(), map: count }).exactOptional(),
      checksum: count,
      sizeBytes: count,
      inputs: inputVersion.exactOptional(),
    }),
  ),
})
export type Inventory = z.infer<typeof inventoryBody>
