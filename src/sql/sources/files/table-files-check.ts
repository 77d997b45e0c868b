import { escapeGlob } from '../../../base/paths/glob.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { Lister } from '../../../rdd/plan/tables/table-formats.ts'
import { tableAmong, tableFilesReason } from '../../../rdd/plan/tables/table-inputs.ts'
import type { Database } from '../../duckdb/database.ts'
import { FRAME_ARGUMENTS, PARQUET_ARGUMENTS, syntaxOf } from '../../duckdb/reader-syntax.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { literal } from '../../duckdb/sql-text.ts'
import { flagsOf } from './reader-flags.ts'

/** A query reads the data files of a table as plain files only with `ignore_table_log`. */

const OPTION = PARQUET_ARGUMENTS.ignoreTableLog

interface Reader {
  paths: readonly string[]
  format?: string
  version?: number | undefined
  atMs?: number | undefined
  options?: ReadonlyMap<string, string>
  admitsTableFiles?: boolean
}

/** Evaluates the option. @returns also the other options @throws SQL_INVALID */
export async function tableLogOption(
  { format, version, atMs, options: given }: Reader,
  { database }: { database: Database },
): Promise<{ ignoresLog: boolean; options: ReadonlyMap<string, string> }> {
  const options = new Map(given)
  const sql = options.get(OPTION)
  if (sql === undefined) return { ignoresLog: false, options }
  if (format !== 'parquet') throw sqlInvalid(`${OPTION} is an option of read_parquet only`)
  options.delete(OPTION)
  const [row] = await database.rows<[string]>(`SELECT coalesce((${sql})::VARCHAR, '')`)
  const ignoresLog = flagsOf(new Map([[OPTION, row![0]]]))(OPTION) === true
  if (ignoresLog && (version ?? atMs) !== undefined)
    throw sqlInvalid(`only a table's log has versions, so a version excludes ${OPTION}`)
  return { ignoresLog, options }
}

/** @throws SQL_INVALID if a pattern or folder has led to the data files of a table */
export async function checkNoTableFiles(
  files: readonly { path: string }[],
  { paths, options, admitsTableFiles }: Reader,
  lister: Lister,
  { signal, warn }: AbortOptions & { warn: (message: string) => void },
): Promise<void> {
  const table = await tableAmong(files, paths, lister, { signal })
  if (table === undefined) return
  const syntax = syntaxOf({ isFrame: options?.has(FRAME_ARGUMENTS.isFrame) === true })
  const root = escapeGlob(table.root)
  const reading = syntax.isFrame ? `read.parquet(${JSON.stringify(root)})` : `FROM ${literal(root)}`
  const reason = tableFilesReason(
    table,
    `To read its current rows, name its directory alone: ${reading}`,
    syntax.call('parquet', { ignoreTableLog: true }),
  )
  if (admitsTableFiles !== true) throw sqlInvalid(reason)
  warn(`a stored view may give wrong rows until you replace it: ${reason}`)
}
