interface Entry {
  stage: number
  partition: number
  what: string
}

/** Transitions of a job's tasks that are remembered; the oldest go first. */
const ENTRIES_MAX = 500
/** Those of them that an error tells of its task. */
const TOLD_MAX = 10

/** What became of a job's tasks of late. An error about one of them tells its part of it. */
export class TaskStory {
  /** A ring. */
  readonly #entries: Entry[] = []
  #next = 0

  add(entry: Entry): void {
    this.#entries[this.#next] = entry
    this.#next = (this.#next + 1) % ENTRIES_MAX
  }

  /** The latest last. */
  of({ stage, partition }: { stage: number; partition: number }): string {
    const all = [...this.#entries.slice(this.#next), ...this.#entries.slice(0, this.#next)]
    const own = all.filter(entry => entry.stage === stage && entry.partition === partition)
    if (own.length === 0) return 'nothing is remembered of it'
    return own
      .slice(-TOLD_MAX)
      .map(({ what }) => what)
      .join('; ')
  }
}
