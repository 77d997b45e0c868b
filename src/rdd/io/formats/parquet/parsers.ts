import type { ParquetParsers } from 'hyparquet'
import type { FileInput } from '../file-input.ts'
import { parseJsonLine } from '../json-line.ts'
import { millisecondsFor } from '../stored-values.ts'
import type { ParquetOptions } from './parquet-options.ts'

/** The library's parser rounds large integers in JSON. A byte-order mark is part of a value. */
const UTF8 = new TextDecoder('utf-8', { ignoreBOM: true })
export const PARSERS = {
  stringFromBytes: (bytes: Uint8Array | undefined) => bytes && UTF8.decode(bytes),
  jsonFromBytes: (bytes: Uint8Array | undefined) => bytes && parseJsonLine(UTF8.decode(bytes)),
}

export function parsersOf(
  column: string,
  options: ParquetOptions,
  input: FileInput,
): Partial<ParquetParsers> {
  const toMs = millisecondsFor(column, options, input)
  return {
    ...PARSERS,
    timestampFromMicroseconds: micros => new Date(toMs(micros, 1_000n)),
    timestampFromNanoseconds: nanos => new Date(toMs(nanos, 1_000_000n)),
  }
}
