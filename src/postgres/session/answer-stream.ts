import { invariant, raceAbort } from '../../base/index.ts'
import { PostgresError } from '../errors.ts'
import { ANSWER } from '../request.ts'
import { ByteQueue } from '../wire/byte-queue.ts'
import { HEADER_BYTES } from '../wire/encoding.ts'
import type { Spool } from './spool.ts'

const ERROR = ANSWER.error.charCodeAt(0)

/** Reads an answer in whole messages, so that an error can follow at any time. */
export class AnswerStream implements Disposable {
  readonly #spool: Spool
  readonly #cancel: () => void
  readonly #warnings: readonly string[]
  readonly #queue = new ByteQueue()
  #takenWarnings = 0
  #readRows = 0
  #isAtEnd = false

  /** @param warnings Grows while the query runs. */
  constructor(spool: Spool, cancel: () => void = () => {}, warnings: readonly string[] = []) {
    this.#spool = spool
    this.#cancel = cancel
    this.#warnings = warnings
  }

  /** The rows before the one that was read last. At the end, those are all. */
  get passedRows(): number {
    return this.#isAtEnd ? this.#readRows : Math.max(0, this.#readRows - 1)
  }

  get isUnread(): boolean {
    return this.#readRows === 0
  }

  /** The JSON of the first message, which one of the peer's own processes has written. */
  async head<Head>(signal: AbortSignal): Promise<Head> {
    const first = await this.read(1, signal)
    invariant(first !== undefined, 'an answer has a head')
    this.#readRows = 0
    return JSON.parse(first.bytes.toString('utf8', HEADER_BYTES))
  }

  /** Some of the next messages, or undefined at the end. After an error, the stream must be disposed of. */
  async read(countMax: number, signal: AbortSignal): Promise<{ bytes: Buffer; count: number } | undefined> {
    signal.throwIfAborted()
    this.#isAtEnd = !(await this.#fill(HEADER_BYTES, signal))
    if (this.#isAtEnd) return undefined
    const firstBytes = sizeAt(this.#queue.peek(HEADER_BYTES), 0)
    await this.#fill(firstBytes, signal)
    const bytes = this.#queue.peek(firstBytes)
    if (bytes[0] === ERROR) {
      // Cancelling a process that is about to finish would waste it.
      await raceAbort(this.#spool.next(), signal)
      throw new PostgresError(JSON.parse(bytes.toString('utf8', HEADER_BYTES, firstBytes)))
    }
    let end = firstBytes
    let count = 1
    for (; count < countMax && end + HEADER_BYTES <= bytes.length && bytes[end] !== ERROR; count++) {
      const next = end + sizeAt(bytes, end)
      if (next > bytes.length) break
      end = next
    }
    this.#readRows += count
    return { bytes: this.#queue.take(end), count }
  }

  takeWarnings(): string[] {
    const warnings = this.#warnings.slice(this.#takenWarnings)
    this.#takenWarnings += warnings.length
    return warnings
  }

  /** For a client that may not ask for more rows soon. */
  suspend(): void {
    this.#spool.fetchAhead()
  }

  /** Suspends it, and waits until the query has ended or the spool is full. */
  async store(signal: AbortSignal): Promise<void> {
    this.suspend()
    await raceAbort(this.#spool.settled(), signal)
  }

  [Symbol.dispose](): void {
    this.#cancel()
    void this.#spool.close()
  }

  /** @returns false at the end of the answer */
  async #fill(bytes: number, signal: AbortSignal): Promise<boolean> {
    while (this.#queue.length < bytes) {
      const piece = await raceAbort(this.#spool.next(), signal)
      invariant(piece !== undefined || this.#queue.length === 0, 'an answer ends with a whole message')
      if (piece === undefined) return false
      this.#queue.push(piece)
    }
    return true
  }
}

function sizeAt(bytes: Buffer, at: number): number {
  return 1 + bytes.readInt32BE(at + 1)
}
