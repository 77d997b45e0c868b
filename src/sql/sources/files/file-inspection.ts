import { pushAll } from '../../../base/arrays.ts'
import { bodyOf } from '../../../base/transport/body.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { Database } from '../../duckdb/database.ts'
import { unreadable } from './file-errors.ts'
import type { ByteSource } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { DuckError, sqlInvalid } from '../../duckdb/sql-errors.ts'
import type { FoundFile } from '../../../rdd/plan/inputs/file-layout.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import type { Reading, Scan } from '../../../rdd/plan/fragment.ts'
import type { InputSplit, StoredTable } from '../../planner/steps/relation.ts'
import type { ReaderOptions } from './reader-options.ts'
import { requesterInput } from '../../../rdd/io/formats/file-input.ts'
import type { FileValue } from '../../duckdb/values/file-values.ts'
import type { ReaderSyntax } from '../../duckdb/reader-syntax.ts'

export interface InspectedFile extends FoundFile, ByteSource {
  /** The whole file, while it is prefetched. */
  content?: Uint8Array
}

export interface InspectedFiles {
  files: readonly InspectedFile[]
  /** As `FileResolver.readSmall`. */
  readSmall(files: readonly InspectedFile[], end: number): AsyncIterable<Uint8Array | undefined> | undefined
}

/** The inputs for inspecting files to determine their schema and splits. */
export interface InspectionContext extends InspectedFiles {
  options: ReaderOptions
  database: Database
  isZoned: boolean
  /** The files are read for a write with `mergeSchema`. */
  mergesSchema?: boolean
}

export interface InspectionResult extends Pick<
  StoredTable,
  | 'columns'
  | 'splits'
  | 'columnFractions'
  | 'weights'
  | 'valueBytes'
  | 'rowDensity'
  | 'pruning'
  | 'footers'
  | 'warnings'
  | 'columnFaults'
  | 'readingsFor'
> {
  readings: Reading[]
  /** For each file, the index of its reading. */
  readingOf: number[]
  /** Set for CSV and JSON. */
  inference?: {
    /** The columns whose types are not declared. */
    names: string[]
    formats: ReaderOptions['formats']
    /** How tasks read the files if these values are text. */
    withText(texts: readonly FileValue[]): Pick<InspectionResult, 'readings' | 'readingsFor'>
  }
}

const FILES_AT_ONCE = 16
/** A file up to this size is fetched whole by the first read of its Parquet footer. */
export const SMALL_FILE_BYTES = 64 * 1024

export function inspectedFiles(
  found: readonly FoundFile[],
  resolver: FileResolver,
  { signal }: AbortOptions,
): InspectedFiles {
  const files = found.map(file => {
    const input: ByteSource = requesterInput(file, resolver, { signal })
    return { ...file, sizeBytes: input.sizeBytes, bytes: input.bytes.bind(input) }
  })
  return { files, readSmall: (some, end) => resolver.readSmall?.(some, { end, signal }) }
}

/** @param firstBytes How much of each small file to prefetch in batches. */
export async function inspectEach<T>(
  inspection: InspectedFiles,
  firstBytes: number,
  inspect: (file: InspectedFile) => Promise<T>,
): Promise<T[]> {
  const found: T[] = []
  const waiting: InspectedFile[] = []
  const inspectWaiting = async (): Promise<number> =>
    pushAll(found, await Promise.all(waiting.splice(0).map(inspect)))
  for await (const file of prefetched(inspection, inspection.files, firstBytes))
    if (waiting.push(file) === FILES_AT_ONCE) await inspectWaiting()
  await inspectWaiting()
  return found
}

/** Yields the files, lazily prefetching the heads of the small ones in batches. */
export async function* prefetched(
  inspection: InspectedFiles,
  files: readonly InspectedFile[],
  firstBytes: number,
): AsyncGenerator<InspectedFile, void> {
  const heads = files.length > 1 ? inspection.readSmall(files, firstBytes) : undefined
  if (heads === undefined) return yield* files
  let index = 0
  for await (const head of heads) {
    const file = files[index++]!
    yield head === undefined ? file : withHead(file, head)
  }
}

function withHead(file: InspectedFile, head: Uint8Array): InspectedFile {
  return {
    ...file,
    ...(head.length === file.sizeBytes && { content: head }),
    bytes: (start, end) =>
      Math.min(end, file.sizeBytes) <= head.length
        ? bodyOf(head.subarray(start, end))
        : file.bytes(start, end),
  }
}

/** One split per block if the file is splittable, or else one for the whole file. */
export function blockSplits(
  { blocks, holders = [] }: FoundFile,
  file: number,
  isSplittable: boolean,
): InputSplit[] {
  let end = 0
  const splits = blocks.map(({ blockId, bytes }, index) => ({
    file,
    start: end,
    end: (end += bytes),
    blockId,
    holders: holders[index] ?? [],
  }))
  return isSplittable ? splits : splits.slice(0, 1).map(() => splitAcross(splits, 0, end))
}

/** Bytes [start, end) of a file as one split. @param blocks The blocks that the range overlaps. */
export function splitAcross(blocks: readonly InputSplit[], start: number, end: number): InputSplit {
  const first = blocks[0]!
  if (blocks.length === 1) return { ...first, start, end }
  const spans = blocks.map(({ holders, ...block }) => ({
    bytes: Math.min(end, block.end) - Math.max(start, block.start),
    holders,
  }))
  const holders = first.holders.filter(peer => blocks.every(block => block.holders.includes(peer)))
  return { ...first, start, end, holders, spans }
}

/** Reports a DuckDB error about a sample as an error of the original file, or of the options. */
export async function withSampleErrors<T>(
  format: Scan['format'],
  syntax: ReaderSyntax,
  path: string,
  sample: string,
  asked: Promise<T>,
): Promise<T> {
  try {
    return await asked
  } catch (error) {
    if (!(error instanceof DuckError)) throw error
    if (error.kind !== 'Binder' && error.kind !== 'Catalog')
      throw unreadable(format, path, sample, error.reason, syntax)
    throw sqlInvalid(
      `reading ${path}: ${error.reason.split('\nCandidates')[0]!.replace('sniff_csv', 'read_csv')}`,
    )
  }
}
