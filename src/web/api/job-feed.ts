import { raceAbort, toWire } from '../../base/index.ts'
import type { Mesh } from '../../node/index.ts'
import type { JobEvent, LiveEvents } from './api-types.ts'
import { PAGE } from './config.ts'
import { liveEvent } from './mesh-poller.ts'

/** Follows one job's events for one live stream, with backpressure. */
export class JobFeed implements Disposable {
  readonly #stop = new AbortController()
  #events: JobEvent[] = []
  #end: LiveEvents['job-end'] | undefined
  #taken = Promise.withResolvers<void>()

  /** @param after `TERM.SEQ` of the last event that the client received, from any peer */
  constructor(mesh: Pick<Mesh, 'jobEvents'>, jobId: string, after: string) {
    void this.#follow(mesh, jobId, after)
  }

  /** True if reading is paused until the next `take`. */
  get isFull(): boolean {
    return this.#events.length >= PAGE.eventsAtOnce
  }

  /** Drains the buffer as server-sent events. */
  take(): string {
    const last = this.#events.at(-1)
    const events = last === undefined ? '' : liveEvent('job', this.#events, `${last.term}.${last.seq}`)
    const end = this.#end === undefined ? '' : liveEvent('job-end', this.#end)
    this.#events = []
    this.#end = undefined
    this.#taken.resolve()
    this.#taken = Promise.withResolvers()
    return events + end
  }

  [Symbol.dispose](): void {
    this.#stop.abort()
  }

  async #follow(mesh: Pick<Mesh, 'jobEvents'>, jobId: string, after: string): Promise<void> {
    const { signal } = this.#stop
    const [, term = -1, seq = -1] = /^(\d+)\.(\d+)$/.exec(after)?.map(Number) ?? []
    try {
      for await (const event of mesh.jobEvents(jobId, { follow: true, signal })) {
        if ((event.term - term || event.seq - seq) > 0) this.#events.push(event)
        if (this.isFull) await raceAbort(this.#taken.promise, signal)
      }
      this.#end = {}
    } catch (error) {
      const { code, message } = toWire(error)
      this.#end = { error: { code, message } }
    }
  }
}
