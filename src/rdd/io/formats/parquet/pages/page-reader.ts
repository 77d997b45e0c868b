import { crc32 } from 'node:zlib'
import type { ColumnMetaData, Encoding, PageHeader } from 'hyparquet'
import type { ChunkBytes } from './chunk-bytes.ts'
import { DataPage, sectionsOf, type Levels, type PageSections } from './data-page.ts'
import { Dictionary } from './dictionary.ts'
import { viewOf } from './packed-integers.ts'
import { freeBuffer } from './page-memory.ts'
import { valueReader, type LeafType, type ValueReader } from './page-values.ts'
import { SnappyStream } from './snappy-stream.ts'
import { decompressPage, parquetHeader } from '../hyparquet-internals.ts'

/** A header does not state its length, and its statistics may have two whole values. */
const HEADER_BYTES_MAX = 32 << 20
/** The decoder in WebAssembly is faster, but holds a page twice, in memory that never shrinks. */
const WHOLE_SNAPPY_BYTES_MAX = 16 << 20

/** A column chunk, and how to decode it. */
export interface Chunk {
  meta: ColumnMetaData
  leaf: LeafType
  levels: Levels
  /** Verifies the checksums of pages, which reads every byte. */
  checksums: boolean
}

export function damaged({ leaf }: Chunk, what: string): Error {
  return new Error(`column "${leaf.pathInSchema.join('.')}" has ${what}`)
}

/** Fetches and decompresses the pages of a column chunk. It holds the dictionary and one data page. */
export class PageReader {
  readonly #chunk: Chunk
  readonly #bytes: ChunkBytes
  readonly #hold: (moreBytes: number) => Promise<void>
  #dictionary: Dictionary | undefined
  /** The remaining data pages that use the dictionary. Infinity if the footer does not say. */
  #dictionaryUses: number
  #page: Uint8Array = new Uint8Array()
  /** The header of the next page, if `skip` has consumed it. */
  #unread: PageHeader | undefined

  /** @param hold Reserves memory for `heldBytes` and this many more. */
  constructor(chunk: Chunk, bytes: ChunkBytes, hold: (moreBytes: number) => Promise<void>) {
    this.#chunk = chunk
    this.#bytes = bytes
    this.#hold = hold
    const uses = chunk.meta.encoding_stats?.filter(
      ({ page_type: type, encoding }) => type !== 'DICTIONARY_PAGE' && usesDictionary(encoding),
    )
    this.#dictionaryUses = uses?.reduce((sum, { count }) => sum + count, 0) ?? Infinity
  }

  get heldBytes(): number {
    return this.#bytes.heldBytes + (this.#dictionary?.heldBytes ?? 0) + this.#page.length
  }

  /** Returns the next data page, and frees the last. @throws Error for damage */
  async next(): Promise<DataPage> {
    const { leaf, levels } = this.#chunk
    this.#freePage()
    const header = this.#unread ?? (await this.#dataHeader())
    this.#unread = undefined
    const { num_values: entries, encoding } = contentOf(header)
    // Writers give up a dictionary that grows too large.
    if (usesDictionary(encoding)) this.#dictionaryUses--
    else if (this.#dictionaryUses === 0) this.#freeDictionary()
    const sections = await this.#sections(header)
    await this.#hold(0)
    return new DataPage(sections, entries, levels, (): ValueReader => {
      if (!usesDictionary(encoding)) return valueReader(sections.values, encoding, entries, leaf)
      if (this.#dictionary === undefined) throw damaged(this.#chunk, 'no dictionary')
      return this.#dictionary.reader(sections.values, entries)
    })
  }

  /** Skips the first pages, as far as they have at most this many entries. Returns how many they have. */
  async skip(entriesMax: number): Promise<number> {
    let skipped = 0
    let header = await this.#dataHeader()
    while (skipped + contentOf(header).num_values <= entriesMax) {
      skipped += contentOf(header).num_values
      if (usesDictionary(contentOf(header).encoding)) this.#dictionaryUses--
      this.#bytes.skip(header.compressed_page_size)
      header = await this.#dataHeader()
    }
    this.#unread = header
    return skipped
  }

  free(): void {
    this.#freePage()
    this.#freeDictionary()
  }

  #freePage(): void {
    freeBuffer(this.#page)
    this.#page = new Uint8Array()
  }

  #freeDictionary(): void {
    this.#dictionary?.free()
    this.#dictionary = undefined
  }

  /** The header of the next data page. Loads a dictionary that comes before it. */
  async #dataHeader(): Promise<PageHeader> {
    const { leaf } = this.#chunk
    let header = await this.#header()
    while (header.type === 'DICTIONARY_PAGE') {
      const page = await this.#content(header)
      this.#dictionary = new Dictionary(page, header.dictionary_page_header!.num_values, leaf)
      header = await this.#header()
    }
    return header
  }

