import type { InheritedWork, JobProgress } from '../../rdd/index.ts'

/** How far a job had come under earlier leaders, as its requester was told. Only the requester outlives them all. */
export interface EarlierProgress {
  retried: number
  /** For each stage, the tasks that were done or running. */
  begun: number[]
}

export function earlierProgress({ retried, stages }: JobProgress): EarlierProgress {
  return { retried, begun: stages.map(({ done, running }) => done + running) }
}

/** Counts the tasks that run again because of a change of leader. To the new leader's scheduler they are first attempts. */
export class RepeatedWork {
  /** For each stage, the tasks that had begun and of which nothing is left. */
  readonly #lost: number[]
  #retried: number

  constructor({ retried, begun }: EarlierProgress, { done, running }: InheritedWork) {
    this.#retried = retried
    this.#lost = done.map((there, stage) => (begun[stage] ?? 0) - there.length)
    for (const { id } of running) this.#lost[id.stage]! -= 1
  }

  /** Includes those of the leader before. */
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
