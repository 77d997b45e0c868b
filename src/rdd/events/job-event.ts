import { z } from 'zod'
import { queryPlan } from '../plan/query-trace.ts'
import { printedLine } from '../output/task-output.ts'

/**
 * The event log of a job, as JSON lines. The leader derives the events (`job-tracer.machine.ts`) and stores them on its
 * disk. The progress bar, `shoal jobs`, `shoal job` and programs read them. docs/job-events.md describes the fields.
 * Readers ignore unknown types and fields; changing the meaning of a field raises `v`.
 */
export const JOB_EVENT_VERSION = 1

const count = z.number().int().nonnegative()
const amount = z.number().nonnegative()

/** Fields of every event. */
const base = {
  v: z.literal(JOB_EVENT_VERSION),
  jobId: z.string(),
  /** The emitting leader's term, or the last one that the requester saw. Events are ordered by term, then `seq`. */
  term: count,
  /** Counts from 0 per job and term, without gaps. A transient event repeats the number of the last stored one. */
  seq: count,
  /** The emitter's wall clock, in ms since 1970. */
  timeMs: z.number(),
}

const attempt = {
  stage: count,
  partition: count,
  /** Counts from 0 in each term. */
  attempt: count,
  /** Set when the leader of an earlier term launched the attempt. */
  attemptTerm: count.exactOptional(),
  /** The executor. */
  peer: z.string(),
}

/** The metrics of a successful attempt. */
const taskFigures = z.object({
  durationMs: amount,
  /** CPU time of the worker's thread. */
  cpuMs: amount,
  /** The share of a core that the executor's main thread used meanwhile, from 0 to 1. It is 0 for very short attempts. */
  mainThreadLoad: amount.exactOptional(),
  /** Bytes from files. */
  inBytes: amount,
  /** Rows from files, shuffles and memory. */
  inRecords: amount,
  /** Bytes of part files or of the result. */
  outBytes: amount,
  outRecords: amount,
  shuffleReadBytes: amount,
  shuffleWriteBytes: amount,
  /** Data that is spilled twice counts twice. */
  spilledBytes: amount,
  spilledRecords: amount,
  /** Peak memory of hash tables and buffers. */
  peakBytes: amount,
  cacheHits: amount,
  /** The number of values in the largest group, and its key as text if known. */
  largestGroup: amount,
  largestKey: z.string().exactOptional(),
  /** When the worker began it, by the leader's wall clock. The attempt waited at its executor until then. */
  startedMs: z.number().exactOptional(),
  /** The executor's worker, from 0. A worker that replaces another takes its number. */
  worker: count.exactOptional(),
  /**
   * `disk`, `cache`, or the id of the peer that served file data. Absent if it read neither files nor cached
   * partitions.
   */
  readFrom: z.string().exactOptional(),
})
export type TaskFigures = z.infer<typeof taskFigures>

/** Sums over the finished tasks of a stage. */
const stageTotals = taskFigures
  .pick({
    inBytes: true,
    inRecords: true,
    outBytes: true,
    outRecords: true,
    shuffleReadBytes: true,
    shuffleWriteBytes: true,
    spilledBytes: true,
    spilledRecords: true,
    cacheHits: true,
    cpuMs: true,
  })
  .extend({
    /** The maximum over all tasks. */
    peakBytes: amount,
    taskMsMedian: amount,
    taskMsMax: amount,
  })
export type StageTotals = z.infer<typeof stageTotals>

/** A partition that is far above the median of its stage. */
const skew = z.object({
  partition: count,
  /** The skewed measure. */
  of: z.enum(['records', 'bytes', 'time']),
  value: amount,
  median: amount,
  /** value / max(1, median). */
  times: amount,
  largestGroup: amount,
  largestKey: z.string().exactOptional(),
})
export type Skew = z.infer<typeof skew>

/** A summary for observers. The requester gets the full error. */
const failure = z.object({ code: z.string(), message: z.string() })

const progress = z.object({
  stages: z.array(z.object({ id: count, tasks: count, done: count, running: count })),
  started: count,
  retried: count,
  executors: count,
})

const plannedStage = z.object({
  id: count,
  /** Its operators, source first: `textFile → flatMap → map`. */
  label: z.string(),
  tasks: count,
  /** Stages whose map outputs it reads. */
  parents: z.array(count),
  sink: z.enum(['shuffle', 'result']),
  /** The number of tasks whose input is cached, as far as the leader knows. */
  kept: count,
  /** The first files that it reads, in the order of its tasks, with the number of tasks that read each. */
  reads: z.array(z.object({ path: z.string(), partitions: count })).exactOptional(),
})
export type PlannedStage = z.infer<typeof plannedStage>

/** The previous leader, after a failover. */
const formerLeader = z.object({
  peer: z.string(),
  /** When the new leader last heard of it, by the new leader's wall clock. */
  heardMs: z.number(),
  /** It did not answer when the new leader asked all executors. */
  isDead: z.boolean(),
})
export type FormerLeader = z.infer<typeof formerLeader>

/** The work that a new leader recovered. An unlisted earlier attempt whose task is not done is lost. */
const foundWork = z.object({
  /** For each stage, the partitions whose outputs exist, as ranges [first, last]. */
  done: z.array(z.array(z.tuple([count, count]))),
  /** Attempts adopted from earlier leaders. This leader will emit their `task-ended`. */
  running: z.array(z.object(attempt)),
})

