import type { WorkerLink, WorkerLinkEvents } from './worker-link.ts'

/** In place of a worker that the system did not start: it ends after a pause, so that the next one has a better chance. */
export class FailedStart implements WorkerLink {
  readonly filePrefix = 'no-process-'
  readonly #end: () => void
  readonly #gone: Promise<void>

  constructor(reason: string, pauseMs: number, events: WorkerLinkEvents) {
    const gone = Promise.withResolvers<void>()
    this.#gone = gone.promise
    const timer = setTimeout(gone.resolve, pauseMs)
    this.#end = () => {
      clearTimeout(timer)
      gone.resolve()
    }
    void this.#gone.then(() => events.onExit({ begun: 0, untoldLines: 0, cause: { type: 'crash', reason } }))
  }

  async kill(): Promise<void> {
    this.#end()
    await this.#gone
  }

  post(): void {}

  closeHand(): void {}

  stopTask(): void {}

  watch(): void {}

  keptAt(): undefined {}
}
