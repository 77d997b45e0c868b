import { invariant, WholeBody } from '../../base/index.ts'

/**
 * Fans a byte stream out to several readers, each starting at the oldest unreleased byte. Chunks are shared, not
 * copied. The buffer is unbounded, so the writer must apply backpressure.
 */
export class Tee {
  /** By their offsets. */
  readonly #chunks = new Map<number, Uint8Array>()
  #start = 0
  #bytes = 0
  #isEnded = false
  #grown: PromiseWithResolvers<void> | undefined

  /** Bytes pushed so far. */
  get bytes(): number {
    return this.#bytes
  }

  /** Where a new reader begins. */
  get start(): number {
    return this.#start
  }

  get isEnded(): boolean {
    return this.#isEnded
  }

  /** The chunk must not change afterwards. */
  push(chunk: Uint8Array): void {
    invariant(!this.#isEnded, 'nothing is pushed after the end of a tee')
    if (chunk.length === 0) return
    this.#chunks.set(this.#bytes, chunk)
    this.#bytes += chunk.length
    this.#wake()
  }

  end(): void {
    this.#isEnded = true
    this.#wake()
  }

  /** No reader needs the bytes before this offset any more. */
  release(offset: number): void {
    for (const [at, { length }] of this.#chunks) {
      if (at + length > offset) return
      this.#chunks.delete(at)
      this.#start = at + length
    }
  }

  /** The currently buffered bytes. */
  whole(): WholeBody {
    return new WholeBody([...this.#chunks.values()])
  }

  /**
   * A reader from `start` on. It never ends early: it throws the signal's reason.
   * @param onTake called with the offset that the reader has reached
   */
  read(signal: AbortSignal, onTake: (offset: number) => void): AsyncGenerator<Uint8Array, void> {
    signal.addEventListener('abort', () => this.#wake(), { once: true })
    return this.#read(this.#start, signal, onTake)
  }

  async *#read(
    start: number,
    signal: AbortSignal,
    onTake: (offset: number) => void,
  ): AsyncGenerator<Uint8Array, void> {
    for (let at = start; ;) {
      while (at === this.#bytes && !this.#isEnded && !signal.aborted)
        await (this.#grown ??= Promise.withResolvers()).promise
      signal.throwIfAborted()
      if (at === this.#bytes) return
      const chunk = this.#chunks.get(at)
      invariant(chunk !== undefined, 'a tee keeps what its readers need')
      at += chunk.length
      onTake(at)
      yield chunk
    }
  }

  #wake(): void {
    this.#grown?.resolve()
    this.#grown = undefined
  }
}
