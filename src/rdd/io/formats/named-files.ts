import { pushAll } from '../../../base/arrays.ts'
import { ShoalError } from '../../../base/errors.ts'
import { FileNames } from '../../../base/paths/output-layout.ts'
import { encodeRows } from '../../../rows/index.ts'
import { partName } from '../../plan/detached-job.ts'
import {
  MANIFESTS,
  TASK_FOLDERS_MAX,
  tooManyFolders,
  type SinkChunk,
  type WrittenFile,
} from '../../plan/inputs/sink-chunks.ts'
import { PIECE_BYTES, type FolderStart } from '../../plan/fragment.ts'
import { ENGINE } from '../../task/config.ts'
import { RowSizes } from '../../task/row-sizes.ts'
import { boundedChunks, type Chunks, type StreamFunction } from '../../task/stream-step.ts'
import { folderName, folderValue } from './folder-columns.ts'
import { jsonText } from './json-text.ts'
import { flattened, plainRow, unpackRows, type Packed, type RowFormat } from './packed-rows.ts'
import { hasPointZero, type PointZeroFolders } from './point-zero-folders.ts'
import { isRecord } from './schema/row-schema.ts'

/** Writers for saves that name their own files, such as appends and `partitionBy`. A `FileStart` precedes each file. */

/** A row without its partition columns, and its folder: `year=2025/month=1`. */
type Keyed = readonly [folder: string, row: unknown]

/** The key of the schema summary, which sorts before all folders. */
const SUMMARY = ''

/** The chunk size of `keyByFolder`, unless rows are long. */
const KEYED_ROWS = 256

/** Writes pairs of name and bytes. */
export function binaryFiles(): StreamFunction {
  return async function* (chunks) {
    const names = new FileNames()
    for await (const chunk of chunks) {
      for (const pair of chunk) {
        const [file, bytes] = fileOf(pair)
        names.add(file)
        yield* fileChunks(file, bytes)
      }
    }
  }
}

function* fileChunks(file: string, bytes: Uint8Array): Generator<SinkChunk[], void> {
  yield [{ file }, bytes.subarray(0, PIECE_BYTES)]
  for (let at = PIECE_BYTES; at < bytes.length; at += PIECE_BYTES)
    yield [bytes.subarray(at, at + PIECE_BYTES)]
}

function fileOf(pair: unknown): [name: string, bytes: Uint8Array] {
  const [name, content]: unknown[] = Array.isArray(pair) ? pair : []
  if (typeof name !== 'string')
    throw new TypeError('saveAsBinaryFiles(): elements must be pairs [name, bytes], whose name is a string')
  if (typeof content === 'string') return [name, Buffer.from(content)]
  if (content instanceof ArrayBuffer) return [name, new Uint8Array(content)]
  if (ArrayBuffer.isView(content))
    return [name, new Uint8Array(content.buffer, content.byteOffset, content.byteLength)]
  const advice = content instanceof Promise ? ', but a promise: use mapAsync() and await it' : ''
  throw new TypeError(
    `saveAsBinaryFiles(): the content of ${JSON.stringify(name)} is neither bytes nor a string${advice}`,
  )
}

/**
 * Names the one part file of a partition. A partition without rows gets none, as its columns may be unknown.
 * @param ending Follows `part-00000`.
 * @param isPacked The elements are those of `withSummary`.
 */
export function namedPart(writer: StreamFunction, ending: string, isPacked: boolean): StreamFunction {
  return async function* (chunks, partition, ...rest) {
    let hasRows = false
    function* tracked(chunk: Iterable<unknown>): Generator {
      for (const element of chunk) {
        hasRows ||= !isPacked || (element instanceof Uint8Array && element.length > 0)
        yield element
      }
    }
    async function* watched(): Chunks {
      for await (const chunk of chunks) yield hasRows ? chunk : tracked(chunk)
    }
    const held: unknown[] = [{ file: partName(partition, ending) }]
    for await (const written of writer(watched(), partition, ...rest)) {
      pushAll(held, written)
      if (hasRows) yield held.splice(0)
    }
  }
}

/**
 * Keys rows by their folder, in a form that a sort can spill.
 * @param columns The known columns of the rows.
 * @param nested The columns that are Parquet lists or structs.
 */