  async #header(): Promise<PageHeader> {
    const bytes = this.#bytes
    if (bytes.leftBytes === 0) throw damaged(this.#chunk, 'fewer values than it claims')
    let parsed = parseHeader(bytes.available)
    while (parsed === undefined && bytes.available.length < Math.min(bytes.leftBytes, HEADER_BYTES_MAX)) {
      await bytes.fetchMore()
      parsed = parseHeader(bytes.available)
    }
    if (parsed === undefined || !countsOf(parsed.header).every(isCount))
      throw damaged(this.#chunk, 'a damaged page header')
    bytes.take(parsed.length)
    return parsed.header
  }

  async #sections(header: PageHeader): Promise<PageSections> {
    if (header.type !== 'DATA_PAGE_V2') {
      this.#page = await this.#content(header)
      return sectionsOf(this.#page, this.#chunk.levels)
    }
    // Version 2 has the lengths of the levels in its header, and does not compress them.
    const v2 = header.data_page_header_v2!
    const definitionsAt = v2.repetition_levels_byte_length
    const valuesAt = definitionsAt + v2.definition_levels_byte_length
    if (valuesAt > Math.min(header.compressed_page_size, this.#bytes.leftBytes))
      throw damaged(this.#chunk, 'levels that end outside their page')
    const levels = new Uint8Array(await this.#bytes.read(valuesAt))
    const isCompressed = v2.is_compressed === true && valuesAt < header.compressed_page_size
    this.#page = await this.#content(header, levels, isCompressed)
    return {
      repetitions: levels.subarray(0, definitionsAt),
      definitions: levels.subarray(definitionsAt),
      values: this.#page,
    }
  }

  /**
   * Reserves the memory for a page before it fetches it, so that one that cannot fit fails at once.
   * @param levels The start of the page, which has been read already.
   */
  async #content(header: PageHeader, levels = new Uint8Array(), isCompressed = true): Promise<Uint8Array> {
    const { leaf, checksums } = this.#chunk
    const codec = isCompressed ? leaf.codec : 'UNCOMPRESSED'
    const storedBytes = Math.min(header.compressed_page_size - levels.length, this.#bytes.leftBytes)
    const length = isCompressed ? header.uncompressed_page_size - levels.length : storedBytes
    let checksum = checksums && header.crc !== undefined ? crc32(levels) : undefined
    const verify = (stored: Uint8Array, isLast: boolean): void => {
      if (checksum === undefined) return
      if (stored.length > 0) checksum = crc32(stored, checksum)
      if (isLast && checksum !== header.crc! >>> 0) throw damaged(this.#chunk, 'a page with a wrong checksum')
    }
    if (codec === 'SNAPPY' && length > WHOLE_SNAPPY_BYTES_MAX) {
      await this.#hold(length)
      const stream = new SnappyStream(length)
      await this.#bytes.feed(storedBytes, (piece, isLast) => {
        const consumed = stream.push(piece, isLast)
        verify(piece.subarray(0, consumed), isLast)
        return consumed
      })
      return stream.finish()
    }
    await this.#hold(storedBytes + (codec === 'UNCOMPRESSED' ? 0 : length))
    const stored = await this.#bytes.read(storedBytes)
    verify(stored, true)
    const page = length === 0 ? new Uint8Array() : decompressPage(stored, length, codec, leaf.compressors)
    if (page.buffer !== stored.buffer) freeBuffer(stored)
    // Decoders are faster if they see no Buffers.
    return new Uint8Array(page.buffer, page.byteOffset, page.length)
  }
}

function contentOf(header: PageHeader): { num_values: number; encoding: Encoding } {
  return header.type === 'DATA_PAGE_V2' ? header.data_page_header_v2! : header.data_page_header!
}

function usesDictionary(encoding: string): boolean {
  return encoding === 'RLE_DICTIONARY' || encoding === 'PLAIN_DICTIONARY'
}

/** Undefined if it is incomplete or damaged. */
function parseHeader(bytes: Uint8Array): { header: PageHeader; length: number } | undefined {
  if (bytes.length === 0) return undefined
  const reader = { view: viewOf(bytes), offset: 0 }
  try {
    const header = parquetHeader(reader)
    return { header, length: reader.offset }
  } catch {
    return undefined
  }
}

function isCount(count: unknown): boolean {
  return Number.isSafeInteger(count) && Number(count) >= 0
}

/** The lengths and counts that the header of such a page must have. */
function countsOf(header: PageHeader): unknown[] {
  const sizes = [header.compressed_page_size, header.uncompressed_page_size]
  if (header.type === 'DICTIONARY_PAGE') return [...sizes, header.dictionary_page_header?.num_values]
  if (header.type !== 'DATA_PAGE_V2') return [...sizes, header.data_page_header?.num_values]
  const v2 = header.data_page_header_v2
  const levels = [v2?.definition_levels_byte_length, v2?.repetition_levels_byte_length]
  return [...sizes, ...levels, v2?.num_values, v2?.num_nulls, v2?.num_rows]
}
