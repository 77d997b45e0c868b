import { SCHEDULER } from '../config.ts'
import type { Stage } from '../plan/task.ts'
import type { TaskEnded } from './orphans.ts'
import { scatteredInput } from './scattered-input.ts'
import type { SchedulerEffect } from './scheduler-types.ts'
import type { JobState } from './state/job-state.ts'
import { ReaderLimit } from './state/reader-limit.ts'
import type { SchedulerState } from './state/scheduler-state.ts'

/**
 * Gives each stage with scattered input a `ReaderLimit` while it is due, so that a shuffle's requests and connections
 * grow with its bytes and not with the square of the peers. `Scheduler` calls `update` before it assigns tasks.
 */
export class FewReaders {
  readonly #state: SchedulerState
  /** Stages whose limit has been lifted. They get no other. */
  readonly #lifted = new WeakMap<JobState, Set<Stage>>()

  constructor(state: SchedulerState) {
    this.#state = state
  }

  /**
   * The state without the jobs that have a limit, for speculation. Their queued tasks look late, and each second attempt
   * would be another reader. A real straggler lifts its limit.
   */
  get unlimited(): SchedulerState {
    const { jobs, readers } = this.#state
    return { ...this.#state, jobs: new Map(jobs.entries().filter(([, job]) => !readers.has(job))) }
  }

  update(nowMs: number): SchedulerEffect[] {
    const { executors, jobs, outputs, readers } = this.#state
    const hasFewPairs = executors.size ** 2 <= SCHEDULER.freePairs
    if (hasFewPairs && readers.size === 0) return []
    const before = new Map(readers)
    readers.clear()
    let wakeMs = Infinity
    for (const job of jobs.values()) {
      if (!mayBeLimited(job)) continue
      for (const stage of job.unfinishedStages(outputs)) {
        const limit =
          this.#isDue(job, stage) && (before.get(job)?.get(stage) ?? this.#begin(job, stage, nowMs))
        if (!limit || !this.#keep(job, stage, limit, nowMs)) continue
        readers.getOrInsert(job, new Map()).set(stage, limit)
        wakeMs = Math.min(wakeMs, limit.stallsAtMs(executors.slowdown))
      }
    }
    return wakeMs === Infinity ? [] : [{ type: 'wake', afterMs: wakeMs - nowMs }]
  }

  onInputFetched({ jobId, stage }: { jobId: string; stage: number }, nowMs: number): void {
    this.#limitOf(jobId, stage)?.onInput(nowMs)
  }

  onTaskEnded({ jobId, id, peer, outcome }: TaskEnded, nowMs: number): void {
    const limit = this.#limitOf(jobId, id.stage)
    if (limit === undefined) return
    if ('metrics' in outcome) limit.onFinished(this.#state.executors, peer, outcome.metrics, nowMs)
    // After a lost input, the stage waits for it and gets new readers.
    else if ('error' in outcome && !('fetch' in outcome)) limit.hasFailure = true
  }

  #limitOf(jobId: string, stageId: number): ReaderLimit | undefined {
    const job = this.#state.jobs.get(jobId)
    const stage = job?.spec.stages[stageId]
    return job && stage && this.#state.readers.get(job)?.get(stage)
  }

  #isDue({ spec }: JobState, { reads }: Stage): boolean {
    const { outputs } = this.#state
    return reads.every(node => outputs.complete(spec.shuffles[node]!.key, spec.shuffles[node]!.maps))
  }

  #begin(job: JobState, stage: Stage, nowMs: number): ReaderLimit | undefined {
    if (this.#lifted.get(job)?.has(stage) === true) return undefined
    // Such tasks go to their data or their resources, or they wait for the calls of their side effects.
    if (!job.runsAnywhere(stage) || stage.resources !== undefined || job.spec.runsOnce.includes(stage.id))
      return undefined
    const input = scatteredInput(this.#state, job, stage)
    return input && new ReaderLimit(input, stage.partitions.length, nowMs)
  }

  /** Updates the stage's readers. @returns false if all executors may have its tasks from now on */
  #keep(job: JobState, stage: Stage, limit: ReaderLimit, nowMs: number): boolean {
    const { executors, rates } = this.#state
    const { size } = limit.peers
    limit.choose(
      executors,
      ({ peer, workers, isSlow }) =>
        workers > 0 && !isSlow && !executors.avoided.has(peer) && !rates.ofSlow(peer, nowMs),
    )
    const isKept =
      !limit.hasFailure &&
      limit.peers.size === limit.count &&
      limit.count < Math.min(executors.size, stage.partitions.length) &&
      nowMs < limit.stallsAtMs(executors.slowdown)
    if (!isKept) this.#lifted.getOrInsert(job, new Set()).add(stage)
    // Recalls have backed off while no other executor could take the queued tasks.
    if (size > 0 && (!isKept || limit.peers.size > size))
      for (const peer of limit.peers) executors.get(peer)!.nextRecallMs = 0
    return isKept
  }
}

/** Later jobs would follow a cache to its few peers. The SQL planner chooses the peers of a query. */
function mayBeLimited({ spec, finished, leaderLocal }: JobState): boolean {
  return !finished && leaderLocal === undefined && !spec.fillsCache && spec.queryId === undefined
}
