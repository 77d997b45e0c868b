import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline'
import { pushAll } from '../../../base/arrays.ts'
import { badContent, optionNeeded } from '../../../base/content/bad-content.ts'
import type { ShoalError } from '../../../base/errors.ts'
import type { Reading, Scan } from '../../../rdd/plan/fragment.ts'
import type { DataType, TypedColumn } from '../../../rows/types/data-type.ts'
import { sqlName } from '../../../rows/types/duckdb-types.ts'
import type { Database } from '../../duckdb/database.ts'
import { parseCheck, type TypedCheck } from '../../duckdb/typed-plan.ts'
import { rowNumberIn, withoutDeletedRows } from '../files/deletion-filter.ts'
import { fileError, linesBefore, notWholeText } from '../files/file-errors.ts'
import type { Staged } from '../files/joined-files.ts'
import {
  nameOf,
  isRounded,
  mismatchError,
  mismatchWarning,
  type TypeMismatch,
} from '../inference/type-mismatch.ts'
import { DuckError, sqlInvalid } from '../../duckdb/sql-errors.ts'
import { folded, identifier, literal, literalList, reader } from '../../duckdb/sql-text.ts'
import { atUtc } from '../../duckdb/values/instants.ts'
import type { Staging } from '../files/staged-files.ts'
import {
  CHANGED,
  leafVerdict,
  leavesAt,
  looksTyped,
  parsed,
  SUSPECT,
  verdictOf,
  withCastOperands,
} from '../inference/value-checks.ts'
import { inMicroseconds } from '../../conversions/time-casts.ts'
import { withoutNanoseconds } from '../files/nanoseconds-check.ts'
import { syntaxOf } from '../../duckdb/reader-syntax.ts'
import { warnOfDropped } from '../files/malformed-records.ts'
import { droppedCsvRecord, isWellFormed } from './dropped-records.ts'

/** The error that a SELECT raises for a value that conversion would change. */
const MISMATCH = 'a value does not fit its column'
/** A sequence that advances at each suspect value: the one side effect that an expression can have. */
export const SUSPECTS = '__suspects'
const PATH = '__path'
/** NaN is the largest number in SQL, but pyarrow leaves it out of the statistics by which DuckDB skips row groups. */
const WITH_NAN = 'can_have_nan = true'

type Found = TypeMismatch & { staging: Staging; type: DataType; verdict: string }

/** Staged files that one call of a reader reads. The SELECT over them checks the values that the query uses. */
export class CheckedScan {
  readonly files: Staged[] = []
  readonly #scan: Scan
  readonly #reading: Reading
  /** The folded names of the files' columns. */
  readonly #storedNames: ReadonlySet<string>
  readonly #options: readonly string[]
  readonly #columns: readonly TypedColumn[]
  readonly #values: ReadonlyMap<string, string> | undefined
  /** By folded name. */
  readonly #checks: Map<string, TypedCheck[]>

