import type { z } from 'zod'
import type * as schema from './schema/fragment-schema.ts'

/**
 * A fragment is one SELECT over named inputs, which each task runs in DuckDB over its own part of them. Fragments are
 * connected by exchanges: ordinary shuffles whose values are pieces of Parquet files. `schema/fragment-schema.ts`
 * documents the fields.
 */

export type { Column, RowOptions } from './schema/fragment-schema.ts'
export type Fragment = z.infer<typeof schema.fragment>
export type FragmentOutput = z.infer<typeof schema.output>
export type FragmentFunction = z.infer<typeof schema.fragmentFunction>
export type ArgumentPart = z.infer<typeof schema.argumentPart>
export type QueryTraits = z.infer<typeof schema.queryTraits>
export type InputSource = z.infer<typeof schema.source>
export type Cut = z.infer<typeof schema.cut>
export type Scan = z.infer<typeof schema.scan>
export type ScannedRange = z.infer<typeof schema.scannedRange>
export type Reading = z.infer<typeof schema.reading>
export type ValueCheck = z.infer<typeof schema.valueCheck>
export type TableVersion = z.infer<typeof schema.tableVersion>
export type DeletionVector = z.infer<typeof schema.deletionVector>
export type MarkedFile = z.infer<typeof schema.markedFile>
export type ColumnMapping = z.infer<typeof schema.columnMapping>
export type FragmentInput = Fragment['inputs'][number]
export type QuerySettings = Fragment['settings']
export type ScannedFile = Scan['files'][number]

/** The optional dependency that runs fragments. */
export const DUCKDB_PACKAGE = '@duckdb/node-api'

/** DuckDB cannot read text or join with less memory, so a task gets this much whatever its share is. */
export const FRAGMENT_BYTES_MIN = 96 * 2 ** 20

/** The most slices that a task is split into. Data that still does not fit has one key, or is in an unsplit input. */
export const SLICES_MAX = 256

/** The largest piece in which a task emits a file. */
export const PIECE_BYTES = 1 << 20

/** The only element of a task whose file exceeds the limit in the plan's `resultFiles`. */
export const OVERSIZED_FILE = 'oversized'

/** In the SQL of a fragment, the number of the task's partition. */
export const PART_NUMBER = `getvariable('__part')`

/** One item for each partition of the fragment, or a single one for all of them. */
export type ByPart<T> = T[]

export function ofPart<T>(items: ByPart<T>, partition: number): T {
  return items[items.length === 1 ? 0 : partition]!
}

/** Whether deletion vectors decide which of a file's rows are read. */
export function skipsRows({ deletionVector, onlyRows }: ScannedFile): boolean {
  return deletionVector !== undefined || onlyRows !== undefined
}

export interface FolderStart {
  /** The values of the partition columns. */
  values: (string | null)[]
  statistics?: FileStatistics
  /** In a table. @default the part file of the task */
  name?: string
}

export interface FileStatistics {
  rows: number
  /** As in the log of a Delta table. */
  json: string
}

export type BucketRows = [bucket: number, rows: number][]

/** What one task has put into an exchange. */
export interface ExchangeSizes {
  rows: number
  bytes: number
  /** Buckets that received rows, or might if the task reruns. */
  filled: number[]
  /** Rows that were too few to partition count for the buckets of their keys. */
  bucketRows?: BucketRows
}
