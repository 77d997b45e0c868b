import type { AbortOptions } from '../../base/time/deadline.ts'
import type { TextDecodingOptions } from '../../base/content/text-bytes.ts'
import type { BadRecordOptions, CorruptFileOptions } from '../io/formats/bad-record-options.ts'
import type { CsvOptions } from '../io/formats/csv/csv-options.ts'
import type { CsvSaveOptions } from '../io/formats/csv/csv-text.ts'
import type { ParquetSaveOptions, SchemaOptions } from '../io/formats/parquet/parquet-bytes.ts'
import { OR_A_NUMBER, type OptionNames } from '../known-options.ts'
import type { AsyncOptions, BatchOptions } from '../lineage/operators/external.ts'
import type { CompressionOptions, PartitionOptions } from '../lineage/saved-lineage.ts'
import type { TextFileOptions } from '../lineage/sources.ts'
import type { DetachOptions, ResultOptions } from '../plan/detached-job.ts'
import type { AccumulatorParam } from '../shared/accumulator.ts'
import type { ActionOptions } from './run.ts'
import type { OutputOptions } from './saving/saving.ts'

/** The options of the methods of datasets, for `checkOptionsOf`, which has the compiler compare them with the methods. */

export const ABORT = { signal: true } satisfies OptionNames<AbortOptions>
const JOB = { ...ABORT, name: true, taskTimeoutMs: true, speculation: true, optimize: true } as const
export const ACTION = { ...JOB, tags: true } satisfies OptionNames<ActionOptions>
const ASYNC = {
  concurrency: true,
  retries: true,
  timeoutMs: true,
  ratePerSecond: true,
  stopAfterFailures: true,
  onError: true,
} satisfies OptionNames<AsyncOptions>
const OUTPUT = { mode: true, overwrite: true, replication: true } satisfies OptionNames<OutputOptions>
const COMPRESSED = { ...OUTPUT, codec: true } satisfies OptionNames<OutputOptions & CompressionOptions>
export const CSV_TEXT = {
  header: true,
  columns: true,
  delimiter: true,
  quote: true,
  escapeFormulas: true,
} satisfies OptionNames<CsvSaveOptions>
const JSON_SAVE = { ...COMPRESSED, partitionBy: true } as const
const CSV_SAVE = { ...JSON_SAVE, ...CSV_TEXT } as const
export const SCHEMA = { columns: true, types: true, nested: true } satisfies OptionNames<SchemaOptions>
const PARQUET_SAVE = {
  ...OUTPUT,
  ...SCHEMA,
  codec: true,
  rowGroupRows: true,
  partitionBy: true,
} satisfies OptionNames<ParquetSaveOptions & PartitionOptions>
const READING = { encoding: true, strict: true } satisfies OptionNames<TextDecodingOptions>
export const CORRUPT = { ignoreCorruptFiles: true } satisfies OptionNames<CorruptFileOptions>
const BAD_RECORDS = { ...CORRUPT, mode: true, maxErrors: true } satisfies OptionNames<BadRecordOptions>
const TEXT_FILE = { ...READING, ...CORRUPT, minPartitions: true } satisfies OptionNames<TextFileOptions>
const TEXT_SOURCE = { ...TEXT_FILE, [OR_A_NUMBER]: true } as const
const CSV = {
  ...READING,
  ...BAD_RECORDS,
  header: true,
  columns: true,
  delimiter: true,
  quote: true,
  escape: true,
  multiLine: true,
  folderColumns: true,
  filename: true,
  types: true,
  infer: true,
  decimal: true,
  thousands: true,
  dateFormat: true,
  nullValues: true,
  skip: true,
  skipFooter: true,
  skipEmpty: true,
  trim: true,
  dates: true,
} satisfies OptionNames<CsvOptions>
export const ACCUMULATOR_PARAM = { zero: true, add: true, merge: true } satisfies OptionNames<
  AccumulatorParam<unknown>
>

export const CONTEXT_OPTIONS = {
  fromAsync: [2, ABORT],
  textFile: [1, TEXT_SOURCE],
  wholeTextFiles: [1, { ...CORRUPT, minPartitions: true, [OR_A_NUMBER]: true }],
  binaryRecords: [2, CORRUPT],
  objectFile: [1, CORRUPT],
  jsonLines: [1, { ...TEXT_SOURCE, ...BAD_RECORDS, decimals: true, folderColumns: true, filename: true }],
  csv: [1, CSV],
  runJob: [3, ACTION],
  broadcast: [1, {}],
  accumulator: [1, {}],
} as const

