import { literal } from '../../duckdb/sql-text.ts'
import type { FileResolver } from '../../../rdd/plan/job-runner.ts'
import type { Snapshot } from '../log/snapshot.ts'
import { dataFilesOf, type DataFile } from './data-files.ts'

/** Finds the files that compaction would merge. */

const COMPACTION = {
  /** The input of one task of OPTIMIZE, and so about the largest file that it writes. Files below half of it are small. */
  batchBytes: 128 * 2 ** 20,
  /** A smaller file counts as this size, which bounds the files of one task. */
  fileBytesMin: 16 * 2 ** 10,
  /** A query advises OPTIMIZE if that would save this many files. */
  advisedFiles: 1_000,
} as const

/** The ids of the tables that each connection has been advised of. */
const advised = new WeakMap<FileResolver, Set<string>>()

/** Groups of small files of one partition. They keep the order of writing, so that statistics still skip files. */
function binsOf(snapshot: Snapshot): DataFile[][] {
  const small = dataFilesOf(snapshot).filter(({ add }) => add.size < COMPACTION.batchBytes / 2)
  const partitions = Map.groupBy(small, ({ values }) => JSON.stringify(values))
  return [...partitions.values()].flatMap(files => packed(files, weightOf)).filter(bin => bin.length > 1)
}

/** The input of each task of OPTIMIZE, which writes one file for each partition in it. */
export function compactionBatches(snapshot: Snapshot): DataFile[][] {
  const batches = packed(binsOf(snapshot), bin => bin.reduce((sum, file) => sum + weightOf(file), 0))
  return batches.map(bins => bins.flat())
}

/** Warns once for each table of the mesh that has very many small files. */
export function adviseCompaction(files: FileResolver, table: Snapshot, warn: (text: string) => void): void {
  const { path, metadata } = table
  const ids = advised.get(files) ?? new Set()
  if (table.files.size <= COMPACTION.advisedFiles || !path.startsWith('/') || ids.has(metadata.id)) return
  if (binsOf(table).reduce((sum, bin) => sum + bin.length - 1, 0) < COMPACTION.advisedFiles) return
  advised.set(files, ids.add(metadata.id))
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