export const jobEventSchema = z.discriminatedUnion('type', [
  // Transient: the requester emits these to listeners in its own process.
  z.object({ ...base, type: z.literal('submitted'), name: z.string() }),
  z.object({
    ...base,
    type: z.literal('settled'),
    name: z.string(),
    error: failure.exactOptional(),
    progress: progress.exactOptional(),
  }),
  /** The job was resubmitted to a new leader. */
  z.object({ ...base, type: z.literal('leader-changed'), name: z.string() }),
  /** The client lost its peer, and another one now relays the results. */
  z.object({ ...base, type: z.literal('reattached'), name: z.string() }),

  // Transient: the leader sends this to the requester periodically.
  z.object({ ...base, type: z.literal('progress'), name: z.string(), progress }),

  // The leader emits and stores the rest.
  z.object({
    ...base,
    type: z.literal('job-started'),
    name: z.string(),
    leader: z.string(),
    requester: z.string(),
    action: z.string(),
    /** The job started under an earlier leader, or was resubmitted to this one. */
    resumed: z.boolean(),
    stages: z.array(plannedStage),
    /** Set if the job runs a step of a query. */
    query: queryPlan.exactOptional(),
    former: formerLeader.exactOptional(),
    found: foundWork.exactOptional(),
  }),
  z.object({
    ...base,
    type: z.literal('job-ended'),
    status: z.enum(['done', 'failed', 'cancelled']),
    durationMs: amount,
    /** Attempts launched by this leader, and how many of them were retries. */
    started: count,
    retried: count,
    error: failure.exactOptional(),
  }),
  z.object({
    ...base,
    type: z.literal('stage-started'),
    stage: count,
    tasks: count,
    /** The stage reruns because some of its outputs were lost or changed. */
    again: z.boolean(),
  }),
  z.object({
    ...base,
    type: z.literal('stage-ended'),
    stage: count,
    /**
     * `done`: all tasks finished. `skipped`: its map outputs already existed or were not needed. `enough`: the job
     * finished without the remaining tasks. `stopped`: the job failed or was cancelled.
     */
    outcome: z.enum(['done', 'skipped', 'enough', 'stopped']),
    durationMs: amount,
    finished: count,
    totals: stageTotals.exactOptional(),
    skew: z.array(skew).exactOptional(),
  }),
  z.object({ ...base, ...attempt, type: z.literal('task-started'), speculative: z.boolean() }),
  z.object({
    ...base,
    ...attempt,
    type: z.literal('task-ended'),
    /**
     * `cancelled`: another attempt won, or the job ended. `lost`: its executor was lost. `fetch-failed`: an input was
     * lost and is recomputed. `worker-died`: it killed its worker. `returned`: it was recalled before it started.
     */
    outcome: z.enum(['done', 'failed', 'fetch-failed', 'worker-died', 'cancelled', 'lost', 'returned']),
    /** From launch to report, including queueing at the executor. Zero for attempts of earlier leaders. */
    leaderMs: amount,
    figures: taskFigures.exactOptional(),
    code: z.string().exactOptional(),
    message: z.string().exactOptional(),
    /** The frames of the user's functions. */
    stack: z.string().exactOptional(),
    /** What a failed attempt was reading: a file, and where known a place in it, such as `line 17`. */
    at: z.object({ path: z.string(), line: z.string().exactOptional() }).exactOptional(),
  }),
  /** A speculative attempt was launched for a straggler that runs on the peer `besides`. */
  z.object({ ...base, ...attempt, type: z.literal('speculated'), besides: z.string(), ranMs: amount }),
  z.object({
    ...base,
    ...attempt,
    type: z.literal('fetch-failed'),
    /** The unavailable map output: its shuffle node, map partition and holder. */
    node: count,
    map: count,
    from: z.string(),
    code: z.string(),
  }),
  /** The requester could not fetch a sealed result, so it is recomputed. */
  z.object({ ...base, type: z.literal('result-lost'), partition: count, peer: z.string() }),
  /** The attempts of this job that ran there are lost. */
  z.object({ ...base, type: z.literal('executor-lost'), peer: z.string(), attempts: count }),
  z.object({ ...base, type: z.literal('executor-joined'), peer: z.string(), workers: count }),
  /** A recomputed map output differs from the original, so this stage, which reads it, restarts. */
  z.object({ ...base, type: z.literal('nondeterministic'), stage: count, shuffle: z.string() }),
  /**
   * Console output of an attempt. While it runs, events have the text in `printed` and counts of 0. A final event
   * counts the forwarded and the suppressed lines.
   */
  z.object({
    ...base,
    ...attempt,
    type: z.literal('task-output'),
    lines: count,
    suppressed: count,
    printed: z.array(printedLine).exactOptional(),
  }),
  /** The number of task events dropped because the job's event log is full. */
  z.object({ ...base, type: z.literal('events-dropped'), events: count }),
])

export type JobEvent = z.infer<typeof jobEventSchema>
export type JobEventOf<Type extends JobEvent['type']> = Extract<JobEvent, { type: Type }>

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
