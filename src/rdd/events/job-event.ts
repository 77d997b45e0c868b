import { z } from 'zod'
import { documented } from '../../base/documented-schema.ts'
import { queryPlan } from '../plan/traces/query-trace.ts'
import { printedLine } from '../output/task-output.ts'
import { stageSamples } from '../plan/schema/stage-samples.ts'
import { stepProfile } from '../plan/schema/step-profile.ts'

/** Raised when a field changes its meaning. The leader derives the events in `job-tracer.machine.ts`. */
export const JOB_EVENT_VERSION = 1

const count = z.number().int().nonnegative()
const amount = z.number().nonnegative()

/** Fields of every event. */
const base = {
  /** The format version. New event types and fields do not change it, so skip those that you do not know. */
  v: z.literal(JOB_EVENT_VERSION),
  /** The id that `shoal jobs` shows. */
  jobId: z.string(),
  /** The Raft term of the leader that wrote the event, or the last one that the requester saw. */
  term: count,
  /** Counts from 0 for each job and term, without gaps. An event that is not stored repeats the last number. */
  seq: count,
  /** The writer's clock, in epoch milliseconds. Clocks differ, so sort events by `term` and `seq`. */
  timeMs: z.number(),
}

const attempt = {
  /** The id of the task's stage. */
  stage: count,
  /** The partition that the task computes. */
  partition: count,
  /** The number of the task's attempt, from 0 in each term. */
  attempt: count,
  /** The term in which the attempt started, if an earlier leader started it. */
  attemptTerm: count.exactOptional(),
  /** The id of the executor. */
  peer: z.string(),
}

/** The metrics that add up over tasks. */
const summed = {
  /** The CPU time of the worker's thread, at the resolution of the operating system. */
  cpuMs: amount,
  /** Bytes read from files. */
  inBytes: amount,
  /** Rows read from files, shuffles, memory and literals. For SQL, the rows that it has produced. */
  inRecords: amount,
  /** Bytes of the result or of part files. */
  outBytes: amount,
  /** Rows of the result, a map output or a saved query, or lines of a text file. Other saved rows do not count. */
  outRecords: amount,
  /** Shuffle bytes fetched, both local and remote. */
  shuffleReadBytes: amount,
  /** Bytes of map output. */
  shuffleWriteBytes: amount,
  /** Bytes spilled to disk. Data that is spilled twice counts twice. */
  spilledBytes: amount,
  /** Rows spilled to disk. */
  spilledRecords: amount,
  /** Partitions read from the cache. */
  cacheHits: amount,
}

const taskFigures = documented({
  /** The run time in the worker. */
  durationMs: amount,
  ...summed,
  /** The share of a core that the peer's main thread used meanwhile, from 0 to 1. It is 0 below 50 ms. */
  mainThreadLoad: amount.exactOptional(),
  /** The estimated peak memory of hash tables and buffers. */
  peakBytes: amount,
  /** The number of values in the largest group of a `groupByKey` or a join. */
  largestGroup: amount,
  /** The key of that group, as text. */
  largestKey: z.string().exactOptional(),
  /** When the worker began the attempt, by the leader's clock. Until then it was queued at its executor. */
  startedMs: z.number().exactOptional(),
  /** The number of the worker on its peer, from 0. A worker that replaces another takes its number. */
  worker: count.exactOptional(),
  /** Where the input came from: `disk`, `cache`, or the id of the remote peer that served file data. */
  readFrom: z.string().exactOptional(),
})
/** The metrics of a successful task attempt. */
export type TaskFigures = z.infer<typeof taskFigures>

const stageTotals = documented({
  ...summed,
  /** The highest estimated peak memory of a task. */
  peakBytes: amount,
  /** The median run time of the tasks. */
  taskMsMedian: amount,
  /** The longest run time of a task. */
  taskMsMax: amount,
})
/** The metrics of a stage's finished tasks, summed for one leader. A recomputed task counts once. */
export type StageTotals = z.infer<typeof stageTotals>

const endedCalls = {
  /** Calls that have succeeded. */
  finished: count,
  /** Calls whose last try has failed, including those that `onError` has replaced. */
  failed: count,
  /** Tries that have failed and were repeated. */
  retried: count,
}

const attemptCalls = documented(endedCalls)
export type AttemptCalls = z.infer<typeof attemptCalls>

const stageCalls = documented({
  ...endedCalls,
  /** Calls that wait for a retry, for Retry-After or for `ratePerSecond`. */
  waiting: count,
  /** Calls in flight. */
  running: count,
  /** Finished and failed calls per second: of the last minute while the stage runs, and then of the whole stage. */
  perSecond: amount,
})
/**
 * The calls of a stage's `mapAsync`, `flatMapAsync`, `forEachAsync` and `mapBatches`, for which a batch is one call.
 * One leader counts them, including those of failed and lost attempts. In a {@link StageView}, each task counts once.
 */
