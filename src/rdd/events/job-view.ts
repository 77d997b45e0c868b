import type { QueryPlan } from '../plan/traces/query-trace.ts'
import type { StageSamples } from '../plan/schema/stage-samples.ts'
import type {
  JobEvent,
  JobEventOf,
  PlannedStage,
  Skew,
  StageCalls,
  StageTotals,
  TaskFigures,
} from './job-event.ts'

/** The summary of a job that {@link viewJob} computes from its events. `shoal job --json` prints it. */
export interface JobView {
  /** The id that `shoal jobs` shows. */
  jobId: string
  /** The name of the job. */
  name: string
  /** The kind of action. */
  action: string
  /** The id of the client or peer that called the action. */
  requester: string
  /** The state of the job. Undefined if the events include neither its start nor its end. */
  status: 'running' | 'done' | 'failed' | 'cancelled' | undefined
  /** Why the job did not succeed. */
  error:
    | {
        /** The code of the error. */
        code: string
        /** The message of the error. */
        message: string
      }
    | undefined
  /** When the job started, in epoch milliseconds by the leader's clock. */
  startedMs: number | undefined
  /** When the job ended. */
  endedMs: number | undefined
  /** The leaders that ran the job, oldest first. */
  leaders: {
    /** The id of the leader. */
    peer: string
    /** Its Raft term. */
    term: number
    /** When it started or took over the job. */
    sinceMs: number
  }[]
  /** The text and steps of the query, if the job runs one of its steps. */
  query?: QueryPlan
  /** The stages, by id. */
  stages: StageView[]
  /** The work of each executor. */
  peers: PeerView[]
  /** The ten slowest successful attempts, slowest first. */
  slowest: FinishedTask[]
  /** The last 20 failed attempts, oldest first. */
  failures: JobEventOf<'task-ended'>[]
  /** The number of all failed attempts. */
  failed: number
  /** Attempts still running as of the last event. */
  running: Span[]
  /** The timeline: every attempt with a known start and end, ordered by end. */
  spans: Span[]
  /** The last 50 other notable events: executors that joined or were lost, lost inputs and results, speculation. */
  notes: JobEvent[]
  /** The number of lines that tasks printed. */
  outputLines: number
  /** The number of lines that exceeded the output limit. */
  outputSuppressed: number
  /** The number of task events that the leader dropped. */
  dropped: number
  /** Gaps in the sequence numbers, where events were lost or are on a peer that did not answer. */
  gaps: {
    /** The term of the missing events. */
    term: number
    /** The last `seq` before the gap, or -1. */
    after: number
    /** The first `seq` after the gap. */
    before: number
  }[]
}

/** The state of a stage, or its outcome once it has ended. */
export type StageState = 'waiting' | 'running' | JobEventOf<'stage-ended'>['outcome']

/** The summed metrics of a stage's finished tasks. */
export type StageSums = Omit<StageTotals, 'taskMsMedian' | 'taskMsMax'>

/** The summary of a stage, over all leaders of its job. */
export interface StageView extends PlannedStage {
  /** The state of the stage, or its outcome. */
  state: StageState
  /** Attempts that were started. */
  started: number
  /** Attempts that are running. */
  running: number
  /** Tasks that have finished. */
  done: number
  /** Attempts that were not the first of their task. */
  retried: number
  /** Attempts that failed or were lost. */
  failed: number
  /** The summed metrics of its finished tasks. A task that ran again counts once. */
  sums: StageSums
  /** The number of tasks in `sums`. It is below `done` if events were lost with a leader, or outputs existed already. */
  measured: number
  /** The median run time of its tasks. */
  taskMsMedian: number
  /** The longest run time of a task. */
  taskMsMax: number
  /** When its first task started, in epoch milliseconds. */
  startedMs: number | undefined
  /** How long it ran. */
  durationMs: number
  /** Its skewed partitions, worst first. */
  skew: Skew[]
  /** Its calls, if it makes any. */
  calls?: CallsView
  /** Where its tasks spent their time, once it has ended, if it ran long enough to be sampled. */
  samples?: StageSamples
}

/** The calls of a stage, over all leaders of its job. Each task counts with one of its attempts. */
export interface CallsView extends StageCalls {
  /** The finished and failed calls of the other attempts, whose tasks ran again. */
  repeated: number
  /** `finished`, `failed` and `retried` may be too low, because a task or a leader ended before it could report. */
  isIncomplete: boolean
  /** `repeated` may be too low for that reason. */
  isRepeatedIncomplete: boolean
}

/** The work that one executor did for a job. */
export interface PeerView {
  /** The id of the executor. */
  peer: string
  /** Attempts that were started on it. */
  started: number
  /** Attempts that are running. */
  running: number
  /** Attempts that succeeded. */
  done: number
  /** Attempts that failed. */
  failed: number
  /** Attempts that were lost with it or with a leader. */
  lost: number
  /** The total run time of its successful attempts. */
  taskMs: number
  /**
   * The time between start and report in which attempts did not compute, counted for those with a `mainThreadLoad` of
   * 0.75 or more. It includes replicating part files, their own I/O and DuckDB's threads. `shoal job` reports the peer
   * as limited by its main thread from 25 % of `taskMs` and 1 s on. The remedy is several peers on that machine.
   */
  mainThreadWaitMs: number
  /** Bytes read from files and shuffles. */
  inBytes: number
  /** Rows read. */
  inRecords: number
  /** Bytes spilled to disk. */
  spilledBytes: number
  /** The executor was lost, and has not rejoined. */
  isGone: boolean
}

/** A successful task attempt. */
export interface FinishedTask {
  /** The id of the task's stage. */
  stage: number
  /** The partition that the task computed. */
  partition: number
  /** The number of the attempt, from 0 in each term. */
  attempt: number
  /** The id of the executor. */
  peer: string
  /** The time from dispatch to report, including queueing at the executor. */
  leaderMs: number
  /** The metrics of the attempt. */
  figures: TaskFigures
}

/** A task attempt on the timeline of a job. */
export interface Span {
  /** The id of the task's stage. */
  stage: number
  /** The partition that the task computes. */
  partition: number
  /** The number of the attempt, from 0 in each term. */
  attempt: number
  /** The id of the executor. */
  peer: string
  /** The attempt duplicates a slow one. */
  speculative: boolean
  /** Its task had an earlier attempt. */
  isRetry: boolean
  /** When it was dispatched, in epoch milliseconds. */
  startedMs: number
  /** When it ended. Undefined while it runs. */
  endedMs: number | undefined
  /** How it ended. Undefined while it runs. */
  outcome: JobEventOf<'task-ended'>['outcome'] | undefined
}
