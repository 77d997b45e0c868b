import { badContent } from '../../../base/bad-content.ts'
import type { Database } from '../../duckdb/database.ts'
import { unreadable } from '../../duckdb/file-errors.ts'
import type { ByteSource } from '../../duckdb/parquet-footer.ts'
import { DuckError, sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded, noRows } from '../../duckdb/sql-text.ts'
import type { FoundFile } from '../../plan/file-layout.ts'
import type { Column, Reading } from '../../plan/fragment.ts'
import type { Piece, StoredTable } from '../steps/relation.ts'
import type { ReaderOptions } from './reader-options.ts'

/** What the planner has to find out how files are a table. */
export interface FileLook {
  files: readonly (FoundFile & ByteSource)[]
  options: ReaderOptions
  database: Database
}

/** What it finds. */
export interface Findings extends Pick<StoredTable, 'columns' | 'pieces' | 'shares'> {
  readings: Reading[]
  /** For each file, the index of its reading. */
  readingOf: number[]
  guessedWhole: string[]
}

const FILES_AT_ONCE = 16

export async function ofEachFile<T>(
  { files }: FileLook,
  look: (file: FileLook['files'][number]) => Promise<T>,
): Promise<T[]> {
  const found: T[] = []
  for (let at = 0; at < files.length; at += FILES_AT_ONCE)
    found.push(...(await Promise.all(files.slice(at, at + FILES_AT_ONCE).map(look))))
  return found
}

/** One piece for each block of a file that may be cut there, else one for all of it. */
export function blockPieces({ blocks, holders = [] }: FoundFile, file: number, mayCut: boolean): Piece[] {
  let end = 0
  const pieces = blocks.map(({ blockId, bytes }, index) => ({
    file,
    start: end,
    end: (end += bytes),
    blockId,
    holders: holders[index] ?? [],
  }))
  return mayCut ? pieces : pieces.slice(0, 1).map(first => ({ ...first, end }))
}

/** Tells what DuckDB has against the sample of a file as an error of that file, or of the options. */
export async function ofSample<T>(path: string, sample: string, asked: Promise<T>): Promise<T> {
  try {
    return await asked
  } catch (error) {
    if (!(error instanceof DuckError)) throw error
    if (error.kind !== 'Binder' && error.kind !== 'Catalog') throw unreadable(path, sample, error.reason)
    throw sqlInvalid(
      `reading ${path}: ${error.reason.split('\nCandidates')[0]!.replace('sniff_csv', 'read_csv')}`,
    )
  }
}

/**
 * The columns of the first file, or of all with `union_by_name`, in types that hold the values of all files.
 * @throws BAD_CONTENT for a file that lacks one
 */
export async function commonColumns(
  kinds: readonly { path: string; columns: Column[] }[],
  { database, options }: FileLook,
): Promise<Column[]> {
  const first = kinds[0]!
  if (kinds.length === 1) return first.columns
  const all = await database.describe(
    [...new Set(kinds.map(({ columns }) => noRows(columns)))].join(' UNION ALL BY NAME '),
  )
  if (options.isByName) return all
  for (const { path, columns } of kinds) {
    const names = new Set(columns.map(({ name }) => folded(name)))
    const lacking = first.columns.find(({ name }) => !names.has(folded(name)))
    if (lacking !== undefined)
      throw badContent(
        path,
        `it has no column "${lacking.name}", as ${first.path} has; the reader's option union_by_name = true gives NULL for it`,
      )
  }
  return all.slice(0, first.columns.length)
}