export type StageCalls = z.infer<typeof stageCalls>

const skew = documented({
  /** The index of the partition. */
  partition: count,
  /** The measure that is skewed. */
  of: z.enum(['records', 'bytes', 'time']),
  /** The partition's value of that measure. */
  value: amount,
  /** The stage's median of that measure. */
  median: amount,
  /** The value as a multiple of the median. */
  times: amount,
  /** The number of values in the partition's largest group. */
  largestGroup: amount,
  /** The key of that group, as text. */
  largestKey: z.string().exactOptional(),
})
/**
 * A partition with at least five times its stage's median, and at least 10,000 records, 1 MiB or 1 s. A stage with four
 * or more finished tasks reports up to three. More partitions help if many keys share one. For a single hot key,
 * aggregate before the shuffle (`reduceByKey`), or salt the key.
 */
export type Skew = z.infer<typeof skew>

/** A summary for observers. The requester gets the full error. */
const failure = documented({
  /** The code of the error. */
  code: z.string(),
  /** The message, truncated to 500 characters. */
  message: z.string(),
})

const progress = documented({
  /** The progress of each stage. */
  stages: z.array(
    documented({
      /** The id of the stage. */
      id: count,
      /** The number of its tasks. */
      tasks: count,
      /** Tasks that have finished. */
      done: count,
      /** Attempts that are running. */
      running: count,
      /** Its calls, if it makes any. */
      calls: stageCalls.exactOptional(),
    }),
  ),
  /** Attempts started under this leader. */
  started: count,
  /** How many of those were retries. */
  retried: count,
  /** The number of executors. */
  executors: count,
})

const plannedStage = documented({
  /** The index of the stage in its job. */
  id: count,
  /** Its operators, source first: `textFile → flatMap → map`. */
  label: z.string(),
  /** Where the program called its operators, source first: `map() at job.ts:12`. */
  lines: z.array(z.string()).exactOptional(),
  /** The number of its tasks. */
  tasks: count,
  /** The stages whose map outputs it reads. */
  parents: z.array(count),
  /** Whether it writes map outputs or the job's result. */
  sink: z.enum(['shuffle', 'result']),
  /** The number of tasks whose input is cached, as far as the leader knows. */
  kept: count,
  /** The files that it reads, in the order of its tasks. A job lists its first 50. */
  reads: z
    .array(
      documented({
        /** The path of the file. */
        path: z.string(),
        /** The number of tasks that read it. */
        partitions: count,
      }),
    )
    .exactOptional(),
  /** For display: the fields that its sources and incoming shuffles supply, and what they skip, as in `explain()`. */
  pruning: z.array(z.string()).exactOptional(),
  /** Set if it runs a step of a query. */
  runsSql: z.boolean().exactOptional(),
})
/** A stage of a job, as the leader planned it. */
export type PlannedStage = z.infer<typeof plannedStage>

/** The previous leader, after a failover. */
const formerLeader = documented({
  /** The id of the previous leader. */
  peer: z.string(),
  /** When the new leader last heard from it, by the new leader's clock. */
  heardMs: z.number(),
  /** It did not answer the new leader. An `executor-lost` event with 0 `attempts` follows. */
  isDead: z.boolean(),
})
export type FormerLeader = z.infer<typeof formerLeader>

/** The work that a new leader recovered. An unlisted earlier attempt whose task is not done is lost. */
const foundWork = documented({
  /** For each stage, the partitions whose outputs exist, as ranges [first, last]. */
  done: z.array(z.array(z.tuple([count, count]))),
  /** Earlier attempts whose `task-ended` will follow, including those that ended while there was no leader. */
  running: z.array(documented(attempt)),
})

