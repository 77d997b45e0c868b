import { inParallel } from '../../base/parallel.ts'
import type { FoundFile } from '../../rdd/plan/inputs/file-layout.ts'
import type { FileResolver } from '../../rdd/plan/ports/job-runner.ts'
import { Database } from '../duckdb/database.ts'
import { noRows } from '../duckdb/sql-text.ts'
import { sessionTable } from '../sources/files-source.ts'
import type { TableSource } from '../sources/table-source.ts'
import type { Connection } from './connection/connection.ts'
import type { RunningCopy } from './running-copy.ts'
import { copyStatement, parquetOf, PieceWriter } from './piece-writer.ts'
import type { ReadColumn } from './read-columns.ts'
import type { SourceSnapshot } from './source-snapshot.ts'

/** Rows of a source, as Parquet files of the session. Disposing of it removes them. */
export class Extract implements Disposable {
  readonly files: FoundFile[] = []
  rowCount = 0
  readonly #resolver: FileResolver
  readonly #target: string
  readonly #columns: readonly ReadColumn[]

  /** It begins without rows. */
  constructor(resolver: FileResolver, target: string, columns: readonly ReadColumn[]) {
    this.#resolver = resolver
    this.#target = target
    this.#columns = columns
  }

  /** Adds the rows that satisfy a condition. The first connection reads all ranges that no other one takes. */
  async copy(snapshot: SourceSnapshot, copy: RunningCopy, condition = 'true'): Promise<void> {
    const { connection: first, selection } = snapshot
    const { signal } = first
    const ranges = await snapshot.ranges()
    const name = ranges.length > 1 ? await snapshot.export() : ''
    const queue = ranges.map(range => `${snapshot.rows} AND ${condition} AND ${range}`).values()
    // A pooler may keep further connections waiting until the first one ends.
    const finished = new AbortController()
    const count = Math.min(selection.connections, ranges.length)
    try {
      await inParallel(Array.from({ length: count }).keys(), count, signal, async (index, failed) => {
        await using other =
          index === 0 ? undefined : await snapshot.join(name, AbortSignal.any([failed, finished.signal]))
        const connection = index === 0 ? first : other
        if (connection === undefined) return
        connection.signal = failed
        await this.#drain(connection, queue, copy)
        finished.abort()
      })
    } finally {
      first.signal = signal
    }
    copy.report()
  }

  /** The rows as a table, which is valid until disposal. */
  async table(signal: AbortSignal | undefined): Promise<TableSource> {
    await using database = await Database.open({ signal })
    if (this.files.length === 0)
      await this.#keep((await parquetOf(database, noRows(this.#columns))).content, signal)
    return await sessionTable(this.files, this.#target, { resolver: this.#resolver, database, signal })
  }

  /** Removes all rows. */
  clear(): void {
    for (const { path } of this.files.splice(0)) this.#resolver.discard(path)
    this.rowCount = 0
  }

  [Symbol.dispose](): void {
    this.clear()
  }

  async #drain(connection: Connection, queue: Iterable<string>, copy: RunningCopy): Promise<void> {
    const { signal } = connection
    await using database = await Database.open({ signal })
    await using writer = new PieceWriter(database, this.#target, this.#columns, file =>
      this.#keep(file, signal),
    )
    let sentRows = 0
    for (const rows of queue) {
      const chunks = connection.copyOut(copyStatement(this.#columns, rows))
      let next = await chunks.next()
      for (; next.done !== true; next = await chunks.next()) {
        const before = writer.rows.count
        await writer.write(next.value)
        copy.add(writer.rows.count - before, next.value.length)
      }
      sentRows += next.value
    }
    await writer.finish(sentRows)
    this.rowCount += sentRows
  }

  async #keep(content: Uint8Array, signal: AbortSignal | undefined): Promise<void> {
    const file = await this.#resolver.keep(content, { signal })
    // Only readers of the extract hold this list, so it tells when the file is no longer needed.
    this.files.push({ ...file, blocks: [...file.blocks] })
  }
}
