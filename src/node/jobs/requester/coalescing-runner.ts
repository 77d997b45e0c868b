/**
 * Runs a function without overlap, and coalesces all calls made during a run into one further run. `JobClient` submits
 * each job through one, so that a burst of leader changes does not upload its plan several times at once.
 */
export class CoalescingRunner {
  readonly #work: () => Promise<void>
  #running: Promise<void> | undefined
  #next: Promise<void> | undefined

  constructor(work: () => Promise<void>) {
    this.#work = work
  }

  get isIdle(): boolean {
    return this.#running === undefined && this.#next === undefined
  }

  /** Settles with the outcome of a run that starts after this call. */
  run(): Promise<void> {
    if (this.#running === undefined) return this.#next ?? this.#start()
    const start = (): Promise<void> => this.#start()
    this.#next ??= this.#running.then(start, start)
    return this.#next
  }

  #start(): Promise<void> {
    this.#next = undefined
    this.#running = this.#work().finally(() => (this.#running = undefined))
    return this.#running
  }
}
