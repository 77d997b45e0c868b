import { closeSync, openSync, writeFileSync } from 'node:fs'
import type { DecodedArray } from 'hyparquet'
import { ByteWriter } from 'hyparquet-writer'
import type { Leaf } from '../pages/leaf.ts'
import type { Chunk } from '../pages/page-reader.ts'
import type { Extent } from '../footer/chunk-metadata.ts'
import { PARQUET_MAGIC } from '../footer/file-tail.ts'
import type { ParquetFooter, RowGroup } from '../footer/parquet-footer.ts'
import {
  ParquetTypes,
  serializeTCompactProtocol,
  writePageHeader,
  writePlain,
} from '../hyparquet-internals.ts'
import { writeLevels } from '../writer/hybrid-runs.ts'

/** The numbers of an encoding and a codec in parquet.thrift. */
const PLAIN = 0
const UNCOMPRESSED = 0

/** Some rows of a row group. */
export interface Batch {
  rows: number
  /** Those of all columns of the row group. */
  chunks: readonly Chunk[]
  /** The entries of the chunks that are read. */
  leaves: ReadonlyMap<Chunk, Leaf>
}

/**
 * Writes batches of a Parquet file's rows to a local file with the same schema. Each batch becomes a row group, with one
 * plain, uncompressed page for each column that is read. The other columns are listed in the footer, but are empty.
 */
export class BatchFile implements Disposable {
  rows = 0
  sizeBytes = 0
  /** The column chunk with the largest average value. */
  longest = { column: '', valueBytes: 0 }
  readonly #descriptor: number
  readonly #groups: Pick<RowGroup, 'rows' | 'encoded'>[] = []
  readonly #page = new ByteWriter()

  constructor(path: string) {
    this.#descriptor = openSync(path, 'wx')
  }

  add({ rows, chunks, leaves }: Batch): void {
    if (this.sizeBytes === 0) this.#write(PARQUET_MAGIC)
    const groupStart = this.sizeBytes
    const columns = chunks.map(chunk => {
      const start = this.sizeBytes
      const leaf = leaves.get(chunk)
      if (leaf !== undefined) this.#writePage(chunk, leaf)
      const valueBytes = (this.sizeBytes - start) / rows
      if (valueBytes > this.longest.valueBytes)
        this.longest = { column: chunk.meta.path_in_schema[0]!, valueBytes }
      return columnChunk(chunk, leaf?.definitions.length ?? rows, { start, end: this.sizeBytes })
    })
    const encoded = new ByteWriter()
    serializeTCompactProtocol(encoded, {
      field_1: columns,
      field_2: BigInt(this.sizeBytes - groupStart),
      field_3: BigInt(rows),
    })
    this.#groups.push({ rows, encoded: encoded.getBytes() })
    this.rows += rows
  }

  /** @param footer That of the original file. */
  finish(footer: ParquetFooter): void {
    writeFileSync(this.#descriptor, footer.tailFor(this.#groups))
  }

  [Symbol.dispose](): void {
    closeSync(this.#descriptor)
  }

  #writePage(chunk: Chunk, { repetitions, definitions, values }: Leaf): void {
    const page = this.#page
    page.index = 0
    writeLevels(page, repetitions, chunk.levels.repeated)
    writeLevels(page, definitions, chunk.levels.defined)
    writeValues(page, values, chunk)
    const header = new ByteWriter()
    writePageHeader(header, {
      type: 'DATA_PAGE',
      uncompressed_page_size: page.index,
      compressed_page_size: page.index,
      data_page_header: {
        num_values: definitions.length,
        encoding: 'PLAIN',
        definition_level_encoding: 'RLE',
        repetition_level_encoding: 'RLE',
      },
    })
    this.#write(header.getBytes())
    this.#write(page.getBytes())
  }

  #write(bytes: Uint8Array): void {
    writeFileSync(this.#descriptor, bytes)
    this.sizeBytes += bytes.length
  }
}

function writeValues(page: ByteWriter, values: DecodedArray, { leaf }: Chunk): void {
  if (Array.isArray(values)) writePlain(page, values, leaf.type, leaf.element.type_length)
  else page.appendBytes(new Uint8Array(values.buffer, values.byteOffset, values.byteLength))
}

/** The required fields of ColumnChunk and ColumnMetaData in parquet.thrift. */
function columnChunk(
  { meta }: Chunk,
  values: number,
  { start, end }: Extent,
): Parameters<typeof serializeTCompactProtocol>[1] {
  return {
    field_2: BigInt(start),
    field_3: {
      field_1: ParquetTypes.indexOf(meta.type),
      field_2: [PLAIN],
      field_3: meta.path_in_schema,
      field_4: UNCOMPRESSED,
      field_5: BigInt(values),
      field_6: BigInt(end - start),
      field_7: BigInt(end - start),
      field_9: BigInt(start),
    },
  }
}
