import { invariant } from '../../base/index.ts'
import type { BlockChecksums } from './block-file.ts'
import { BATCH_BYTES, ChecksumChannel, countChecksummed, hasChecksumThread } from './checksum-channel.ts'
import type { ChecksumRequest } from './checksum-worker.ts'
import { RunningChecksums } from './running-checksums.ts'

/** Unanswered batches of one stream at which `add` waits. */
const BATCHES_MAX = 3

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
  if (hasChecksumThread(knownBytes)) return new ThreadChecksums(options.withCrcs)
  const sums = new RunningChecksums(options)
  return {
    async add(bytes) {
      countChecksummed(bytes.length, knownBytes)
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

class ThreadChecksums implements StreamChecksums {
  readonly #withCrcs: boolean
  readonly #channel = new ChecksumChannel<ChecksumRequest, BlockChecksums | null>()
  /** Answers that nobody has awaited yet. */
  readonly #answers: Promise<unknown>[] = []
  #batch: Uint8Array<ArrayBuffer> | undefined
  #batchBytes = 0

  constructor(withCrcs: boolean) {
    this.#withCrcs = withCrcs
  }

  async add(bytes: Uint8Array): Promise<void> {
    for (let at = 0; at < bytes.length;) {
      const part = bytes.subarray(at, at + BATCH_BYTES - this.#batchBytes)
      this.#batch ??= Buffer.allocUnsafeSlow(BATCH_BYTES)
      this.#batch.set(part, this.#batchBytes)
      this.#batchBytes += part.length
      at += part.length
      if (this.#batchBytes === BATCH_BYTES) this.#answers.push(this.#post({ isLast: false }))
      if (this.#answers.length === BATCHES_MAX) await this.#answers.shift()
    }
  }

  async finish(): Promise<BlockChecksums> {
    using _ = this.#channel
    const checksums = await this.#post({ isLast: true })
    invariant(checksums !== null, 'the last batch is answered with the checksums')
    return checksums
  }

  [Symbol.dispose](): void {
    this.#channel[Symbol.dispose]()
  }

  #post({ isLast }: { isLast: boolean }): Promise<BlockChecksums | null> {
    const bytes = this.#batch?.subarray(0, this.#batchBytes) ?? new Uint8Array(0)
    this.#batch = undefined
    this.#batchBytes = 0
    return this.#channel.ask({ bytes, withCrcs: this.#withCrcs, isLast })
  }
}
