import type { ParquetParsers } from 'hyparquet'
import { dateOfTimestamp } from '../../../../base/values/date-remainder.ts'
import { parseJsonLine } from '../json-line.ts'
import type { PlannedValueOptions } from './parquet-values.ts'

/** The library's parser rounds large integers in JSON. A byte-order mark is part of a value. */
const UTF8 = new TextDecoder('utf-8', { ignoreBOM: true })
export const PARSERS = {
  stringFromBytes: (bytes: Uint8Array | undefined) => bytes && UTF8.decode(bytes),
  jsonFromBytes: (bytes: Uint8Array | undefined) => bytes && parseJsonLine(UTF8.decode(bytes)),
}

export function parsersOf({ keepsRemainders = false }: PlannedValueOptions): Partial<ParquetParsers> {
  return {
    ...PARSERS,
    timestampFromMicroseconds: micros => dateOfTimestamp(micros, 1_000n, keepsRemainders),
    timestampFromNanoseconds: nanos => dateOfTimestamp(nanos, 1_000_000n, keepsRemainders),
  }
}
