import { withHead } from './byte-head.ts'
import { badContent } from './bad-content.ts'
import { packingOf } from './packings.ts'
import { unpacked } from './unpacked.ts'

/** How a text is written, and what becomes of the parts that are not written so. */
export interface TextReading {
  /** As `TextDecoder` names it, such as 'windows-1252'; a byte-order mark knows better. @default 'utf-8' */
  encoding?: string
  /** Text that is not in this encoding is refused. @default false: U+FFFD stands for what cannot be read, and the job says so once */
  strict?: boolean
}

/** Marks that tell the encoding, the longer ones first: that of UTF-32 begins as one of UTF-16 does. */
const BOMS = [
  { encoding: 'utf-32', bytes: [0xff, 0xfe, 0x00, 0x00] },
  { encoding: 'utf-32', bytes: [0x00, 0x00, 0xfe, 0xff] },
  { encoding: 'utf-8', bytes: [0xef, 0xbb, 0xbf] },
  { encoding: 'utf-16le', bytes: [0xff, 0xfe] },
  { encoding: 'utf-16be', bytes: [0xfe, 0xff] },
] as const

const BOM_BYTES_MAX = 4

/** The byte-order mark that a text begins with. */
function bomOf(head: Uint8Array): (typeof BOMS)[number] | undefined {
  return BOMS.find(({ bytes }) => bytes.every((byte, at) => head[at] === byte))
}

/** How many bytes of a text in UTF-8 are its byte-order mark, which is no part of it. */
export function utf8MarkBytes(head: Uint8Array): number {
  return bomOf(head)?.encoding === 'utf-8' ? 3 : 0
}

/** True for files that nobody can begin to read in the middle, by their first PACKING_HEAD_BYTES: packed ones, and text in UTF-16. */
export function isReadWhole(head: Uint8Array): boolean {
  const encoding = bomOf(head)?.encoding
  return packingOf(head) !== undefined || (encoding !== undefined && encoding !== 'utf-8')
}

/**
 * The text of a file as UTF-8, whatever it is packed and written in, without its byte-order mark.
 * @param reading.encoding Of text without a mark. UTF-8 comes as it is, whether or not it is valid.
 * @throws BAD_CONTENT for UTF-32, for what is not in a strict encoding, and as `unpacked` does
 */
export async function* textBytes(
  path: string,
  source: AsyncIterable<Uint8Array>,
  { encoding = 'utf-8', strict = false }: TextReading = {},
): AsyncGenerator<Uint8Array, void> {
  const { head, whole, close } = await withHead(unpacked(path, source), BOM_BYTES_MAX)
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
  // Leaves the mark out, too.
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

/** Lines cannot be found in the middle of such a text. @throws RangeError for an encoding that nobody knows */
export function isWideEncoding(encoding: string): boolean {
  return WIDE.has(new TextDecoder(encoding).encoding)
}

function isUtf8Label(encoding: string): boolean {
  return encoding === 'utf-8' || new TextDecoder(encoding).encoding === 'utf-8'
}
