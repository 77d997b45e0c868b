import { ShoalError, type Clock, type Logger, type Transport } from '../../../base/index.ts'
import {
  decodePlan,
  partsDirectory,
  runIdOf,
  ShuffleGate,
  type JobChange,
  type JobRecord,
  type JobSpec,
  type JobSubject,
  type Plan,
  type QueryReport,
  type Requester,
  sessionOf,
} from '../../../rdd/index.ts'
import type { Deliver } from '../../access/mesh-access.ts'
import type { DetachedDriver } from '../detached/detached-driver.ts'
import { decryptVariables } from '../encrypted-variables.ts'
import type { EarlierProgress, RepeatedWork } from '../repeated-work.ts'
import { AttachedListener, detachedListener, type JobListener } from './job-listener.ts'
import { jobSpec, type InputLocations, type JobIdentity } from './job-spec.ts'
import { SentLocations } from './sent-locations.ts'

export interface Submission extends JobIdentity, JobSubject, Partial<QueryReport> {
  planHash: string
  callSite?: string
  variablesKey?: string | undefined
  /** The ids of earlier small jobs that the requester has closed, piggybacked on this submission. */
  over?: string[]
  earlier?: EarlierProgress
}

/** The leader's state of a job outside the scheduler. */
export interface ActiveJob extends Partial<QueryReport> {
  planBytes: Uint8Array
  planHash: string
  /** Follows the client when it attaches to another peer, unlike `spec.requester`. */
  requester: Requester
  /** Overrides where result tasks write: the part files of a detached job go to its own directory. */
  saveTo?: { path: string; kept: { suffix: string } }
  plan: Plan
  spec: JobSpec
  /** Executors that have the plan. */
  sentTo: Set<string>
  locations: SentLocations
  listener: JobListener
  /** Set for a job that began under an earlier leader. */
  repeated?: RepeatedWork
  /** Set for a detached job. It holds tasks back until the log has the versions of the shuffles that they read. */
  gate?: ShuffleGate
  /** When a failed save was last resumed. */
  resumedMs?: number | undefined
}

export interface ActiveJobsPorts extends Pick<InputLocations, 'holdersOf'> {
  transport: Transport
  term: number
  deliver: Deliver
  clock: Clock
  log: Logger
}

/**
 * The jobs that `JobLeader` is running, with what the scheduler does not hold: each plan, and the listener for the
 * job's outcome. A job is *attached* if a program waits for it, and *detached* if `DetachedDriver` does instead.
 */
export class ActiveJobs {
  readonly #ports: ActiveJobsPorts & InputLocations & { record(change: JobChange): void }
  readonly #jobs = new Map<string, ActiveJob>()

  constructor(ports: ActiveJobsPorts & InputLocations & { record(change: JobChange): void }) {
    this.#ports = ports
  }

  addAttached(submission: Submission, planBytes: Uint8Array): ActiveJob {
    const { jobId, query, queryPlan } = submission
    const isActive = (): boolean => this.get(jobId) === job
    const listener = new AttachedListener({ ...this.#ports, jobId, isActive, requester: () => job.requester })
    const job: ActiveJob = this.#add(submission, planBytes, listener)
    return Object.assign(job, query && queryPlan && { query, queryPlan })
  }

  /** This peer is the requester of a detached job. `done` are the partitions whose part files are durable. */
  addDetached(
    record: JobRecord,
    plan: Uint8Array,
    done: readonly number[],
    driver: DetachedDriver,
  ): ActiveJob {
    const { name, planHash, detached, variablesKey } = record
    const jobId = runIdOf(record)
    const { self } = this.#ports.transport
    const requester = { client: self, relay: self, epoch: 0 }
    const submission = { jobId, name, session: sessionOf(jobId), planHash, requester, accepted: [...done] }
    const job = this.#add({ ...submission, variablesKey }, plan, detachedListener(driver, jobId))
    job.saveTo = { path: partsDirectory(record), kept: { suffix: detached?.suffix ?? '' } }
    job.gate = new ShuffleGate()
    job.resumedMs = record.resumedMs
    // Workers that hold state of the program end with the session of this run.
    if (job.plan.runtimeEnv?.program !== undefined) job.plan.runtimeEnv.program = job.spec.session
    return job
  }

  #add(submission: Submission, planBytes: Uint8Array, listener: JobListener): ActiveJob {
    const { jobId, planHash, requester } = submission
    const plan = decodePlan(planBytes)
    plan.runtimeEnv &&= decryptVariables(plan.runtimeEnv, submission.variablesKey)
    const spec = jobSpec(submission, plan, this.#ports)
    if (submission.query !== undefined) spec.queryId = submission.query.id
    const locations = new SentLocations()
    const job = { planBytes, planHash, requester, plan, spec, sentTo: new Set<string>(), locations, listener }
    this.#ports.cache.jobStarted(job, this.#ports.clock.nowMs())
    this.#jobs.set(jobId, job)
    return job
  }

  get(jobId: string): ActiveJob | undefined {
    return this.#jobs.get(jobId)
  }

  delete(jobId: string): void {
    this.#jobs.delete(jobId)
  }

  [Symbol.iterator](): Iterator<ActiveJob> {
    return this.#jobs.values()
  }

  planOf(jobId: string, planHash: string): Uint8Array {
    const job = this.#jobs.get(jobId)
    if (job === undefined || job.planHash !== planHash) throw new ShoalError('JOB_UNKNOWN', { job: jobId })
    return job.planBytes
  }
}