export const jobEventSchema = z.discriminatedUnion('type', [
  // Transient: the requester emits these to listeners in its own process.
  documented({
    ...base,
    /** An action submitted its job. Only `onJobEvent` delivers it. */
    type: z.literal('submitted'),
    /** The name of the job. */
    name: z.string(),
  }),
  documented({
    ...base,
    /** The action has its result or error. Only `onJobEvent` delivers it. */
    type: z.literal('settled'),
    /** The name of the job. */
    name: z.string(),
    /** Why the action failed. */
    error: failure.exactOptional(),
    /** The last known progress. */
    progress: progress.exactOptional(),
  }),
  documented({
    ...base,
    /** The job was resubmitted to a new leader. Only `onJobEvent` delivers it. */
    type: z.literal('leader-changed'),
    /** The name of the job. */
    name: z.string(),
  }),
  documented({
    ...base,
    /** The program now receives results through another peer. Only `onJobEvent` delivers it. */
    type: z.literal('reattached'),
    /** The name of the job. */
    name: z.string(),
  }),

  // Transient: the leader sends this to the requester periodically.
  documented({
    ...base,
    /** The leader's report on a running job, at most every 200 ms, and when tasks report their calls. Only `onJobEvent` delivers it. */
    type: z.literal('progress'),
    /** The name of the job. */
    name: z.string(),
    /** The counts of tasks and attempts. */
    progress,
  }),

  // The leader emits and stores the rest.
  documented({
    ...base,
    /** The leader has planned the job. After a failover, the new leader writes another one. */
    type: z.literal('job-started'),
    /** The name of the job. */
    name: z.string(),
    /** The id of the leader. */
    leader: z.string(),
    /** The id of the client or peer that called the action. */
    requester: z.string(),
    /** The kind of action. */
    action: z.string(),
    /** The job started under an earlier leader, or was resubmitted to this one. */
    resumed: z.boolean(),
    /** The planned stages. */
    stages: z.array(plannedStage),
    /** The text and steps of the query, if the job runs one of its steps. */
    query: queryPlan.exactOptional(),
    /** The previous leader, after a failover. */
    former: formerLeader.exactOptional(),
    /** The work that the new leader recovered, after a failover. */
    found: foundWork.exactOptional(),
  }),
  documented({
    ...base,
    /**
     * The job is over. The leader waits up to 500 ms for the last task reports, so this may follow the result. If the
     * program then fails to merge the results, a second one has that error.
     */
    type: z.literal('job-ended'),
    /** How the job ended. */
    status: z.enum(['done', 'failed', 'cancelled']),
    /** How long the job ran. */
    durationMs: amount,
    /** Attempts started under this leader. */
    started: count,
    /** How many of those were retries. */
    retried: count,
    /** Why the job did not succeed. */
    error: failure.exactOptional(),
  }),
  documented({
    ...base,
    /** The first task of a stage starts. */
    type: z.literal('stage-started'),
    /** The id of the stage. */
    stage: count,
    /** The number of its tasks. */
    tasks: count,
    /** The stage reruns because some of its outputs were lost or changed. */
    again: z.boolean(),
  }),
  documented({
    ...base,
    /** A stage is over. */
    type: z.literal('stage-ended'),
    /** The id of the stage. */
    stage: count,
    /**
     * `done`: all tasks finished. `skipped`: its map outputs already existed or were not needed. `enough`: the job
     * finished without the remaining tasks. `stopped`: the job failed or was cancelled.
     */
    outcome: z.enum(['done', 'skipped', 'enough', 'stopped']),
    /** How long the stage ran under this leader. */
    durationMs: amount,
    /** Tasks that finished under this leader. */
    finished: count,
    /** The summed metrics of those tasks. */
    totals: stageTotals.exactOptional(),
    /** The operators and udfs of those tasks, if they ran SQL. */
    profile: stepProfile.exactOptional(),
    /** Where those tasks spent their time, if the stage ran long enough to be sampled. */
    samples: stageSamples.exactOptional(),
    /** The skewed partitions, worst first. */
    skew: z.array(skew).exactOptional(),
    /** The calls under this leader, if the stage made any. */
    calls: stageCalls.exactOptional(),
  }),
  documented({
    ...base,
    /** The calls of a running stage so far. It follows every 2 s at first, and every 30 s in a long stage. */
    type: z.literal('stage-calls'),
    /** The id of the stage. */
    stage: count,
    /** The calls under this leader. */
    calls: stageCalls,
  }),
  documented({
    ...base,
    ...attempt,
    /** The leader dispatched a task attempt. */
    type: z.literal('task-started'),
    /** The attempt duplicates a slow one. */
    speculative: z.boolean(),
  }),
  documented({
    ...base,
    ...attempt,
    /** A task attempt is over. */
    type: z.literal('task-ended'),
    /**
     * How the attempt ended:
     * - `done`: it succeeded.
     * - `failed`: its code or its peer raised an error.
     * - `fetch-failed`: it could not fetch an input, which is then recomputed.
     * - `worker-died`: its worker exited while running it.
     * - `cancelled`: another attempt finished first, or the job is over.
     * - `lost`: its executor is gone.
     * - `returned`: it had not started, and was moved to another executor.
     */
    outcome: z.enum(['done', 'failed', 'fetch-failed', 'worker-died', 'cancelled', 'lost', 'returned']),
    /** The time from dispatch to report, including queueing at the executor. It is 0 for attempts of earlier leaders. */
    leaderMs: amount,
    /** The metrics of a successful attempt. */
    figures: taskFigures.exactOptional(),
    /** Its calls, if it makes any. Those of a lost or cancelled attempt are as it has last reported them. */
    calls: attemptCalls.exactOptional(),
    /** The error code of a failed attempt. */
    code: z.string().exactOptional(),
    /** Its error message, truncated to 500 characters. */
    message: z.string().exactOptional(),
    /** The stack frames of your functions. */
    stack: z.string().exactOptional(),
    /** What a failed attempt was reading. */
    at: documented({
      /** The path of the file. */
      path: z.string(),
      /** The position in it, such as `line 17`. */
      line: z.string().exactOptional(),
    }).exactOptional(),
  }),
  documented({
    ...base,
    ...attempt,
    /** A speculative attempt starts beside a slow one. */
    type: z.literal('speculated'),
    /** The id of the slow attempt's executor. */
    besides: z.string(),
    /** How long the slow attempt had been running. */
    ranMs: amount,
  }),
  documented({
    ...base,
    ...attempt,
    /** An attempt could not fetch a map output. */
    type: z.literal('fetch-failed'),
    /** The shuffle's node in the plan. */
    node: count,
    /** The partition of the map output. */
    map: count,
    /** The id of the peer that held it. */
    from: z.string(),
    /** The error code. */
    code: z.string(),
  }),
  documented({
    ...base,
    /** The requester could not fetch a task's result, so it is recomputed. */
    type: z.literal('result-lost'),
    /** The partition of the result. */
    partition: count,
    /** The id of the executor that held it. */
    peer: z.string(),
  }),
  documented({
    ...base,
    /** An executor is gone. */
    type: z.literal('executor-lost'),
    /** The id of the executor. */
    peer: z.string(),
    /** The attempts of this job that were lost with it. */
    attempts: count,
  }),
  documented({
    ...base,
    /** An executor joined while the job was running. */
    type: z.literal('executor-joined'),
    /** The id of the executor. */
    peer: z.string(),
    /** The number of its workers. */
    workers: count,
  }),
  documented({
    ...base,
    /** A recomputed map output differs from the original. */
    type: z.literal('nondeterministic'),
    /** The stage that reads it, and therefore restarts. */
    stage: count,
    /** The id of the shuffle. */
    shuffle: z.string(),
  }),
  documented({
    ...base,
    ...attempt,
    /** A task printed something. Events carry the text while it runs, and a final one carries the counts. */
    type: z.literal('task-output'),
    /** In the final event, the lines written with `console.log` and the like; otherwise 0. */
    lines: count,
    /** In the final event, the lines that exceeded the output limit; otherwise 0. */
    suppressed: count,
    /** The printed lines, or a count of suppressed ones. */
    printed: z.array(printedLine).exactOptional(),
  }),
  documented({
    ...base,
    /** The job exceeded the cap on task events. */
    type: z.literal('events-dropped'),
    /** The number of events that were dropped. */
    events: count,
  }),
])

