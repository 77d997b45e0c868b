import { adaptiveTimeout, ShoalError, untilAborted, type AdaptiveTimeout } from '../../base/index.ts'

/** An idle timeout for a stream. Time spent in the consumer does not count. */
export class IdleTimeout {
  readonly #what: string
  readonly #idleMs: number
  #timer: AdaptiveTimeout | undefined

  constructor(what: string, idleMs: number) {
    this.#what = what
    this.#idleMs = idleMs
  }

  /** Resets the timeout, when bytes queued ahead of the next chunk are moving. */
  onProgress(): void {
    this.#timer?.refresh()
  }

  /** Passes the source's chunks on. @throws TIMEOUT, or the signal's reason */
  async *watch(
    source: AsyncIterable<Uint8Array>,
    signal: AbortSignal,
    onChunk?: () => void,
  ): AsyncGenerator<Uint8Array, void> {
    const [what, timeoutMs] = [this.#what, this.#idleMs]
    // One timer and one signal serve all chunks, of which a block has hundreds.
    const idle = new AbortController()
    let isWaiting = true
    const timer = adaptiveTimeout(() => {
      if (isWaiting)
        idle.abort(new ShoalError('TIMEOUT', { what, timeoutMs }, `${what} stalled for ${timeoutMs} ms`))
    }, timeoutMs)
    using _ = { [Symbol.dispose]: () => timer.clear() }
    this.#timer = timer
    for await (const chunk of untilAborted(source, AbortSignal.any([signal, idle.signal]))) {
      isWaiting = false
      onChunk?.()
      yield chunk
      isWaiting = true
      timer.refresh()
    }
  }
}
