import { peekStream } from './peek-stream.ts'
import { badContent } from './bad-content.ts'
import { detectCompression } from './compression-formats.ts'
import { decompressStream } from './decompress-stream.ts'

/** The encoding of a text, and how invalid bytes are handled. */
export interface TextDecodingOptions {
  /** A `TextDecoder` label, such as 'windows-1252'. A byte-order mark overrides it. @default 'utf-8' */
  encoding?: string
  /**
   * Rejects invalid bytes. Otherwise they become U+FFFD, and the job warns once.
   * @default true for `csv` and `jsonLines`, and otherwise false
   */
  strict?: boolean
}

/** Byte-order marks, longest first: that of UTF-16LE is a prefix of that of UTF-32LE. */
const BOMS = [
  { encoding: 'utf-32', bytes: [0xff, 0xfe, 0x00, 0x00] },
  { encoding: 'utf-32', bytes: [0x00, 0x00, 0xfe, 0xff] },
  { encoding: 'utf-8', bytes: [0xef, 0xbb, 0xbf] },
  { encoding: 'utf-16le', bytes: [0xff, 0xfe] },
  { encoding: 'utf-16be', bytes: [0xfe, 0xff] },
] as const

const BOM_BYTES_MAX = 4

function bomOf(head: Uint8Array): (typeof BOMS)[number] | undefined {
  return BOMS.find(({ bytes }) => bytes.every((byte, at) => head[at] === byte))
}

/** The length of a leading UTF-8 byte-order mark, or 0. */
export function utf8BomBytes(head: Uint8Array): number {
  return bomOf(head)?.encoding === 'utf-8' ? 3 : 0
}

/** Whether a file must be read from its start (compressed, UTF-16 or UTF-32), given `COMPRESSION_MAGIC_BYTES` of it. */
export function isUnsplittable(head: Uint8Array): boolean {
  const encoding = bomOf(head)?.encoding
  return detectCompression(head) !== undefined || (encoding !== undefined && encoding !== 'utf-8')
}

/**
 * Decompresses a file, transcodes it to UTF-8 and strips its byte-order mark.
 * @param reading.encoding Applies to text without a mark. UTF-8 is passed through without validation.
 * @throws BAD_CONTENT for UTF-32, for invalid bytes in strict mode, and as `decompressStream` does
 */
export async function* textBytes(
  path: string,
  source: AsyncIterable<Uint8Array>,
  { encoding = 'utf-8', strict = false }: TextDecodingOptions = {},
): AsyncGenerator<Uint8Array, void> {
  const { head, whole, close } = await peekStream(decompressStream(path, source), BOM_BYTES_MAX)
  const bom = bomOf(head)
  const actualEncoding = bom?.encoding ?? encoding
  if (actualEncoding === 'utf-32') {
    await close()
    throw badContent(path, 'it is text in UTF-32, which Shoal does not read; save it as UTF-8')
  }
  if (isUtf8Label(actualEncoding)) {
    let skipBytes = bom?.bytes.length ?? 0
    for await (const chunk of whole) {
      yield skipBytes === 0 ? chunk : chunk.subarray(skipBytes)
      skipBytes = 0
    }
    return
  }
  // `TextDecoder` strips the byte-order mark.
  const text = new TextDecoder(actualEncoding, { fatal: strict })
  try {
    for await (const chunk of whole) yield Buffer.from(text.decode(chunk, { stream: true }))
    yield Buffer.from(text.decode())
  } catch (error) {
    if (!(error instanceof TypeError)) throw error
    throw badContent(path, `it is not all in ${actualEncoding}`, error)
  }
}

/** Encodings in which a byte of a line end may be part of a character, or ASCII bytes mean something else. */
const WIDE = new Set(['utf-16le', 'utf-16be', 'iso-2022-jp'])

/** Whether the encoding prevents splitting at newline bytes. @throws RangeError for an unknown encoding */
export function isWideEncoding(encoding: string): boolean {
  return WIDE.has(new TextDecoder(encoding).encoding)
}

function isUtf8Label(encoding: string): boolean {
  return encoding === 'utf-8' || new TextDecoder(encoding).encoding === 'utf-8'
}
