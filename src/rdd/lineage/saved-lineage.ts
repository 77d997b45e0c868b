import { randomUUID } from 'node:crypto'
import type { TypedColumn } from '../../rows/types/data-type.ts'
import { PARTITION_COLUMNS_MAX, type OutputLayout, type SaveMode } from '../../base/paths/output-layout.ts'
import { declaresNested, type ColumnTypes } from '../../rows/types/declared-types.ts'
import { csvLayout, type CsvLayout, type CsvSaveOptions } from '../io/formats/csv/csv-text.ts'
import type { SaveCodec } from '../io/formats/file-writers.ts'
import { storedColumns } from '../io/formats/named-files.ts'
import type { RowFormat } from '../io/formats/packed-rows.ts'
import type {
  ParquetEncoding,
  ParquetSaveOptions,
  PlannedParquet,
} from '../io/formats/parquet/parquet-bytes.ts'
import type { PointZeroFolders } from '../io/formats/point-zero-folders.ts'
import { inferredTypes, type Inference, type RowSchema } from '../io/formats/schema/row-schema.ts'
import { invalid } from './arguments.ts'
import { builtin, type Lineage, type LineageAction, type LineageFn, type LineageStep } from './lineage.ts'
import { combined, deferred, origin, steps, VALUES, zipped } from './builders.ts'

/**
 * An output format of a save: the steps that turn elements into the bytes of files, and how these files are named and
 * divided into blocks. The save actions pick one, and `savedLineage` appends it to the RDD's lineage.
 */
export interface Sink {
  /** The action's name, for job lists. */
  name: string
  /** The steps turn a partition's elements into `SinkChunk`s. */
  action: 'saveText' | { steps: readonly LineageStep[]; format: 'lines' | 'csv' | 'binary' }
  /** Appended to the name of each part file, unless the sink names its files. */
  suffix: string
  /** A `FileStart` comes before each file, and a partition has any number of them. Else it is one part file. */
  isNamed: boolean
  /** What follows `part-00000` in the names of its files. Absent where the user names them. */
  ending?: string
  layout: OutputLayout
  /** The same sink for a directory with such folders. Absent unless the sink divides an RDD's rows into folders. */
  withFolders?(existing: PointZeroFolders): Sink
  /** Absent when columns were named, or none are needed. */
  inferred?: Inferring & {
    /** The same sink with the columns inferred from all partitions. */
    sinkOf(seen: RowSchema): Sink
    /** The same sink for the elements of `withSummary`. */
    packedSink: Sink
  }
}

/** How the columns of rows are found. */
export interface Inferring {
  format: RowFormat
  /** Absent for CSV, which has no types. */
  inference?: Inference
  encoding?: ParquetEncoding
}

/** How saved files are compressed. */
export interface CompressionOptions {
  /**
   * Compresses each part file, and adds `.gz` or `.zst` to its name. A compressed file is read as one partition.
   * @default none
   */
  codec?: SaveCodec
}

/** How a save treats an existing path. */
export interface ModeOptions {
  /**
   * What happens if the path exists. In every mode, a job that fails leaves a mesh directory as it was.
   * - `'errorIfExists'` fails with ALREADY_EXISTS before anything runs.
   * - `'overwrite'` moves the whole old directory to the trash at the commit.
   * - `'append'` adds files with unique names. The format and the partition columns must match, but other columns are
   *   not compared. It rejects a Delta table.
   * - `'ignore'` runs nothing and saves nothing.
   * @default 'errorIfExists'
   */
  mode?: SaveMode
}

/** How saved rows are divided into folders. */
export interface PartitionOptions {
  /**
   * Up to 32 columns whose values name Hive-style folders, as in `year=2025/month=1/part-00000.parquet`. They are left
   * out of the files; SQL reads them back from the folders, and RDD sources do with `folderColumns`. Each task writes
   * one file for each of its folders, so shuffle by these columns first to get fewer files.
   * @default none
   */
  partitionBy?: string | readonly string[]
}

/** A sink that writes one part file for each partition. */
interface PartSink extends Pick<Sink, 'name' | 'suffix'> {
  writer: LineageFn
  format: 'lines' | 'csv' | 'binary'
  layout: OutputLayout
}

