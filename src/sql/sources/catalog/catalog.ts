import { z } from 'zod'
import { orUndefined } from '../../../base/fallbacks.ts'
import { badContent } from '../../../base/content/bad-content.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { hasCode, ShoalError } from '../../../base/errors.ts'
import { isDeltaTable } from '../../delta/read/delta-path.ts'
import { sqlInvalid, sqlRefused } from '../../duckdb/sql-errors.ts'
import { folded } from '../../duckdb/sql-text.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { isS3Path, shownPath } from '../../../rdd/plan/remote-access.ts'
import { isPathName } from '../../parser/table-names.ts'
import type { ViewText } from '../fixed-versions.ts'

/**
 * The names that all clients of a mesh share. A table has no entry: it exists if its directory is a Delta table, so creating it
 * is one commit, and dropping it one move to the trash. A view is one small file in the directory that a table of its
 * name would have. A table is only created in an empty directory, so no name is both.
 */

export const TABLES = '/tables'
const VIEW_FILE = '_view.json'
const ENTRY_VERSION = 1
/** The meaning of a new view's text. It is apart from the format's version, so that releases without it still read the view. */
const SQL_VERSION = 2
const NAME_BYTES_MAX = 200

const VERSIONED = z.object({ version: z.int().positive() })
const VIEW_ENTRY = z.object({
  version: z.literal(ENTRY_VERSION),
  type: z.literal('view'),
  sql: z.string(),
  sqlVersion: z.int().optional(),
})

/** The result of a catalog lookup: a view, a table, or neither. */
export interface StoredName {
  /** Not parsed, so that a damaged one can be dropped or replaced. */
  view: Uint8Array | undefined
  isTable: boolean
}

export function tablePath(name: string): string {
  return `${TABLES}/${folded(name)}`
}

export function viewPath(name: string): string {
  return `${tablePath(name)}/${VIEW_FILE}`
}

/** Returns the reason why a name is invalid, if it is. */
function faultOf(name: string): string | undefined {
  if (name === '') return 'it is empty'
  if (/[/\\:*?[\]{}\p{Cc}]/u.test(name) || !name.isWellFormed())
    return 'it has a control character or one of / \\ : * ? [ ] { }'
  if (isPathName(name)) return 'it would be read as the path of a file'
  if (name.includes('.')) return 'it has a dot, and there are no schemas'
  if (Buffer.byteLength(name) > NAME_BYTES_MAX) return `it is longer than ${NAME_BYTES_MAX} bytes`
  return undefined
}

export function isValidName(name: string): boolean {
  return faultOf(name) === undefined
}

/** @throws SQL_INVALID */
export function checkName(name: string): void {
  const fault = faultOf(name)
  if (fault !== undefined)
    throw sqlInvalid(`${JSON.stringify(shownPath(name))} cannot name a table or view: ${fault}`)
}

/** Whether the name of a table is a URL, and so not in the mesh. */
export function isExternal(name: string): boolean {
  return /^(?:file:|\w+:\/\/)/i.test(name)
}

/** As `targetPath`, for a table that is only read. It may also be in S3, or on this machine. */
export function readPath(name: string): string {
  if (!isExternal(name)) return targetPath(name)
  if (!isS3Path(name) && !/^file:/i.test(name))
    throw sqlRefused(`tables are read in the mesh, in S3 or at a file: path, not at ${shownPath(name)}`)
  if (shownPath(name) !== name)
    throw sqlInvalid(`the path of a table has no credentials: name it as ${shownPath(name)}`)
  return name.replace(/\/+$/, '')
}

