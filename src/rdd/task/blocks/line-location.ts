const NEWLINE = 0x0a

/** An error names an absolute line number only up to this offset, because the earlier lines must be counted. */
const COUNTED_BYTES_MAX = 2 ** 28

/** The text block in which a loop threw. */
interface FailedText {
  text: string
  origin: (() => TextOrigin) | undefined
  /** The loop's position when it threw. */
  failedAt?: number
}

/** The position of a text block in its file. */
export interface TextOrigin {
  path: string
  /** The offset of its first byte in the decompressed file. */
  byte: number
  /** The bytes of the file before it; undefined where this task cannot read them. */
  before: (() => AsyncIterable<Uint8Array> | Iterable<Uint8Array>) | undefined
}

/** For error messages. `line` is "line 17", or "line 17 behind byte 33554432" if counting would cost too much. */
export interface LineLocation {
  path: string
  line: string
}

/** Finds the line that a loop was processing when it threw. */
export async function failedLine({ text, origin, failedAt }: FailedText): Promise<LineLocation | undefined> {
  if (origin === undefined || failedAt === undefined) return undefined
  const { path, byte, before } = origin()
  // The position is already past the line's newline, which the last line may lack.
  const line = text.slice(0, Math.max(0, failedAt - 1)).split('\n').length
  if (byte === 0) return { path, line: `line ${line}` }
  if (before === undefined || byte > COUNTED_BYTES_MAX)
    return { path, line: `line ${line} behind byte ${byte}` }
  return { path, line: `line ${line + (await newlinesIn(before(), byte))}` }
}

/** Counts the newlines in the first `bytes` bytes. */
export async function newlinesIn(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  bytes: number,
): Promise<number> {
  let newlines = 0
  let at = 0
  for await (const chunk of chunks) {
    const counted = chunk.subarray(0, bytes - at)
    for (let i = counted.indexOf(NEWLINE); i >= 0; i = counted.indexOf(NEWLINE, i + 1)) newlines++
    at += counted.length
    if (at >= bytes) break
  }
  return newlines
}
