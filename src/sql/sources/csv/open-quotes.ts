import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { LRUCache } from 'lru-cache'
import type { Reading } from '../../../rdd/plan/fragment.ts'
import type { Database } from '../../duckdb/database.ts'
import { DuckError } from '../../duckdb/sql-errors.ts'
import { reader } from '../../duckdb/sql-text.ts'
import type { Staged } from '../files/joined-files.ts'

/**
 * DuckDB's sequential CSV reader drops all that follows a quote that is never closed, without an error. Such a file
 * needs a parallel reader of its own.
 */

/** With more files, a reader is sequential. */
const PARALLEL_FILES_MAX = 2
/** The parallel reader raises this for well-formed files, too. */
const UNSUPPORTED = 'does not support null_padding'

const chunk = Buffer.allocUnsafe(64 * 1024)
const verdicts = new LRUCache<string, boolean>({ max: 10_000 })

/** Whether DuckDB may choose the sequential reader. */
export function mayDropRecords(files: number, options: readonly string[]): boolean {
  return files > PARALLEL_FILES_MAX || strictOptions(options).length < options.length
}

/** The options with which a reader of one file fails at an open quote. */
export function strictOptions(options: readonly string[]): string[] {
  return options.filter(option => !option.startsWith('"parallel" = '))
}

/** @param options The reader's options. */
export async function hasOpenQuote(
  { file, range, path, split }: Staged,
  { quoting, footerLines }: Reading,
  options: readonly string[],
  database: Database,
): Promise<boolean> {
  // Files are joined only if their quotes are closed.
  if (quoting === undefined || quoting.quote === '' || split !== undefined) return false
  const key = JSON.stringify([file.fileId, file.blocks.at(-1), range, quoting, footerLines])
  const isSuspect = verdicts.get(key) ?? mayEndQuoted(path, quoting)
  verdicts.set(key, isSuspect)
  if (!isSuspect) return false
  try {
    await database.run(`SELECT count(*) FROM ${reader('csv', [path], strictOptions(options))}`)
    return false
  } catch (error) {
    if (!(error instanceof DuckError)) throw error
    return !error.reason.includes(UNSUPPORTED)
  }
}

/** Doubled quotes cancel out, so the last odd run of quotes decides. It opens a value only at the start of a field. */
function mayEndQuoted(path: string, { delimiter, quote, escape }: NonNullable<Reading['quoting']>): boolean {
  const mark = Buffer.from(quote).at(-1)!
  const openers = Buffer.from(`${delimiter}\n ${escape === quote ? '' : escape}`)
  const file = openSync(path, 'r')
  try {
    let run = 0
    for (let end = fstatSync(file).size; end > 0; end -= chunk.length) {
      const length = readSync(file, chunk, 0, Math.min(end, chunk.length), Math.max(0, end - chunk.length))
      for (let at = length - 1; at >= 0; at--) {
        if (run === 0) at = chunk.lastIndexOf(mark, at)
        if (at < 0) break
        if (chunk[at] === mark) run++
        else if (escape !== quote && run > 1) return true
        else if (run % 2 === 1) return openers.includes(chunk[at]!)
        else run = 0
      }
    }
    return run % 2 === 1
  } finally {
    closeSync(file)
  }
}
