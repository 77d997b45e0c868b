import { ShoalError, toWire } from '../../../base/index.ts'
import { STREAM_CREDIT_BYTES, type StreamChunk, type ToWorker } from '../worker/worker-protocol.ts'

interface Stream {
  /** Bytes that may still be posted. */
  credit: number
  /** Wakes the sender that is waiting for credit. */
  wake: (() => void) | undefined
  abort: AbortController
}

type Post = (message: ToWorker) => void

/**
 * Streams a task's input from `TaskRequestHandler` to the worker's `StreamInbox`. A stream pauses when it runs out of
 * credit, which the worker returns as it consumes bytes, so a slow task cannot make either side buffer without bound.
 */
export class TaskStreams {
  readonly #post: Post
  /** By the id that the worker assigned. */
  readonly #streams = new Map<number, Stream>()
  #ended: Error | undefined

  constructor(post: Post) {
    this.#post = post
  }

  /** Never rejects: errors are forwarded to the task. */
  async feed(id: number, source: (signal: AbortSignal) => AsyncIterable<StreamChunk>): Promise<void> {
    const stream: Stream = { credit: STREAM_CREDIT_BYTES, wake: undefined, abort: new AbortController() }
    const { signal } = stream.abort
    this.#streams.set(id, stream)
    if (this.#ended !== undefined) end(stream, this.#ended)
    try {
      for await (const chunk of source(signal)) {
        while (stream.credit <= 0 && !signal.aborted) {
          await new Promise<void>(resolve => {
            stream.wake = resolve
          })
        }
        signal.throwIfAborted()
        stream.credit -= chunk.bytes.byteLength
        this.#post({ type: 'chunk', stream: id, ...chunk })
      }
      this.#post({ type: 'end', stream: id })
    } catch (error) {
      this.#post({ type: 'error', stream: id, error: toWire(error) })
    } finally {
      this.#streams.delete(id)
    }
  }

  credit(id: number, bytes: number): void {
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    stream.credit += bytes
    stream.wake?.()
  }

  /** The reader stopped before the end. */
  close(id: number): void {
    const stream = this.#streams.get(id)
    if (stream !== undefined) end(stream, new ShoalError('CANCELLED', { what: 'a stream nobody reads' }))
  }

  /** Aborts all streams, including those that the task opens later. */
  end(reason: Error): void {
    this.#ended = reason
    for (const stream of this.#streams.values()) end(stream, reason)
  }
}

function end({ abort, wake }: Stream, reason: Error): void {
  abort.abort(reason)
  wake?.()
}
