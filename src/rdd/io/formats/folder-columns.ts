import { remainderOf } from '../../../base/values/date-remainder.ts'
import { asDate, isTemporal, isTemporalTime, temporalType } from '../../../base/values/temporal.ts'
import { badContent } from '../../../base/content/bad-content.ts'
import { SEGMENT_BYTES_MAX, unescapeFolder } from '../../../base/paths/output-layout.ts'
import { truncate } from '../../../base/printable.ts'
import { numberText } from './json-text.ts'

/** What Spark and Hive write for a value that is missing. */
const MISSING = '__HIVE_DEFAULT_PARTITION__'
/** What DuckDB writes for it. */
const SQL_MISSING = 'NULL'

/** The characters that Spark and Hive escape, and NUL. */
// oxlint-disable-next-line no-control-regex
const ESCAPED = /[\0-\x1f"#%'*/:=?\\\x7f{[\]^]/g

/**
 * Parses Hive-style partition columns, as Spark, Arrow and DuckDB write them: `/sales/year=2025/part-0.csv` has a
 * column `year`. Values are strings or null.
 * @param isSql `NULL` is null too.
 */
export function folderColumns(path: string, isSql = false): Record<string, string | null> {
  const columns: Record<string, string | null> = {}
  for (const folder of path.split('/').slice(0, -1)) {
    const at = folder.indexOf('=')
    if (at <= 0) continue
    const value = folder.slice(at + 1)
    const isNull = value === MISSING || (isSql && value === SQL_MISSING)
    columns[unescapeFolder(folder.slice(0, at))] = isNull ? null : unescapeFolder(value)
  }
  return columns
}

/** How a task learns which columns to take from a file's path. */
export interface PathOptions {
  folderColumns?: boolean
  /** `folderColumns` is only the default, so it replaces no value of a file, and adds none to a row that is no object. */
  isImplicit?: boolean
  filename?: boolean | string
}

/** Peers of 0.8.0 know only the first of these. */
export const IMPLICIT_FOLDERS = { folderColumns: true, isImplicit: true } as const

/** The columns that the options add from a file's folders. @param own Those of the file. */
export function addedFolders(
  path: string,
  options: PathOptions,
  own: readonly string[],
): Record<string, string | null> {
  const all = options.folderColumns === true ? folderColumns(path) : {}
  if (options.isImplicit !== true) return all
  // SQL cannot tell names apart by their case.
  const isOwn = (name: string): boolean => own.some(each => each.toLowerCase() === name.toLowerCase())
  return Object.fromEntries(Object.entries(all).filter(([name]) => !isOwn(name)))
}

/** The columns that the options add from a file's path, and a check that the file's own columns leave room for them. */
export function pathColumns(path: string, options: PathOptions, own: readonly string[] = []) {
  const name = options.filename === true ? 'filename' : options.filename || undefined
  const folders = addedFolders(path, options, own)
  const check = (hasColumn: (name: string) => boolean): void => {
    if (name === undefined || !(hasColumn(name) || Object.hasOwn(folders, name))) return
    throw badContent(path, `it has a column "${name}" of its own: name another, as in { filename: 'path' }`)
  }
  const added = name === undefined ? folders : { ...folders, [name]: path }
  return { added: Object.keys(added).length > 0 ? added : undefined, check }
}

export function filenameFault({ filename = false }: { filename?: unknown }): string | undefined {
  const isName = typeof filename === 'string' && filename !== '' && filename !== '__proto__'
  return isName || typeof filename === 'boolean' ? undefined : 'filename is true, or the name of a column'
}

/** The folder of the rows that have this `folderValue` in a column. @throws TypeError when its name is too long */
export function folderName(column: string, value: string | null): string {
  // An escaped first letter keeps these two strings from being read as null.
  const special = value === MISSING || value === SQL_MISSING ? /^./ : ESCAPED
  const name = `${column.replace(ESCAPED, escaped)}=${value?.replace(special, escaped) ?? MISSING}`
  if (Buffer.byteLength(name) <= SEGMENT_BYTES_MAX) return name
  throw new TypeError(
    `partitionBy: a value of column "${column}" is too long for a folder name of ${SEGMENT_BYTES_MAX} bytes: ${truncate(name, 60)}`,
  )
}

/** A value of a partition column as Spark writes it, in UTC. @throws TypeError for other than plain values */
export function folderValue(value: unknown, column: string): string | null {
  if (value === null || value === undefined) return null
  if (typeof value === 'string') return value
  if (typeof value === 'number') return numberText(value)
  if (typeof value === 'bigint' || typeof value === 'boolean') return String(value)
  if (value instanceof Date && !Number.isNaN(value.getTime())) return timeText(value, remainderOf(value))
  if (isTemporalTime(value)) {
    const { date, restNs } = asDate(value)
    return temporalType(value).sql === 'date' ? date.toISOString().split('T')[0]! : timeText(date, restNs)
  }
  if (isTemporal(value)) return value.toJSON()
  throw new TypeError(
    `partitionBy: column "${column}" has a value that cannot name a folder: use strings, numbers, bigints, booleans or valid dates`,
  )
}

function timeText(date: Date, restNs: number): string {
  const text = date.toISOString().replace('T', ' ').slice(0, -1) + String(restNs).padStart(6, '0')
  return text.replace(/\.0+$|(?:000){1,2}$/, '')
}

function escaped(character: string): string {
  return `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`
}
