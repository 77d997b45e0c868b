import { appendFileSync } from 'node:fs'
import { badContent } from '../../../base/content/bad-content.ts'
import type { ShoalError } from '../../../base/errors.ts'
import {
  ofPart,
  type Column,
  type Fragment,
  type FragmentInput,
  type InputSource,
  type Scan,
} from '../../plan/fragment.ts'
import { unpacked } from '../carried-types.ts'
import { CheckedScan, MISFIT, SUSPECTS } from './checked-scan.ts'
import type { Database } from '../database.ts'
import { fileError } from './file-errors.ts'
import type { FragmentHost } from '../fragment-host.ts'
import { unknownKey } from './json-keys.ts'
import { withPlainNumbers } from './plain-numbers.ts'
import type { DuckError } from '../sql-errors.ts'
import { folded, identifier, noRows, reader } from '../sql-text.ts'
import { stageParquet, stageText, type Staging } from './staged-files.ts'

type Source<Kind> = Extract<InputSource, { kind: Kind }>

/** Fetches the inputs of one task into the directory of its DuckDB, and gives them their names there. */
export class InputViews {
  /** What stands for stored files, by range. A table that a query names twice is fetched once. */
  readonly staged = new Map<string, Staging>()
  readonly #database: Database
  readonly #host: FragmentHost
  readonly #signal: AbortSignal
  readonly #inputs: readonly FragmentInput[]
  /** The result of the task has whole structs, not only fields that the query names. */
  readonly #givesStructs: boolean
  readonly #scans: CheckedScan[] = []

  constructor(
    database: Database,
    { inputs, columns, output }: Fragment,
    host: FragmentHost,
    signal: AbortSignal,
  ) {
    this.#database = database
    this.#inputs = inputs
    this.#givesStructs = output.kind !== 'exchange' && columns.some(hasStruct)
    this.#host = host
    this.#signal = signal
  }

