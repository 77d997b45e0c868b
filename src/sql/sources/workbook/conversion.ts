import { appendFile, readFile, rm } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { badContent, optionNeeded } from '../../../base/content/bad-content.ts'
import type { AbortOptions } from '../../../base/time/deadline.ts'
import { SPREADSHEET_ADVICE, spreadsheetOf } from '../../../base/content/office-files.ts'
import type { Database } from '../../duckdb/database.ts'
import { sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded, identifier, literal } from '../../duckdb/sql-text.ts'
import { sizeOf, type FoundFile } from '../../../rdd/plan/inputs/file-layout.ts'
import type { FileResolver } from '../../../rdd/plan/ports/job-runner.ts'
import { Archive } from './archive.ts'
import { lettersOf, rangeOf } from './areas.ts'
import { ColumnValues } from './column-types.ts'
import { readGrid, type Grid } from './sheet-grid.ts'
import { sheetTable, type SheetReport, type SheetTable } from './sheet-table.ts'
import type { WorkbookOptions } from './workbook-options.ts'
import { openWorkbook, type SheetEntry, type Workbook } from './workbook.ts'

export interface ConversionContext extends AbortOptions {
  resolver: FileResolver
  database: Database
}

export interface Converted {
  /** Parquet files of the session, under the paths of their workbooks. */
  files: FoundFile[]
  warnings: string[]
}

/** A sheet whose rows wait on disk, as JSON arrays of texts, until the types of all workbooks are known. */
interface Staged {
  path: string
  names: string[]
  rowsFile: string
}

const WRITTEN_AT_ONCE_CHARS = 2 ** 20
const WARNINGS_MAX = 20

/** Turns one sheet of each workbook into a Parquet file. Columns of the same name get the same type. */
export class Conversion {
  readonly #options: WorkbookOptions
  readonly #context: ConversionContext
  /** By folded name. */
  readonly #columns = new Map<string, ColumnValues>()
  /** By topic. */
  readonly #warnings = new Map<string, string>()
  /** The error for the first empty sheet, thrown if all are empty. */
  #emptiness: Error | undefined

  constructor(options: WorkbookOptions, context: ConversionContext) {
    this.#options = options
    this.#context = context
  }

