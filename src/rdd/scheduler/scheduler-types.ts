import type { WireError } from '../../base/errors.ts'
import type { Resources } from '../../base/resources.ts'
import type { NodeId } from '../plan/plan.ts'
import type { ShuffleLocations, Stage, TaskId, TaskMetrics } from '../plan/task.ts'

/** Who gets the results of a job: a client behind the peer that relays for it, or a peer that is its own relay. */
export interface Requester {
  client: string
  relay: string
  /** Rises each time the client attaches to another peer; older deliveries are refused. */
  epoch: number
}

/** What the scheduler must know of a job. Derived from the plan alone, but for `preferred`, `keptAt` (hints) and `accepted`. */
export interface JobSpec {
  jobId: string
  name: string
  /** Owner of shuffle outputs and cached partitions: the client. */
  session: string
  requester: Requester
  stages: Stage[]
  /** Shuffle node → name of its map outputs in the mesh: `<session>/<fingerprint>`. */
  shuffles: Record<NodeId, { key: string; maps: number }>
  /** Stage id → partition → peers that hold its input or its cached partition, best first. */
  preferred: Record<number, Record<number, string[]>>
  /** Stage id → partition → peers that keep the cached partition it reads; tasks wait a moment for them. */
  keptAt: Record<number, Record<number, string[]>>
  /** Likewise, the peers that the SQL planner has chosen. A task waits for them as for one that keeps its input. */
  plannedAt?: Record<number, Record<number, string[]>>
  /** Stage id → partition → blockId → holders, handed through to the task. */
  holders: Record<number, Record<number, Record<string, string[]>>>
  /** Tasks keep partitions that later jobs read: they are spread from the first, however short they are. */
  fillsCache: boolean
  /** Ids of the stages whose tasks get no speculative attempts. */
  runsOnce: number[]
  /** Result partitions that the requester has already. */
  accepted: number[]
}

/** An output that an executor has sealed, as it reports it itself. */
export interface SealedOutput {
  jobId: string
  id: TaskId
  /** Set for a map output. */
  shuffle?: { key: string; map: number }
  checksum: number
  sizeBytes: number
}

export type EndedOutcome =
  | { type: 'map-output'; shuffle: string; checksum: number; sizeBytes: number; metrics: TaskMetrics }
  /** `accepted`: the requester has it already (small results travel at once). */
  | {
      type: 'result'
      checksum: number
      sizeBytes: number
      rows: number
      accepted: boolean
      metrics: TaskMetrics
    }
  | { type: 'failed'; error: WireError; fetch?: { node: NodeId; map: number; peer: string } }
  /** The worker thread died under the task. */
  | { type: 'worker-died'; error: WireError }
  /** It was called back before it began. */
  | { type: 'returned' }

/** The rate of transfers between an executor and another peer. */
export interface LinkRate {
  peer: string
  bytesPerSecond: number
}

export type SchedulerEvent =
  | {
      type: 'executor-joined'
      peer: string
      workers: number
      name?: string | undefined
      resources?: Resources | undefined
    }
  /** The names of the members that may be running but are no executors now. Their resources are unknown. */
  | { type: 'executors-awaited'; names: readonly string[] }
  /** Its connection is closed and re-dialling refused, or membership says dead. */
  | { type: 'executor-gone'; peer: string }
  /** What a surviving executor has, asked for by a new leader. */
  | {
      type: 'inventory-received'
      peer: string
      running: { jobId: string; id: TaskId }[]
      outputs: SealedOutput[]
    }
  /** `isResumed`: it began under an earlier leader. */
  | { type: 'job-submitted'; job: JobSpec; isResumed?: boolean }
  | { type: 'task-ended'; peer: string; jobId: string; id: TaskId; outcome: EndedOutcome }
  /** The executor has new samples of its links. */
  | { type: 'rates-observed'; peer: string; rates: readonly LinkRate[] }
  /** The longest round trip from the leader to an executor. */
  | { type: 'round-trip-observed'; roundTripMs: number }
  | { type: 'result-accepted'; jobId: string; partitions: number[] }
  /** The requester could not fetch a result that is sealed at the peer. */
  | { type: 'result-lost'; jobId: string; partition: number; peer: string }
  /** Executors let these map outputs go, which no running job reads. */
  | { type: 'shuffles-dropped'; shuffles: string[] }
  /** The requester is done with the job. */
  | { type: 'job-closed'; jobId: string }
  | { type: 'job-cancelled'; jobId: string; reason: string }
  /** The log says that this run of a detached job is over. */
  | { type: 'job-aborted'; jobId: string; error: WireError }
  /** As the requester saw it when it spoke: its open jobs, and how many it had begun. */
  | { type: 'lease-renewed'; session: string; jobs: string[]; begun: number }
  /** An executor keeps outputs of a session that this leader has not heard from: its lease starts afresh, in full. */
  | { type: 'session-found'; session: string }
  | { type: 'tick' }
  /** Time has passed, as a `wake` asked for. */
  | { type: 'woken' }

export interface JobProgress {
  stages: { id: number; tasks: number; done: number; running: number }[]
  /** Attempts that this leader has started; what earlier leaders started is not in it. */
  started: number
  /** Attempts started beyond the first of their task. */
  retried: number
  executors: number
}

/** What is left of the work that was done for a job under earlier leaders. */
export interface InheritedWork {
  /** For each stage, the partitions whose outputs are there. */
  done: number[][]
  running: { id: TaskId; peer: string }[]
}

export type SchedulerEffect =
  | {
      type: 'run-tasks'
      peer: string
      jobId: string
      stage: Stage
      shuffles: ShuffleLocations[]
      /** `returned`: earlier attempts that never began, of which people are not told. */
      tasks: { id: TaskId; holders: Record<string, string[]>; returned?: number }[]
      /** The executor is to fetch the buckets of these tasks while they wait for a worker. */
      prefetches?: true
    }
  | { type: 'cancel-tasks'; peer: string; jobId: string; ids: TaskId[] }
  /** Those that have not begun there are wanted back: others have nothing to do. */
  | { type: 'recall-tasks'; peer: string; jobId: string; ids: TaskId[] }
  /** The job is no small one, or cannot stay where it was begun: others take part from now on. */
  | { type: 'spread'; jobId: string }
  /** The scheduler is to be `woken` after so long; sooner does no harm, and who is woken for nothing neither. */
  | { type: 'wake'; afterMs: number }
  | { type: 'progress'; jobId: string; progress: JobProgress }
  /** Every result partition is accepted. */
  | { type: 'job-done'; jobId: string; progress: JobProgress }
  | { type: 'job-failed'; jobId: string; error: WireError }
  /** Executors drop what they keep for the job, but for its map outputs, which belong to the session. */
  | { type: 'forget-job'; jobId: string; peers: string[] }
  | { type: 'forget-session'; session: string; peers: string[] }
  /** Nothing to do, something to say: a map output came out different, so this stage of the job, which reads it, starts again. */
  | { type: 'nondeterministic'; jobId: string; stage: number; shuffle: string }