export function keyByFolder(
  format: RowFormat | 'json',
  partitionBy: readonly string[],
  columns: readonly string[],
  nested: readonly string[],
  existing: PointZeroFolders = [],
): StreamFunction {
  return async function* (chunks) {
    const folders = new Folders(partitionBy, columns, existing)
    const sizes = new RowSizes()
    let keyed: Keyed[] = []
    let bytes = 0
    for await (const chunk of chunks) {
      for (const given of chunk) {
        const [folder, row] = folders.split(format === 'json' ? jsonRow(given) : given)
        keyed.push([
          folder,
          format === 'json' ? jsonText(row, 'saveAsJsonLines') : plainRow(format, row, nested),
        ])
        bytes += sizes.next(keyed.at(-1))
        if (keyed.length < KEYED_ROWS && bytes < ENGINE.sliceBytes) continue
        yield keyed
        keyed = []
        bytes = 0
      }
    }
    folders.end()
    yield keyed
  }
}

/** What `jsonText` writes in place of a row. */
function jsonRow(row: unknown): unknown {
  return isRecord(row) && typeof row['toJSON'] === 'function' ? jsonRow(row['toJSON']('')) : row
}

/** As `keyByFolder`, for the elements of `withSummary`. */
export function keyPackedByFolder(
  partitionBy: readonly string[],
  existing: PointZeroFolders = [],
): StreamFunction {
  return async function* (chunks) {
    const elements = flattened(chunks as AsyncIterable<Iterable<Packed>>)
    const { value: seen } = await elements.next()
    if (seen === undefined || seen instanceof Uint8Array)
      throw new TypeError('packed rows lack their summary')
    const names = seen.columns.map(([name]) => name)
    const stored = storedColumns(names, partitionBy)
    yield [[SUMMARY, { ...seen, columns: seen.columns.filter(([name]) => stored.includes(name)) }]]
    const folders = new Folders(partitionBy, names, existing)
    for await (const packed of elements) yield unpackRows(packed).map(row => folders.split(row))
    folders.end()
  }
}

/** The columns that are left for the files. @throws PLAN_INVALID when the folders take all */
export function storedColumns(names: readonly string[], partitionBy: readonly string[]): string[] {
  const stored = names.filter(name => !partitionBy.includes(name))
  if (stored.length > 0 || names.length === 0) return stored
  const reason = `partitionBy names all columns (${names.join(', ')}), so none is left for the files`
  throw new ShoalError('PLAN_INVALID', { reason }, reason)
}

/** Finds the folders of one partition's rows. */
class Folders {
  readonly #partitionBy: readonly string[]
  readonly #columns: readonly string[]
  readonly #existing: PointZeroFolders
  /** For each partition column, the folder names of its values. */
  readonly #names: Map<string | null, string>[]
  /** Rows of one folder share one string. */
  readonly #folders = new Map<string, string>()
  /** Partition columns that no row has had. */
  readonly #unseen: Set<string>

  constructor(partitionBy: readonly string[], columns: readonly string[], existing: PointZeroFolders) {
    this.#existing = existing
    this.#partitionBy = partitionBy
    this.#columns = columns.filter(name => !partitionBy.includes(name))
    this.#names = partitionBy.map(() => new Map())
    this.#unseen = new Set(partitionBy.filter(name => !columns.includes(name)))
  }

