/** The tasks that a worker was given at once, to run one after the other, as its peer knows of them. */
export class TaskHand<Task> {
  /** Told apart by it from the hands before and after. */
  readonly number: number
  readonly #tasks: readonly Task[]
  #ended = 0
  #begun: number | undefined

  constructor(number: number, tasks: readonly Task[]) {
    this.number = number
    this.#tasks = tasks
  }

  /** The one that runs, or will next. */
  get current(): Task | undefined {
    return this.#ended < (this.#begun ?? Infinity) ? this.#tasks[this.#ended] : undefined
  }

  /** The current one's, as the worker counts them too: from 1. */
  get currentNumber(): number {
    return this.#ended + 1
  }

  endCurrent(): void {
    this.#ended += 1
  }

  /** The worker begins no other task than these. */
  close(begun: number): void {
    this.#begun = begun
  }

  /** How many had begun when the worker died. Where it could not say, it has died of the one that was its next. */
  begunAtDeath(begun: number | undefined): number {
    return begun ?? this.#begun ?? this.#ended + (this.current === undefined ? 0 : 1)
  }
}
