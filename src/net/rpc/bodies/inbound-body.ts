import { ShoalError, adaptiveTimeout, type AdaptiveTimeout } from '../../../base/index.ts'

export interface InboundBodyOptions {
  /** Names the body in errors. */
  what: string
  /**
   * How long the reader may take nothing, or the sender send nothing while the reader waits. Then the body fails with
   * TIMEOUT.
   */
  idleTimeoutMs: number
  /** Called when the reader has taken bytes. The sender may send as many more. */
  onTake(bytes: number): void
  /** Called when the reader gave up before the end, or the idle limit has passed. The sender should stop. */
  onCancel(): void
  /** Called once, when no chunk is held and none will come, however the body ended. */
  onSettled?(): void
}

/** Small chunks that wait together are joined up to this size. Larger ones stay as they came. */
const TAKE_BYTES = 256 * 1024
const SMALL_BYTES = 64 * 1024
const DONE: IteratorResult<Uint8Array> = { value: undefined, done: true }

/**
 * The receiving end of a streamed body, for one reader. It buffers at most the sender's credit, and ends only on the
 * sender's signal. A failure discards the buffer, since a partial body is useless.
 *
 * Small chunks of one event-loop turn are coalesced, because a reader's overhead for each exceeds the cost of copying
 * it.
 */
export class InboundBody implements AsyncIterable<Uint8Array>, AsyncIterator<Uint8Array, undefined> {
  readonly #options: InboundBodyOptions
  #chunks: Uint8Array[] = []
  #queuedBytes = 0
  #delivery: NodeJS.Immediate | undefined
  #state: 'open' | 'ended' | 'failed' | 'cancelled' = 'open'
  #error: Error | undefined
  #waiting: PromiseWithResolvers<IteratorResult<Uint8Array, undefined>> | undefined
  #settled = false
  readonly #idle: AdaptiveTimeout

  constructor(options: InboundBodyOptions) {
    this.#options = options
    this.#idle = adaptiveTimeout(() => this.#onIdle(), options.idleTimeoutMs)
    this.#idle.unref()
  }

  /** True while chunks may still come. */
  get open(): boolean {
    return this.#state === 'open'
  }

  /** True while the reader waits for the sender. */
  get isAwaited(): boolean {
    return this.#waiting !== undefined
  }

  /** The exchange makes progress, although no chunk is taken. */
  restartTimeout(): void {
    if (!this.#settled) this.#idle.refresh()
  }

  push(chunk: Uint8Array): void {
    if (this.#state !== 'open') return
    this.#chunks.push(chunk)
    this.#queuedBytes += chunk.byteLength
    if (this.#waiting === undefined) return
    if (this.#queuedBytes >= TAKE_BYTES) this.#deliver()
    else this.#delivery ??= setImmediate(() => this.#deliver())
  }

  end(): void {
    if (this.#state !== 'open') return
    this.#state = 'ended'
    if (this.#chunks.length > 0) return this.#deliver()
    this.#settle()
    this.#waiting?.resolve(DONE as IteratorResult<Uint8Array, undefined>)
    this.#waiting = undefined
  }

  fail(error: Error): void {
    if (this.#state === 'failed' || this.#state === 'cancelled' || this.#settled) return
    this.#state = 'failed'
    this.#error = error
    this.#settle()
    this.#waiting?.reject(error)
    this.#waiting = undefined
  }

  /** Stops reading, notifies the sender, and drops later chunks. Does nothing after the end. */
  cancel(): void {
    if (this.#state === 'failed' || this.#state === 'cancelled' || this.#settled) return
    const wasOpen = this.#state === 'open'
    this.#state = 'cancelled'
    this.#settle()
    this.#waiting?.resolve(DONE as IteratorResult<Uint8Array, undefined>)
    this.#waiting = undefined
    if (wasOpen) this.#options.onCancel()
  }

  next(): Promise<IteratorResult<Uint8Array, undefined>> {
    if (this.#chunks.length > 0) return Promise.resolve({ value: this.#take(), done: false })
    if (this.#error !== undefined) return Promise.reject(this.#error)
    if (this.#state !== 'open') return Promise.resolve({ value: undefined, done: true })
    if (this.#waiting !== undefined) {
      return Promise.reject(new ShoalError('INTERNAL', { reason: `${this.#options.what} has two readers` }))
    }
    this.#idle.refresh()
    this.#waiting = Promise.withResolvers()
    return this.#waiting.promise
  }

  return(): Promise<IteratorResult<Uint8Array, undefined>> {
    this.cancel()
    return Promise.resolve({ value: undefined, done: true })
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  /** Gives a waiting reader the chunks that are there. */
  #deliver(): void {
    clearImmediate(this.#delivery)
    this.#delivery = undefined
    const waiting = this.#waiting
    if (waiting === undefined || this.#chunks.length === 0) return
    this.#waiting = undefined
    waiting.resolve({ value: this.#take(), done: false })
  }

  #take(): Uint8Array {
    let count = 1
    let bytes = this.#chunks[0]!.byteLength
    for (const end = bytes <= SMALL_BYTES ? this.#chunks.length : 1; count < end; count++) {
      const { byteLength } = this.#chunks[count]!
      if (byteLength > SMALL_BYTES || bytes + byteLength > TAKE_BYTES) break
      bytes += byteLength
    }
    const chunks = this.#chunks.splice(0, count)
    if (this.#chunks.length === 0 && this.#state === 'ended') this.#settle()
    this.#queuedBytes -= bytes
    this.restartTimeout()
    this.#options.onTake(bytes)
    return chunks.length === 1 ? chunks[0]! : joined(chunks, bytes)
  }

  #onIdle(): void {
    const { what, idleTimeoutMs } = this.#options
    const idler = this.#waiting === undefined ? 'was not read' : 'brought nothing'
    const wasOpen = this.#state === 'open'
    this.fail(
      new ShoalError(
        'TIMEOUT',
        { what, timeoutMs: idleTimeoutMs },
        `${what} ${idler} for ${idleTimeoutMs} ms`,
      ),
    )
    if (wasOpen) this.#options.onCancel()
  }

  #settle(): void {
    if (this.#settled) return
    this.#settled = true
    this.#chunks = []
    this.#idle.clear()
    clearImmediate(this.#delivery)
    this.#options.onSettled?.()
  }
}

/** Joins chunks in memory of their own, not of Node's pool, so that the result can move to a worker. */
function joined(chunks: readonly Uint8Array[], bytes: number): Uint8Array {
  const whole = Buffer.allocUnsafeSlow(bytes)
  let at = 0
  for (const chunk of chunks) {
    whole.set(chunk, at)
    at += chunk.byteLength
  }
  return whole
}
