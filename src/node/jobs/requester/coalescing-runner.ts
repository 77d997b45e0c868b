/** Runs a function without overlap. All calls made during a run are coalesced into one follow-up run. */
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
