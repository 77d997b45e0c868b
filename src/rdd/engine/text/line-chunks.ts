import { ShoalError } from '../../../base/errors.ts'
import type { LineRange } from '../../plan/plan.ts'
import { ENGINE } from '../../task/config.ts'
import { firstByteOf } from '../../task/blocks/text-lines.ts'

const NEWLINE = 0x0a

type Chunks = Iterable<Uint8Array> | AsyncIterable<Uint8Array>

/**
 * Reads the bytes of a block that hold the lines of a range. It reads far past the range only if the last line
 * continues there. A local block is read synchronously.
 * @param read Returns bytes [start, end) of the block.
 * @param onRead Receives the size of each chunk.
 */
export function lineChunks(
  range: LineRange,
  blockBytes: number,
  read: (start: number, end: number) => Chunks,
  onRead: (bytes: number) => void,
): Chunks {
  const near = Math.min(range.end + ENGINE.readBeyondBytes, blockBytes)
  const first = read(firstByteOf(range), near)
  const rest = (): Chunks | null => (near >= blockBytes ? null : read(near, blockBytes))
  const lastLine = new LastLine(range, onRead)
  return Symbol.iterator in first ? syncChunks(first, rest, lastLine) : asyncChunks(first, rest, lastLine)
}

/** Finds out where the last line of a range ends. */
class LastLine {
  /** The block offset of the next byte. */
  #position: number
  readonly #lastByte: number
  readonly #onRead: (bytes: number) => void

  constructor(range: LineRange, onRead: (bytes: number) => void) {
    this.#onRead = onRead
    this.#position = firstByteOf(range)
    this.#lastByte = range.end - 1
  }

  /** Whether the last line ends in this chunk, so that no further byte matters. */
  endsIn(chunk: Uint8Array): boolean {
    this.#onRead(chunk.length)
    const from = Math.max(0, this.#lastByte - this.#position)
    this.#position += chunk.length
    return from < chunk.length && chunk.includes(NEWLINE, from)
  }
}

function* syncChunks(
  first: Iterable<Uint8Array>,
  rest: () => Chunks | null,
  lastLine: LastLine,
): Generator<Uint8Array, void, undefined> {
  if (yield* throughLastLineSync(first, lastLine)) return
  const more = rest()
  if (more === null) return
  if (!(Symbol.iterator in more)) {
    const reason = 'a local block went away while it was read'
    throw new ShoalError('INTERNAL', { reason }, `${reason}; the next attempt reads it elsewhere`)
  }
  yield* throughLastLineSync(more, lastLine)
}

async function* asyncChunks(
  first: AsyncIterable<Uint8Array>,
  rest: () => Chunks | null,
  lastLine: LastLine,
): AsyncGenerator<Uint8Array, void, undefined> {
  if (yield* throughLastLine(first, lastLine)) return
  const more = rest()
  if (more !== null) yield* throughLastLine(more, lastLine)
}

/** Yields chunks until the last line ends. Each is inspected first, because the consumer may reuse its memory. */
function* throughLastLineSync(
  chunks: Iterable<Uint8Array>,
  lastLine: LastLine,
): Generator<Uint8Array, boolean, undefined> {
  for (const chunk of chunks) {
    const isLast = lastLine.endsIn(chunk)
    yield chunk
    if (isLast) return true
  }
  return false
}

async function* throughLastLine(
  chunks: Chunks,
  lastLine: LastLine,
): AsyncGenerator<Uint8Array, boolean, undefined> {
  for await (const chunk of chunks) {
    const isLast = lastLine.endsIn(chunk)
    yield chunk
    if (isLast) return true
  }
  return false
}
