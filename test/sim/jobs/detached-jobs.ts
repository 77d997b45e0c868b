import type { ErrorCode } from '../../../src/base/index.ts'
import { jobIdOf, partsDirectory, runIdOf } from '../../../src/rdd/plan/detached-job.ts'
import type { NodeId, Plan } from '../../../src/rdd/plan/plan.ts'
import {
  isResumable,
  Jobs,
  type JobRecord,
  type JobsCommand,
  type JobsResult,
} from '../../../src/rdd/scheduler/jobs.machine.ts'
import type { ShuffleReads } from '../../../src/rdd/scheduler/shuffle-record.ts'
import { check } from '../check.ts'
import { oracle, whimsical } from './job-plans.ts'
import type { SimOutputs } from './sim-outputs.ts'

/** A save of this release: its shuffles are logged, and it can be resumed. */
export interface Resumable {
  /** A map output that differs each time it is computed. */
  changing?: { shuffle: NodeId; map: number } | undefined
}

/**
 * Jobs that need no requester, as the log and the files of the mesh know them: whoever leads goes on with them. Leaders and
 * executors name them by the ids of their runs.
 */
export class DetachedJobs {
  readonly #jobs = new Jobs()
  /** The files in which the mesh keeps them. */
  readonly #plans = new Map<string, Plan>()
  /** Each with the number of times that its changing map output was computed. */
  readonly #resumable = new Map<string, Resumable & { computed: number }>()
  /** Where the tasks of each run write, also after its end. */
  readonly #directories = new Map<string, string>()
  readonly #outputs: SimOutputs
  #index = 0

  constructor(outputs: SimOutputs) {
    this.#outputs = outputs
  }