  /**
   * @param columns The table columns that the query uses.
   * @param values For a Delta table, the SQL expression of each such column that the files store.
   */
  constructor(
    scan: Scan,
    reading: Reading,
    options: readonly string[],
    columns: readonly TypedColumn[],
    values?: ReadonlyMap<string, string>,
  ) {
    this.#values = values
    this.#scan = scan
    this.#reading = reading
    this.#storedNames = new Set(reading.names.map(folded))
    this.#options = options
    this.#columns = columns
    const used = new Set(columns.map(({ name }) => folded(name)))
    for (const name of scan.constants) used.delete(folded(name))
    this.#checks = Map.groupBy(
      (reading.checks ?? []).filter(({ column }) => used.has(folded(column))).map(parseCheck),
      ({ column }) => folded(column),
    )
  }

  get hasChecks(): boolean {
    return this.#checks.size > 0 || this.#dropsRecords
  }

  /** Malformed JSON is dropped earlier, when it is staged. */
  get #dropsRecords(): boolean {
    return this.#scan.format === 'csv' && this.#reading.dropsMalformed === true
  }

  /** Whether the SELECT returns all rows of a Parquet reader. */
  get isPlainParquet(): boolean {
    return this.#scan.format === 'parquet' && this.files.every(({ deleted }) => deleted === undefined)
  }

  /** @param parquetOptions Further arguments for the reader, if the files are Parquet. */
  select(parquetOptions: readonly string[] = []): string {
    const rows = this.#rows(this.files, this.#scan.format === 'parquet' ? parquetOptions : [])
    const items = this.#columns.map((column, index) => {
      const value = withoutNanoseconds(column.name, this.#valueOf(column, index), this.#reading)
      return `(${value})::${sqlName(column.type)} AS ${identifier(column.name)}`
    })
    return `SELECT ${items.join(', ')} FROM ${rows}${withoutDeletedRows(this.files)}`
  }

  /** Diagnoses a failed SELECT. Undefined if none of these files caused it. */
  async diagnose(error: DuckError, database: Database): Promise<ShoalError | undefined> {
    const split = this.files.find(({ path }) => error.reason.includes(path))?.split
    const scan = split === undefined ? this : this.over(await split())
    try {
      // Other errors quote the file, which may have the same words.
      if (error.reason.endsWith(MISMATCH)) return await scan.#refusal(database)
      if (split === undefined) return await fileError(error, this.files, syntaxOf(this.#reading))
      // The query may not have read the values, so malformed records come first.
      for (const item of ['count(*)', 'max(hash(COLUMNS(*)))'])
        await database.run(`SELECT ${item} FROM (${scan.select()})`)
      return undefined
    } catch (again) {
      if (!(again instanceof DuckError)) throw again
      // The search for a mismatch may itself hit a later malformed record.
      return await scan.diagnose(again, database)
    }
  }

  async #refusal(database: Database): Promise<ShoalError | undefined> {
    const [found] = await this.#mismatches(database, CHANGED)
    if (found === undefined) return undefined
    const { staging, type, verdict } = found
    const { format } = this.#scan
    const line =
      format === 'parquet' ? undefined : await this.#lineOf(database, staging, verdict, found.value)
    return (isRounded(found) ? optionNeeded : badContent)(
      staging.file.path,
      mismatchError(format, syntaxOf(this.#reading), { ...found, line }, type),
    )
  }

  /**
   * Call if the SELECT has advanced SUSPECTS.
   * @param isSave A save keeps the text of a value, or converts it to the type that its table has.
   * @throws SQL_INVALID if numbers or dates were taken for text. The file is sound, so a stream must not set it aside.
   */
  async reportSuspects(database: Database, isSave: boolean): Promise<void> {
    for (const found of await this.#mismatches(database, SUSPECT)) {
      const { host, file } = found.staging
      const topic = `${this.#scan.files[0]!.path} ${nameOf(found.check)}`
      const text = `${file.path}: ${mismatchWarning(this.#scan.format, syntaxOf(this.#reading), found)}`
      const mayFail = found.check.kind === 'empty' && !isSave
      if (mayFail && !(await this.#hasText(found.check, database))) throw sqlInvalid(text)
      host.warn(topic, text)
    }
    if (!this.#dropsRecords) return
    for (const staged of this.files) {
      const record = await droppedCsvRecord(staged, this.#reading, this.#options, database)
      if (record !== undefined) warnOfDropped(staged, this.#scan, record)
    }
  }

  /** Whether some value shows that text is the right type after all. */
  async #hasText({ column, path }: TypedCheck, database: Database): Promise<boolean> {
    const values = `SELECT unnest(${leavesAt(path, identifier(column))}) AS v FROM ${this.#rows(this.files)}`
    return (
      (await database.rows(`SELECT 1 FROM (${values}) WHERE NOT ${looksTyped('v::VARCHAR')} LIMIT 1`))
        .length > 0
    )
  }

  /** The same scan over other files. */
  over(files: readonly Staged[]): CheckedScan {
    const apart = new CheckedScan(this.#scan, this.#reading, this.#options, this.#columns, this.#values)
    for (const file of files) apart.files.push(file)
    return apart
  }

  /** The rows of the files, with each checked column a second time in the type of the table. */
  #rows(files: readonly Staging[], more: readonly string[] = []): string {
    const { names, skipsEmptyRows, isLenient } = this.#reading
    const { format, constants } = this.#scan
    const paths = files.map(({ path }) => path)
    const isUnsaid =
      format === 'parquet' && !this.#options.some(option => option.startsWith('"can_have_nan" = '))
    const read = reader(format, paths, [...this.#options, ...more, ...(isUnsaid ? [WITH_NAN] : [])])
    if (!this.hasChecks && skipsEmptyRows !== true) return read
    const items = constants.length > 0 && files.length > 1 ? ['*', 'file_index'] : ['*']
    const conditions = skipsEmptyRows
      ? [names.map(name => `${identifier(name)} IS NOT NULL`).join(' OR ')]
      : []
    for (const [index, { name, type }] of this.#columns.entries()) {
      const checks = this.#checks.get(folded(name)) ?? []
      const [check] = checks
      if (check === undefined) continue
      const raw = identifier(name)
      const isText = check.kind === 'parsed' && check.path.length === 0
      const texts = checks.filter(({ kind, isDeclared }) => kind === 'parsed' && isDeclared)
      const value = isText
        ? parsed(check, raw)
        : `TRY_CAST(${withCastOperands(raw, texts)} AS ${sqlName(type)})`
      items.push(`${value} AS ${typed(index)}`)
      if (isLenient && format === 'csv') conditions.push(`${typed(index)} IS NOT NULL OR ${raw} IS NULL`)
    }
    // DuckDB's reader does not tell whether it has dropped a record, so the files are always suspect.
    if (this.#dropsRecords)
      conditions.push(isWellFormed(this.#reading), `(SELECT nextval('${SUSPECTS}')) > 0`)
    const where = conditions.map(condition => `(${condition})`).join(' AND ')
    return `(SELECT ${items.join(', ')} FROM ${read}${where && ` WHERE ${where}`})`
  }

  #valueOf({ name, type }: TypedColumn, index: number): string {
    const { constants, guessedWhole } = this.#scan
    const ofFile = (values: (string | null)[]): string =>
      values.length === 1 ? literal(values[0]!) : `${literalList(values)}[file_index::BIGINT + 1]`
    const constant = constants.indexOf(name)
    if (constant >= 0) return ofFile(this.files.map(({ file }) => file.constants[constant] ?? null))
    if (name === this.#scan.rowNumber) return rowNumberIn(this.files)
    if (this.#values !== undefined) return this.#values.get(name) ?? 'NULL'
    if (!this.#storedNames.has(folded(name))) return 'NULL'
    const raw = identifier(name)
    if (this.#reading.instants?.includes(folded(name))) return atUtc(raw)
    if (guessedWhole.includes(name)) {
      const failure = `error(${notWholeText(ofFile(this.files.map(({ path }) => path)), name, raw)})`
      return `CASE WHEN ${raw} <> trunc(${raw}) OR abs(${raw}) > ${Number.MAX_SAFE_INTEGER} THEN ${failure} ELSE ${raw} END`
    }
    const verdicts = (this.#checks.get(folded(name)) ?? []).map(check => this.#verdict(check, index))
    if (verdicts.length === 0) return this.#scan.format === 'parquet' ? inMicroseconds(raw, type) : raw
    const worst = verdicts.length === 1 ? verdicts[0] : `greatest(${verdicts.join(', ')})`
    return (
      `CASE WHEN ${worst} IS NULL THEN ${typed(index)} WHEN ${worst} = ${CHANGED} THEN error('${MISMATCH}') ` +
      `WHEN nextval('${SUSPECTS}') > 0 THEN ${typed(index)} END`
    )
  }

  #verdict(check: TypedCheck, index: number): string {
    return verdictOf(check, identifier(check.column), typed(index), this.#reading.isLenient === true)
  }

  /** Reads the files again for one value of each check that has this verdict. */
  async #mismatches(database: Database, wanted: number): Promise<Found[]> {
    const all = this.#columns.flatMap(({ name, type }, index) =>
      (this.#checks.get(folded(name)) ?? []).map(check => ({
        check,
        type,
        verdict: this.#verdict(check, index),
      })),
    )
    if (all.length === 0) return []
    const items = all.map(({ check, verdict }) => {
      const leaves = leavesAt(check.path, identifier(check.column))
      // A widened value is not text, and needs no parsing.
      const valueOf = (raw: string): string => (check.kind === 'widened' ? raw : parsed(check, raw))
      const isWanted = `${leafVerdict(check, '__v', valueOf('__v'))} = ${wanted}`
      const leaf = `${check.kind === 'widened' ? leaves : `list_filter(${leaves}, lambda __v: ${isWanted})`}[1]`
      const found = `[${PATH}, ${leaf}::VARCHAR, (${valueOf(leaf)} IS NOT NULL)::VARCHAR]`
      return `any_value(CASE WHEN ${verdict} = ${wanted} THEN ${found} END)`
    })
    const [row = []] = await database.rows<(string[] | null)[]>(
      `SELECT ${items.join(', ')} FROM ${this.#rows(this.files, [`filename = '${PATH}'`])}`,
    )
    const mismatches: Found[] = []
    for (const [index, each] of all.entries()) {
      const [path, value = '', isParsed] = row[index] ?? []
      const staging = this.files.find(file => file.path === path)
      if (staging?.split !== undefined) {
        const within = await this.over(await staging.split()).#mismatches(database, wanted)
        pushAll(
          mismatches,
          within.filter(({ check }) => nameOf(check) === nameOf(each.check)),
        )
      } else if (staging !== undefined)
        mismatches.push({ ...each, staging, value, isParsed: isParsed === 'true' })
    }
    return mismatches
  }

  /** DuckDB numbers records, not lines, so this searches for the value from the record's number on. */
  async #lineOf(
    database: Database,
    staging: Staging,
    verdict: string,
    value: string,
  ): Promise<number | undefined> {
    const numbered = `SELECT row_number() OVER () AS __n, ${verdict} AS __verdict FROM ${this.#rows([staging])}`
    const [[record] = []] = await database.rows<[number]>(
      `SELECT __n::DOUBLE FROM (${numbered}) WHERE __verdict = ${CHANGED} LIMIT 1`,
    )
    const before = await linesBefore(staging)
    if (record === undefined || before === undefined) return undefined
    const first = record + (staging.range.start === 0 ? (this.#reading.headLines ?? 0) : 0)
    const input = createReadStream(staging.path)
    try {
      let number = 0
      for await (const line of createInterface({ input, signal: staging.signal }))
        if (++number >= first && line.includes(value)) return before + number
      return undefined
    } finally {
      input.destroy()
    }
  }
}

function typed(column: number): string {
  return `__typed${column}`
}
