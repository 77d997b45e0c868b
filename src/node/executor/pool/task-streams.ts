import { ShoalError, toWire } from '../../../base/index.ts'
import { STREAM_CREDIT_BYTES, type StreamChunk, type ToWorker } from '../worker/worker-protocol.ts'

interface Stream {
  /** Bytes that may still be posted. */
  credit: number
  /** Who waits for more. */
  wake: (() => void) | undefined
  abort: AbortController
}

type Post = (message: ToWorker) => void

/** What feeds one running task: each stream passes a source on to the worker as fast as its credit allows. */
export class TaskStreams {
  readonly #post: Post
  /** By the number that the worker has given them. */
  readonly #streams = new Map<number, Stream>()
  #ended: Error | undefined

  constructor(post: Post) {
    this.#post = post
  }

  /** Never rejects: the task hears of errors. */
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

  /** The worker has used so much, and may be sent as much more. */
  credit(id: number, bytes: number): void {
    const stream = this.#streams.get(id)
    if (stream === undefined) return
    stream.credit += bytes
    stream.wake?.()
  }

  /** The reader lost interest. */
  close(id: number): void {
    const stream = this.#streams.get(id)
    if (stream !== undefined) end(stream, new ShoalError('CANCELLED', { what: 'a stream nobody reads' }))
  }

  /** All of them, and those that the task may still ask for. */
  end(reason: Error): void {
    this.#ended = reason
    for (const stream of this.#streams.values()) end(stream, reason)
  }
}

function end({ abort, wake }: Stream, reason: Error): void {
  abort.abort(reason)
  wake?.()
}
