import { literal } from '../../duckdb/sql-text.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { dataFilesOf, partitionFields, type DataFile } from './data-files.ts'
import { localTimeOf } from './partition-values.ts'
import { rowCountOf } from './statistics.ts'

/** Finds the files that compaction would merge, or rewrite without their deleted rows. */

const COMPACTION = {
  /** The input of one task of OPTIMIZE, and so about the largest file that it writes. Files below half of it are small. */
  batchBytes: 128 * 2 ** 20,
  /** A smaller file counts as this size, which bounds the files of one task. */
  fileBytesMin: 16 * 2 ** 10,
  /** A query advises OPTIMIZE if that would save this many files. */
  advisedFiles: 1_000,
  /** Auto compaction begins at this many mergeable files, not counting two for each partition. */
  surplusFiles: 16,
  /** Up to this size a file costs more to open than to read, so auto compaction always merges it. */
  tinyBytes: 128 * 2 ** 10,
  /** A file with a larger share of deleted rows is rewritten, whatever its size. It is Delta's default. */
  deletedShare: 0.05,
} as const

/** The input of each task of OPTIMIZE, which writes one file for each partition in it. */
export function compactionBatches(snapshot: Snapshot): DataFile[][] {
  return batchesOf(snapshot, binsOf(byPartition(snapshot, file => isSmall(file) || hasManyDeleted(file))))
}

/** The same for auto compaction. Empty until enough files have gathered. */
export function autoCompactionBatches(snapshot: Snapshot): DataFile[][] {
  const partitions = byPartition(snapshot, isSmall).map(lowestTier)
  const surplus = partitions.reduce((sum, { length }) => sum + Math.max(0, length - 2), 0)
  const hasGathered = surplus >= COMPACTION.surplusFiles
  const merged = new Set(hasGathered ? partitions.flat() : [])
  // A tiny file waits for the next merge, or else a few changed rows would cost a compaction each time.
  const isDue = (file: DataFile): boolean =>
    merged.has(file) || (hasManyDeleted(file) && (hasGathered || file.add.size > COMPACTION.tinyBytes))
  return batchesOf(snapshot, binsOf(byPartition(snapshot, isDue)))
}

/** The same for REORG, which rewrites each file that has a deleted row. */
export function purgeBatches(snapshot: Snapshot): DataFile[][] {
  const partitions = byPartition(snapshot, ({ add }) => add.deletionVector !== undefined)
  return batchesOf(
    snapshot,
    partitions.flatMap(files => packed(files, weightOf)),
  )
}

function isSmall({ add }: DataFile): boolean {
  return add.size < COMPACTION.batchBytes / 2
}

function hasManyDeleted({ add }: DataFile): boolean {
  return (
    add.deletionVector !== undefined &&
    add.deletionVector.cardinality > COMPACTION.deletedShare * (rowCountOf(add) ?? 0)
  )
}

/**
 * Leaves out the largest files while each outweighs all smaller ones together. So a merge at least doubles the file
 * that a row is in, and both the rewrites of a row and the files that are left out are logarithmic in number.
 */
function lowestTier(files: readonly DataFile[]): DataFile[] {
  let limitBytes: number = COMPACTION.tinyBytes
  let smallerBytes = 0
  for (const size of files.map(({ add }) => add.size).sort((a, b) => a - b)) {
    if (size <= smallerBytes) limitBytes = Math.max(limitBytes, size)
    smallerBytes += size
  }
  return files.filter(({ add }) => add.size <= limitBytes)
}

/** Some files of each partition. They keep the order of writing, so that statistics still skip files. */
function byPartition(snapshot: Snapshot, isChosen: (file: DataFile) => boolean): DataFile[][] {
  const timeForms = timeFormsOf(snapshot)
  const chosen = dataFilesOf(snapshot).filter(isChosen)
  return [...Map.groupBy(chosen, file => JSON.stringify(file.values) + timeForms(file)).values()]
}

/** Partition times with and without an offset are merged separately: to their writer, they may be different instants. */
function timeFormsOf(snapshot: Snapshot): (file: DataFile) => string {
  const columns = partitionFields(snapshot)
  return ({ add }) => columns.map(column => localTimeOf(add.partitionValues, column) === undefined).join()
}

/** The groups of files that become one file each. */
function binsOf(partitions: readonly DataFile[][]): DataFile[][] {
  return partitions
    .flatMap(files => packed(files, weightOf))
    .filter(bin => bin.length > 1 || bin.some(hasManyDeleted))
}

function batchesOf(snapshot: Snapshot, all: readonly DataFile[][]): DataFile[][] {
  const timeForms = timeFormsOf(snapshot)
  return [...Map.groupBy(all, bin => timeForms(bin[0]!)).values()]
    .flatMap(bins => packed(bins, bin => bin.reduce((sum, file) => sum + weightOf(file), 0)))
    .map(bins => bins.flat())
}

/**
 * Warns once for each table of the mesh that has very many small files.
 * @param advised The ids of the tables that have had this warning.
 */
export function adviseCompaction(advised: Set<string>, table: Snapshot, warn: (text: string) => void): void {
  const { path, metadata } = table
  if (table.files.size <= COMPACTION.advisedFiles || !path.startsWith('/') || advised.has(metadata.id)) return
  if (
    binsOf(byPartition(table, isSmall)).reduce((sum, bin) => sum + bin.length - 1, 0) <
    COMPACTION.advisedFiles
  )
    return
  advised.add(metadata.id)
  warn(`${path} has very many small files, which slow its queries: merge them with OPTIMIZE ${literal(path)}`)
}

function weightOf({ add }: DataFile): number {
  return Math.max(add.size, COMPACTION.fileBytesMin)
}

/** Divides items into consecutive groups of at most `batchBytes`. */
function packed<Item>(items: readonly Item[], bytesOf: (item: Item) => number): Item[][] {
  const groups: Item[][] = []
  let freeBytes = 0
  for (const item of items) {
    if (bytesOf(item) > freeBytes) {
      groups.push([])
      freeBytes = COMPACTION.batchBytes
    }
    groups.at(-1)!.push(item)
    freeBytes -= bytesOf(item)
  }
  return groups
}
