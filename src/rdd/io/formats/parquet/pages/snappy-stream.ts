import { viewOf } from './packed-integers.ts'
import { readVarInt } from '../hyparquet-internals.ts'

/** The two low bits of an element's first byte. A copy has an offset of one, two or four bytes. */
const KIND = { literal: 0, nearCopy: 1, copy: 2 } as const
/** The size of the longest header, both of the stream and of an element. */
const HEADER_BYTES_MAX = 5
/** A longer literal has its length in the next one to four bytes. */
const SHORT_LITERAL_MAX = 60
/** Short elements are copied in words, which may write this far past their end. */
const WORD_BYTES = 4

/**
 * Decompresses Snappy's raw format as its bytes arrive. The libraries take a whole page, which for one of 100 MB needs
 * half as much memory again, and cannot be cancelled for over a second.
 */
export class SnappyStream {
  readonly #output: Uint8Array
  readonly #view: DataView
  #written = 0
  #hasBegun = false
  /** The bytes of a literal that continues in the next piece. */
  #literalLeft = 0

  constructor(length: number) {
    const buffer = new ArrayBuffer(length + WORD_BYTES)
    this.#output = new Uint8Array(buffer, 0, length)
    this.#view = new DataView(buffer)
  }

  /**
   * @returns how many bytes it has consumed. The next piece must begin with the others.
   * @throws Error for damage
   */
  push(piece: Uint8Array, isLast: boolean): number {
    const end = isLast ? piece.length : piece.length - HEADER_BYTES_MAX
    if (end <= 0) return 0
    const reader = { view: viewOf(piece), offset: 0 }
    if (!this.#hasBegun && readVarInt(reader) !== this.#output.length) throw wrongLength()
    this.#hasBegun = true
    let at = this.#longLiteral(piece, reader.offset)
    while (at < end) at = this.#longLiteral(piece, this.#shortElements(reader.view, at, end))
    return at
  }

  /** @throws Error if the input was incomplete */
  finish(): Uint8Array {
    if (this.#written !== this.#output.length || this.#literalLeft > 0) throw wrongLength()
    return this.#output
  }

  #longLiteral(piece: Uint8Array, at: number): number {
    const bytes = piece.subarray(at, at + this.#literalLeft)
    this.#output.set(bytes, this.#written)
    this.#written += bytes.length
    this.#literalLeft -= bytes.length
    return at + bytes.length
  }

  /** Decodes up to the bytes of a literal that is long or near the end. The views check all bounds. */
  #shortElements(input: DataView, start: number, end: number): number {
    const output = this.#view
    let written = this.#written
    let at = start
    while (at < end) {
      const tag = input.getUint8(at++)
      const kind = tag & 3
      let length = (tag >> 2) + 1
      if (kind === KIND.literal) {
        if (length > SHORT_LITERAL_MAX || at + length + WORD_BYTES > end) {
          const width = Math.max(0, length - SHORT_LITERAL_MAX)
          this.#literalLeft = width === 0 ? length : 1 + integerAt(input, at, width)
          at += width
          break
        }
        for (let i = 0; i < length; i += WORD_BYTES)
          output.setInt32(written + i, input.getInt32(at + i, true), true)
        at += length
      } else {
        let offset: number
        if (kind === KIND.nearCopy) {
          length = ((tag >> 2) & 7) + 4
          offset = ((tag >> 5) << 8) | input.getUint8(at++)
        } else {
          offset = kind === KIND.copy ? input.getUint16(at, true) : input.getUint32(at, true)
          at += kind === KIND.copy ? 2 : 4
        }
        repeat(output, written, offset, length)
      }
      written += length
    }
    this.#written = written
    return at
  }
}

/** A copy may overlap its source, which then repeats. */
function repeat(output: DataView, start: number, offset: number, length: number): void {
  if (offset === 0) throw new Error('a page has a copy without a source')
  const end = start + length
  if (offset < WORD_BYTES)
    for (let to = start; to < end; to++) output.setUint8(to, output.getUint8(to - offset))
  else
    for (let to = start; to < end; to += WORD_BYTES)
      output.setInt32(to, output.getInt32(to - offset, true), true)
}

function integerAt(view: DataView, at: number, width: number): number {
  let value = 0
  for (let byte = width - 1; byte >= 0; byte--) value = 256 * value + view.getUint8(at + byte)
  return value
}

function wrongLength(): Error {
  return new Error('a page has another length than it claims')
}
