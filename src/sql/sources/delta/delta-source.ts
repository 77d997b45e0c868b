import { isDeepStrictEqual } from 'node:util'
import { LRUCache } from 'lru-cache'
import { pushAll } from '../../../base/arrays.ts'
import { badContent } from '../../../base/content/bad-content.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { BIGINT, VARCHAR, type TypedColumn } from '../../../rows/types/data-type.ts'
import {
  columnOfField,
  dataTypeOf,
  fieldNamed,
  holdsInstants,
  zonedField,
  type Field,
} from '../../delta/log/schema.ts'
import type { Snapshot } from '../../delta/log/snapshot.ts'
import { dataFilesOf, locateFiles, partitionFields, type DataFile } from '../../delta/read/data-files.ts'
import { fieldStatistics, rowCountOf, statisticsOf } from '../../delta/read/statistics.ts'
import { withTrashFallback } from '../../delta/read/vacuumed-files.ts'
import type { Database } from '../../duckdb/database.ts'
import { ParquetFooter } from '../../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import { storedNames } from '../../../rdd/io/formats/parquet/stored-names.ts'
import { sizeOf, type FoundFile } from '../../../rdd/plan/inputs/file-layout.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import type { InputSplit, StoredTable } from '../../planner/steps/relation.ts'
import { inspectedFiles, inspectEach, SMALL_FILE_BYTES } from '../files/file-inspection.ts'
import { fileZones, loggedBounds } from './file-zones.ts'
import { readerOptions } from '../files/reader-options.ts'
import { DAY_MS } from '../../duckdb/values/instants.ts'
import { RowGroups } from '../parquet/row-groups.ts'
import { SKIPPING_BYTES_MIN, type TableSource } from '../table-source.ts'
import { FRAME_ARGUMENTS } from '../../duckdb/reader-syntax.ts'
import { staleReadCheck } from '../../delta/read/stale-reads.ts'

/**
 * Column sizes are estimated from the largest files. More are opened if they are large, so that tasks can share their row
 * groups, and all that span blocks.
 */
const OPENED = { files: 64, largeFiles: 256, largeBytes: 8 * 2 ** 20 } as const
/** The last three are accepted but ignored, because the log determines schema and partitioning. */
const OPTIONS = ['filename', FRAME_ARGUMENTS.isFrame, 'union_by_name', 'hive_partitioning', 'hive_types']

/** The size is counted in column chunks, of about 200 bytes each. */
const footers = new LRUCache<string, ParquetFooter>({
  maxSize: 100_000,
  sizeCalculation: ({ groups }) => groups.reduce((sum, { chunks }) => sum + chunks.length, 1),
})

/** The row groups of some files of a table. */
interface FileGroups {
  /** With their holders, which the splits repeat. */
  found: readonly FoundFile[]
  groups: RowGroups
  splits: InputSplit[]
  columnCount: number
}

/** By table, schema and number of files. The size is counted as for `footers`. */
const fileGroups = new LRUCache<string, FileGroups>({
  maxSize: 100_000,
  sizeCalculation: ({ splits, columnCount }) => 1 + splits.length * columnCount,
})

interface DeltaTable {
  snapshot: Snapshot
  isLatest: boolean
  /** A statement has chosen these files, and checks them for conflicts itself: they count as no read of the latest version. */
  isPinned?: boolean
  columns: TypedColumn[]
  /** The column with each row's file. */
  filename: string | undefined
  /** The column with each row's number in that file. */
  rowNumber?: string | undefined
  resolver: FileResolver
  /** The revision of its directory, and the signal of the binding that has read it. A later one cannot rely on it. */
  checked?: { revision: string; signal: AbortSignal } | undefined
}

