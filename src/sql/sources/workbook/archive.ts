import { crc32 } from 'node:zlib'
import { parser } from 'sax'
import { fromBufferPromise, type Entry, type ZipFile } from 'yauzl'
import { messageOf } from '../../../base/caught-value.ts'
import { badContent } from '../../../base/content/bad-content.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { ShoalError } from '../../../base/errors.ts'
import { mebibytes, tooLarge, WORKBOOK_LIMITS } from './limits.ts'

/** Names of elements come without their prefix. */
export interface XmlVisitor {
  open(name: string, attributes: Readonly<Record<string, string>>): void
  text?(text: string): void
  close?(name: string): void
}

/** These bound the memory of the parsers, far above what a spreadsheet program writes. */
const ENTRIES_MAX = 65_535
const DEPTH_MAX = 100
const ELEMENT_BYTES_MAX = 4 * 2 ** 20
/** An entry that is not compressed arrives in one piece. */
const PARSED_AT_ONCE_BYTES = 64 * 1024

export function damaged(path: string, reason: string, cause?: unknown): ShoalError {
  const advice = 'copy it again, or open it in a spreadsheet program and save it as .xlsx or as CSV'
  return badContent(path, `the workbook is truncated or damaged (${reason}): ${advice}`, cause)
}

/** The ZIP archive of a workbook, whose parts are XML. Its methods throw BAD_CONTENT and SQL_REFUSED. */
export class Archive {
  readonly path: string
  readonly #zip: ZipFile
  /** By name in lower case. */
  readonly #entries: ReadonlyMap<string, Entry>
  readonly #signal: AbortSignal | undefined
  readonly #verified = new Set<Entry>()
  #decompressedBytes = 0

  private constructor(path: string, zip: ZipFile, entries: readonly Entry[], { signal }: AbortOptions) {
    this.path = path
    this.#zip = zip
    this.#entries = new Map(entries.map(entry => [entry.fileName.toLowerCase(), entry]))
    this.#signal = signal
  }

  static async open(path: string, bytes: Buffer, options: AbortOptions): Promise<Archive> {
    const zip = await fromBufferPromise(bytes, { validateEntrySizes: true }).catch((error: unknown) => {
      throw damaged(path, 'its ZIP directory is missing', error)
    })
    if (zip.entryCount > ENTRIES_MAX) throw tooLarge(path, `it has more than ${ENTRIES_MAX} parts`)
    const entries: Entry[] = []
    try {
      for await (const entry of zip.eachEntry()) entries.push(entry)
    } catch (error) {
      throw damaged(path, firstLine(error), error)
    }
    return new Archive(path, zip, entries, options)
  }

  has(part: string): boolean {
    return this.#entries.has(part.toLowerCase())
  }

  /**
   * Checks sizes and checksums, which takes a fraction of the time of parsing. The limit is checked against the declared
   * sizes, and yauzl fails a part as soon as it unpacks to more than it declares.
   */
  async verify(parts: readonly string[]): Promise<void> {
    const entries = parts.map(part => this.#entry(part)).filter(entry => !this.#verified.has(entry))
    for (const { uncompressedSize } of entries) this.#decompressedBytes += uncompressedSize
    if (this.#decompressedBytes > WORKBOOK_LIMITS.decompressedBytes)
      throw tooLarge(
        this.path,
        `it decompresses to ${mebibytes(this.#decompressedBytes)}, and the limit is ${mebibytes(WORKBOOK_LIMITS.decompressedBytes)}`,
      )
    for (const entry of entries) {
      let checksum = 0
      await this.#decompress(entry, chunk => (checksum = crc32(chunk, checksum)))
      if (checksum !== entry.crc32) throw damaged(this.path, `${entry.fileName} has a wrong checksum`)
      this.#verified.add(entry)
    }
  }

  /** A lower bound on how often a part has this ASCII text. Counting stops beyond `enough`. */
  async count(part: string, wanted: string, enough: number): Promise<number> {
    await this.verify([part])
    let count = 0
    await this.#decompress(this.#entry(part), chunk => {
      if (count > enough) return
      const text = chunk.toString('latin1')
      for (let at = text.indexOf(wanted); at >= 0; at = text.indexOf(wanted, at + 1)) count++
    })
    return count
  }

  async parse(part: string, visitor: XmlVisitor): Promise<void> {
    await this.verify([part])
    const xml = parser(true, { position: false, strictEntities: true, maxTagDepth: DEPTH_MAX })
    let elementBytes = 0
    xml.onopentag = ({ name, attributes }) => {
      elementBytes = 0
      visitor.open(withoutPrefix(name), attributes)
    }
    xml.ontext = xml.oncdata = text => visitor.text?.(text)
    xml.onclosetag = name => visitor.close?.(withoutPrefix(name))
    xml.onerror = error => {
      throw damaged(this.path, `${part}: ${firstLine(error)}`, error)
    }
    await this.#decompress(this.#entry(part), chunk => {
      elementBytes += chunk.length
      if (elementBytes > ELEMENT_BYTES_MAX)
        throw tooLarge(this.path, `an element of ${part} has more than ${mebibytes(ELEMENT_BYTES_MAX)}`)
      xml.write(chunk)
    })
    xml.close()
  }

  #entry(part: string): Entry {
    const entry = this.#entries.get(part.toLowerCase())
    if (entry === undefined) throw damaged(this.path, `${part} is missing`)
    if (entry.isEncrypted()) throw badContent(this.path, 'it is encrypted: save it without a password')
    return entry
  }

  async #decompress(entry: Entry, take: (chunk: Buffer) => void): Promise<void> {
    try {
      const chunks: AsyncIterable<Buffer> = await this.#zip.openReadStreamPromise(entry)
      for await (const chunk of chunks) {
        this.#signal?.throwIfAborted()
        for (let at = 0; at < chunk.length; at += PARSED_AT_ONCE_BYTES)
          take(chunk.subarray(at, at + PARSED_AT_ONCE_BYTES))
      }
    } catch (error) {
      this.#signal?.throwIfAborted()
      if (error instanceof ShoalError) throw error
      throw damaged(this.path, `${entry.fileName}: ${firstLine(error)}`, error)
    }
  }
}

export function withoutPrefix(name: string): string {
  return name.slice(name.indexOf(':') + 1)
}

function firstLine(error: unknown): string {
  return messageOf(error).split('\n', 1)[0]!
}