  begin(plan: Plan, nowMs: number, resumable?: Resumable): string {
    const jobId = `detached${this.#plans.size}/1`
    this.#plans.set(jobId, plan)
    if (resumable !== undefined) this.#resumable.set(jobId, { ...resumable, computed: 0 })
    const ttl = resumable && { ttlMs: 86_400_000 }
    const output = { kind: 'files', path: outputOf(jobId), overwrite: false, ...ttl } as const
    const partitions = partitionsOf(plan).length
    const job = { jobId, name: jobId, requester: 'requester', relay: 'p0', planHash: jobId }
    const detached = { partitions, suffix: '', output }
    check(this.#apply({ type: 'detach', job: { ...job, detached } }, nowMs).ok, `${jobId} is refused`)
    return jobId
  }

  has(runId: string): boolean {
    return this.#plans.has(jobIdOf(runId))
  }

  logsShuffles(runId: string): boolean {
    return this.#resumable.has(jobIdOf(runId))
  }

  list(): JobRecord[] {
    return this.#jobs.list()
  }

  /** The runs to go on with. */
  running(): { jobId: string; plan: Plan; kept: number[] }[] {
    return this.list()
      .filter(({ status }) => status === 'running')
      .map(job => {
        const plan = this.#plans.get(job.jobId)!
        const kept = this.#outputs.kept(partsDirectory(job))
        return {
          jobId: runIdOf(job),
          plan,
          kept: partitionsOf(plan).filter((_, index) => kept.includes(index)),
        }
      })
  }

  /** What a map output is worth this time. */
  mapOutput(runId: string, shuffle: NodeId, map: number, value: number): number {
    const job = this.#resumable.get(jobIdOf(runId))
    if (job?.changing?.shuffle !== shuffle || job.changing.map !== map) return value
    return whimsical(value, job.computed++)
  }

  /** A leader of `term` asks while the log is in `logTerm`. @returns true when its tasks may be launched */
  admit(
    runId: string,
    reads: ShuffleReads,
    terms: { term: number; logTerm: number },
    nowMs: number,
  ): boolean {
    const job = this.#jobOf(runId)
    if (job === undefined) return false
    const command = {
      type: 'read-shuffles',
      jobId: job.jobId,
      run: job.run ?? 0,
      term: terms.term,
      ...reads,
    } as const
    const result = this.#apply(command, nowMs, terms.logTerm)
    if (!result.ok && result.error.code === 'TASK_NONDETERMINISTIC')
      this.#end(job, { status: 'failed', code: result.error.code }, nowMs)
    return result.ok && this.#jobOf(runId) !== undefined
  }

  keep(runId: string, partition: number, value: number, nowMs: number): void {
    const index = partitionsOf(this.#plans.get(jobIdOf(runId))!).indexOf(partition)
    this.#outputs.keep(this.#directories.get(runId)!, index, value, nowMs)
  }

  /** All parts are there: makes them visible, and the job done. */
  finish(runId: string, nowMs: number): void {
    const job = this.#jobOf(runId)
    if (job === undefined) return
    const { jobId } = job
    const files = partitionsOf(this.#plans.get(jobId)!).length
    const made = this.#outputs.gather(outputOf(jobId), jobId, partsDirectory(job), files, nowMs)
    check(made.ok, `${jobId} is not gathered: ${made.ok ? '' : made.error.message}`)
    this.#end(job, { status: 'done' }, nowMs)
  }

  fail(runId: string, nowMs: number, code: ErrorCode = 'TASK_FAILED'): void {
    const job = this.#jobOf(runId)
    const mixed = code === 'TASK_NONDETERMINISTIC' && ({ hasMixedParts: true } as const)
    if (job !== undefined) this.#end(job, { status: 'failed', code, ...mixed }, nowMs)
  }

  /** Resumes all that can be. */
  resume(nowMs: number): void {
    for (const job of this.list().filter(isResumable)) {
      const startsOver = this.#outputs.kept(partsDirectory(job)).length === 0
      const result = this.#apply({ type: 'resume', jobId: job.jobId, run: job.run ?? 0, startsOver }, nowMs)
      check(result.ok || job.hasMixedParts === true, `${job.jobId} is not resumed`)
    }
  }

  /** Every one has come to its end, with all its parts, each right. Only one whose shuffle changes may fail. */
  verify(): void {
    for (const { jobId, status, code } of this.list()) {
      const plan = this.#plans.get(jobId)!
      const there = this.#outputs.read(outputOf(jobId))?.join()
      const { changing, computed = 0 } = this.#resumable.get(jobId) ?? {}
      if (changing !== undefined && code === 'TASK_NONDETERMINISTIC') continue
      check(status === 'done', `${jobId} is ${status}`)
      if (changing === undefined) {
        const right = [...oracle(plan).values()].join()
        check(there === right, `${jobId} has saved ${there}, not ${right}`)
        continue
      }
      const possible = Array.from({ length: computed }, (_, nonce) =>
        [...oracle(plan, { ...changing, nonce }).values()].join(),
      )
      check(possible.includes(there ?? ''), `${jobId} has parts of different computations of one map output`)
    }
  }

  #jobOf(runId: string): JobRecord | undefined {
    const job = this.#jobs.get(jobIdOf(runId))
    return job?.status === 'running' && runIdOf(job) === runId ? job : undefined
  }

  #end(
    { jobId, run = 0 }: JobRecord,
    end: { status: 'done' | 'failed'; code?: ErrorCode },
    nowMs: number,
  ): void {
    this.#apply({ type: 'jobs', changes: [{ type: 'job-end', jobId, run, ...end }] }, nowMs)
  }

  #apply(command: JobsCommand, timeMs: number, term = 1): JobsResult {
    const result = this.#jobs.apply(command, { index: ++this.#index, term, timeMs })
    this.#jobs.assertInvariants()
    for (const job of this.list()) this.#directories.set(runIdOf(job), partsDirectory(job))
    return result
  }
}

function partitionsOf(plan: Plan): readonly number[] {
  return plan.only ?? Array.from({ length: plan.nodes.at(-1)!.partitions }, (_, partition) => partition)
}

const outputOf = (jobId: string): string => `/detached/${jobId.replace('/', '-')}`
