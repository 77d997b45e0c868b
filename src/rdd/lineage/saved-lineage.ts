import { csvLayout, type CsvLayout, type CsvSaveOptions } from '../engine/formats/csv/csv-text.ts'
import type { SaveCodec } from '../engine/formats/file-writers.ts'
import type { RowFormat } from '../engine/formats/packed-rows.ts'
import { parquetColumns, type ParquetSaveOptions } from '../engine/formats/parquet-bytes.ts'
import { checkedColumns } from '../engine/formats/parquet-types.ts'
import type { RowsSeen } from '../engine/formats/rows-seen.ts'
import { builtin, type Lineage, type LineageAction, type LineageFn, type LineageStep } from './lineage.ts'
import { combined, deferred, origin, steps, VALUES, zipped } from './builders.ts'

/** How part files are made of elements, and how the mesh cuts them. */
export interface Sink {
  /** Of the action, for job lists. */
  name: string
  action: 'saveText' | { bytes: LineageFn; format: 'lines' | 'csv' | 'binary' }
  /** Appended to the name of each part file. */
  suffix: string
  /** Absent when columns were named, or none are needed. */
  inferred?: {
    format: RowFormat
    /** The same sink with the columns that rows have, in all part files. */
    sinkOf(seen: RowsSeen): Sink
    /** The same sink for the elements of `withSummary`. */
    packedSink: Sink
  }
}

export interface PackedOptions {
  /** Compresses each part file, and names it `….gz` or `….zst`. Readers tell by the content. @default not compressed */
  codec?: SaveCodec
}

export function textSink({ codec }: PackedOptions = {}): Sink {
  const action =
    codec === undefined
      ? 'saveText'
      : ({ bytes: builtin('textBytes', [], [codec]), format: 'binary' } as const)
  return { name: 'saveAsTextFile', action, suffix: ending('', codec) }
}

export function objectSink({ codec }: PackedOptions = {}): Sink {
  const action = { bytes: builtin('objectBytes', [], [codec ?? null]), format: 'binary' } as const
  return { name: 'saveAsObjectFile', action, suffix: ending('', codec) }
}

export function jsonLinesSink({ codec }: PackedOptions = {}): Sink {
  const bytes = builtin('jsonBytes', [], [codec ?? null])
  return {
    name: 'saveAsJsonLines',
    action: { bytes, format: codec === undefined ? 'lines' : 'binary' },
    suffix: ending('.jsonl', codec),
  }
}

export function csvSink(options: PackedOptions & CsvSaveOptions = {}): Sink {
  const { codec, header, columns, delimiter, quote, escapeFormulas } = options
  const csv: CsvSaveOptions = {
    ...(header !== undefined && { header }),
    ...(columns !== undefined && { columns: [...columns] }),
    ...(delimiter !== undefined && { delimiter }),
    ...(quote !== undefined && { quote }),
    ...(escapeFormulas !== undefined && { escapeFormulas }),
  }
  const sink = (layout: CsvLayout, writer = 'csvBytes'): Sink => ({
    name: 'saveAsCsv',
    action: {
      bytes: builtin(writer, [], [layout, codec ?? null]),
      format: codec === undefined ? 'csv' : 'binary',
    },
    suffix: ending('.csv', codec),
  })
  if (columns !== undefined) return sink(csv)
  const packedSink = sink(csv, 'packedCsvBytes')
  return { ...sink(csv), inferred: { format: 'csv', sinkOf: seen => sink(csvLayout(csv, seen)), packedSink } }
}

export function parquetSink({ columns, codec, rowGroupRows }: ParquetSaveOptions = {}): Sink {
  const sink = (types: ParquetSaveOptions['columns'], writer = 'parquetBytes'): Sink => {
    const parquet: ParquetSaveOptions = {
      ...(types !== undefined && { columns: checkedColumns(types) }),
      ...(codec !== undefined && { codec }),
      ...(rowGroupRows !== undefined && { rowGroupRows }),
    }
    const bytes = builtin(writer, [], [parquet])
    return { name: 'saveAsParquet', action: { bytes, format: 'binary' }, suffix: '.parquet' }
  }
  if (columns !== undefined) return sink(columns)
  const packedSink = sink(columns, 'packedParquetBytes')
  return {
    ...sink(columns),
    inferred: { format: 'parquet', sinkOf: seen => sink(parquetColumns(seen)), packedSink },
  }
}

/** The rows as batches of bytes, each partition with a summary of its columns at the end (packed-rows.ts). */
export function packed(parent: Lineage, label: string, format: RowFormat): Lineage {
  return steps(parent, label, [{ op: 'stream', fn: builtin('packRows', [], [format]) }])
}

/**
 * Infers columns inside one job, where no requester waits between two. Each partition has the summary of all partitions and
 * then its own packed rows, which have waited in a shuffle.
 */
export function withSummary(parent: Lineage, label: string, format: RowFormat): Lineage {
  const routed = (from: Lineage, step: LineageStep, partitions: number): Lineage => {
    const by = { kind: 'custom', partitions, fn: builtin('identity') } as const
    return steps(combined(steps(from, label, [step]), label, by, { kind: 'none' }), label, [VALUES])
  }
  return deferred([parent], label, async probe => {
    const count = probe.partitions(parent)
    if (count === 0) return parent
    const route = { op: 'stream', fn: builtin('routePacked', [], [count]) } as const
    const all = routed(packed(parent, label, format), route, count + 1)
    const only = (kept: number[]): Lineage => ({ op: 'prune', ...origin(label), parent: all, kept })
    const share = { op: 'mapPartitions', fn: builtin('shareSummary', [], [count]) } as const
    const batches = only(Array.from({ length: count }, (_, partition) => partition))
    return zipped([routed(only([count]), share, count), batches], label, builtin('oneAfterOther'))
  })
}

/** What a job computes that saves a lineage: its last node, and its action. */
export function savedLineage(
  lineage: Lineage,
  path: string,
  { name, action }: Sink,
  /** Copies wanted of each part. @default the mesh's */
  replication?: number,
): { lineage: Lineage; action: LineageAction } {
  const copies = replication === undefined ? {} : { replication }
  if (action === 'saveText') return { lineage, action: { kind: action, path, ...copies } }
  const bytes = steps(lineage, name, [{ op: 'stream', fn: action.bytes }])
  return { lineage: bytes, action: { kind: 'saveBytes', path, format: action.format, ...copies } }
}

function ending(format: string, codec: SaveCodec | undefined): string {
  return format + (codec === undefined ? '' : codec === 'gzip' ? '.gz' : '.zst')
}
