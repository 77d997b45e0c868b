import { badContent } from '../../base/content/bad-content.ts'
import type { ShoalError } from '../../base/errors.ts'
import {
  ofPart,
  skipsRows,
  type InputSource,
  type Reading,
  type Scan,
  type ScannedRange,
} from '../../rdd/plan/fragment.ts'
import { containsKind, type TypedColumn } from '../../rows/types/data-type.ts'
import { decodedColumn } from '../duckdb/exchange-types.ts'
import { CheckedScan, SUSPECTS } from '../sources/csv/checked-scan.ts'
import type { Database } from '../duckdb/database.ts'
import {
  rangesWithRows,
  shadowsVirtualColumns,
  skippedRowsOf,
  withDeletedRows,
} from '../sources/files/deletion-filter.ts'
import { fileError } from '../sources/files/file-errors.ts'
import type { FragmentHost } from '../duckdb/fragment-host.ts'
import { isSmall, type Staged } from '../sources/files/joined-files.ts'
import { unknownKey } from '../sources/json/json-keys.ts'
import { refuseBooleans } from '../sources/json/late-booleans.ts'
import { hasOpenQuote, mayDropRecords, strictOptions } from '../sources/csv/open-quotes.ts'
import { withPlainNumbers } from '../sources/csv/plain-numbers.ts'
import { DuckError } from '../duckdb/sql-errors.ts'
import { folded, noRows, reader } from '../duckdb/sql-text.ts'
import { SchemaAdapter } from '../sources/delta/schema-adapter.ts'
import type { TypedFragment } from '../duckdb/typed-plan.ts'
import { syntaxOf } from '../duckdb/reader-syntax.ts'
import { countedUnion, unionOf, type Branch } from './counted-rows.ts'
import { fetchExchange } from './exchange-input.ts'
import { RangeStager } from './range-stager.ts'
import { viewOf, type HashSlice, type InputFile, type StagedInput } from './staged-input.ts'

/** For a larger file, a reader of its own costs less than finding the file of each row to number it. */
const OWN_READER_BYTES = 2 ** 20

type Source<Kind> = Extract<InputSource, { kind: Kind }>

/** The files of an input, and the SELECTs that read some of them. */
interface InputRows {
  files: InputFile[]
  branchesOf(files: readonly InputFile[]): Branch[]
}

/** Stages a task's inputs in DuckDB's directory, and creates a view for each. */
export class InputViews {
  readonly #stager: RangeStager
  /** Exchanges are fetched once for all attempts. */
  readonly #fetched = new Map<InputSource, InputFile[]>()
  readonly #database: Database
  readonly #host: FragmentHost
  readonly #signal: AbortSignal
  readonly #inputs: TypedFragment['inputs']
  /** The task returns whole structs. This stands in for `usedPaths` in plans that 0.4.0 or older stored. */
  readonly #givesStructs: boolean
  readonly #callsMax: boolean
  /** The task saves its rows. */
  readonly #isSave: boolean
  #scans: CheckedScan[] = []
  #isJsonChecked = false

  constructor(
    database: Database,
    { inputs, columns, output, traits }: TypedFragment,
    host: FragmentHost,
    signal: AbortSignal,
  ) {
    this.#database = database
    this.#inputs = inputs
    this.#givesStructs = output.kind !== 'exchange' && columns.some(hasStruct)
    this.#isSave = output.kind === 'file'
    this.#callsMax = traits.callsMax
    this.#host = host
    this.#signal = signal
    this.#stager = new RangeStager(database, host, signal)
  }

  /**
   * CTEs would be cheaper than views, but DuckDB rejects some joins over them in correlated subqueries.
   * @param inBatches See `RangeStager.stage`.
   */
  async create(inBatches: boolean): Promise<StagedInput[]> {
    const inputs = await this.stage(inBatches)
    for (const input of inputs) this.#database.runLater(viewOf(input.name, input.sqlOf(input.files)))
    return inputs
  }

