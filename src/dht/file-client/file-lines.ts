const NEWLINE = 0x0a
/** The end of a file is read backwards in pieces of this size at first. */
const TAIL_BYTES = 64 * 1024

/** The first `lines` lines, with their newlines; reads no further. */
export async function firstLines(source: AsyncIterable<Uint8Array>, lines: number): Promise<Uint8Array> {
  const parts: Uint8Array[] = []
  let missing = lines
  if (missing <= 0) return new Uint8Array(0)
  for await (const chunk of source) {
    let end = 0
    while (missing > 0 && end < chunk.length) {
      const newline = chunk.indexOf(NEWLINE, end)
      if (newline === -1) {
        end = chunk.length
        break
      }
      end = newline + 1
      missing--
    }
    parts.push(chunk.subarray(0, end))
    if (missing === 0) break
  }
  return Buffer.concat(parts)
}

/** The last `lines` lines of a file of `sizeBytes`. Reads backwards, so the cost is proportional to the result. */
export async function lastLines(
  read: (start: number, end: number) => AsyncIterable<Uint8Array>,
  sizeBytes: number,
  lines: number,
): Promise<Uint8Array> {
  if (lines <= 0) return new Uint8Array(0)
  const parts: Uint8Array[] = []
  let missing = lines
  let step = TAIL_BYTES
  for (let end = sizeBytes; end > 0; step *= 2) {
    const start = Math.max(end - step, 0)
    const chunks: Uint8Array[] = []
    for await (const chunk of read(start, end)) chunks.push(chunk)
    const piece = Buffer.concat(chunks)
    // The newline that ends the file ends its last line; it does not begin another.
    let from = end === sizeBytes ? piece.length - 1 : piece.length
    let newline = piece.lastIndexOf(NEWLINE, from - 1)
    while (from > 0 && newline !== -1) {
      if (--missing === 0) return Buffer.concat([piece.subarray(newline + 1), ...parts])
      from = newline
      newline = from === 0 ? -1 : piece.lastIndexOf(NEWLINE, from - 1)
    }
    parts.unshift(piece)
    end = start
  }
  return Buffer.concat(parts)
}
