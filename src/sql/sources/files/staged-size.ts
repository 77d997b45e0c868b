import { closeSync, openSync, readSync, statSync } from 'node:fs'
import { MEASURED_BYTES_MIN } from '../../duckdb/long-rows.ts'
import type { ParquetFooter, RowGroup } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'

const COUNTED_RECORDS_MAX = 64
const BYTE = { newline: 0x0a, quote: 0x22, bracket: 0x5b } as const

/** Estimates for the columns of a staged file that are read. */
export interface StagedSize {
  decodedBytes: number
  /** The average. Zero if it is not measured. */
  rowBytes: number
  /** The column with the longest values, if that is known. */
  longest?: { column: string; valueBytes: number }
}

/** @param columns Those that are read, by their index in the file. @default all */
export function sizeOfGroups(
  footer: ParquetFooter,
  groups: readonly RowGroup[],
  columns?: ReadonlySet<number>,
): StagedSize {
  let decodedBytes = 0
  let rows = 0
  let longest = { index: 0, valueBytes: 0 }
  for (const group of groups) {
    rows += group.rows
    for (const chunk of group.chunks) {
      if (columns?.has(chunk.column) === false) continue
      decodedBytes += chunk.decodedBytes
      const valueBytes = chunk.decodedBytes / group.rows
      if (valueBytes > longest.valueBytes) longest = { index: chunk.column, valueBytes }
    }
  }
  return {
    decodedBytes,
    rowBytes: decodedBytes / Math.max(1, rows),
    longest: { column: footer.names()[longest.index] ?? '', valueBytes: longest.valueBytes },
  }
}

/** Counts the records at the start of a local file. */
export function sizeOfText(path: string, format: 'csv' | 'json'): StagedSize {
  const decodedBytes = statSync(path).size
  if (decodedBytes < MEASURED_BYTES_MIN) return { decodedBytes, rowBytes: 0 }
  const head = headOf(path)
  // The lines of a JSON array are not its records.
  if (format === 'json' && head[0] === BYTE.bracket) return { decodedBytes, rowBytes: 0 }
  let records = 1
  let isQuoted = false
  let at = 0
  for (; at < head.length && records < COUNTED_RECORDS_MAX; at++) {
    if (head[at] === BYTE.quote && format === 'csv') isQuoted = !isQuoted
    if (head[at] === BYTE.newline && !isQuoted) records++
  }
  return { decodedBytes, rowBytes: at / records }
}

function headOf(path: string): Buffer {
  const head = Buffer.alloc(MEASURED_BYTES_MIN)
  const descriptor = openSync(path, 'r')
  try {
    return head.subarray(0, readSync(descriptor, head))
  } finally {
    closeSync(descriptor)
  }
}