export function textSink(options: CompressionOptions & ModeOptions = {}): Sink {
  const { mode } = options
  const codec = textCodec(options)
  const sink = laidOut(
    {
      name: 'saveAsTextFile',
      writer: builtin('textBytes', [], [codec ?? null]),
      format: codec === undefined ? 'lines' : 'binary',
      suffix: ending('', codec),
      layout: { format: 'plain', partitionBy: [] },
    },
    mode,
  )
  return codec === undefined && !sink.isNamed ? { ...sink, action: 'saveText' } : sink
}

export function objectSink(options: CompressionOptions & ModeOptions = {}): Sink {
  const { mode } = options
  const codec = textCodec(options)
  const writer = builtin('objectBytes', [], [codec ?? null])
  const layout: OutputLayout = { format: 'plain', partitionBy: [] }
  return laidOut(
    { name: 'saveAsObjectFile', writer, format: 'binary', suffix: ending('', codec), layout },
    mode,
  )
}

export function binarySink(): Sink {
  return {
    name: 'saveAsBinaryFiles',
    action: { steps: [{ op: 'stream', fn: builtin('binaryFiles') }], format: 'binary' },
    suffix: '',
    isNamed: true,
    layout: { format: 'files', partitionBy: [] },
  }
}

export function jsonLinesSink(options: CompressionOptions & ModeOptions & PartitionOptions = {}): Sink {
  const { mode } = options
  const codec = textCodec(options)
  const name = 'saveAsJsonLines'
  const partitionBy = partitionColumns(name, options)
  return laidOut(
    {
      name,
      // Rows that are keyed by folder are JSON already.
      writer: builtin(partitionBy.length === 0 ? 'jsonBytes' : 'textBytes', [], [codec ?? null]),
      format: codec === undefined ? 'lines' : 'binary',
      suffix: ending('.jsonl', codec),
      layout: { format: 'json', partitionBy },
    },
    mode,
  )
}

export function csvSink(
  options: CompressionOptions & ModeOptions & PartitionOptions & CsvSaveOptions = {},
): Sink {
  const { mode, header, columns, delimiter, quote, escapeFormulas } = options
  const codec = textCodec(options)
  const name = 'saveAsCsv'
  if (columns !== undefined && !Array.isArray(columns))
    throw invalid(`${name}(): columns is a list of names, such as ['id', 'amount']`)
  const partitionBy = partitionColumns(name, options)
  const csv: CsvSaveOptions = {
    ...(header !== undefined && { header }),
    ...(columns !== undefined && { columns: [...columns] }),
    ...(delimiter !== undefined && { delimiter }),
    ...(quote !== undefined && { quote }),
    ...(escapeFormulas !== undefined && { escapeFormulas }),
  }
  const sink = (given: CsvLayout, isPacked = false): Sink => {
    const stored = { ...given, ...(given.columns && { columns: storedColumns(given.columns, partitionBy) }) }
    return laidOut(
      {
        name,
        writer: builtin(isPacked ? 'packedCsvBytes' : 'csvBytes', [], [stored, codec ?? null]),
        format: codec === undefined ? 'csv' : 'binary',
        suffix: ending('.csv', codec),
        layout: { format: 'csv', partitionBy },
      },
      mode,
      isPacked ? 'packed' : given.columns,
    )
  }
  if (columns !== undefined) return sink(csv)
  const packedSink = sink(csv, true)
  return { ...sink(csv), inferred: { format: 'csv', sinkOf: seen => sink(csvLayout(csv, seen)), packedSink } }
}

