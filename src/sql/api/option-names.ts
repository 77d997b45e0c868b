import {
  ABORT,
  ACTION,
  CONTEXT_OPTIONS,
  CORRUPT,
  CSV_TEXT,
  RDD_OPTIONS,
} from '../../rdd/dataset/option-names.ts'
import type { ParquetOptions } from '../../rdd/io/formats/parquet/parquet-options.ts'
import type { OptionNames } from '../../rdd/known-options.ts'
import type { QueryOptions } from './query-engine.ts'
import { CSV_ARGUMENTS, FILE_ARGUMENTS, JSON_ARGUMENTS } from '../duckdb/reader-syntax.ts'

/** The valid option names of each public method. The compiler compares them with the methods' types. */

const PARQUET = {
  ...CORRUPT,
  columns: true,
  folderColumns: true,
  integers: true,
  decimals: true,
  dates: true,
  binary: true,
  version: true,
  ignoreTableLog: true,
} satisfies OptionNames<ParquetOptions>
const TUNING = {
  wholeBytes: true,
  broadcastBytes: true,
  mergeRows: true,
  taskBytes: true,
  network: true,
  joinBudget: true,
  parts: true,
  ranges: true,
  groupsByFilter: true,
  reuse: true,
  shortPath: true,
} satisfies OptionNames<NonNullable<QueryOptions['tuning']>>
const QUERY = {
  timeZone: true,
  meshOnly: true,
  tuning: TUNING,
  integers: true,
  decimals: true,
  dates: true,
  asText: true,
} satisfies OptionNames<Omit<QueryOptions, 'values' | 'columns'>>
const STREAM = { ...ABORT, checkpoint: true, follow: true, maxFiles: true, maxBytes: true } as const
const POSTGRES_COLUMNS = { columns: true, types: true, connections: true, onProgress: true } as const

const OWN_OPTIONS = {
  parquet: [1, PARQUET],
  sql: [1, { values: true, columns: true, ...QUERY, tables: true, functions: true }],
  table: [1, { columns: true, ...QUERY, version: true }],
  execute: [
    1,
    {
      values: true,
      ...QUERY,
      ...ACTION,
      tables: true,
      functions: true,
      mergeSchema: true,
      txnAppId: true,
      txnVersion: true,
      onStart: true,
      onResult: true,
    },
  ],
  newFiles: [
    1,
    {
      ...STREAM,
      onChange: true,
      skipChanged: true,
      validate: true,
      validateTimeoutMs: true,
      ignoreTableLog: true,
      cleanSource: true,
      archiveDirectory: true,
    },
  ],
  tableChanges: [1, { ...STREAM, keys: true, startingVersion: true }],
  newRows: [1, { ...ABORT, key: true, missingIn: true, maxRows: true }],
  newRanges: [
    1,
    { ...ABORT, checkpoint: true, follow: true, bounds: true, maxOffsets: true, skipMissing: true },
  ],
  mirrorPostgres: [
    2,
    { ...ACTION, ...POSTGRES_COLUMNS, into: true, sourceTypes: true, replace: true, where: true },
  ],
  storedTables: [0, ABORT],
  streams: [0, ABORT],
  streamFiles: [1, { ...ABORT, all: true }],
  skipStreamFile: [2, ABORT],
  retryStreamFile: [2, { ...ABORT, force: true }],
  removeStream: [1, ABORT],
  registerTable: [2, {}],
} as const

export const SQL_CONTEXT_OPTIONS: typeof CONTEXT_OPTIONS & typeof OWN_OPTIONS = {
  ...CONTEXT_OPTIONS,
  ...OWN_OPTIONS,
}

export const TABLE_OPTIONS = {
  ...RDD_OPTIONS,
  columns: [0, { ...ABORT, optimize: true }],
  steps: [0, { ...ABORT, optimize: true, analyze: true }],
  explain: [0, { ...ABORT, optimize: true, analyze: true }],
  show: [1, { ...ACTION, truncate: true }],
  bytes: [1, { ...ACTION, ...CSV_TEXT }],
  saveToPostgres: [
    2,
    { ...ACTION, mode: true, keys: true, txnAppId: true, txnVersion: true, onProgress: true },
  ],
} as const

const READ_ANYWHERE = {
  schema: true,
  timeZone: true,
  tuning: TUNING,
  integers: true,
  decimals: true,
  dates: true,
} as const
const READ = { ...READ_ANYWHERE, meshOnly: true } as const
const FILES = { ...READ, ...FILE_ARGUMENTS, folderTypes: true } as const

export const READER_OPTIONS = {
  table: [1, { ...READ, version: true }],
  parquet: [1, { ...FILES, ignoreTableLog: true, truncateNanoseconds: true }],
  json: [1, { ...FILES, ...JSON_ARGUMENTS, mode: true }],
  csv: [1, { ...FILES, ...CSV_ARGUMENTS, mode: true, types: true }],
  postgres: [2, { ...READ_ANYWHERE, ...POSTGRES_COLUMNS, where: true }],
} as const
