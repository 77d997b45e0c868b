/** Conversions that the readers of Parquet pages and of DuckDB's vectors share. */

/** V8 copies slices up to this length. A longer one would keep the text of its whole page alive. */
const COPIED_CHARS_MAX = 12
const SLICED_BYTES_MAX = 2 ** 24

/** Returns a function that decodes a range of UTF-8. Short ASCII strings are sliced, which avoids a native call. */
export function textDecoderOf(view: ArrayBufferView): (start: number, end: number) => string {
  const bytes = Buffer.from(view.buffer, view.byteOffset, view.byteLength)
  let latin1: string | undefined
  return (start, end) => {
    let isSliced = end - start <= COPIED_CHARS_MAX && bytes.length <= SLICED_BYTES_MAX
    for (let at = start; isSliced && at < end; at++) isSliced = bytes[at]! < 0x80
    return isSliced
      ? (latin1 ??= bytes.toString('latin1')).slice(start, end)
      : bytes.toString(undefined, start, end)
  }
}
