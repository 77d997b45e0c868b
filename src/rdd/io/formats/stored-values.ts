/** Conversions that the readers of Parquet pages and of DuckDB's vectors share. */

/** V8 copies slices up to this length. A longer one would keep the text of its whole page alive. */
const COPIED_CHARS_MAX = 12
const SLICED_BYTES_MAX = 2 ** 24

/** Up to this length, a string is made faster from its characters than by a native call. */
const ASSEMBLED_CHARS_MAX = 32
/** For each length, the arguments of `String.fromCharCode`. */
const CODES = Array.from({ length: ASSEMBLED_CHARS_MAX + 1 }, (_, length) => Array.from({ length }, () => 0))

/** Returns a function that decodes a range of UTF-8. Short ASCII strings need no native call. */
export function textDecoderOf(view: ArrayBufferView): (start: number, end: number) => string {
  const bytes = Buffer.from(view.buffer, view.byteOffset, view.byteLength)
  let latin1: string | undefined
  return (start, end) => {
    const length = end - start
    if (length > COPIED_CHARS_MAX)
      return assembled(bytes, start, length) ?? bytes.toString(undefined, start, end)
    let isSliced = bytes.length <= SLICED_BYTES_MAX
    for (let at = start; isSliced && at < end; at++) isSliced = bytes[at]! < 0x80
    return isSliced
      ? (latin1 ??= bytes.toString('latin1')).slice(start, end)
      : bytes.toString(undefined, start, end)
  }
}

/** Undefined unless the bytes are a short ASCII text. */
function assembled(bytes: Buffer, start: number, length: number): string | undefined {
  if (length > ASSEMBLED_CHARS_MAX || start + length > bytes.length) return undefined
  const codes = CODES[length]!
  for (let i = 0; i < length; i++) {
    const code = bytes[start + i]!
    if (code >= 0x80) return undefined
    codes[i] = code
  }
  return String.fromCharCode.apply(null, codes)
}