/** One version of a Delta table. Files are resolved at planning time, after data skipping. */
export async function deltaSource(
  given: Pick<DeltaTable, 'snapshot' | 'isLatest' | 'isPinned' | 'resolver' | 'rowNumber' | 'checked'>,
  options: ReadonlyMap<string, string>,
  {
    database,
    isZoned = false,
    warn,
  }: { database: Database; isZoned?: boolean; warn: (text: string) => void },
): Promise<Required<Pick<TableSource, 'columns' | 'relation' | 'skipping' | 'isTiny' | 'snapshot'>>> {
  const snapshot = isZoned ? withZonedInstants(given.snapshot) : given.snapshot
  const { path, fields } = snapshot
  const odd = options.keys().find(name => !OPTIONS.includes(name))
  if (odd !== undefined)
    throw sqlInvalid(`${path} is a Delta table, which takes the option filename, but not ${odd}`)
  const { filename, syntax } = await readerOptions(options, database)
  if (filename !== undefined && fieldNamed(fields, filename) !== undefined)
    throw sqlInvalid(
      `${path} has a column "${filename}" of its own: name another, as in ${syntax.options({ filename: 'path' })}`,
    )
  const columns = fields.map((field, at): TypedColumn => {
    if (!isZoned || !holdsInstants(given.snapshot.fields[at]!)) return columnOfField(field)
    return {
      name: field.name,
      type: { kind: 'timestamptz', meaning: 'js-date', hasTimes: hasTimes(snapshot, field) },
    }
  })
  if (filename !== undefined) columns.push({ name: filename, type: VARCHAR })
  if (given.rowNumber !== undefined) columns.push({ name: given.rowNumber, type: BIGINT })
  const table = { ...given, snapshot, columns, filename }
  const warnIfStale = staleReadCheck(snapshot, warn)
  return {
    async columns(action) {
      if (given.isLatest && !given.isPinned) warnIfStale(action.options)
      return columns
    },
    relation: async ({ options: { signal } }) => ({
      relation: await relationOf(table, dataFilesOf(snapshot), { signal }),
      steps: [],
    }),
    async skipping(filter, { options: { signal } }) {
      const files = (await filter.needed(fileZones(snapshot))).map(({ dataFile }) => dataFile)
      return await filter.narrowed(await relationOf(table, files, { signal }))
    },
    snapshot: given.snapshot,
    isTiny:
      snapshot.files.size <= 1 && snapshot.files.values().every(({ size }) => size < SKIPPING_BYTES_MIN),
  }
}

function hasTimes(snapshot: Snapshot, field: Field): boolean {
  const statistics = statisticsOf(field)
  return snapshot.files.values().some(add => {
    const { min = 0 } = statistics(add)
    // The bound may be up to a minute too low.
    return typeof min === 'number' && Math.abs(min - Math.round(min / DAY_MS) * DAY_MS) > 120_000
  })
}

/** Times without a zone in the files and partition values of a `timestamp` column are read as UTC. */
function withZonedInstants(snapshot: Snapshot): Snapshot {
  if (!snapshot.fields.some(holdsInstants)) return snapshot
  const fields = snapshot.fields.map(zonedField)
  // Parsed partition values are cached by the map of files.
  const files = partitionFields(snapshot).some(holdsInstants) ? new Map(snapshot.files) : snapshot.files
  return { ...snapshot, fields, files }
}

async function relationOf(
  table: DeltaTable,
  live: readonly DataFile[],
  options: AbortOptions,
): Promise<StoredTable> {
  const { snapshot, isLatest, columns, filename, resolver } = table
  const { path, version, mapping } = snapshot
  const withNul = live.find(({ values }) => values.some(value => value?.includes('\0')))
  if (withNul !== undefined)
    throw badContent(
      `${path}/${withNul.path}`,
      'SQL cannot read its partition value, which has a NUL character',
    )
  const revision = table.checked?.signal.aborted === false ? table.checked.revision : undefined
  const found = await locateFiles(resolver, snapshot, live, { ...options, isLatest, revision })
  const partitions = partitionFields(snapshot)
  const stored = snapshot.fields.filter(field => !partitions.includes(field))
  const key = JSON.stringify([path, stored, mapping, found.length])
  const known = fileGroups.get(key)
  const isKnown = known?.found.every((file, index) => isDeepStrictEqual(file, found[index])) === true
  const read = isKnown ? known : await groupsOf(table, stored, { live, found }, options)
  fileGroups.set(key, read)
  const { groups, splits } = read
  const files = found.map((file, index) => ({
    path: file.path,
    fileId: file.fileId,
    blocks: file.blocks,
    reading: 0,
    ...(file.deletionVector && { deletionVector: file.deletionVector }),
    ...(file.onlyRows && { onlyRows: file.onlyRows }),
    constants: filename === undefined ? live[index]!.values : [...live[index]!.values, file.path],
  }))
  return {
    kind: 'stored',
    columns,
    splits,
    warnings: [],
    ...groups.sizes(columns),
    statistics: (file, name) => fieldStatistics(fieldNamed(stored, name)!, live[file]!.add, {}),
    scan: {
      format: 'parquet',
      encoding: 'utf-8',
      paths: [path],
      table: { path, id: snapshot.metadata.id, version, isLatest: isLatest && !table.isPinned },
      ...(mapping && { mapping }),
      ...(table.rowNumber !== undefined && { rowNumber: table.rowNumber }),
      files,
      readings: [{ names: [], options: [], headOptions: [] }],
      constants: [...partitions.map(({ name }) => name), ...(filename === undefined ? [] : [filename])],
      guessedWhole: [],
    },
  }
}

