import { hash } from 'node:crypto'
import { ShoalError } from '../../base/errors.ts'
import { commitName, LOG_FOLDER } from '../delta/log/log-files.ts'
import type { Snapshot } from '../delta/log/snapshot.ts'
import { isMissing } from '../delta/log/table-files.ts'
import { loadSnapshot } from '../delta/log/table-log.ts'
import { commitsAfter, type Commit } from '../delta/read/commits.ts'
import { dataFilesOf } from '../delta/read/data-files.ts'
import { rowCountOf } from '../delta/read/statistics.ts'
import { noTable } from '../delta/write/table-write.ts'
import type { WriteContext } from '../delta/write/transaction.ts'
import { writablePath } from '../sources/catalog/catalog.ts'
import { changesSource, checkChangeNames } from '../sources/changes-source.ts'
import { Pins, type Binding } from '../statements/select/pins.ts'
import { batchLoop, limitsOf } from './batch-loop.ts'
import type { Batch, StreamOptions } from './batch.ts'
import type { Step, TablePosition } from './checkpoint-record.ts'
import { sequencesOf } from './checkpoint-store.ts'
import type { Progress, StreamSource } from './source.ts'

/** What a batch never splits: a commit, or a file of the initial content. */
type Unit = Commit & Pick<TablePosition, 'doneFiles'>

/** Implements `mesh.tableChanges`. */
export async function* tableChanges<Rows extends { count(options: object): Promise<number> }>(
  context: Omit<WriteContext, 'signal'> & { frameOf(sql: string, binding: Binding): Rows },
  name: string,
  options: StreamOptions,
): AsyncGenerator<{ rows: Rows } & Batch, void, undefined> {
  const { files } = context
  const { checkpoint, follow, signal } = options
  const limits = limitsOf(options)
  const path = await writablePath(files, name, { signal })
  const log = `${path}/${LOG_FOLDER}`
  // A mistyped name must not leave a checkpoint that belongs to it.
  const needsTable = !follow && (await sequencesOf(files, checkpoint, { signal })).length === 0
  if (needsTable && (await loadSnapshot(files, path, { signal })) === undefined) throw noTable(path)
  let revision = follow ? await files.store.watch(log, undefined, { signal }) : undefined
  /** The version that was read last, from which the next scan goes on. */
  let table: Snapshot | undefined
  let group: Unit[] = []

  function stopped(reason: string, cause?: unknown): ShoalError {
    const message = `the checkpoint ${checkpoint} cannot follow ${path}: ${reason}. To start again with its content, run \`shoal streams remove ${checkpoint}\` and empty the tables that the loop writes`
    return new ShoalError('SOURCE_CHANGED', { checkpoint, path }, message, { cause })
  }

  function overtaken(error: unknown): never {
    throw isMissing(error) ? stopped('unread files are gone, as after an early VACUUM', error) : error
  }

  async function digestOf(version: number): Promise<string | undefined> {
    const content = await files.store.read(`${log}/${commitName(version)}`, { signal })
    return content && hash('sha256', content)
  }

  async function check(position: TablePosition | undefined): Promise<void> {
    if (position !== undefined && (await digestOf(position.version)) !== position.digest)
      throw stopped('it was dropped, replaced or restored from a backup, or VACUUM has cleaned its log')
  }

  async function* unitsFrom({ version, doneFiles }: TablePosition, last: number) {
    if (table?.version !== version)
      table = await loadSnapshot(files, path, { signal, version }).catch(overtaken)
    if (table === undefined) throw stopped('it was dropped')
    if (doneFiles !== undefined) yield* contentOf(table, doneFiles)
    for await (const commit of commitsAfter(files, table, { path, version: last }, { signal, overtaken })) {
      table = commit.table
      yield commit
    }
  }

  function rowsOf(commits: readonly Commit[]): Rows {
    const [pins, changes] = [new Pins(), { table: commits.at(-1)!.table, commits, overtaken }]
    pins.tables.set('changes', (lookup, viewOf) => changesSource(changes, lookup, viewOf))
    return context.frameOf('FROM changes', { pins })
  }

  async function stepOf({ head }: Progress, latest: Snapshot): Promise<Step> {
    const [{ version }, { doneFiles }] = [group.at(-1)!.table, group.at(-1)!]
    const position = { version, doneFiles, digest: await digestOf(version) }
    // The table may have been replaced while the loop's body ran.
    await check(head.position)
    const isBatch = hasRows(group) ?? (await rowsOf(group).count({ signal })) > 0
    return { isBatch, position, size: group.length, remaining: latest.version - version }
  }

  async function* steps(progress: Progress, latest: Snapshot | undefined): AsyncGenerator<Step> {
    if (latest === undefined) return
    checkChangeNames(latest)
    const start = progress.head.position ?? { version: latest.version, doneFiles: 0 }
    let [count, bytes] = [0, 0]
    group = []
    for await (const unit of unitsFrom(start, latest.version)) {
      const adds = [...unit.added, ...unit.removed]
      const ownBytes = adds.reduce((sum, { size }) => sum + size, 0)
      const isFull = count + adds.length > limits.maxFiles || bytes + ownBytes > limits.maxBytes
      const endsContent = group[0]?.table.version === start.version && unit.table.version > start.version
      if (group.length > 0 && (isFull || endsContent || unit.fault !== undefined)) {
        yield await stepOf(progress, latest)
        group = []
        count = bytes = 0
      }
      if (unit.fault !== undefined) throw stopped(unit.fault)
      group.push(unit)
      count += adds.length
      bytes += ownBytes
    }
    if (group.length > 0) yield await stepOf(progress, latest)
  }

  const source: StreamSource<{ rows: Rows }> = {
    origin: { kind: 'table', name: path },
    async scan(progress) {
      const latest = await loadSnapshot(files, path, { signal })
      await check(progress.head.unfinished?.position ?? progress.head.position)
      return steps(progress, latest)
    },
    async open({ position, size }, { head }, { isReplay }) {
      const { version } = position!
      if (isReplay)
        for await (const unit of unitsFrom(head.position ?? { version, doneFiles: 0 }, version))
          if (group.push(unit) === size) break
      return { content: { rows: rowsOf(group) }, [Symbol.dispose]() {} }
    },
    async changed() {
      revision = await files.store.watch(log, revision, { signal })
    },
  }
  yield* batchLoop(context, source, options)
}

/** The files of a version as inserts, in an order that every program finds again. */
function* contentOf(table: Snapshot, from: number): Generator<Unit> {
  const all = dataFilesOf(table)
  if (all.length === 0) yield { table, added: [], removed: [] }
  for (let done = from + 1; done <= all.length; done++)
    yield { table, added: [all[done - 1]!.add], removed: [], ...(done < all.length && { doneFiles: done }) }
}

/** Whether commits change rows. Undefined if the row counts in the log cannot tell. */
function hasRows(commits: readonly Commit[]): boolean | undefined {
  const rowsIn = (adds: Commit['added']): number =>
    adds.reduce((sum, add) => sum + (rowCountOf(add) ?? NaN) - (add.deletionVector?.cardinality ?? 0), 0)
  if (commits.some(({ added, removed }) => Math.abs(rowsIn(added) - rowsIn(removed)) > 0)) return true
  return commits.every(({ added, removed }) => rowsIn(added) + rowsIn(removed) === 0) ? false : undefined
}
