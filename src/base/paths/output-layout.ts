import { orUndefined } from '../fallbacks.ts'
import { ShoalError } from '../errors.ts'

/** Rules for the files of a saved directory. The replicated state uses them, so a change needs a new mesh version. */

export const SAVE_MODES = ['errorIfExists', 'overwrite', 'append', 'ignore'] as const
export type SaveMode = (typeof SAVE_MODES)[number]

/** What must agree between a directory and the files that are appended to it. */
export interface OutputLayout {
  /** `plain`: text and object files, whose names have no extension. `files`: those of `saveAsBinaryFiles`. */
  format: 'parquet' | 'csv' | 'json' | 'plain' | 'files'
  partitionBy: string[]
}

/** How the staged files of a job become part of its output directory. */
export interface OutputMerge extends OutputLayout {
  mode: SaveMode
  /** The commit is refused if it would harm a table. That is checked before its log entry, and never in a replay. */
  sparesTables?: boolean
}

/** The most files in one save. A single log entry moves them all, and blocks the peer while it is applied. */
export const SAVED_FILES_MAX = 100_000
/** The longest relative name, the same as for an S3 key. */
export const SAVED_NAME_BYTES_MAX = 1_024
/** The longest path segment, as on most file systems. */
export const SEGMENT_BYTES_MAX = 255

/** Columns of `partitionBy`. It bounds the log entry of a commit. */
export const PARTITION_COLUMNS_MAX = 32

/** Hadoop's name for the empty file that marks a complete output. */
export const SUCCESS_NAME = '_SUCCESS'

/** The relative names of the files of one save. */
export class FileNames {
  readonly #files = new Set<string>()
  readonly #folders = new Set<string>()

  /** @throws INVALID_PATH; ALREADY_EXISTS for a name that is taken; PLAN_INVALID for too many files */
  add(name: string): void {
    const reason = nameFault(name)
    if (reason !== undefined) {
      const path = name.slice(0, 200)
      throw new ShoalError(
        'INVALID_PATH',
        { path, reason },
        `cannot save a file as ${JSON.stringify(path)}: ${reason}`,
      )
    }
    if (this.#files.has(name) || this.#folders.has(name)) throw savedTwice(name)
    if (this.#files.size >= SAVED_FILES_MAX) throw tooManyFiles()
    for (let at = name.indexOf('/'); at >= 0; at = name.indexOf('/', at + 1)) {
      const folder = name.slice(0, at)
      if (this.#files.has(folder)) throw savedTwice(folder)
      this.#folders.add(folder)
    }
    this.#files.add(name)
  }
}

function nameFault(name: string): string | undefined {
  const segments = name.split('/')
  if (name.startsWith('/')) return 'a name is relative to the output directory, so it cannot begin with /'
  if (segments.includes('..')) return 'a name cannot leave the output directory with ..'
  if (segments.includes('') || segments.includes('.')) return 'the name, or a part of it, is empty or .'
  if (name.includes('\0') || !name.isWellFormed()) return 'it has a NUL character or half of a surrogate pair'
  if (segments[0] === SUCCESS_NAME || segments.includes('.snapshot')) return 'the name is reserved'
  if (Buffer.byteLength(name) > SAVED_NAME_BYTES_MAX) return `it has more than ${SAVED_NAME_BYTES_MAX} bytes`
  if (segments.some(segment => Buffer.byteLength(segment) > SEGMENT_BYTES_MAX))
    return `a part of it has more than ${SEGMENT_BYTES_MAX} bytes`
  return undefined
}

export function savedTwice(name: string): ShoalError<'ALREADY_EXISTS'> {
  const text = `the name ${JSON.stringify(name)} is saved twice: each file needs a name that no other file or folder has`
  return new ShoalError('ALREADY_EXISTS', { path: name }, text)
}

export function tooManyFiles(): ShoalError<'PLAN_INVALID'> {
  const reason = `one save writes at most ${SAVED_FILES_MAX.toLocaleString('en-US')} files`
  const advice = `save the data in several appends; with partitionBy, first shuffle the rows by those columns`
  return new ShoalError('PLAN_INVALID', { reason }, `${reason}: ${advice}`)
}

const FORMATS: readonly (readonly [OutputLayout['format'], RegExp])[] = [
  ['parquet', /\.(?:parquet|pq)$/i],
  ['csv', /\.[ct]sv$/i],
  ['json', /\.(?:jsonl?|ndjson)$/i],
  ['plain', /^[^.]*$|\.txt$/i],
]

const FORMAT_NAMES = {
  parquet: 'Parquet',
  csv: 'CSV',
  json: 'JSON lines',
  plain: 'text or objects',
  files: 'binary files',
}

/**
 * Refuses an append that would leave a directory which cannot be read as one dataset.
 * @param first The first file of the directory that is not hidden, relative to it.
 * @throws PLAN_INVALID
 */
export function checkAppend(path: string, first: string, { format, partitionBy }: OutputLayout): void {
  const folders = first.split('/')
  const name = folders.pop()!.replace(/\.(?:gz|zst)$/, '')
  const found = FORMATS.find(([, ending]) => ending.test(name))?.[0] ?? 'files'
  // Binary files have any names, so only part files show that a directory is something else.
  if (format === 'files' && (found === 'files' || !/^part-\d{5}/.test(name))) return
  if (found !== format)
    throw cannotAppend(path, `it holds ${FORMAT_NAMES[found]} (${first}), not ${FORMAT_NAMES[format]}`)
  const columns = folders.map(folder => unescapeFolder(folder.split('=', 1)[0]!))
  if (JSON.stringify(columns) === JSON.stringify(partitionBy)) return
  const shown = (names: string[]): string => (names.length === 0 ? 'no column' : names.join(', '))
  throw cannotAppend(
    path,
    `it is partitioned by ${shown(columns)} (${first}), this save by ${shown(partitionBy)}`,
  )
}

export function cannotAppend(path: string, reason: string): ShoalError<'PLAN_INVALID'> {
  return new ShoalError('PLAN_INVALID', { reason }, `cannot append to ${path}: ${reason}`)
}

/** Decodes the percent-encoding of a partition directory's name. A stray % is a literal. */
export function unescapeFolder(text: string): string {
  return orUndefined(() => decodeURIComponent(text)) ?? text
}
