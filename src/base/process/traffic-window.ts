import { HELPER_THREADS } from './helper-thread.ts'

/** Detects traffic that is worth a helper thread. */
export class TrafficWindow {
  #bytes = 0
  #startMs = -Infinity

  /** Counts bytes. @returns true once the current window has `afterBytes` */
  add(bytes: number, nowMs = performance.now()): boolean {
    if (nowMs - this.#startMs > HELPER_THREADS.windowMs) {
      this.#startMs = nowMs
      this.#bytes = 0
    }
    this.#bytes += bytes
    return this.#bytes >= HELPER_THREADS.afterBytes
  }
}
