import { once } from 'node:events'
import { PassThrough } from 'node:stream'
import { crc32 } from 'node:zlib'
import { asError } from '../../../base/caught-value.ts'
import { ShoalError } from '../../../base/errors.ts'
import type { FilePiece } from '../../plan/task.ts'

/** Pieces that each side of the queue holds. When it is full, further ones are declined. */
const QUEUED_MAX = 4
/** How long an offer waits for room. It is well below the timeout of the sender's request. */
const OFFER_MS = 1_000

/**
 * Receives the file that a task streams. A later attempt starts from the first byte again. What has been passed on is
 * then skipped, provided that its checksum is the same.
 */
export class IncomingFile {
  readonly #queue = new PassThrough({ objectMode: true, highWaterMark: QUEUED_MAX })
  #sizeBytes = 0
  #checksum = 0
  #hasEnded = false

  get bytes(): AsyncIterable<Uint8Array> {
    return this.#queue
  }

  /** Idempotent. @returns false if the piece must be offered again */
  async offer(piece: FilePiece): Promise<boolean> {
    const queue = this.#queue
    if (queue.writableNeedDrain)
      await once(queue, 'drain', { signal: AbortSignal.timeout(OFFER_MS) }).catch(() => {})
    if (queue.writableNeedDrain) return false
    if (queue.writable && !this.#append(piece)) queue.destroy(changedRows())
    return true
  }

  /** Ends the bytes as the job ends. Never rejects. */
  async complete(job: Promise<unknown>): Promise<void> {
    try {
      await job
      // A task that skips its whole input sends no piece.
      if (!this.#hasEnded && this.#sizeBytes > 0) throw changedRows()
      this.#queue.end()
    } catch (error) {
      this.#queue.destroy(asError(error))
    }
  }

  /** @returns false if the piece contradicts the bytes so far */
  #append({ at, checksum, bytes }: FilePiece): boolean {
    const knownBytes = this.#sizeBytes - at
    const isEnd = bytes.length === 0
    if (this.#hasEnded || (knownBytes > bytes.length && !isEnd)) return true
    if (knownBytes < 0 || knownBytes > bytes.length) return false
    const known = knownBytes === 0 ? checksum : crc32(bytes.subarray(0, knownBytes), checksum)
    if (known !== this.#checksum) return false
    this.#hasEnded = isEnd
    if (knownBytes === bytes.length) return true
    const fresh = bytes.subarray(knownBytes)
    this.#sizeBytes += fresh.length
    this.#checksum = crc32(fresh, known)
    this.#queue.write(fresh)
    return true
  }
}

function changedRows(): ShoalError {
  const reason =
    'a task was restarted after some of its rows had been sent, and then gave other rows or another order: ' +
    'run the query again'
  return new ShoalError('SQL_FAILED', { reason }, reason)
}
