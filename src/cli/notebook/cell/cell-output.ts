import { ShoalError } from '../../../base/errors.ts'
import { counted, humanBytes } from '../../../base/units.ts'
import { NOTEBOOK } from '../config.ts'
import type { Bundle } from '../display/showable.ts'
import type { Content } from '../protocol/wire.ts'

export type Publish = (type: string, content: Content) => void
type Stream = 'stdout' | 'stderr'

/**
 * Burst size of the rate limit. These writes are sent unbuffered, because a long computation may follow and block the
 * flush timer.
 */
const BURST = 20

/** Publishes a cell's output in order, with rate and size limits that protect the browser. */
export class CellOutput {
  readonly #publish: Publish
  readonly #buffered = new Map<Stream, string>()
  #timer: NodeJS.Timeout | undefined
  /** Leaky bucket: when the messages sent so far would have drained at one per `flushMs`. */
  #dueMs = 0
  #offered = { textBytes: 0, displays: 0, displayBytes: 0 }
  #displaysLeftOut = 0

  constructor(publish: Publish) {
    this.#publish = publish
  }

  write(stream: Stream, text: string): void {
    const remainingBytes = NOTEBOOK.textBytesMax - this.#offered.textBytes
    const bytes = Buffer.byteLength(text)
    this.#offered.textBytes += bytes
    if (remainingBytes < 0 || bytes === 0) return
    if (bytes <= remainingBytes) return this.#buffer(stream, text)
    const { read } = new TextEncoder().encodeInto(text, new Uint8Array(remainingBytes))
    this.#buffer(stream, text.slice(0, read))
    this.#note(`\n… a cell shows at most ${humanBytes(NOTEBOOK.textBytesMax)} of text`)
  }

  display(data: Bundle): void {
    const offered = this.#offered
    const fits =
      ++offered.displays <= NOTEBOOK.displaysMax &&
      (offered.displayBytes += sizeOf(data)) <= NOTEBOOK.displayBytesMax
    if (fits) this.publish('display_data', { data, metadata: {}, transient: {} })
    else if (this.#displaysLeftOut++ === 0)
      this.#note(
        `… a cell displays at most ${NOTEBOOK.displaysMax} values, of ${humanBytes(NOTEBOOK.displayBytesMax)} together`,
      )
  }

  /** Shows the cell's value. @throws TOO_LARGE */
  result(data: Bundle, count: number): void {
    const [bytes, limitBytes] = [sizeOf(data), NOTEBOOK.displayBytesMax]
    if (bytes > limitBytes) {
      const message = `the value takes ${humanBytes(bytes)}, and a cell shows at most ${humanBytes(limitBytes)}: save it to a file`
      throw new ShoalError('TOO_LARGE', { what: "the cell's value", bytes, limitBytes }, message)
    }
    this.publish('execute_result', { execution_count: count, data, metadata: {} })
  }

  /** Removes what the cell has shown when its next output comes, so that animations do not flicker. */
  clear(): void {
    this.publish('clear_output', { wait: true })
    this.#offered = { textBytes: 0, displays: 0, displayBytes: 0 }
    this.#displaysLeftOut = 0
  }

  publish(type: string, content: Content): void {
    this.flush()
    this.#publish(type, content)
  }

  end(): void {
    this.flush()
    const leftOutBytes = this.#offered.textBytes - NOTEBOOK.textBytesMax
    if (leftOutBytes > 0) this.#note(`… ${humanBytes(leftOutBytes)} of text left out`)
    if (this.#displaysLeftOut > 0) this.#note(`… ${counted(this.#displaysLeftOut, 'value')} left out`)
  }

  #note(line: string): void {
    this.publish('stream', { name: 'stderr', text: `${line}\n` })
  }

  #buffer(stream: Stream, text: string): void {
    this.#buffered.set(stream, (this.#buffered.get(stream) ?? '') + text)
    if (this.#dueMs - performance.now() < BURST * NOTEBOOK.flushMs) this.flush()
    else this.#timer ??= setTimeout(() => this.flush(), NOTEBOOK.flushMs)
  }

  flush(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (this.#buffered.size === 0) return
    for (const [name, text] of this.#buffered) this.#publish('stream', { name, text })
    this.#buffered.clear()
    this.#dueMs = Math.max(this.#dueMs, performance.now()) + NOTEBOOK.flushMs
  }
}

function sizeOf(data: Bundle): number {
  return Buffer.byteLength(JSON.stringify(data))
}
