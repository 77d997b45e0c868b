import { raceAbort, withExactDeadline, type ShoalError } from '../../base/index.ts'
import type { FileServicePorts } from '../file-ports.ts'
import { leasesReleased } from './write-lease.ts'

export interface DrainLimits {
  /** Ends the wait for running writes. */
  deadline: AbortSignal
  /** That wait ends earlier if no write makes progress for this long. */
  stallMs: number
  /** How long unfinished writes may take to release their leases. */
  releaseMs: number
}

/** Tracks the writes that this peer performs for clients, so that a planned stop can end them in order. */
export class ClientWrites {
  readonly #ports: FileServicePorts
  readonly #running = new Map<AbortController, Promise<unknown>>()
  /** Set when writes are cut off. Resolves with their error once their leases are released. */
  #drained: Promise<ShoalError> | undefined
  #hasProgressed = false

  constructor(ports: FileServicePorts) {
    this.#ports = ports
  }

  onProgress(): void {
    this.#hasProgressed = true
  }

  /** The errors of a drain wait until the leases are released, so that a retry elsewhere does not conflict with them. */
  async run<Result>(signal: AbortSignal, write: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    const drained = this.#drained
    if (drained !== undefined) throw await drained
    this.onProgress()
    const stop = new AbortController()
    const result = write(AbortSignal.any([signal, stop.signal]))
    this.#running.set(stop, result)
    try {
      return await raceAbort(result, stop.signal)
    } catch (error) {
      if (stop.signal.aborted) await this.#drained
      throw error
    } finally {
      this.#running.delete(stop)
    }
  }

  /**
   * Lets writes finish, and fails the rest with `reason`. New ones are accepted until then, because a client that has just
   * connected may send a stream before it learns of the stop.
   */
  async drain(reason: ShoalError, { deadline, stallMs, releaseMs }: DrainLimits): Promise<void> {
    do {
      this.#hasProgressed = false
      await atMost(stallMs, Promise.allSettled(this.#running.values()), deadline)
    } while (this.#running.size > 0 && this.#hasProgressed && !deadline.aborted)
    const released = Promise.allSettled(this.#running.values()).then(() => leasesReleased(this.#ports))
    this.#drained = atMost(releaseMs, released).then(() => reason)
    for (const stop of this.#running.keys()) stop.abort(reason)
    await this.#drained
  }
}

/** Overload does not stretch this wait, because a service manager's limit for a stop is fixed. */
async function atMost(ms: number, work: Promise<unknown>, signal?: AbortSignal): Promise<void> {
  using deadline = withExactDeadline('draining writes', ms, signal)
  await raceAbort(work, deadline).catch(() => undefined)
}