/** @param inference Absent where a query writes the files. */
export function parquetSink(
  options: ModeOptions & PartitionOptions & ParquetSaveOptions = {},
  inference?: Inference,
  stored: readonly TypedColumn[] = [],
): Sink {
  const { mode, columns, codec, rowGroupRows } = options
  const name = 'saveAsParquet'
  if (rowGroupRows !== undefined && !(rowGroupRows >= 1))
    throw invalid(`${name}(): rowGroupRows is a number of rows from 1 on`)
  const partitionBy = partitionColumns(name, options)
  const encoding = {
    ...(codec !== undefined && { codec: inference ? parquetCodec(codec) : codec }),
    ...(rowGroupRows !== undefined && { rowGroupRows }),
  }
  /** @param isPacked The writer adds the columns that it finds in the summary. */
  const sink = (types: ColumnTypes, isPacked = false, hasMicroseconds = false): Sink => {
    const names = Object.keys(types)
    if (!isPacked) storedColumns(names, partitionBy)
    const parquet: PlannedParquet = {
      columns: Object.fromEntries(Object.entries(types).filter(([column]) => !partitionBy.includes(column))),
      isInferred: columns === undefined,
      ...(columns === undefined && inference && { declared: inference.declared }),
      ...(isPacked && stored.length > 0 && { stored }),
      ...(hasMicroseconds && { hasMicroseconds }),
      ...encoding,
    }
    const writer = builtin(isPacked ? 'packedParquetBytes' : 'parquetBytes', [], [parquet])
    const layout: OutputLayout = { format: 'parquet', partitionBy }
    return laidOut(
      { name, writer, format: 'binary', suffix: '.parquet', layout },
      mode,
      isPacked ? 'packed' : names,
      names.filter(column => declaresNested(types[column]!)),
    )
  }
  if (columns !== undefined || inference === undefined) return sink(columns ?? {})
  const { types } = inference
  const sinkOf = (seen: RowSchema): Sink => sink(inferredTypes(seen, types), false, seen.hasMicroseconds)
  return {
    ...sink({}),
    inferred: { format: 'parquet', inference, encoding, sinkOf, packedSink: sink(types, true) },
  }
}

/** The same sink for the files that a fragment of SQL has written. */
export function tableSink({ name, action, suffix, isNamed, layout }: Sink, { mode }: ModeOptions = {}): Sink {
  const end = partEnding(suffix, mode)
  const fn = isNamed ? builtin('namedTableFiles', [], [layout.partitionBy, end]) : builtin('identity')
  const format = action === 'saveText' ? 'lines' : action.format
  return { name, action: { steps: [{ op: 'stream', fn }], format }, suffix, ending: end, isNamed, layout }
}

/** For the files that a fragment of SQL has written for a Delta table, and their manifests. */
export function deltaSink(partitionBy: readonly string[], prefix: string): Sink {
  const fn = builtin('deltaFiles', [], [partitionBy, prefix])
  return {
    ...binarySink(),
    name: 'write to a table',
    action: { steps: [{ op: 'stream', fn }], format: 'binary' },
  }
}

/**
 * Adds the steps that name the files, where `mode` or `partitionBy` need them.
 * @param columns Those that rows are known to have; 'packed' for the elements of `withSummary`, which name their own.
 * @param nested Those that are lists or structs of Parquet.
 */
function laidOut(
  { name, writer, format, suffix, layout }: PartSink,
  mode: SaveMode | undefined,
  columns: readonly string[] | 'packed' = [],
  nested: readonly string[] = [],
): Sink {
  const { partitionBy } = layout
  const end = partEnding(suffix, mode)
  const sink = (isNamed: boolean, ...all: LineageStep[]): Sink => ({
    name,
    action: { steps: all, format },
    suffix,
    ending: end,
    isNamed,
    layout,
  })
  const withFolders = (existing: PointZeroFolders): Sink => {
    const optional = existing.length === 0 ? [] : [existing]
    const key =
      columns === 'packed'
        ? builtin('keyPackedByFolder', [], [partitionBy, ...optional])
        : builtin('keyByFolder', [], [layout.format, partitionBy, columns, nested, ...optional])
    return sink(
      true,
      { op: 'stream', fn: key },
      { op: 'sort', by: builtin('pairKey'), ascending: true },
      { op: 'stream', fn: builtin('inFolders', [writer], [end]) },
    )
  }
  if (partitionBy.length > 0) return { ...withFolders([]), withFolders }
  if (mode !== 'append') return sink(false, { op: 'stream', fn: writer })
  return sink(true, { op: 'stream', fn: builtin('namedPart', [writer], [end, columns === 'packed']) })
}

/** What follows `part-00000`. As in Spark, a random id keeps the files of an append apart from all others. */
function partEnding(suffix: string, mode: SaveMode | undefined): string {
  return mode === 'append' ? `-${randomUUID()}${suffix}` : suffix
}

