/** The first bytes of msgpack values. */
const FIXSTR = 0xa0
const NIL = 0xc0
const STR_8 = 0xd9
const NEGATIVE_FIXINT = 0xe0
/** The sizes of the values from NIL up to int 64. Binary data and extensions have 0, and end a run. */
const SIZES = [1, 0, 1, 1, 0, 0, 0, 0, 0, 0, 5, 9, 2, 3, 5, 9, 2, 3, 5, 9]
/** A string that is cut from a run keeps all of it in memory. */
const RUN_BYTES_MAX = 4096

/**
 * Replaces the addon `msgpackr-extract` in the bundle, because that has an install script. msgpackr's own fallback is three
 * times slower on paths and ids, and drops a leading U+FEFF from long strings.
 * @returns the string whose header is at `start`. If it is ASCII, the text may run on to the end of a later ASCII string,
 * with one character per byte, and msgpackr cuts the strings from it.
 * @throws if it runs past `end`; msgpackr then reports the truncation
 */
export function extractStrings(start: number, end: number, memory: ArrayBufferLike): string {
  const bytes = Buffer.from(memory, start, end - start)
  const kind = bytes[0]!
  const lengthBytes = kind < NIL ? 0 : 1 << (kind - STR_8)
  const from = 1 + lengthBytes
  const to = from + (lengthBytes === 0 ? kind - FIXSTR : bytes.readUIntBE(1, lengthBytes))
  if (to > bytes.length) throw new RangeError('the string runs past the end of the message')
  const runEnd = endOfAsciiRun(bytes)
  return runEnd > 0 ? bytes.toString('latin1', from, runEnd) : bytes.toString('utf8', from, to)
}

/** The end of the last short ASCII string before any other kind of string; 0 if there is none. */
function endOfAsciiRun(bytes: Buffer): number {
  const limit = Math.min(bytes.length, RUN_BYTES_MAX)
  let runEnd = 0
  for (let at = 0; at < limit;) {
    const kind = bytes[at]!
    if (kind < FIXSTR || kind >= NEGATIVE_FIXINT) at++
    else if (kind < NIL || kind === STR_8) {
      const from = at + (kind === STR_8 ? 2 : 1)
      const to = from + (kind === STR_8 ? (bytes[at + 1] ?? 0) : kind - FIXSTR)
      if (to > limit) break
      for (at = from; at < to; at++) if (bytes[at]! > 0x7f) return runEnd
      runEnd = to
    } else {
      const size = SIZES[kind - NIL] ?? 0
      if (size === 0) break
      at += size
    }
  }
  return runEnd
}
