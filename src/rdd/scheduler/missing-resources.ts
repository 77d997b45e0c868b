import { ShoalError, toWire, type WireError } from '../../base/errors.ts'
import { hasLabels, resourcesText, type Resources } from '../../base/resources.ts'
import { SCHEDULER } from '../config.ts'
import type { JobTerminator } from './job-terminator.ts'
import type { JobState } from './state/job-state.ts'
import type { SchedulerState } from './state/scheduler-state.ts'

/** Peers that an error lists. */
const LISTED_MAX = 10

/**
 * The part of `Scheduler` that fails jobs which need resources, such as a GPU, that no executor has. A new job fails as
 * soon as all members have reported theirs, and runs no task before. A job that has begun waits `resourceWaitMs` for
 * such a peer to return.
 */
export class MissingResources {
  /** Names of the members whose resources are unknown. */
  awaited: readonly string[] = []
  readonly #state: SchedulerState
  readonly #terminator: JobTerminator

  constructor(state: SchedulerState, terminator: JobTerminator) {
    this.#state = state
    this.#terminator = terminator
  }

  /** Call before assigning tasks. */
  check(nowMs: number): void {
    for (const job of this.#state.jobs.values())
      if (job.needsResources && !job.finished) this.#checkJob(job, nowMs)
  }

  #checkJob(job: JobState, nowMs: number): void {
    const { executors, outputs } = this.#state
    const stage = job
      .unfinishedStages(outputs)
      .find(({ resources }) => resources !== undefined && executors.countWith(resources) === 0)
    if (stage?.resources === undefined) {
      job.isHeld = false
      job.lackingSinceMs = undefined
      return
    }
    job.lackingSinceMs ??= nowMs
    const hasWaited = nowMs - job.lackingSinceMs >= SCHEDULER.resourceWaitMs * executors.slowdown
    if (hasWaited || (job.isHeld && this.awaited.length === 0))
      this.#terminator.fail(job, this.#error(stage.id, stage.resources, hasWaited))
  }

  #error(stage: number, needed: Resources, hasWaited: boolean): WireError {
    const labelled = Array.from(this.#state.executors, ([, executor]) => executor).filter(executor =>
      hasLabels(executor.resources),
    )
    const have = labelled.map(({ name, resources }) => `${name} has ${resourcesText(resources)}`)
    const facts = [have.length === 0 ? 'no running peer has any label' : listed(have, '; ')]
    if (this.awaited.length > 0) facts.push(`not answering or quarantined: ${listed(this.awaited, ', ')}`)
    const lack = hasWaited
      ? `no peer has had that for ${SCHEDULER.resourceWaitMs / 1_000} s`
      : 'no peer has that'
    const flag = resourcesText(needed)
    const peers = Object.fromEntries(
      labelled.slice(0, LISTED_MAX).map(({ name, resources }) => [name, resources]),
    )
    const message =
      `each task of stage ${stage} needs ${flag}, and ${lack} (${facts.join('; ')}): ` +
      `start a peer with --resources ${flag}, or change withResources()`
    return toWire(new ShoalError('RESOURCE_MISSING', { stage, needed, peers }, message))
  }
}

function listed(items: readonly string[], separator: string): string {
  const more = items.length > LISTED_MAX ? ` and ${items.length - LISTED_MAX} more` : ''
  return items.slice(0, LISTED_MAX).join(separator) + more
}
