import { ByteWriter } from 'hyparquet-writer'
import { PIECE_BYTES } from '../../../../plan/fragment.ts'
import type { EncodedGroup } from './row-group.ts'
import { writeMetadata } from '../hyparquet-internals.ts'
import { INSTANT_KEY } from '../parquet-types.ts'
import type { RowGroup, SchemaElement } from './metadata.ts'

const MAGIC = Buffer.from('PAR1')
/** A shorter column chunk is cheaper to copy than to pass on by itself. */
const UNCOPIED_BYTES_MIN = 256 * 1024

/** Lays out row groups as a Parquet file. Its methods return the next bytes of the file. */
export class ParquetLayout {
  readonly #schema: SchemaElement[]
  readonly #instants: readonly string[]
  readonly #groups: RowGroup[] = []
  #offset = BigInt(MAGIC.length)

  /** @param instants The columns to mark with `INSTANT_KEY`. */
  constructor(schema: SchemaElement[], instants: readonly string[] = []) {
    this.#schema = schema
    this.#instants = instants
  }

  /** @param group Its columns are those of the schema, in order. */
  add({ rows, columns }: EncodedGroup): Uint8Array[] {
    const chunks = [...columns.values()].flatMap(column => column.chunks)
    const pieces = piecesOf([...this.#head(), ...chunks.map(chunk => chunk.bytes)])
    const group: RowGroup = { columns: [], total_byte_size: 0n, num_rows: BigInt(rows) }
    for (const { meta } of chunks) {
      const start = this.#offset
      const dictionary = meta.data_page_offset > 0n && { dictionary_page_offset: start }
      const placed = { ...meta, ...dictionary, data_page_offset: start + meta.data_page_offset }
      group.columns.push({ file_offset: start, meta_data: placed })
      group.total_byte_size += meta.total_uncompressed_size
      this.#offset += meta.total_compressed_size
    }
    this.#groups.push(group)
    return pieces
  }

  finish(): Uint8Array {
    const footer = new ByteWriter()
    writeMetadata(footer, {
      version: 2,
      created_by: 'Shoal',
      schema: this.#schema,
      num_rows: this.#groups.reduce((sum, group) => sum + group.num_rows, 0n),
      row_groups: this.#groups,
      ...(this.#instants.length > 0 && {
        key_value_metadata: this.#instants.map(name => ({ key: INSTANT_KEY + name, value: '' })),
      }),
      metadata_length: 0,
    })
    return Buffer.concat([...this.#head(), footer.getBytes(), MAGIC])
  }

  #head(): Uint8Array[] {
    return this.#groups.length === 0 ? [MAGIC] : []
  }
}

/** The same bytes in pieces of at most `PIECE_BYTES`, none of them empty. Only adjacent short parts are copied. */
function piecesOf(parts: readonly Uint8Array[]): Uint8Array[] {
  const pieces: Uint8Array[] = []
  const short: Uint8Array[] = []
  const cut = (bytes: Uint8Array): void => {
    for (let at = 0; at < bytes.length; at += PIECE_BYTES) pieces.push(bytes.subarray(at, at + PIECE_BYTES))
  }
  for (const part of parts) {
    if (part.length < UNCOPIED_BYTES_MIN) short.push(part)
    else {
      cut(Buffer.concat(short.splice(0)))
      cut(part)
    }
  }
  cut(Buffer.concat(short))
  return pieces
}
