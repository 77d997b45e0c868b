import { ShoalError } from '../../../base/index.ts'
import { STREAM_CREDIT_BYTES, type StreamChunk } from './worker-protocol.ts'

const CREDIT_STEP_BYTES = STREAM_CREDIT_BYTES / 8

interface Stream {
  chunks: StreamChunk[]
  ended: boolean
  error: Error | undefined
  wake: (() => void) | undefined
}

/**
 * Turns the chunks that the peer's `TaskStreams` sends to a worker into async iterables for its task. Consumed bytes
 * are returned to the sender as credit, which bounds the buffers.
 */
export class StreamInbox {
  readonly #streams = new Map<number, Stream>()
  readonly #onConsumed: (stream: number, bytes: number) => void
  readonly #onClosed: (stream: number) => void
  #next = 1

  constructor(options: {
    onConsumed: (stream: number, bytes: number) => void
    /** The reader stopped before the end. */
    onClosed: (stream: number) => void
  }) {
    this.#onConsumed = options.onConsumed
    this.#onClosed = options.onClosed
  }

  open(): number {
    const id = this.#next++
    this.#streams.set(id, { chunks: [], ended: false, error: undefined, wake: undefined })
    return id
  }

  push(id: number, chunk: StreamChunk): void {
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    stream.chunks.push(chunk)
    stream.wake?.()
  }

  end(id: number): void {
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    stream.ended = true
    stream.wake?.()
  }

  fail(id: number, error: Error): void {
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    stream.error = error
    stream.wake?.()
  }

  async *read(id: number): AsyncGenerator<StreamChunk> {
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    let finished = false
    let usedBytes = 0
    try {
      for (;;) {
        const chunk = stream.chunks.shift()
        if (chunk !== undefined) {
          // Most streams are shorter than their credit, and need no message.
          usedBytes += chunk.bytes.byteLength
          if (usedBytes >= CREDIT_STEP_BYTES) {
            this.#onConsumed(id, usedBytes)
            usedBytes = 0
          }
          yield chunk
          continue
        }
        if (stream.error !== undefined || stream.ended) {
          finished = true
          if (stream.error !== undefined) throw stream.error
          return
        }
        await new Promise<void>(resolve => {
          stream.wake = resolve
        })
        stream.wake = undefined
      }
    } finally {
      this.#streams.delete(id)
      if (!finished) this.#onClosed(id)
    }
  }

  /** Cancels all streams when the task ends. */
  closeAll(): void {
    for (const [id, stream] of this.#streams) {
      stream.error = new ShoalError('CANCELLED', { what: 'a stream of an ended task' })
      stream.wake?.()
      if (!stream.ended) this.#onClosed(id)
    }
    this.#streams.clear()
  }
}
