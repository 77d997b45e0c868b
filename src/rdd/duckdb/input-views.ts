import { appendFileSync } from 'node:fs'
import { badContent } from '../../base/bad-content.ts'
import { ofPart, type Column, type FragmentInput, type InputSource, type Scan } from '../plan/fragment.ts'
import { unpacked } from './carried-types.ts'
import type { Database } from './database.ts'
import { notWholeText } from './file-errors.ts'
import type { FragmentHost } from './fragment-host.ts'
import { unknownKey } from './json-keys.ts'
import { folded, identifier, literal, literalList, noRows } from './sql-text.ts'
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

  constructor(database: Database, inputs: readonly FragmentInput[], host: FragmentHost, signal: AbortSignal) {
    this.#database = database
    this.#inputs = inputs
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
    if (views.length > 0) await this.#database.run(views.join(';'))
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
    const runs: { way: string; options: string[]; files: Staging[] }[] = []
    for (const { file: index, ...range } of ofPart(ranges, this.#host.partition)) {
      const file = scan.files[index]!
      const { names, options: always, headOptions, quoting, mayHaveMore } = scan.readings[file.reading]!
      const key = JSON.stringify([
        file.path,
        file.fileId,
        range,
        scan.format,
        scan.encoding,
        quoting,
        [...wanted],
      ])
      let staging = this.staged.get(key)
      if (staging === undefined) {
        staging = { host: this.#host, signal: this.#signal, file, range, path: this.#database.newPath() }
        this.staged.set(key, staging)
        if (scan.format !== 'parquet') await stageText(staging, scan)
        else
          await stageParquet(
            staging,
            new Set(names.flatMap((name, at) => (wanted.has(folded(name)) ? [at] : []))),
          )
      }
      if (mayHaveMore === true && names.every(name => columns.some(each => each.name === name)))
        await this.#checkKeys(staging, columns)
      const options = range.start === 0 ? [...always, ...headOptions] : always
      // A column of that name hides the number by which one reader tells its files apart.
      const isAlone = scan.constants.length > 0 && names.some(name => folded(name) === 'file_index')
      const way = `${file.reading} ${options.length} ${isAlone ? runs.length : ''}`
      if (runs.at(-1)?.way !== way) runs.push({ way, options, files: [] })
      runs.at(-1)!.files.push({ ...staging, file })
    }
    return runs.map(({ options, files }) => {
      const items = columns.map(
        ({ name, type }) => `(${valueOf(name, scan, files)})::${type} AS ${identifier(name)}`,
      )
      return `SELECT ${items.join(', ')} FROM ${reader(
        scan.format,
        files.map(({ path }) => path),
        options,
      )}`
    })
  }

  /** A query that wants all columns must not miss a key. */
  async #checkKeys({ path, file }: Staging, columns: readonly Column[]): Promise<void> {
    const found = await unknownKey(this.#database, [path], columns)
    if (found === undefined) return
    throw badContent(
      file.path,
      `it has a key "${found}" that the first records have not; read_json(path, sample_size = -1) finds all keys, and columns = {…} names those to read`,
    )
  }

  /** Names of the columns that any input has of these files. */
  #wantedOf({ files }: Scan): Set<string> {
    const same = this.#inputs.filter(
      ({ source }) => source.kind === 'files' && source.scan.files[0]?.path === files[0]?.path,
    )
    return new Set(same.flatMap(({ columns }) => columns.map(({ name }) => folded(name))))
  }
}

/** A call of DuckDB's reader over files of this machine. */
export function reader(format: Scan['format'], paths: readonly string[], options: readonly string[]): string {
  return `read_${format}(${[literalList(paths), 'hive_partitioning = false', ...options].join(', ')})`
}

/** The expression that gives a column of the table from these files. */
function valueOf(name: string, scan: Scan, files: readonly Staging[]): string {
  const ofFile = (values: (string | null)[]): string =>
    values.length === 1 ? literal(values[0]!) : `${literalList(values)}[file_index::BIGINT + 1]`
  const constant = scan.constants.indexOf(name)
  if (constant >= 0) return ofFile(files.map(({ file }) => file.constants[constant] ?? null))
  const { file } = files[0]!
  if (!scan.readings[file.reading]!.names.some(each => folded(each) === folded(name))) return 'NULL'
  const it = identifier(name)
  if (!scan.guessedWhole.includes(name)) return it
  const failure = `error(${notWholeText(ofFile(files.map(({ path }) => path)), name, it)})`
  return `CASE WHEN ${it} <> trunc(${it}) OR abs(${it}) > ${Number.MAX_SAFE_INTEGER} THEN ${failure} ELSE ${it} END`
}
