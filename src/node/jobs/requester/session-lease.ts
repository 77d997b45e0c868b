import { adaptiveClock, toWire, type Logger } from '../../../base/index.ts'
import { SCHEDULER } from '../../../rdd/client.ts'

interface SessionLeasePorts {
  /** Sends one renewal, and calls `markRenewed` when the leader answers. */
  renew(): Promise<void>
  /** No leader has answered for a whole lease period. If there is a leader, it has ended the session's jobs. */
  onExpired(error: unknown): void
  log: Logger
}

/**
 * Sends the heartbeats of a `JobClient`'s session to the leader. Each renews a *lease*, during which executors retain
 * the session's map outputs and cache. If the program dies, the lease expires and the leader frees them.
 */
export class SessionLease {
  readonly #ports: SessionLeasePorts
  readonly #clock = adaptiveClock()
  #timer: NodeJS.Timeout | undefined
  /** When a leader last answered. */
  #renewedMs = 0

  constructor(ports: SessionLeasePorts) {
    this.#ports = ports
  }

  /** Starts renewing at once, without keeping the process alive. */
  hold(): void {
    if (this.#timer !== undefined) return
    this.#startTimer().unref()
    void this.#renew()
  }

  /** Starts renewing, and keeps the process alive. Nothing else would after its only connection is lost. */
  ref(): void {
    this.#startTimer().ref()
  }

  unref(): void {
    this.#timer?.unref()
  }

  markRenewed(): void {
    this.#renewedMs = this.#clock.nowMs()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #startTimer(): NodeJS.Timeout {
    return (this.#timer ??= setInterval(() => void this.#renew(), SCHEDULER.leaseMs / 3))
  }

  async #renew(): Promise<void> {
    try {
      await this.#ports.renew()
    } catch (error) {
      this.#ports.log.debug({ error: toWire(error) }, 'the lease could not be renewed')
      if (this.#clock.nowMs() - this.#renewedMs >= SCHEDULER.leaseMs) this.#ports.onExpired(error)
    }
  }
}
