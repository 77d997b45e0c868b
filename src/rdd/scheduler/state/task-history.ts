interface Entry {
  stage: number
  partition: number
  what: string
}

/** Transitions retained per job. The oldest are overwritten. */
const ENTRIES_MAX = 500
/** Transitions shown in an error. */
const SHOWN_MAX = 10

/** The recent state transitions of a job's tasks, for debugging invariant violations. */
export class TaskHistory {
  /** A ring buffer. */
  readonly #entries: Entry[] = []
  #next = 0

  add(entry: Entry): void {
    this.#entries[this.#next] = entry
    this.#next = (this.#next + 1) % ENTRIES_MAX
  }

  /** Formats the task's transitions, oldest first. */
  of({ stage, partition }: { stage: number; partition: number }): string {
    const all = [...this.#entries.slice(this.#next), ...this.#entries.slice(0, this.#next)]
    const own = all.filter(entry => entry.stage === stage && entry.partition === partition)
    if (own.length === 0) return 'nothing is remembered of it'
    return own
      .slice(-SHOWN_MAX)
      .map(({ what }) => what)
      .join('; ')
  }
}
