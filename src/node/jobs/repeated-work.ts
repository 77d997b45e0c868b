import type { InheritedWork, JobProgress } from '../../rdd/index.ts'

/** A job's progress under earlier leaders. The requester supplies it, because only the requester outlives them all. */
export interface EarlierProgress {
  retried: number
  /** For each stage, the tasks that were done or running. */
  begun: number[]
}

export function earlierProgress({ retried, stages }: JobProgress): EarlierProgress {
  return { retried, begun: stages.map(({ done, running }) => done + running) }
}

/**
 * Counts the tasks that run again because the leader changed, which the new scheduler sees as first attempts.
 * `JobEvents` adds them to the job's retries. The count affects only what is reported.
 */
export class RepeatedWork {
  /** Per stage, the number of started tasks whose work was lost. */
  readonly #lost: number[]
  #retried: number

  constructor({ retried, begun }: EarlierProgress, { done, running }: InheritedWork) {
    this.#retried = retried
    this.#lost = done.map((there, stage) => (begun[stage] ?? 0) - there.length)
    for (const { id } of running) this.#lost[id.stage]! -= 1
  }

  /** Includes the retries under earlier leaders. */
  get retried(): number {
    return this.#retried
  }

  onLaunched(stage: number, tasks: number): void {
    const again = Math.min(tasks, this.#lost[stage] ?? 0)
    if (again <= 0) return
    this.#lost[stage]! -= again
    this.#retried += again
  }
}
