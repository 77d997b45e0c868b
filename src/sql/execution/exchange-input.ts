import { appendFileSync } from 'node:fs'
import { ofPart, type InputSource } from '../../rdd/plan/fragment.ts'
import type { Database } from '../duckdb/database.ts'
import type { FragmentHost } from '../duckdb/fragment-host.ts'
import { MEASURED_BYTES_MIN } from '../duckdb/long-rows.ts'
import { ParquetFooter } from '../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { sizeOfGroups } from '../sources/files/staged-size.ts'
import type { InputFile } from './staged-input.ts'

interface Fetched {
  path: string
  bytes: number
}

/** Writes the Parquet files of a task's buckets to DuckDB's directory. */
export async function fetchExchange(
  { parent, buckets, maps }: Extract<InputSource, { kind: 'exchange' }>,
  database: Database,
  host: FragmentHost,
  signal: AbortSignal,
): Promise<InputFile[]> {
  const files: Fetched[] = []
  for (const bucket of ofPart(buckets, host.partition)) {
    let isOpen = false
    await host.readParent(parent, bucket, maps && ofPart(maps, host.partition), piece => {
      signal.throwIfAborted()
      if (!isOpen && piece.length > 0) files.push({ path: database.newPath(), bytes: 0 })
      isOpen = piece.length > 0
      if (!isOpen) return
      const file = files.at(-1)!
      appendFileSync(file.path, piece)
      file.bytes += piece.length
    })
  }
  return await measured(files)
}

/** There may be thousands of files, so the largest stands for all. */
async function measured(files: readonly Fetched[]): Promise<InputFile[]> {
  if (files.reduce((sum, { bytes }) => sum + bytes, 0) < MEASURED_BYTES_MIN)
    return files.map(({ path, bytes }) => ({ path, decodedBytes: bytes, rowBytes: 0 }))
  const largest = files.reduce((a, b) => (b.bytes > a.bytes ? b : a))
  const footer = await ParquetFooter.readLocal(largest.path)
  const size = sizeOfGroups(footer, footer.groups)
  return files.map(({ path, bytes }) => ({
    ...size,
    path,
    decodedBytes: (bytes * size.decodedBytes) / largest.bytes,
  }))
}
