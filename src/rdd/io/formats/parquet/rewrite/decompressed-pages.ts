import { gunzipSync, zstdDecompressSync } from 'node:zlib'
import { lazySnappy } from '../codecs.ts'
import { CODEC } from './decompressed-layout.ts'
import type { ColumnChunk } from '../footer/chunk-metadata.ts'
import { ThriftReader } from '../footer/thrift-reader.ts'
import { pageHeader } from './page-header.ts'

/** Rewrites column chunks without their compression. Encodings, pages and statistics stay, so DuckDB reads the same vectors. */

type Decompress = (bytes: Uint8Array, length: number) => Uint8Array

const CODECS: Record<number, Decompress> = {
  [CODEC.snappy]: lazySnappy(),
  [CODEC.gzip]: (bytes, length) => gunzipSync(bytes, { maxOutputLength: length }),
  [CODEC.zstd]: (bytes, length) => zstdDecompressSync(bytes, { maxOutputLength: length }),
}

/** A chunk does not match its footer. DuckDB then gets the original bytes, and reads them or reports the error. */
export class MalformedChunk extends Error {}

/**
 * The pages of a chunk without compression, each as its header with the levels, and its values.
 * @throws MalformedChunk
 */
export function* decompressedPages(
  stored: Buffer,
  { codec }: ColumnChunk,
  slotBytes: number,
): Generator<{ head: Uint8Array; values: Uint8Array }, void> {
  try {
    const reader = new ThriftReader(stored)
    for (let left = slotBytes; reader.at < stored.length;) {
      const { header, bytes, uncompressedBytes, plainBytes } = pageHeader(reader, stored)
      const body = stored.subarray(reader.at, (reader.at += bytes))
      const valueBytes = uncompressedBytes - plainBytes
      left -= header.length + uncompressedBytes
      if (left < 0 || body.length !== bytes || plainBytes < 0 || plainBytes > bytes || valueBytes < 0)
        throw new RangeError('a page does not fit')
      const values =
        valueBytes === 0 ? new Uint8Array() : CODECS[codec]!(body.subarray(plainBytes), valueBytes)
      if (values.length !== valueBytes) throw new RangeError('a page has another length')
      yield { head: Buffer.concat([header, body.subarray(0, plainBytes)]), values }
    }
  } catch (cause) {
    throw new MalformedChunk('a column chunk cannot be decompressed', { cause })
  }
}