/**
 * An entry of a job's event log; `type` tells which. Read them with {@link Mesh.jobEvents}, {@link Mesh.jobHistory} or
 * {@link Mesh.onJobEvent}, and summarize them with {@link viewJob}. The *requester* is the program that called the
 * action, and an *executor* is a peer that runs tasks.
 *
 * For each job and leader, the log holds at most 20,000 starts and successful ends of tasks, and `events-dropped`
 * counts the rest. Printed lines have their own limit. No other event is dropped.
 *
 * Events contain user data: job names, query texts, keys of the largest groups, printed lines and error messages.
 */
export type JobEvent = z.infer<typeof jobEventSchema>
/** The job event with the given `type`. */
export type JobEventOf<Type extends JobEvent['type']> = Extract<JobEvent, Record<'type', Type>>

/** Returns undefined unless the value is an event that this version knows. */
export function asJobEvent(value: unknown): JobEvent | undefined {
  const parsed = jobEventSchema.safeParse(value)
  return parsed.success ? parsed.data : undefined
}

/** Parses JSON lines. Skips invalid ones, such as a line truncated by a crash. */
export function parseJobEvents(text: string): JobEvent[] {
  const events: JobEvent[] = []
  for (const line of text.split('\n')) {
    if (line === '') continue
    let value: unknown
    try {
      value = JSON.parse(line)
    } catch {
      continue
    }
    const event = asJobEvent(value)
    if (event !== undefined) events.push(event)
  }
  return events
}

export function compareJobEvents(left: JobEvent, right: JobEvent): number {
  return left.term - right.term || left.seq - right.seq
}