/** @throws PLAN_INVALID */
function partitionColumns(operator: string, { partitionBy = [] }: PartitionOptions): string[] {
  const names = [partitionBy].flat()
  if (names.some(name => typeof name !== 'string' || name === '') || new Set(names).size < names.length)
    throw invalid(`${operator}(): partitionBy is a list of distinct column names, such as ['year', 'month']`)
  if (names.length > PARTITION_COLUMNS_MAX)
    throw invalid(`${operator}(): partitionBy names at most ${PARTITION_COLUMNS_MAX} columns`)
  const hidden = names.find(name => /^[._]/.test(name))
  if (hidden !== undefined)
    throw invalid(
      `${operator}(): readers skip folders that begin with _ or ., so rename the partition column "${hidden}"`,
    )
  return names
}

/** The rows as batches of bytes, each partition with a summary of its columns at the end (packed-rows.ts). */
export function packed(
  parent: Lineage,
  label: string,
  { format, inference }: Inferring,
  partitionBy: readonly string[],
): Lineage {
  const args = [format, partitionBy, label, ...(inference === undefined ? [] : [inference])]
  return steps(parent, label, [{ op: 'stream', fn: builtin('packRows', [], args) }])
}

/**
 * Infers columns within one job, for detached saves, which have no program to do so between two jobs. Each resulting
 * partition has the schema summary of all partitions, followed by its own packed rows, which a shuffle has buffered.
 */
export function withSummary(
  parent: Lineage,
  label: string,
  inferring: Inferring,
  partitionBy: readonly string[],
): Lineage {
  const routed = (from: Lineage, step: LineageStep, partitions: number): Lineage => {
    const by = { kind: 'custom', partitions, fn: builtin('identity') } as const
    return steps(combined(steps(from, label, [step]), label, by, { kind: 'none' }), label, [VALUES])
  }
  return deferred([parent], label, async probe => {
    const count = probe.partitions(parent)
    if (count === 0) return parent
    const route = { op: 'stream', fn: builtin('routePacked', [], [count]) } as const
    const all = routed(packed(parent, label, inferring, partitionBy), route, count + 1)
    const only = (kept: number[]): Lineage => ({ op: 'prune', ...origin(label), parent: all, kept })
    const share = { op: 'mapPartitions', fn: builtin('shareSummary', [], [count]) } as const
    const batches = only(Array.from({ length: count }, (_, partition) => partition))
    return zipped([routed(only([count]), share, count), batches], label, builtin('oneAfterOther'))
  })
}

/** The last node and the action of the job that saves a lineage. */
export function savedLineage(
  lineage: Lineage,
  path: string,
  { name, action, isNamed }: Sink,
  /** `suffix`: see the plan's action. A detached job has its own in its record. */
  { replication, suffix }: { replication?: number | undefined; suffix?: string },
): { lineage: Lineage; action: LineageAction } {
  const target = { path, ...(replication !== undefined && { replication }) }
  const naming = isNamed ? { isNamed } : suffix !== undefined && { suffix }
  if (action === 'saveText') return { lineage, action: { kind: action, ...target, ...naming } }
  const bytes = steps(lineage, name, action.steps)
  return { lineage: bytes, action: { kind: 'saveBytes', format: action.format, ...target, ...naming } }
}

/** The other saves spell their codecs in lower case, so any case is accepted. */
function parquetCodec(given: unknown): NonNullable<ParquetEncoding['codec']> {
  const codecs = ['UNCOMPRESSED', 'SNAPPY', 'GZIP', 'ZSTD'] as const
  const codec = codecs.find(each => each === String(given).toUpperCase())
  if (codec !== undefined) return codec
  throw invalid(`saveAsParquet: codec must be one of ${codecs.join(', ')}, not ${String(given)}`)
}

/** Parquet's codecs are spelled in capitals, so any case is accepted. */
function textCodec({ codec }: CompressionOptions): SaveCodec | undefined {
  if (codec === undefined) return undefined
  const known = (['gzip', 'zstd'] as const).find(each => new RegExp(`^${each}$`, 'i').test(codec))
  if (known !== undefined) return known
  throw invalid(
    `the codec ${JSON.stringify(codec)} is unknown: pass 'gzip' or 'zstd', or no codec for uncompressed files`,
  )
}

function ending(format: string, codec: SaveCodec | undefined): string {
  return format + (codec === undefined ? '' : codec === 'gzip' ? '.gz' : '.zst')
}