  /** @throws BAD_CONTENT, SQL_INVALID, SQL_REFUSED */
  async run(workbooks: readonly FoundFile[]): Promise<Converted> {
    const staged: Staged[] = []
    for (const file of workbooks) {
      const sheet = await this.#stage(await this.#open(file))
      if (sheet !== undefined) staged.push(sheet)
    }
    if (staged.length === 0) throw this.#emptiness!
    const files: FoundFile[] = []
    for (const sheet of staged) files.push(await this.#store(sheet))
    const mixed = [...this.#columns.values()].flatMap(column => column.type().warning ?? [])
    const warnings = [...this.#warnings.values(), ...mixed]
    const more = warnings.splice(WARNINGS_MAX).length
    if (more > 0) warnings.push(`${workbooks[0]!.path}: the table has ${more} more such warnings`)
    return { files, warnings }
  }

  async #open(file: FoundFile): Promise<Workbook> {
    const { resolver, signal } = this.#context
    const { path, blocks } = file
    if (sizeOf(blocks) === 0) throw badContent(path, 'it is empty, so it is not a workbook: copy it again')
    const bytes = await buffer(resolver.readStored(file, 0, sizeOf(blocks), { signal }))
    const kind = spreadsheetOf(bytes)
    if (kind === 'xls' || kind === 'ods') throw badContent(path, SPREADSHEET_ADVICE[kind])
    if (bytes.toString('latin1', 0, 2) !== 'PK')
      throw badContent(
        path,
        'it is not an .xlsx workbook: read text with read_csv() or read_json(), or open it in a spreadsheet program and save it as .xlsx',
      )
    return await openWorkbook(await Archive.open(path, bytes, { signal }))
  }

  async #stage(workbook: Workbook): Promise<Staged | undefined> {
    const options = this.#options
    const { path } = workbook.archive
    const sheet = chosenSheet(workbook, options.sheet)
    const warn: SheetReport['warn'] = (topic, message) => {
      if (!this.#warnings.has(topic)) this.#warnings.set(topic, `${path}, sheet '${sheet.name}': ${message}`)
    }
    const report = {
      warn,
      refusal: (reason: string) => optionNeeded(path, `in the sheet '${sheet.name}', ${reason}`),
    }
    const first = workbook.sheets[0]!
    if (options.sheet === undefined && sheet !== first)
      warn(
        'hidden',
        `it is read because the first sheet, '${first.name}', is hidden; choose with sheet = '…'`,
      )
    const grid = await readGrid(workbook, sheet, options.range)
    const table = sheetTable({ path, grid, options, ...report })
    const choice = `sheet = '…' chooses among ${sheetList(workbook)}`
    if (options.sheet === undefined && workbook.sheets.length > 1 && (table?.rows.length ?? 0) === 0)
      warn('empty', `it has no rows of data; ${choice}`)
    if (table !== undefined) {
      const rowsFile = await this.#writeRows(path, grid, table, report)
      return { path, names: table.columns.map(({ name }) => name), rowsFile }
    }
    const lack = `has no values${options.range === undefined ? '' : ` in ${rangeOf(options.range)}`}`
    this.#emptiness ??= badContent(path, `the sheet '${sheet.name}' ${lack}; ${choice}`)
    return undefined
  }

  async #writeRows(path: string, grid: Grid, table: SheetTable, report: SheetReport): Promise<string> {
    const { database, signal } = this.#context
    const columns = table.columns.map(({ name, column }) => {
      const values = this.#columns.get(folded(name)) ?? new ColumnValues(name, this.#options)
      this.#columns.set(folded(name), values)
      return { column, values, letters: lettersOf(column) }
    })
    const rowsFile = database.newPath()
    let lines = ''
    for (const row of table.rows) {
      const texts = columns.map(({ column, values, letters }) => {
        const cell = grid.get(row, column)
        return cell === undefined ? null : values.add(cell, path, () => letters + row, report)
      })
      lines += `${JSON.stringify(texts)}\n`
      if (lines.length < WRITTEN_AT_ONCE_CHARS) continue
      signal?.throwIfAborted()
      await appendFile(rowsFile, lines)
      lines = ''
    }
    await appendFile(rowsFile, lines)
    return rowsFile
  }

  async #store({ path, names, rowsFile }: Staged): Promise<FoundFile> {
    const { database, resolver, signal } = this.#context
    const items = names.map((name, index) => {
      const { type } = this.#columns.get(folded(name))!.type()
      const value = `__texts[${index + 1}]::${type}`
      return `${type === 'INTERVAL' ? inDays(value) : value} AS ${identifier(name)}`
    })
    const rows = `read_json(${literal(rowsFile)}, format = 'newline_delimited', records = false, columns = {__texts: 'VARCHAR[]'})`
    const parquetFile = database.newPath()
    await database.run(
      `COPY (SELECT ${items.join(', ')} FROM ${rows}) TO ${literal(parquetFile)} (format parquet)`,
    )
    const stored = await resolver.keep(await readFile(parquetFile), { signal })
    resolver.onDiscardCopies?.(path, () => resolver.discard(stored.path))
    await Promise.all([rm(rowsFile), rm(parquetFile)])
    return { ...stored, path }
  }
}

/** Parquet has only 32 bits for the milliseconds of an interval, so whole days go into its field for days. */
function inDays(interval: string): string {
  const days = `to_days(floor(epoch(${interval}) / 86400)::INTEGER)`
  return `${days} + to_microseconds(epoch_us(${interval}) - epoch_us(${days}))`
}

/** Sheet names are case-insensitive. The default is the first visible sheet. */
function chosenSheet(workbook: Workbook, wanted: string | undefined): SheetEntry {
  const { sheets, archive } = workbook
  if (wanted === undefined) return sheets.find(({ isHidden }) => !isHidden) ?? sheets[0]!
  const sheet =
    sheets.find(({ name }) => name === wanted) ??
    sheets.find(({ name }) => name.toLowerCase() === wanted.toLowerCase())
  if (sheet === undefined)
    throw sqlInvalid(`${archive.path} has no sheet '${wanted}'; it has ${sheetList(workbook)}`)
  return sheet
}

function sheetList({ sheets }: Workbook): string {
  return sheets.map(({ name, isHidden }) => `${literal(name)}${isHidden ? ' (hidden)' : ''}`).join(', ')
}
