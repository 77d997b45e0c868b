import type { WireError } from '../../base/errors.ts'
import { areMixed, inputsOf } from '../plan/input-version.ts'
import type { JobTerminator } from './job-terminator.ts'
import type { SchedulerState } from './state/scheduler-state.ts'
import type { JobSpec } from './scheduler-types.ts'
import type { Stage, TaskId } from '../plan/task.ts'

/**
 * The scheduler's handling of indeterminate stages. A recomputed map output may differ from the lost one if user code
 * depends on time, randomness or external state. The stages that read it then restart, or the job fails with
 * TASK_NONDETERMINISTIC if result tasks have begun, so that no result mixes both versions.
 */
export class ChangedOutputs {
  readonly #state: SchedulerState
  readonly #terminator: JobTerminator

  constructor(state: SchedulerState, terminator: JobTerminator) {
    this.#state = state
    this.#terminator = terminator
  }

  /**
   * Whether the attempt read map outputs that have since changed. Its output may still turn up, in a late or duplicate
   * report or in the inventory of a returning peer.
   */
  isStale(jobId: string, id: TaskId): boolean {
    const staleBelow = this.#state.jobs.get(jobId)?.task(id)?.staleBelow
    return staleBelow !== undefined && (id.term !== this.#state.term || id.attempt < staleBelow)
  }

  /**
   * The shuffles of these jobs that were computed from another version of their inputs, as under an earlier leader.
   * @param completed Looks only at the stages that write or read this shuffle.
   */
  *outdated(specs: Iterable<JobSpec>, completed?: string): Generator<string> {
    for (const { stages, shuffles } of specs) {
      for (const { sink, reads } of stages) {
        if (sink.kind !== 'shuffle') continue
        const { key } = shuffles[sink.node]!
        const isConcerned =
          completed === undefined ||
          key === completed ||
          reads.some(node => shuffles[node]!.key === completed)
        if (isConcerned && this.#isOutdated(key, reads, shuffles)) yield key
      }
    }
  }

  #isOutdated(shuffle: string, reads: Stage['reads'], shuffles: JobSpec['shuffles']): boolean {
    const { outputs } = this.#state
    const known = outputs.inputsOf(shuffle)
    if (known === undefined) return false
    const read = reads.map(node => shuffles[node]!)
    if (read.some(({ key, maps, isRepeatable }) => isRepeatable || !outputs.complete(key, maps))) return false
    const versions = read.map(({ key, maps }) => ({
      shuffle: key,
      version: outputs.locationsOf(key, maps).version,
    }))
    return areMixed(known, inputsOf(versions).inputs)
  }

  /** Restarts the stages that read the shuffle, transitively. */
  restartReaders(shuffle: string, seen = new Set<string>()): void {
    if (seen.has(shuffle)) return
    seen.add(shuffle)
    const { jobs, outputs, emit, cancelAttempts } = this.#state
    for (const job of jobs.values()) {
      const { jobId, shuffles } = job.spec
      if (Object.values(shuffles).some(({ key, isRepeatable }) => key === shuffle && isRepeatable)) continue
      for (const { stage, tasks } of job.readersOf(shuffle)) {
        if (!job.finished) emit({ type: 'nondeterministic', jobId, stage: stage.id, shuffle })
        if (stage.sink.kind === 'result') {
          if (job.hasBegunResults && !job.finished)
            this.#terminator.fail(job, nondeterministic(jobId, shuffle))
          continue
        }
        for (const task of tasks.values()) {
          task.staleBelow = task.started
          if (!task.isRunning) continue
          cancelAttempts(job, job.endAll(task))
          job.requeue(task)
        }
        const { key } = shuffles[stage.sink.node]!
        outputs.dropShuffle(key)
        this.restartReaders(key, seen)
      }
    }
  }
}

function nondeterministic(jobId: string, shuffle: string): WireError {
  return {
    code: 'TASK_NONDETERMINISTIC',
    message:
      `a lost map output of job ${jobId} came out different when it was computed again, after results of the old one had been ` +
      'handed over: a closure uses time, chance or outside state; make it depend on its input alone, or checkpoint before it',
    details: { job: jobId, shuffle },
  }
}