/** @param stored The fields that are not partition columns. */
async function groupsOf(
  { snapshot, isLatest, resolver }: DeltaTable,
  stored: readonly Field[],
  { live, found }: { live: readonly DataFile[]; found: readonly FoundFile[] },
  options: AbortOptions,
): Promise<FileGroups> {
  const { mapping } = snapshot
  const columnsOf = (file: FoundFile, footer: ParquetFooter): TypedColumn[] => {
    const names = footer.names()
    const storedName = storedNames(file.path, footer.elements(), mapping)
    const byName = new Map(
      stored.map(({ name, type }) => [
        storedName([name], names),
        { name: folded(name), type: dataTypeOf(type) },
      ]),
    )
    return names.map(name => byName.get(name) ?? { name: '', type: { kind: 'null' } })
  }
  const opened = await withTrashFallback(resolver, snapshot, { ...options, isLatest }, async trashed => {
    const placed = found.map((file, index) => {
      const moved = trashed.get(live[index]!.path)
      return moved === undefined ? file : { ...file, path: moved }
    })
    const read = await footersOf(placed, resolver, options)
    return placed.map(file => read.get(file))
  })
  const groups = new RowGroups({ mapping })
  const columnsBySchema = new Map<string, TypedColumn[]>()
  const boundsOf = loggedBounds(stored)
  const splits: InputSplit[] = []
  for (const [index, file] of found.entries()) {
    const footer = opened[index]
    const { add } = live[index]!
    if (footer === undefined)
      splits.push({ ...wholeSplit(file, index, rowCountOf(add)), bounds: boundsOf(add) })
    else {
      const own = columnsBySchema.getOrInsertComputed(footer.schema, () => columnsOf(file, footer))
      pushAll(splits, groups.add(file, index, footer, own, true))
    }
  }
  return { found, groups, splits, columnCount: stored.length }
}

/** The only split of a single-block file. */
function wholeSplit({ blocks, holders }: FoundFile, file: number, rows: number | undefined): InputSplit {
  const { blockId, bytes } = blocks[0]!
  const split: InputSplit = { file, start: 0, end: bytes, blockId, holders: holders?.[0] ?? [] }
  if (rows !== undefined) split.rows = rows
  return split
}

async function footersOf(
  all: readonly FoundFile[],
  resolver: FileResolver,
  options: AbortOptions,
): Promise<Map<FoundFile, ParquetFooter>> {
  const chosen = all
    .map(file => ({ file, bytes: sizeOf(file.blocks) }))
    .sort((a, b) => b.bytes - a.bytes)
    .filter(({ file, bytes }, rank) => {
      const filesMax = bytes >= OPENED.largeBytes ? OPENED.largeFiles : OPENED.files
      return rank < filesMax || file.blocks.length > 1 || bytes === 0
    })
  const opened = new Map<FoundFile, ParquetFooter>()
  const unknown: FoundFile[] = []
  for (const { file } of chosen) {
    const footer = footers.get(footerKey(file))
    if (footer === undefined) unknown.push(file)
    else opened.set(file, footer)
  }
  const read = await inspectEach(inspectedFiles(unknown, resolver, options), SMALL_FILE_BYTES, file =>
    ParquetFooter.read(file),
  )
  for (const [index, file] of unknown.entries()) {
    footers.set(footerKey(file), read[index])
    opened.set(file, read[index]!)
  }
  return opened
}

function footerKey({ fileId, blocks }: FoundFile): string {
  return JSON.stringify([fileId, blocks.length, blocks.at(-1)])
}
