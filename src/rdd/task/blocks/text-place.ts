const NEWLINE = 0x0a

/** Before this many bytes lines are counted, so that an error can name the line of the file. */
const COUNTED_BYTES_MAX = 2 ** 28

/** A text that a loop went through. */
interface FailedText {
  text: string
  origin: (() => TextOrigin) | undefined
  /** The position at which the loop stood that threw. */
  failedAt?: number
}

/** The place of a text in its file. */
export interface TextOrigin {
  path: string
  /** The text's first byte, counted from the beginning of the file as it is read: without its packing. */
  byte: number
  /** The bytes of the file before it; undefined where this task cannot read them. */
  before: (() => AsyncIterable<Uint8Array> | Iterable<Uint8Array>) | undefined
}

/** A line as people look for it: `line` is "line 17", or where it costs too much to count "line 17 behind byte 33554432". */
export interface LinePlace {
  path: string
  line: string
}

/** The line at which a loop over text stood when it threw. */
export async function failedLine({ text, origin, failedAt }: FailedText): Promise<LinePlace | undefined> {
  if (origin === undefined || failedAt === undefined) return undefined
  const { path, byte, before } = origin()
  // The loop stands behind the line end already; the last line may have none.
  const line = text.slice(0, Math.max(0, failedAt - 1)).split('\n').length
  if (byte === 0) return { path, line: `line ${line}` }
  if (before === undefined || byte > COUNTED_BYTES_MAX)
    return { path, line: `line ${line} behind byte ${byte}` }
  return { path, line: `line ${line + (await newlinesIn(before(), byte))}` }
}

/** In the first bytes. */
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
