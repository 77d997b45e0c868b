import { raceAbort, withExactDeadline, type ShoalError } from '../../base/index.ts'
import type { FileServicePorts } from '../file-ports.ts'
import { leasesReleased } from './write-lease.ts'

export interface DrainLimits {
  /** How long running writes may take to finish. */
  finishMs: number
  /** How long the others may take to release their leases. */
  releaseMs: number
}

/** Tracks the writes that this peer performs for clients, so that a planned stop can end them in order. */
export class ClientWrites {
  readonly #ports: FileServicePorts
  readonly #running = new Map<AbortController, Promise<unknown>>()
  /** Set when draining begins. Resolves at its end, with the error for the writes that did not finish. */
  #drained: Promise<ShoalError> | undefined

  constructor(ports: FileServicePorts) {
    this.#ports = ports
  }

  /** While draining, errors wait until the leases are released, so that a retry elsewhere does not conflict with them. */
  async run<Result>(signal: AbortSignal, write: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    const drained = this.#drained
    if (drained !== undefined) throw await drained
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

  /** Refuses new writes, lets the running ones finish, and fails the rest with `reason`. */
  async drain(reason: ShoalError, limits: DrainLimits): Promise<void> {
    await (this.#drained ??= this.#drain(reason, limits))
  }

  async #drain(reason: ShoalError, { finishMs, releaseMs }: DrainLimits): Promise<ShoalError> {
    const ended = Promise.allSettled(this.#running.values())
    await atMost(finishMs, ended)
    for (const stop of this.#running.keys()) stop.abort(reason)
    await atMost(
      releaseMs,
      ended.then(() => leasesReleased(this.#ports)),
    )
    return reason
  }
}

/** Overload does not stretch this wait, because a service manager's limit for a stop is fixed. */
async function atMost(ms: number, work: Promise<unknown>): Promise<void> {
  using deadline = withExactDeadline('draining writes', ms)
  await raceAbort(work, deadline).catch(() => undefined)
}