  /** A WITH would be cheaper, but over one DuckDB refuses some joins in correlated subqueries. */
  async create(): Promise<void> {
    const views: string[] = []
    for (const { name, columns, source, where } of this.#inputs) {
      const selects =
        source.kind === 'files' ? await this.#stored(source, columns) : await this.#exchanged(source, columns)
      const rows = selects.join(' UNION ALL ') || noRows(columns)
      const sql = where === undefined ? rows : `FROM (${rows}) WHERE ${ofPart(where, this.#host.partition)}`
      views.push(`CREATE TEMP VIEW ${identifier(name)} AS ${sql}`)
    }
    if (this.#hasChecks()) views.unshift(`CREATE TEMP SEQUENCE ${SUSPECTS}`)
    if (views.length > 0) await this.#database.run(views.join(';'))
  }

  /** Warns of the suspect values that the query has read. */
  async warn(): Promise<void> {
    if (!this.#hasChecks()) return
    if ((await this.#database.rows(`SELECT 1 WHERE nextval('${SUSPECTS}') > 1`)).length === 0) return
    for (const scan of this.#scans) await scan.warn(this.#database)
  }

  /** DuckDB's error as one about a stored file. Undefined if no file is to blame. */
  async blame(error: DuckError): Promise<ShoalError | undefined> {
    for (const scan of error.reason.includes(MISFIT) ? this.#scans : []) {
      const refusal = await scan.refusal(this.#database)
      if (refusal !== undefined) return refusal
    }
    return await fileError(error, this.staged.values())
  }

  #hasChecks(): boolean {
    return this.#scans.some(({ hasChecks }) => hasChecks)
  }

  async #exchanged({ parent, buckets }: Source<'exchange'>, columns: readonly Column[]): Promise<string[]> {
    const paths: string[] = []
    for (const bucket of ofPart(buckets, this.#host.partition)) {
      let isOpen = false
      await this.#host.readParent(parent, bucket, piece => {
        this.#signal.throwIfAborted()
        if (!isOpen && piece.length > 0) paths.push(this.#database.newPath())
        isOpen = piece.length > 0
        if (isOpen) appendFileSync(paths.at(-1)!, piece)
      })
    }
    return paths.length === 0
      ? []
      : [`SELECT ${columns.map(unpacked).join(', ')} FROM ${reader('parquet', paths, [])}`]
  }

  /** One SELECT for each run of ranges that are read in the same way. */
  async #stored({ scan, ranges }: Source<'files'>, columns: readonly Column[]): Promise<string[]> {
    const wanted = this.#wantedOf(scan)
    const runs: { way: string; where: string | undefined; scan: CheckedScan }[] = []
    for (const { file: index, where, ...range } of ofPart(ranges, this.#host.partition)) {
      const file = scan.files[index]!
      const reading = scan.readings[file.reading]!
      const { names, headOptions, quoting, footerLines, mayHaveMore } = reading
      const key = JSON.stringify([
        file.path,
        file.fileId,
        range,
        scan.format,
        scan.encoding,
        quoting,
        footerLines,
        [...wanted],
      ])
      let staging = this.staged.get(key)
      if (staging === undefined) {
        staging = {
          host: this.#host,
          signal: this.#signal,
          format: scan.format,
          file,
          range,
          path: this.#database.newPath(),
        }
        this.staged.set(key, staging)
        if (scan.format !== 'parquet') await stageText(staging, scan)
        else
          await stageParquet(
            staging,
            new Set(names.flatMap((name, at) => (wanted.has(folded(name)) ? [at] : []))),
          )
      }
      if (mayHaveMore === true) await this.#checkKeys(staging, names, columns)
      const plain = withPlainNumbers(
        staging,
        reading,
        columns.filter(({ name }) => !scan.constants.includes(name)),
      )
      const { options: always } = plain ?? reading
      const options = range.start === 0 ? [...always, ...headOptions] : always
      // A column of that name hides the number by which one reader tells its files apart.
      const isAlone = scan.constants.length > 0 && names.some(name => folded(name) === 'file_index')
      const way = `${file.reading} ${options.length} ${plain === undefined} ${isAlone ? runs.length : ''}`
      if (runs.at(-1)?.way !== way || runs.at(-1)?.where !== where)
        runs.push({ way, where, scan: new CheckedScan(scan, plain ?? reading, options, columns) })
      runs.at(-1)!.scan.files.push({ ...staging, file })
    }
    for (const run of runs) this.#scans.push(run.scan)
    return runs.map(run =>
      run.where === undefined ? run.scan.select() : `FROM (${run.scan.select()}) WHERE ${run.where}`,
    )
  }

  /** A query that wants all columns must not miss a key, and one that returns a struct should not miss a field. */
  async #checkKeys(
    { path, file }: Staging,
    names: readonly string[],
    columns: readonly Column[],
  ): Promise<void> {
    const wantsAll = names.every(name => columns.some(each => each.name === name))
    const structs = this.#givesStructs ? columns.filter(hasStruct) : []
    if (!wantsAll && structs.length === 0) return
    const found = await unknownKey(this.#database, [path], wantsAll ? columns : structs, wantsAll)
    if (found === undefined) return
    const fault = `it has a key "${found}" that the first records have not; read_json(path, sample_size = -1) finds all keys, and columns = {…} names those to read`
    if (wantsAll) throw badContent(file.path, fault)
    this.#host.warn(`key ${found}`, `${file.path}: ${fault}`)
  }

  /** Names of the columns that any input has of these files. */
  #wantedOf({ files }: Scan): Set<string> {
    const same = this.#inputs.filter(
      ({ source }) => source.kind === 'files' && source.scan.files[0]?.path === files[0]?.path,
    )
    return new Set(same.flatMap(({ columns }) => columns.map(({ name }) => folded(name))))
  }
}

function hasStruct({ type }: Column): boolean {
  return type.includes('STRUCT(')
}