  split(row: unknown): Keyed {
    if (!isRecord(row)) throw new TypeError('partitionBy: rows must be objects, their columns by name')
    for (const column of this.#unseen) if (column in row) this.#unseen.delete(column)
    // Assigning to `__proto__` makes a column only where there is no prototype.
    const rest: Record<string, unknown> = Object.hasOwn(row, '__proto__') ? { __proto__: null } : {}
    for (const name of Object.keys(row)) if (!this.#partitionBy.includes(name)) rest[name] = row[name]
    // A class may have getters for them.
    if (Object.getPrototypeOf(row) !== Object.prototype)
      for (const name of this.#columns) rest[name] = row[name]
    return [this.#folderOf(row), rest]
  }

  /** A misspelt column would put all rows into the folder of null. */
  end(): void {
    const [column] = this.#unseen
    if (column === undefined || this.#folders.size === 0) return
    throw new TypeError(
      `partitionBy: no row of this partition has a column "${column}": check its name, or set it to null where it has no value`,
    )
  }

  #folderOf(row: Record<string, unknown>): string {
    let folder = ''
    for (const [at, column] of this.#partitionBy.entries()) {
      const given = row[column]
      const plain = folderValue(given, column)
      const value = hasPointZero(this.#existing, column, given) ? `${plain}.0` : plain
      const names = this.#names[at]!
      let name = names.get(value)
      if (name === undefined) names.set(value, (name = folderName(column, value)))
      folder = at === 0 ? name : `${folder}/${name}`
    }
    const known = this.#folders.get(folder)
    if (known !== undefined) return known
    if (this.#folders.size >= TASK_FOLDERS_MAX) throw tooManyFolders(this.#partitionBy)
    this.#folders.set(folder, folder)
    return folder
  }
}

/** Writes rows that are sorted by folder, so that one file is open at a time. @param ending Follows `part-00000`. */
export function inFolders(writer: StreamFunction, ending: string): StreamFunction {
  return async function* (chunks, partition, ...rest) {
    const runs = runsOf(chunks as AsyncIterable<Iterable<Keyed>>)
    const names = new FileNames()
    let { value: run } = await runs.next()
    const summary = run?.folder === SUMMARY ? run.rows : undefined
    if (summary !== undefined) run = (await runs.next()).value
    async function* rowsOf(folder: string): Chunks {
      if (summary !== undefined) yield summary
      for (; run?.folder === folder; run = (await runs.next()).value)
        yield summary === undefined ? run.rows : [encodeRows(run.rows)]
    }
    while (run !== undefined) {
      const { folder } = run
      const file = `${folder}/${partName(partition, ending)}`
      names.add(file)
      yield [{ file }]
      yield* writer(rowsOf(folder), partition, ...rest)
    }
  }
}

/** Groups consecutive rows of one folder, within each chunk. */
async function* runsOf(
  chunks: AsyncIterable<Iterable<Keyed>>,
): AsyncGenerator<{ folder: string; rows: unknown[] }, undefined> {
  for await (const chunk of boundedChunks(chunks)) {
    const runs: { folder: string; rows: unknown[] }[] = []
    for (const [folder, row] of chunk) {
      const last = runs.at(-1)
      if (last?.folder === folder) last.rows.push(row)
      else runs.push({ folder, rows: [row] })
    }
    yield* runs
  }
}

/** Names the files that a fragment of SQL has written: one, or one for each `FolderStart`. */
export function namedTableFiles(partitionBy: readonly string[], ending: string): StreamFunction {
  return async function* (chunks, partition) {
    const names = new FileNames()
    const name = partName(partition, ending)
    if (partitionBy.length === 0) yield [{ file: name }]
    for await (const chunk of flattened(chunks as AsyncIterable<Iterable<Uint8Array | FolderStart>>)) {
      if (chunk instanceof Uint8Array) {
        yield [chunk]
        continue
      }
      const file = pathOf(partitionBy, chunk, name)
      names.add(file)
      yield [{ file }]
    }
  }
}

/**
 * Like `namedTableFiles`, under `prefix`, followed by a manifest. The manifest is a file rather than the task's result,
 * because the committed files and the accepted result may come from different attempts.
 */
export function deltaFiles(partitionBy: readonly string[], prefix: string): StreamFunction {
  return async function* (chunks, partition) {
    const names = new FileNames()
    const written: WrittenFile[] = []
    for await (const chunk of flattened(
      chunks as AsyncIterable<Iterable<Uint8Array | (FolderStart & Pick<WrittenFile, 'statistics'>)>>,
    )) {
      if (chunk instanceof Uint8Array) {
        written.at(-1)!.bytes += chunk.length
        yield [chunk]
        continue
      }
      const path = pathOf(partitionBy, chunk, chunk.name ?? partName(partition, '.parquet'))
      const file = `${prefix}/${path}`
      names.add(file)
      written.push({ ...chunk, path, bytes: 0 })
      yield [{ file }]
    }
    if (written.length > 0)
      yield* fileChunks(`${MANIFESTS}/${partName(partition, '.json')}`, Buffer.from(JSON.stringify(written)))
  }
}

function pathOf(partitionBy: readonly string[], { values }: FolderStart, name: string): string {
  return [...partitionBy.map((column, at) => folderName(column, values[at] ?? null)), name].join('/')
}
