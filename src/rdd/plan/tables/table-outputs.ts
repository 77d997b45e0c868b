import { posix } from 'node:path'
import { ShoalError } from '../../../base/errors.ts'
import { cannotAppend, type SaveMode } from '../../../base/paths/output-layout.ts'
import { inParallel } from '../../../base/parallel.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { StoreEntry } from '../ports/file-store.ts'
import {
  describeTable,
  directoriesAbove,
  mayHoldRows,
  tableAt,
  tableOfMetadata,
  type FoundTable,
  type Lister,
} from './table-formats.ts'

/**
 * Keeps a save of plain files away from tables, views and the checkpoints of streams. The program checks before its job
 * runs, and whoever commits the save checks again, since a table may have been created meanwhile.
 */

export interface PlannedSave {
  path: string
  mode: SaveMode
}

/** The storage that a save goes to. */
export interface SaveTarget extends Lister {
  /** All files below a directory, hidden ones included. */
  filesBelow(directory: string, options: AbortOptions): AsyncIterable<string> | Iterable<string>
}

export type FolderEntry = Pick<StoreEntry, 'name' | 'isDirectory'>

const REQUESTS_AT_ONCE = 32
/** Folders that are listed before any of their files is yielded. */
const FOLDERS_PER_ROUND = 256
const NAMED_TABLE = /^\/tables\/([^/]+)$/
const VIEW_FILE = /^\/tables\/([^/]+)\/_view\.json$/
const CHECKPOINT_FILE = /^\/tables\/\.checkpoints(?:\/([^/]+)|$)/

/** @throws PLAN_INVALID if the save would delete one of them, or put files where a table keeps its own */
export async function checkSparesTables(
  { path, mode }: PlannedSave,
  target: SaveTarget,
  options: AbortOptions,
): Promise<void> {
  const directory = (path.startsWith('/') ? posix.normalize(path) : path).replace(/\/+$/, '')
  if (VIEW_FILE.test(directory) || CHECKPOINT_FILE.test(directory))
    throw refusal(path, 'the mesh keeps a view or the checkpoints of streams there. Save to another path')
  // The other modes never write to a directory that exists.
  const roots = directoriesAbove(mode === 'append' || mode === 'overwrite' ? `${directory}/` : directory)
  const owner = await owningTable(directory, target, options, roots)
  if (owner !== undefined) throw mode === 'append' ? appendRefusal(path, owner) : ownerRefusal(path, owner)
  if (mode !== 'overwrite') return
  for await (const file of target.filesBelow(directory, options)) {
    const loss = lossOf(file)
    if (loss !== undefined) throw refusal(path, `the overwrite would delete ${loss}`)
  }
}

/** The table that keeps its rows or its metadata at this path. @param roots The directories that may be tables. */
export async function owningTable(
  path: string,
  lister: Lister,
  options: AbortOptions,
  roots = directoriesAbove(path),
): Promise<FoundTable | undefined> {
  const tables = await Promise.all(roots.map(root => tableAt(root, lister, options)))
  return tables.findLast(table => table !== undefined && isPartOf(table, path))
}

/**
 * The files below a directory of the mesh, level by level.
 * @param isEntered Says which folders are listed.
 */
export async function* storedFilesBelow(
  store: { list(directory: string, options: AbortOptions): Promise<FolderEntry[]> },
  root: string,
  { signal }: AbortOptions,
  isEntered: (folder: string) => boolean = () => true,
): AsyncGenerator<string, void> {
  const waiting = [root]
  while (waiting.length > 0) {
    const folders = waiting.splice(0, FOLDERS_PER_ROUND)
    const listings: FolderEntry[][] = []
    await inParallel(folders.entries(), REQUESTS_AT_ONCE, signal, async ([index, folder], stop) => {
      listings[index] = await store.list(folder || '/', { signal: stop })
    })
    for (const [index, entries] of listings.entries())
      for (const { name, isDirectory } of entries) {
        const path = `${folders[index]}/${name}`
        if (!isDirectory) yield path
        else if (isEntered(path)) waiting.push(path)
      }
  }
}

/** Other hidden folders are the user's, as for Spark's checkpoints: a table neither reads nor vacuums them. */
function isPartOf(table: FoundTable, directory: string): boolean {
  const folders = [table.folder, '_change_data'].map(name => `${table.root}/${name}/`)
  return mayHoldRows(table, directory) || folders.some(folder => `${directory}/`.startsWith(folder))
}

/** What is lost with this file, and the remedy. */
function lossOf(file: string): string | undefined {
  const table = tableOfMetadata(file)
  if (table !== undefined) return `${describeTable(table)}, with all its versions. ${adviceOn(table)}`
  const view = VIEW_FILE.exec(file)?.[1]
  if (view !== undefined) return `the view ${view}. Save to another path, or first remove it with DROP VIEW`
  const checkpoint = CHECKPOINT_FILE.exec(file)?.[1]
  if (checkpoint === undefined) return undefined
  return `the checkpoint ${checkpoint} of a stream. Save to another path, or first remove it with mesh.removeStream()`
}

function adviceOn({ root, format }: FoundTable): string {
  if (format !== 'Delta' || !root.startsWith('/'))
    return (
      'Save to another path, or first remove the table with the program that writes it: ' +
      'saveAsTable() and DROP TABLE change only Delta tables in the mesh'
    )
  const name = NAMED_TABLE.exec(root)?.[1]
  const removal =
    name === undefined
      ? `mesh.fs.rm(${JSON.stringify(root)}, { recursive: true }), or DROP TABLE for a table with a name`
      : `DROP TABLE ${/^[a-z_]\w*$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`}`
  return (
    `To replace its rows, use saveAsTable() with mode: 'overwrite', and replaceWhere for a part of them. ` +
    `To store plain files there, first remove it with ${removal}`
  )
}

function ownerRefusal(path: string, table: FoundTable): ShoalError {
  const reason = `it belongs to ${describeTable(table)}, which plain files would replace or break`
  return refusal(path, `${reason}. ${adviceOn(table)}`)
}

function appendRefusal(path: string, table: FoundTable): ShoalError {
  const { root, format } = table
  const copying = `CREATE TABLE name AS FROM '${root.replaceAll("'", "''")}'`
  const advice =
    format !== 'Delta'
      ? 'append with the program that writes the table'
      : root.startsWith('/')
        ? `use saveAsTable() with mode: 'append', or INSERT`
        : `append with the program that writes the table, or copy it into the mesh with ${copying}, and append there with saveAsTable() or INSERT`
  return cannotAppend(
    path,
    `it belongs to ${describeTable(table)}, whose readers would not see these files: ${advice}`,
  )
}

function refusal(path: string, reason: string): ShoalError {
  return new ShoalError('PLAN_INVALID', { reason }, `cannot save files to ${path}: ${reason}`)
}
