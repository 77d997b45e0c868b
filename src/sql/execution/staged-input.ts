import { LONG_ROW_BYTES, MEASURED_BYTES_MIN } from '../duckdb/long-rows.ts'
import { identifier } from '../duckdb/sql-text.ts'
import type { StagedSize } from '../sources/files/staged-size.ts'

/** A local file with some rows of a task's input. */
export interface InputFile extends StagedSize {
  path: string
}

/** The rows of an input whose hash has one remainder. */
export interface HashSlice {
  condition: string
  modulus: number
}

/** One input of a task, once its files are on the local disk. */
export interface StagedInput {
  /** The name of its view. */
  name: string
  /** In the order of their rows. */
  files: InputFile[]
  /** The query that reads these of its files. */
  sqlOf(files: readonly InputFile[], slice?: HashSlice): string
}

/** The statement that creates an input's view. Binding it at once would read all its footers one more time. */
export function viewOf(name: string, sql: string): string {
  return `CREATE OR REPLACE TEMP VIEW ${identifier(name)} WITH (defer_binding) AS ${sql}`
}

export function decodedBytesOfFiles(files: readonly InputFile[]): number {
  return files.reduce((sum, { decodedBytes }) => sum + decodedBytes, 0)
}

/** The size of a row that joins all inputs. Files count by their bytes, so that many short rows do not hide long ones. */
export function rowBytesOf(inputs: readonly StagedInput[]): number {
  let rowBytes = 0
  for (const { files } of inputs) {
    const totalBytes = decodedBytesOfFiles(files)
    if (totalBytes < MEASURED_BYTES_MIN) continue
    for (const file of files) rowBytes += (file.rowBytes * file.decodedBytes) / totalBytes
  }
  return rowBytes
}

export function hasLongRows(inputs: readonly StagedInput[]): boolean {
  return rowBytesOf(inputs) > LONG_ROW_BYTES
}
