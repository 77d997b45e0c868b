import type { Reading } from '../../../rdd/plan/fragment.ts'

/** Rewrites what DuckDB's CSV reader has no option for. Lines keep their numbers, and must end with \n. */

const NEWLINE = 0x0a
const SPACE = 0x20

/** `closed` is after a quote that ends the value, unless another follows. */
type ValueState = 'start' | 'plain' | 'quoted' | 'escaped' | 'closed'

/** Empties the first lines, because DuckDB would parse their quotes while it skips them. */
export async function* withEmptiedTitle(
  text: AsyncIterable<Uint8Array>,
  lines: number,
): AsyncGenerator<Uint8Array, void> {
  yield Buffer.alloc(lines, NEWLINE)
  yield* afterLines(text, lines)
}

export async function* afterLines(
  text: AsyncIterable<Uint8Array>,
  lines: number,
): AsyncGenerator<Uint8Array, void> {
  let left = lines
  for await (const chunk of text) {
    let from = 0
    while (left > 0 && from < chunk.length) {
      const end = chunk.indexOf(NEWLINE, from)
      from = end < 0 ? chunk.length : end + 1
      if (end >= 0) left--
    }
    if (from < chunk.length) yield chunk.subarray(from)
  }
}

/**
 * Removes the delimiters after the last column, and with `isPadded` the spaces around values: `a , b,,` becomes `a,b`.
 * @param quoting Its characters are ASCII.
 */
export async function* withBareValues(
  text: AsyncIterable<Uint8Array>,
  quoting: NonNullable<Reading['quoting']>,
  columns: number,
  isPadded: boolean,
): AsyncGenerator<Uint8Array, void> {
  const delimiter = quoting.delimiter.charCodeAt(0)
  const quote = quoting.quote.charCodeAt(0)
  const escape = quoting.escape.charCodeAt(0)
  let state: ValueState = 'start'
  let column = 0
  // These are written only if a value follows.
  let spaces = 0
  let delimiters = 0
  for await (const chunk of text) {
    const bare = Buffer.allocUnsafe(chunk.length + spaces + delimiters)
    let length = 0
    for (let at = 0; at < chunk.length; at++) {
      const byte = chunk[at]!
      if (state === 'escaped') state = 'quoted'
      else if (state === 'quoted') state = byte === quote ? 'closed' : byte === escape ? 'escaped' : state
      else if (byte === NEWLINE || byte === delimiter) {
        state = 'start'
        spaces = 0
        if (byte === NEWLINE) column = delimiters = 0
        else if (++column >= columns) {
          delimiters++
          continue
        }
      } else if (byte === SPACE && (isPadded || delimiters > 0)) {
        if (state !== 'start') spaces++
        continue
      } else {
        for (; delimiters > 0; delimiters--) bare[length++] = delimiter
        for (; spaces > 0; spaces--) bare[length++] = SPACE
        state = afterByte(state, byte === quote)
      }
      bare[length++] = byte
    }
    yield bare.subarray(0, length)
  }
}

/** A quote within an unquoted value is part of it. */
function afterByte(state: ValueState, isQuote: boolean): ValueState {
  return isQuote && state !== 'plain' ? 'quoted' : 'plain'
}
