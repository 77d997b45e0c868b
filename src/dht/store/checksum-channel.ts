import { MessageChannel, type MessagePort } from 'node:worker_threads'
import { HelperThread } from '../../base/process/helper-thread.ts'
import { TrafficWindow } from '../../base/process/traffic-window.ts'
import { moduleBeside, ShoalError } from '../../base/index.ts'

/** Bytes of one message to the thread. A smaller stream is not worth the round trip. */
export const BATCH_BYTES = 2 ** 20
/** Streams in the thread, which bounds the memory of batches. The calling thread does the work of further ones. */
const STREAMS_MAX = 16

const thread = new HelperThread(moduleBeside(import.meta.url, 'checksum-worker'))
const traffic = new TrafficWindow()

/** True if the checksum thread takes a stream of at least this size now. */
export function hasChecksumThread(streamBytes: number): boolean {
  return streamBytes >= BATCH_BYTES && thread.state === 'ready' && thread.channels < STREAMS_MAX
}

/** Counts bytes that the calling thread has checksummed. Many bytes of large streams start the checksum thread. */
export function countChecksummed(bytes: number, streamBytes: number): void {
  if (streamBytes >= BATCH_BYTES && traffic.add(bytes)) thread.start()
}

/** One stream's requests to the checksum thread. They need no deadline: it does no I/O, and the channel closes if it ends. */
export class ChecksumChannel<
  Request extends { bytes: Uint8Array<ArrayBuffer> },
  Answer,
> implements Disposable {
  readonly #port: MessagePort
  /** In the order of the requests. */
  readonly #waiting: PromiseWithResolvers<Answer>[] = []
  #isClosed = false

  constructor() {
    const channel = new MessageChannel()
    this.#port = channel.port1
    this.#port.on('message', (answer: Answer) => {
      this.#waiting.shift()?.resolve(answer)
      if (this.#waiting.length === 0) this.#port.unref()
    })
    this.#port.once('close', () => this.#onClosed())
    // A stream that was abandoned must not keep the process alive.
    this.#port.unref()
    thread.serve(channel)
  }

  /** Transfers the buffer of the request's bytes. The answer may be awaited later, or never. */
  ask(request: Request): Promise<Answer> {
    const answer = Promise.withResolvers<Answer>()
    answer.promise.catch(() => undefined)
    this.#waiting.push(answer)
    if (this.#isClosed) this.#onClosed()
    else {
      this.#port.ref()
      this.#port.postMessage(request, [request.bytes.buffer])
    }
    return answer.promise
  }

  [Symbol.dispose](): void {
    this.#port.close()
  }

  #onClosed(): void {
    this.#isClosed = true
    for (const { reject } of this.#waiting.splice(0))
      reject(new ShoalError('CANCELLED', { what: 'the work of the checksum thread' }))
  }
}
