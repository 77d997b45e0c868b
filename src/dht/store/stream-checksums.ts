import { MessageChannel, type MessagePort } from 'node:worker_threads'
import { HelperThread } from '../../base/process/helper-thread.ts'
import { TrafficWindow } from '../../base/process/traffic-window.ts'
import { moduleBeside, ShoalError } from '../../base/index.ts'
import type { BlockChecksums } from './block-file.ts'
import type { ChecksumRequest } from './checksum-worker.ts'
import { RunningChecksums } from './running-checksums.ts'

/** Bytes of one message to the thread. A smaller stream is not worth the round trip. */
const BATCH_BYTES = 2 ** 20
/** Unanswered batches of one stream at which `add` waits. */
const BATCHES_MAX = 3
/** Streams in the thread, which bounds the memory of batches. The calling thread hashes further ones. */
const STREAMS_MAX = 16

const thread = new HelperThread(moduleBeside(import.meta.url, 'checksum-worker'))
const traffic = new TrafficWindow()

/** The checksums of one stream. Await each call before the next. The bytes may change once `add` has resolved. */
export interface StreamChecksums extends Disposable {
  add(bytes: Uint8Array): Promise<void>
  finish(): Promise<BlockChecksums>
}

/**
 * While the process hashes many large streams, a thread does that: copying bytes for it costs a fraction of hashing them.
 * @param knownBytes The stream has at least this size.
 */
export function streamChecksums(knownBytes: number, options: { withCrcs: boolean }): StreamChecksums {
  const isLarge = knownBytes >= BATCH_BYTES
  if (isLarge && thread.state === 'ready' && thread.channels < STREAMS_MAX)
    return new ThreadChecksums(options.withCrcs)
  const sums = new RunningChecksums(options)
  return {
    async add(bytes) {
      if (isLarge && traffic.add(bytes.length)) thread.start()
      sums.add(bytes)
    },
    finish: async () => sums.finish(),
    [Symbol.dispose]() {},
  }
}

/** `streamChecksums` for a stream of unknown size. A hash cannot change threads, so it begins after the first batch. */
export class DeferredChecksums implements Disposable {
  readonly #options: { withCrcs: boolean }
  readonly #chunks: Uint8Array[] = []
  #sums: StreamChecksums | undefined
  #isDisposed = false
  sizeBytes = 0

  constructor(options: { withCrcs: boolean }) {
    this.#options = options
  }

  /** The chunk must not change afterwards. */
  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk)
    this.sizeBytes += chunk.length
  }

  /** Resolves when more may be pushed (backpressure). */
  async drain(): Promise<void> {
    if (this.sizeBytes >= BATCH_BYTES) await this.#hash()
  }

  async finish(): Promise<BlockChecksums> {
    return await (await this.#hash()).finish()
  }

  [Symbol.dispose](): void {
    this.#isDisposed = true
    this.#sums?.[Symbol.dispose]()
  }

  async #hash(): Promise<StreamChecksums> {
    // Nothing would close a channel that is opened after the disposal.
    this.#sums ??= streamChecksums(this.#isDisposed ? 0 : this.sizeBytes, this.#options)
    for (const chunk of this.#chunks.splice(0)) await this.#sums.add(chunk)
    return this.#sums
  }
}

/** Its waits need no deadline: the thread does no I/O, and the channel closes if it ends. */
class ThreadChecksums implements StreamChecksums {
  readonly #withCrcs: boolean
  readonly #port: MessagePort
  #batch: Uint8Array<ArrayBuffer> | undefined
  #batchBytes = 0
  #unanswered = 0
  #result: BlockChecksums | null = null
  #isClosed = false
  #wake: (() => void) | undefined

  constructor(withCrcs: boolean) {
    this.#withCrcs = withCrcs
    const channel = new MessageChannel()
    this.#port = channel.port1
    this.#port.on('message', (answer: BlockChecksums | null) => {
      this.#unanswered--
      this.#result = answer
      this.#wake?.()
    })
    this.#port.once('close', () => {
      this.#isClosed = true
      this.#wake?.()
    })
    // A stream that was abandoned must not keep the process alive.
    this.#port.unref()
    thread.serve(channel)
  }

  async add(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      const part = bytes.subarray(at, at + BATCH_BYTES - this.#batchBytes)
      this.#batch ??= Buffer.allocUnsafeSlow(BATCH_BYTES)
      this.#batch.set(part, this.#batchBytes)
      this.#batchBytes += part.length
      at += part.length
      if (this.#batchBytes === BATCH_BYTES) this.#post({ isLast: false })
      while (this.#unanswered >= BATCHES_MAX) await this.#nextAnswer()
    }
  }

  async finish(): Promise<BlockChecksums> {
    this.#post({ isLast: true })
    while (this.#result === null) await this.#nextAnswer()
    this.#port.close()
    return this.#result
  }

  [Symbol.dispose](): void {
    this.#port.close()
  }

  #post({ isLast }: { isLast: boolean }): void {
    const bytes = this.#batch?.subarray(0, this.#batchBytes) ?? new Uint8Array(0)
    this.#batch = undefined
    this.#batchBytes = 0
    this.#unanswered++
    this.#port.postMessage({ bytes, withCrcs: this.#withCrcs, isLast } satisfies ChecksumRequest, [
      bytes.buffer,
    ])
  }

  async #nextAnswer(): Promise<void> {
    if (this.#isClosed) throw new ShoalError('CANCELLED', { what: 'hashing a block in the checksum thread' })
    this.#port.ref()
    await new Promise<void>(resolve => (this.#wake = resolve))
    this.#port.unref()
  }
}