  /** Like `create`, but leaves it to the caller to put the inputs' queries into its own. */
  async stage(inBatches: boolean): Promise<StagedInput[]> {
    this.#scans = []
    const inputs: StagedInput[] = []
    for (const input of this.#inputs) {
      const { name, columns, source } = input
      const rows =
        source.kind === 'files'
          ? await this.#stored(source, columns, inBatches)
          : await this.#exchanged(source, columns)
      const sqlOf: StagedInput['sqlOf'] = (files, slice) =>
        this.#sqlOf(input, rows.branchesOf(files), files.length / rows.files.length, slice)
      inputs.push({ name, files: rows.files, sqlOf })
    }
    this.#isJsonChecked = true
    if (this.#hasChecks()) this.#database.runLater(`CREATE TEMP SEQUENCE IF NOT EXISTS ${SUSPECTS}`)
    return inputs
  }

  /** @param fileShare The fraction of the input's files that the branches read. */
  #sqlOf(
    { columns, source, where, rows }: TypedFragment['inputs'][number],
    branches: Branch[],
    fileShare: number,
    slice: HashSlice | undefined,
  ): string {
    const conditions = where === undefined ? [] : [ofPart(where, this.#host.partition)]
    if (slice !== undefined) conditions.push(slice.condition)
    const isEmpty = branches.length === 0
    // DuckDB answers max() over one scan from its statistics, where can_have_nan puts NaN. A union makes it read the rows.
    const isParquet = source.kind === 'files' && source.scan.format === 'parquet'
    if (this.#callsMax && isParquet && columns.some(({ type }) => type.kind === 'float'))
      branches.push({ select: () => noRows(columns), isPlain: false })
    if (rows === undefined || isEmpty) {
      const selects = branches.map(branch => branch.select([]))
      return unionOf(selects.length > 0 ? selects : [noRows(columns)], conditions)
    }
    // A slice counts as smaller, because it may fit into a hash table where the other side of its join does not.
    const counted = { columns, rows: (rows * fileShare) / (slice?.modulus ?? 1) }
    return countedUnion(branches, conditions, counted, () => this.#database.newPath())
  }

  /** Warns of the suspect values that the query has read, or fails. */
  async reportSuspects(): Promise<void> {
    if (!this.#hasChecks()) return
    if ((await this.#database.rows(`SELECT 1 WHERE nextval('${SUSPECTS}') > 1`)).length === 0) return
    for (const scan of this.#scans) await scan.reportSuspects(this.#database, this.#isSave)
  }

  /** Attributes a DuckDB error to a stored file. Undefined if no file caused it. */
  async asFileError(error: DuckError): Promise<ShoalError | undefined> {
    for (const scan of this.#scans) {
      const fault = await scan.diagnose(error, this.#database)
      if (fault !== undefined) return fault
    }
    return undefined
  }

  #hasChecks(): boolean {
    return this.#scans.some(({ hasChecks }) => hasChecks)
  }

  async #exchanged(source: Source<'exchange'>, columns: readonly TypedColumn[]): Promise<InputRows> {
    const files =
      this.#fetched.get(source) ?? (await fetchExchange(source, this.#database, this.#host, this.#signal))
    this.#fetched.set(source, files)
    const items = columns.map(decodedColumn).join(', ')
    return {
      files,
      branchesOf(some) {
        const paths = some.map(({ path }) => path)
        const select: Branch['select'] = options =>
          `SELECT ${items} FROM ${reader('parquet', paths, options)}`
        return paths.length === 0 ? [] : [{ select, isPlain: true }]
      },
    }
  }

  /** One SELECT for each run of ranges that are read in the same way. */
  async #stored(
    { scan, ranges }: Source<'files'>,
    columns: readonly TypedColumn[],
    inBatches: boolean,
  ): Promise<InputRows> {
    const wanted = this.#wantedOf(scan)
    const stored = columns.filter(({ name }) => !scan.constants.includes(name) && name !== scan.rowNumber)
    const runs: Run[] = []
    const unsure: Staged[] = []
    const schema = scan.table && new SchemaAdapter(this.#database, stored, scan.mapping)
    const own: ScannedRange[] = []
    for (const range of ofPart(ranges, this.#host.partition))
      own.push(...(await rangesWithRows(range, scan.files[range.file]!, this.#host)))
    // One strict reader per kind suffices to fail on an open quote. One overall would not: filters may skip a kind.
    const failing = new Set<string>()
    const hasVectors = own.some(({ file }) => skipsRows(scan.files[file]!))
    let followsPlain = false
    for (const { kind, group } of groupsOf(scan, own, columns)) {
      const { where, file: first } = group[0]!
      const index = scan.files[first]!.reading
      const reading = scan.readings[index]!
      const skipped = await skippedRowsOf(scan.files[first]!, this.#host)
      for (const staging of await this.#stager.stage(group, scan, wanted, inBatches)) {
        const fitted = await schema?.adapt(staging)
        const names = fitted?.names ?? reading.names
        const isLarge = (staging.size?.decodedBytes ?? 0) > OWN_READER_BYTES && staging.rows === undefined
        const isAlone =
          ((scan.constants.length > 0 || hasVectors) && shadowsVirtualColumns(names)) ||
          (isLarge && (skipped !== undefined || scan.rowNumber !== undefined))
        if (reading.mayHaveMore === true) unsure.push(staging)
        if (scan.format === 'json' && !this.#isJsonChecked)
          await refuseBooleans(staging, reading, stored, this.#database)
        // Pre-checking one small file's numbers costs more than checking them in SQL, but far less than an extra
        // reader.
        const isMinor: boolean = !followsPlain && !staging.split && isSmall(scan, staging.file, staging.range)
        const plain: Reading | undefined = isMinor ? undefined : withPlainNumbers(staging, reading, stored)
        followsPlain = plain !== undefined
        const { options: always } = plain ?? reading
        const given = staging.range.start === 0 ? [...always, ...reading.headOptions] : always
        const isOpen =
          !failing.has(kind) &&
          mayDropRecords(own.length, given) &&
          (await hasOpenQuote(staging, reading, given, this.#database))
        if (isOpen) failing.add(kind)
        const options = isOpen ? strictOptions(given) : given
        const way = `${fitted?.kind ?? index} ${options.length} ${plain === undefined} ${isAlone || isOpen ? runs.length : ''}`
        if (runs.at(-1)?.way !== way || runs.at(-1)?.where !== where)
          runs.push({
            way,
            where,
            scan: new CheckedScan(scan, plain ?? reading, options, columns, fitted?.values),
          })
        runs.at(-1)!.scan.files.push(withDeletedRows(staging, skipped))
      }
    }
    // All readings of JSON have the same names.
    if (unsure.length > 0 && !this.#isJsonChecked) await this.#checkKeys(unsure, scan.readings[0]!, columns)
    for (const run of runs) this.#scans.push(run.scan)
    return rowsOfRuns(runs)
  }

  /** A query that wants all columns must not miss any key, and no query a nested key that it uses. */
  async #checkKeys(
    staged: readonly Staged[],
    reading: Reading,
    columns: readonly TypedColumn[],
  ): Promise<void> {
    const wantsAll = reading.names.every(name => columns.some(each => each.name === name))
    const structs = columns.filter(hasStruct).map(({ name }) => folded(name))
    const used =
      reading.usedPaths?.filter(([name = '']) => structs.includes(name)) ??
      (this.#givesStructs ? structs.map(name => [name]) : [])
    if (!wantsAll && used.length === 0) return
    const { file, split } = staged[0]!
    const paths = staged.map(({ path }) => path)
    const found = await unknownKey(this.#database, paths, columns, wantsAll ? undefined : used).catch(
      (error: unknown) => {
        if (!(error instanceof DuckError)) throw error
        return error
      },
    )
    if (found === undefined) return
    if (staged.length > 1 || split !== undefined) {
      for (const each of staged.length === 1 && split ? await split() : staged)
        await this.#checkKeys([each], reading, columns)
      return
    }
    const syntax = syntaxOf(reading)
    if (found instanceof DuckError) throw (await fileError(found, staged, syntax)) ?? found
    const fault =
      `it has a key "${found}" that the first records have not; ` +
      `${syntax.call('json', { sampleSize: -1 })} finds all keys, and ${syntax.options({ schema: {} })} names those to read`
    throw badContent(file.path, fault)
  }

  /** The columns that any input reads from these files. */
  #wantedOf({ files }: Scan): TypedColumn[] {
    const same = this.#inputs.filter(
      ({ source }) => source.kind === 'files' && source.scan.files[0]?.path === files[0]?.path,
    )
    return same.flatMap(({ columns }) => columns)
  }
}

/** Adjacent files that are read in the same way. */
interface Run {
  way: string
  where: string | undefined
  scan: CheckedScan
}

function rowsOfRuns(runs: readonly Run[]): InputRows {
  // Not by path: a file that the query lists twice is staged once.
  const origins = new Map<InputFile, { run: Run; staged: Staged }>()
  for (const run of runs)
    for (const staged of run.scan.files)
      origins.set({ path: staged.path, decodedBytes: 0, rowBytes: 0, ...staged.size }, { run, staged })
  return {
    files: [...origins.keys()],
    branchesOf(files) {
      const byRun = Map.groupBy(
        files.map(file => origins.get(file)!),
        ({ run }) => run,
      )
      return Array.from(byRun, ([{ scan, where }, own]) => {
        const part = scan.over(own.map(({ staged }) => staged))
        return {
          select: options => unionOf([part.select(options)], where === undefined ? [] : [where]),
          isPlain: where === undefined && part.isPlainParquet,
        }
      })
    },
  }
}

interface RangeGroup {
  /** Equal for ranges with the same reading, filter and used per-file constants. */
  kind: string
  group: ScannedRange[]
}

/** Groups adjacent small files of the same kind. Every other range is its own group. */
function groupsOf(
  scan: Scan,
  ranges: readonly ScannedRange[],
  columns: readonly TypedColumn[],
): RangeGroup[] {
  const used = scan.constants.map(constant => columns.some(({ name }) => name === constant))
  const numbersRows = columns.some(({ name }) => name === scan.rowNumber)
  const groups: RangeGroup[] = []
  let joinedKind: string | undefined
  for (const range of ranges) {
    const file = scan.files[range.file]!
    const kind = JSON.stringify([file.reading, range.where, file.constants.filter((_, at) => used[at])])
    const mayJoin = !numbersRows && range.rows === undefined && isSmall(scan, file, range)
    if (!mayJoin || kind !== joinedKind) groups.push({ kind, group: [] })
    groups.at(-1)!.group.push(range)
    joinedKind = mayJoin ? kind : undefined
  }
  return groups
}

function hasStruct({ type }: TypedColumn): boolean {
  return containsKind(type, 'struct')
}
