import { performance } from 'node:perf_hooks'
import { slowdown } from '../../../base/index.ts'
import { HANDSHAKES } from '../../config.ts'

/** Permission to run one handshake. */
export interface HandshakePermit extends Disposable {
  /** The remote takes part, so the handshake will use processor time. It counts again if its permit has expired. */
  onAnswer(): void
}

/**
 * Runs a few handshakes at a time, in order. Many at once share the processor until all of them time out. A permit
 * expires when its handshake only waits, so that dead and distant hosts do not hold up the queue.
 *
 * The callers bound its length: there is one dial for each peer, and libp2p limits pending inbound connections.
 */
export class HandshakeQueue {
  readonly #waiting: ((permit: HandshakePermit) => void)[] = []
  readonly #deferred: ((permit: HandshakePermit) => void)[] = []
  /** The permits that count, with their expiry timers. */
  readonly #held = new Map<HandshakePermit, NodeJS.Timeout>()

  /** Needs no deadline, because every permit expires. A deferred handshake waits behind all others. */
  acquire({ isDeferred = false } = {}): Promise<HandshakePermit> {
    return new Promise(resolve => {
      const queue = isDeferred ? this.#deferred : this.#waiting
      queue.push(resolve)
      this.#grant()
    })
  }

  #grant(): void {
    while (this.#held.size < HANDSHAKES.concurrency) {
      const resolve = this.#waiting.shift() ?? this.#deferred.shift()
      if (resolve === undefined) return
      let isDone = false
      const permit: HandshakePermit = {
        onAnswer: () => {
          if (!isDone) this.#hold(permit, whileWorking(true))
        },
        [Symbol.dispose]: () => {
          isDone = true
          this.#release(permit)
        },
      }
      this.#hold(permit, whileWorking(false))
      resolve(permit)
    }
  }

  #hold(permit: HandshakePermit, isWorking: () => boolean): void {
    clearTimeout(this.#held.get(permit))
    const check = (): void => (isWorking() ? this.#hold(permit, isWorking) : this.#release(permit))
    this.#held.set(permit, setTimeout(check, HANDSHAKES.waitMs * slowdown()).unref())
  }

  #release(permit: HandshakePermit): void {
    clearTimeout(this.#held.get(permit))
    this.#held.delete(permit)
    this.#grant()
  }
}

/** Returns a test that fails once there has been processor time to spare, or the handshake has taken too long. */
function whileWorking(isAnswered: boolean): () => boolean {
  const start = performance.eventLoopUtilization()
  return () => {
    const { idle, active } = performance.eventLoopUtilization(start)
    const factor = slowdown()
    if (!isAnswered) return idle < HANDSHAKES.waitMs / 2 && active < HANDSHAKES.holdMaxMs / 4
    // On an overloaded machine, an idle event loop does not mean a free core.
    return idle < (HANDSHAKES.waitMs / 2) * factor ** 3 && idle + active < HANDSHAKES.holdMaxMs * factor
  }
}