/** Checks the name or path of a table that is written, without a lookup. @throws SQL_INVALID, SQL_REFUSED */
export function targetPath(name: string): string {
  if (typeof name !== 'string') throw sqlInvalid('the name of a table is a string')
  if (isExternal(name))
    throw sqlRefused(
      `tables are written in the mesh, not at ${shownPath(name)}: use a name, or a path such as '/lake/events'`,
    )
  if (!name.startsWith('/')) {
    checkName(name)
    return tablePath(name)
  }
  const parts = name.split('/').filter(part => part !== '')
  if (parts.length === 0 || /[\\*?[{]/.test(name) || parts.some(part => part === '.' || part === '..'))
    throw sqlInvalid(`the path of a table names one directory, without a pattern, . or ..: not ${name}`)
  const path = `/${parts.join('/')}`
  if (path === TABLES) throw sqlInvalid(`${TABLES} holds the named tables, and cannot be a table itself`)
  return path
}

/** The directory that a write to a name or path goes to. @throws SQL_INVALID for the name of a view, too */
export async function writablePath(
  files: FileResolver,
  name: string,
  options: AbortOptions,
): Promise<string> {
  const path = targetPath(name)
  if ((await findStored(files, name, options)).view !== undefined)
    throw sqlInvalid(`${name} is a view, not a table`)
  return path
}

/** As `writablePath`, for a table that is only read. */
export async function readablePath(
  files: FileResolver,
  name: string,
  options: AbortOptions,
): Promise<string> {
  return isExternal(name) ? readPath(name) : await writablePath(files, name, options)
}

export async function findStored(
  files: FileResolver,
  name: string,
  options: AbortOptions,
): Promise<StoredName> {
  if (!isValidName(name)) return { view: undefined, isTable: false }
  const [view, isTable] = await Promise.all([
    files.store.read(viewPath(name), options),
    isDeltaTable(files, tablePath(name), options),
  ])
  // A view file inside a table is left by a CREATE VIEW that lost the race.
  return { view: isTable ? undefined : view, isTable }
}

/** Sorted directory names. Use `findStored` to check that one is a table or view. */
export async function candidateNames(files: FileResolver, options: AbortOptions): Promise<string[]> {
  return (await files.store.list(TABLES, options))
    .filter(({ name, isDirectory }) => isDirectory && name === folded(name) && isValidName(name))
    .map(({ name }) => name)
    .sort()
}

/** @throws BAD_CONTENT */
export function viewText(name: string, entry: Uint8Array): ViewText {
  const path = viewPath(name)
  const json = jsonOf(entry)
  const version = VERSIONED.safeParse(json).data?.version ?? 0
  if (version > ENTRY_VERSION)
    throw badContent(
      path,
      `a newer Shoal wrote this view (format ${version}; this one reads ${ENTRY_VERSION})`,
    )
  const { data } = VIEW_ENTRY.safeParse(json)
  if (data === undefined)
    throw badContent(path, `it defines no view: DROP VIEW or CREATE OR REPLACE VIEW repairs that`)
  return { sql: data.sql, sqlVersion: data.sqlVersion }
}

function jsonOf(entry: Uint8Array): unknown {
  return orUndefined(() => JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(entry)))
}

/** @returns the kind of the conflicting object: a table, or another view if `overwrite` is not set */
export async function storeView(
  files: FileResolver,
  name: string,
  sql: string,
  options: AbortOptions & { overwrite: boolean },
): Promise<'table' | 'view' | undefined> {
  const { signal } = options
  const isPut = await putEntry(files, name, sql, options)
  // The file now blocks table creation, but a table may have been created since the caller's check.
  if (!(await isDeltaTable(files, tablePath(name), { signal }))) return isPut ? undefined : 'view'
  await files.store.remove(viewPath(name), { signal, skipTrash: true })
  return 'table'
}

async function putEntry(
  files: FileResolver,
  name: string,
  sql: string,
  options: AbortOptions & { overwrite: boolean },
): Promise<boolean> {
  const path = viewPath(name)
  const fields = { version: ENTRY_VERSION, type: 'view', sql, sqlVersion: SQL_VERSION }
  const entry = Buffer.from(`${JSON.stringify(fields)}\n`)
  try {
    await files.store.put(path, entry, { ...options, parents: true })
    return true
  } catch (error) {
    if (!(error instanceof ShoalError) || options.signal?.aborted === true) throw error
    // The write may have succeeded, with only its reply lost.
    const stored = await files.store.read(path, { signal: options.signal }).catch(() => undefined)
    if (stored !== undefined && entry.equals(stored)) return true
    if (hasCode(error, 'ALREADY_EXISTS') && !options.overwrite) return false
    throw error
  }
}
