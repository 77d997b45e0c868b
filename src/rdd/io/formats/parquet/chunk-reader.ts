import type { DecodedArray, Encoding } from 'hyparquet'
import { parquetHeader } from 'hyparquet/src/column.js'
import { convertWithDictionary } from 'hyparquet/src/convert.js'
import { decompressPage, readDataPage } from 'hyparquet/src/datapage.js'
import { readRleBitPackedHybrid } from 'hyparquet/src/encoding.js'
import { getMaxDefinitionLevel, getMaxRepetitionLevel } from 'hyparquet/src/schema.js'
import { flatten } from 'hyparquet/src/utils.js'
import { textDecoderOf } from '../stored-values.ts'
import { checkRuns, pageDamage } from './parquet-checks.ts'

type Decoder = Parameters<typeof readDataPage>[2] & {
  num_values: bigint
  checksums: boolean
  dictionary?: DecodedArray | undefined
}

/** Some rows of a primitive column: their definition and repetition levels, and the values that are not null. */
export interface Leaf {
  definitions: Uint8Array
  repetitions: Uint8Array
  values: DecodedArray
}

/** Decodes the next values of a page, at most `count`. */
type Page = (count: number) => DecodedArray

/**
 * Unpacks a column chunk, and returns a function that reads its next rows. Strings and dates are made only then, so
 * that the heap never holds those of a whole row group. @throws Error for damage
 */
export function chunkReader(chunk: ArrayBuffer, decoder: Decoder, rows: number): (rows: number) => Leaf {
  const { schemaPath, codec, compressors } = decoder
  const damaged = (what: string): Error => new Error(`column "${decoder.pathInSchema.join('.')}" has ${what}`)
  if (schemaPath.length > 0xff) throw new Error('so deep a nesting is not supported')
  const definedLevel = getMaxDefinitionLevel(schemaPath)
  const repeatedLevel = getMaxRepetitionLevel(schemaPath)
  const definitions = new Uint8Array(Number(decoder.num_values))
  const repetitions = new Uint8Array(definitions.length)
  const pages: Page[] = []
  const reader = { view: new DataView(chunk), offset: 0 }
  let dictionary: DecodedArray | undefined
  let at = 0
  while (at < definitions.length && reader.offset < chunk.byteLength) {
    const header = parquetHeader(reader)
    const stored = new Uint8Array(chunk).subarray(
      reader.offset,
      (reader.offset += header.compressed_page_size),
    )
    const damage = pageDamage(header, stored, decoder.checksums)
    if (damage !== undefined) throw damaged(damage)
    const unpack = (from: number): Uint8Array =>
      decompressPage(stored.subarray(from), header.uncompressed_page_size - from, codec, compressors)
    if (header.type === 'DICTIONARY_PAGE') {
      dictionary = pageOf(unpack(0), header.dictionary_page_header!.num_values, 'PLAIN', decoder)(Infinity)
      continue
    }
    // Version 2 has the lengths of the levels in its header, and does not compress them.
    const v2 = header.type === 'DATA_PAGE_V2' ? header.data_page_header_v2 : undefined
    const { num_values: length, encoding } = v2 ?? header.data_page_header!
    const bytes = v2 === undefined ? unpack(0) : stored
    const levels = { view: viewOf(bytes), offset: 0 }
    const readLevels = (all: Uint8Array, max: number, size: number | undefined): void => {
      const [bitWidth, own] = [32 - Math.clz32(max), all.subarray(at, at + length)]
      checkRuns(levels.view, levels.offset + (size === undefined ? 4 : 0), bitWidth, own.length)
      if (max === 0) levels.offset += size ?? 0
      else readRleBitPackedHybrid(levels, bitWidth, own, size)
    }
    readLevels(repetitions, repeatedLevel, v2?.repetition_levels_byte_length)
    readLevels(definitions, definedLevel, v2?.definition_levels_byte_length)
    const count = occurrences(definitions.subarray(at, (at += length)), definedLevel)
    if (count === 0) continue
    const data = v2?.is_compressed === true ? unpack(levels.offset) : bytes.subarray(levels.offset)
    pages.push(pageOf(data, count, encoding, { ...decoder, dictionary }))
  }
  if (at !== definitions.length) throw damaged(`${at} values instead of ${definitions.length}`)
  if (occurrences(repetitions, 0) !== rows) throw damaged('another length than its row group')
  let end = 0
  return count => {
    const start = end
    // Each row begins with the repetition level 0.
    for (let left = count; end < repetitions.length && (repetitions[end]! > 0 || left-- > 0);) end++
    const own = definitions.subarray(start, end)
    const values = nextValues(pages, occurrences(own, definedLevel))
    return { definitions: own, repetitions: repetitions.subarray(start, end), values }
  }
}

function nextValues(pages: Page[], count: number): DecodedArray {
  const parts: DecodedArray[] = []
  for (let left = count; left > 0;) {
    parts.push(pages[0]!(left))
    left -= parts.at(-1)!.length
    if (left > 0) pages.shift()
  }
  return flatten(parts)
}

/** @param bytes A page without its levels. */
function pageOf(bytes: Uint8Array, length: number, encoding: Encoding, decoder: Decoder): Page {
  const { type, element, dictionary } = decoder
  let next = 0
  if (encoding !== 'PLAIN' || type !== 'BYTE_ARRAY' || element.converted_type !== 'UTF8') {
    const levels = { definition_level_encoding: 'RLE', repetition_level_encoding: 'RLE' } as const
    const header = { ...levels, encoding, num_values: length }
    // Runs of booleans follow their length in 4 bytes, and other runs their bit width in 1.
    const [offset, bitWidth] = type === 'BOOLEAN' ? [4, 1] : [1, bytes[0] ?? 0]
    if (/^RLE|DICTIONARY/.test(encoding)) checkRuns(viewOf(bytes), offset, bitWidth, length)
    const data = readDataPage(bytes, header, { ...decoder, schemaPath: [] }).dataPage
    const page: Page = count =>
      convertWithDictionary(
        data.slice(next, (next = Math.min(next + count, length))),
        dictionary,
        encoding,
        decoder,
      )
    const isShared = Array.isArray(dictionary) && dictionary.some(value => typeof value === 'object')
    return isShared ? count => Array.from(page(count), copyOf) : page
  }
  // The library would make a view of each string's bytes.
  const view = viewOf(bytes)
  const starts = new Float64Array(length + 1)
  for (let index = 0; index < length; index++)
    starts[index + 1] = starts[index]! + 4 + view.getUint32(starts[index]!, true)
  if (starts[length]! > bytes.length) throw new Error('a string is longer than its page')
  return count => {
    const first = starts[next]!
    const last = Math.min(next + count, length)
    const text = textDecoderOf(bytes.subarray(first, starts[last]))
    const strings: string[] = []
    while (next < last) strings.push(text(starts[next]! + 4 - first, starts[++next]! - first))
    return strings
  }
}

/** Rows must not share the objects of a dictionary, because a function may change them. */
function copyOf(value: unknown): unknown {
  if (value instanceof Date) return new Date(value)
  if (value instanceof Uint8Array) return new Uint8Array(value)
  return typeof value === 'object' ? structuredClone(value) : value
}

function occurrences(levels: Uint8Array, level: number): number {
  let count = 0
  for (let at = 0; at < levels.length; at++) if (levels[at] === level) count++
  return count
}

function viewOf(bytes: Uint8Array): DataView {
  return new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
}
