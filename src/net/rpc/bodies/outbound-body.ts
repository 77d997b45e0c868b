import { ShoalError, adaptiveTimeout } from '../../../base/index.ts'

/** What a body needs of the channel that carries it. */
export interface BodyCarrier {
  /** Runs `write` now, or returns false and runs it when the channel is writable. */
  whenWritable(write: () => void): boolean
  data(bytes: Uint8Array): void
  end(): void
  fail(error: unknown): void
  /** Called once, when no more of this body will be sent, whatever the reason. */
  onDone(): void
}

export interface OutboundBodyOptions {
  what: string
  source: AsyncIterable<Uint8Array>
  carrier: BodyCarrier
  /** The largest payload of one frame. */
  dataBytesMax: number
  /** How long the remote may give no credit. Then its reader is stuck, and the source is closed. */
  idleTimeoutMs: number
}

/**
 * The sending end of a streamed body: pulls its source only as fast as the remote grants credit. The source's chunks
 * are sent uncopied, so they must not change after they were yielded.
 */
export class OutboundBody {
  readonly #options: OutboundBodyOptions
  readonly #iterator: AsyncIterator<Uint8Array>
  #creditBytes = 0
  #stopped = false
  #onCredit: (() => void) | undefined
  #onWritten: (() => void) | undefined

  constructor(options: OutboundBodyOptions) {
    this.#options = options
    this.#iterator = options.source[Symbol.asyncIterator]()
  }

  /** Starts pulling; never rejects. */
  start(): void {
    this.#run().catch((error: unknown) => this.#fail(error))
  }

  /** Even a grant of 0 bytes signals progress and restarts the timeout. */
  grant(bytes: number): void {
    this.#creditBytes += bytes
    this.#onCredit?.()
  }

  /** Stops sending and closes the source. May be called twice. */
  stop(): void {
    if (!this.#finish()) return
    // Not awaited, because a busy source closes only after its current step.
    Promise.resolve(this.#iterator.return?.()).catch(() => undefined)
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      const step = await this.#iterator.next()
      if (this.#stopped) return
      if (step.done === true) {
        await this.#write(() => this.#options.carrier.end())
        this.#finish()
        return
      }
      await this.#sendChunk(step.value)
    }
  }

  async #sendChunk(chunk: Uint8Array): Promise<void> {
    let rest = chunk
    while (rest.byteLength > 0 && !this.#stopped) {
      if (this.#creditBytes === 0) {
        await this.#credited()
        continue
      }
      const piece = rest.subarray(0, Math.min(this.#creditBytes, this.#options.dataBytesMax))
      rest = rest.subarray(piece.byteLength)
      this.#creditBytes -= piece.byteLength
      const pending = this.#write(() => this.#options.carrier.data(piece))
      if (pending !== undefined) await pending
    }
  }

  /** Writes now, or when the remote takes more. @returns undefined when it is written already */
  #write(write: () => void): Promise<void> | undefined {
    const writtenNow = this.#options.carrier.whenWritable(() => {
      if (!this.#stopped) write()
      this.#onWritten?.()
    })
    if (writtenNow) return undefined
    return new Promise(resolve => {
      this.#onWritten = () => {
        this.#onWritten = undefined
        resolve()
      }
    })
  }

  async #credited(): Promise<void> {
    const { what, idleTimeoutMs } = this.#options
    const timer = adaptiveTimeout(() => {
      this.#fail(new ShoalError('TIMEOUT', { what, timeoutMs: idleTimeoutMs }, `nobody read ${what}`))
    }, idleTimeoutMs)
    try {
      await new Promise<void>(resolve => {
        this.#onCredit = resolve
      })
    } finally {
      this.#onCredit = undefined
      timer.clear()
    }
  }

  /** Ends the body with an error, which the reader gets. */
  #fail(error: unknown): void {
    if (this.#stopped) return
    this.#options.carrier.fail(error)
    this.stop()
  }

  #finish(): boolean {
    if (this.#stopped) return false
    this.#stopped = true
    this.#onCredit?.()
    this.#onWritten?.()
    this.#options.carrier.onDone()
    return true
  }
}