export const RDD_OPTIONS = {
  mapAsync: [1, ASYNC],
  flatMapAsync: [1, ASYNC],
  mapBatches: [1, { ...ASYNC, batchSize: true, setup: true } satisfies OptionNames<BatchOptions>],
  collect: [0, ACTION],
  toLocalIterator: [0, ACTION],
  count: [0, ACTION],
  take: [1, ACTION],
  first: [0, ACTION],
  isEmpty: [0, ACTION],
  reduce: [1, ACTION, 'fold'],
  fold: [2, ACTION],
  aggregate: [3, ACTION],
  treeAggregate: [4, ACTION],
  treeReduce: [2, ACTION, 'fold'],
  any: [1, ACTION],
  all: [1, ACTION],
  takeSample: [3, ACTION],
  min: [1, ACTION],
  max: [1, ACTION],
  takeOrdered: [2, ACTION],
  top: [2, ACTION],
  countByValue: [0, ACTION],
  forEach: [1, ACTION],
  forEachPartition: [1, ACTION],
  foreach: [1, ACTION],
  foreachPartition: [1, ACTION],
  collectAsMap: [0, ACTION],
  countByKey: [0, ACTION],
  lookup: [1, ACTION],
  reduceByKeyLocally: [1, ACTION, 'foldByKey'],
  sum: [0, ACTION],
  stats: [0, ACTION],
  mean: [0, ACTION],
  variance: [0, ACTION],
  stdev: [0, ACTION],
  sampleVariance: [0, ACTION],
  sampleStdev: [0, ACTION],
  histogram: [1, ACTION],
  countApprox: [2, ACTION],
  sumApprox: [2, ACTION],
  meanApprox: [2, ACTION],
  countByValueApprox: [2, ACTION],
  countByKeyApprox: [2, ACTION],
  countApproxDistinct: [1, ACTION],
  collectAsync: [0, ACTION],
  countAsync: [0, ACTION],
  takeAsync: [1, ACTION],
  forEachAsync: [1, { ...ACTION, ...ASYNC }],
  forEachPartitionAsync: [1, ACTION],
  saveAsTextFile: [1, { ...ACTION, ...COMPRESSED }],
  saveAsObjectFile: [1, { ...ACTION, ...COMPRESSED }],
  saveAsBinaryFiles: [1, { ...ACTION, ...OUTPUT }],
  saveAsJsonLines: [1, { ...ACTION, ...JSON_SAVE }],
  saveAsCsv: [1, { ...ACTION, ...CSV_SAVE }],
  saveAsParquet: [1, { ...ACTION, ...PARQUET_SAVE }],
  saveAsTable: [
    1,
    {
      ...ACTION,
      ...OUTPUT,
      ...SCHEMA,
      partitionBy: true,
      replaceWhere: true,
      values: true,
      partitionOverwriteMode: true,
      autoCompact: true,
      properties: true,
      mergeSchema: true,
      txnAppId: true,
      txnVersion: true,
    },
  ],
  toDF: [0, { ...SCHEMA, timeZone: true, tuning: true }],
  detached: [0, { ...JOB, ttlMs: true } satisfies OptionNames<DetachOptions>],
  checkpoint: [1, ACTION],
  localCheckpoint: [0, ACTION],
  badRecords: [0, ACTION],
  getNumPartitions: [0, ABORT],
  partitioner: [0, ABORT],
  explain: [0, { ...ABORT, optimize: true }],
  toDebugString: [0, ABORT],
} as const

/** The operators without options, by the number of their parameters. */
export const RDD_ARGUMENTS = {
  0: ['cache', 'glom', 'keys', 'unpersist', 'values', 'zipWithIndex', 'zipWithUniqueId'],
  1: [
    'cartesian',
    'distinct',
    'filter',
    'flatMapValues',
    'keyBy',
    'mapValues',
    'persist',
    'repartition',
    'withResources',
    'zip',
    'zipByIndex',
  ],
  2: [
    'coalesce',
    'cogroup',
    'filterByRange',
    'flatMap',
    'fullOuterJoin',
    'groupByKey',
    'intersectByKey',
    'intersection',
    'join',
    'leftOuterJoin',
    'map',
    'mapPartitions',
    'mapPartitionsWithIndex',
    'partitionBy',
    'partitionByRange',
    'randomSplit',
    'rightOuterJoin',
    'subtract',
    'subtractByKey',
    'zipPartitions',
  ],
  3: [
    'countApproxDistinctByKey',
    'groupBy',
    'pipe',
    'reduceByKey',
    'sample',
    'sampleByKey',
    'sampleByKeyExact',
    'sortBy',
    'sortByKey',
  ],
  4: ['foldByKey', 'repartitionAndSortWithinPartitions'],
  5: ['aggregateByKey', 'combineByKey'],
} as const

/** Those without names have their options in `detached()`. */
export const DETACHED_OPTIONS = {
  saveAsTextFile: [1, COMPRESSED],
  saveAsObjectFile: [1, COMPRESSED],
  saveAsBinaryFiles: [1, OUTPUT],
  saveAsJsonLines: [1, JSON_SAVE],
  saveAsCsv: [1, CSV_SAVE],
  saveAsParquet: [1, PARQUET_SAVE],
  collect: [0, {}],
  count: [0, {}],
  forEach: [1, {}],
  forEachPartition: [1, {}],
  reduce: [1, {}, 'fold'],
  fold: [2, {}],
  aggregate: [3, {}],
} as const

export const DETACHED_JOB_OPTIONS = {
  status: [0, ABORT],
  wait: [0, ABORT],
  result: [0, { ...ABORT, keep: true } satisfies OptionNames<ResultOptions>],
  cancel: [1, ABORT],
  resume: [0, ABORT],
} as const

/** Spark's `toDF` names the fields of tuples, as in `toDF('user', 'rating')`. */
export function mistakeOfNames(given: readonly unknown[]): string | undefined {
  if (!Array.isArray(given[0]) && typeof given[0] !== 'string') return undefined
  const names = given.flat().map(String)
  const fields = (names.every(name => /^[a-z_]\w*$/i.test(name)) ? names : ['id', 'name']).join(', ')
  return `it takes objects, and no list of names: write map(([${fields}]) => ({ ${fields} })).toDF()`
}
