import { readFile, writeFile } from 'node:fs/promises'
import { commitName, LOG_FOLDER } from '../../../src/sql/delta/log/log-files.ts'
import type { DeltaType } from '../../../src/sql/delta/log/schema.ts'
import type { LocalFiles } from '../../../src/rdd/local/local-files.ts'
import type { Duck } from './duckdb.ts'

/** Helpers that build Delta logs action by action, to simulate other writers. */

export const PROTOCOL = { protocol: { minReaderVersion: 1, minWriterVersion: 2 } }

export function structOf(columns: Record<string, DeltaType>, metadata = {}): DeltaType {
  const fields = Object.entries(columns).map(([name, type]) => ({ name, type, nullable: true, metadata }))
  return { type: 'struct', fields }
}

export function metaData(columns: Record<string, DeltaType>, more = {}): object {
  const format = { provider: 'parquet', options: {} }
  const schemaString = JSON.stringify(structOf(columns))
  return { metaData: { id: 'table', format, schemaString, partitionColumns: [], configuration: {}, ...more } }
}

export function commitOf(actions: readonly object[]): string {
  return actions.map(action => JSON.stringify(action)).join('\n')
}

export async function parquetOf(duck: Duck, query: string, options = ''): Promise<Buffer> {
  const path = duck.newPath('.parquet')
  await duck.query(`COPY (${query}) TO '${path}' (FORMAT parquet${options && `, ${options}`})`)
  return await readFile(path)
}

const TEXTS = 'MAP(VARCHAR, VARCHAR)'
const CHECKPOINT_COLUMNS = `{
  protocol: 'STRUCT(minReaderVersion INTEGER, minWriterVersion INTEGER, readerFeatures VARCHAR[], writerFeatures VARCHAR[])',
  metaData: 'STRUCT(id VARCHAR, format STRUCT(provider VARCHAR, options ${TEXTS}), schemaString VARCHAR,
    partitionColumns VARCHAR[], configuration ${TEXTS})',
  add: 'STRUCT(path VARCHAR, partitionValues ${TEXTS}, size BIGINT, modificationTime BIGINT, dataChange BOOLEAN, stats VARCHAR)',
  remove: 'STRUCT(path VARCHAR, deletionTimestamp BIGINT, dataChange BOOLEAN)',
  sidecar: 'STRUCT(path VARCHAR)'}`

export async function checkpointOf(duck: Duck, actions: readonly object[]): Promise<Buffer> {
  const path = duck.newPath('.json')
  await writeFile(path, commitOf(actions))
  return await parquetOf(
    duck,
    `FROM read_json('${path}', format = 'newline_delimited', columns = ${CHECKPOINT_COLUMNS})`,
  )
}

export class WrittenLog {
  readonly path: string
  readonly #files: LocalFiles
  readonly #duck: Duck
  #commits = 0
  #adds = 0

  constructor(files: LocalFiles, duck: Duck, path = '/t') {
    this.path = path
    this.#files = files
    this.#duck = duck
  }

  /** Writes the rows of a query as a Parquet file, and returns the `add` action for it. */
  async add(name: string, query: string, more = {}, options = ''): Promise<{ add: { path: string } }> {
    const content = await parquetOf(this.#duck, query, options)
    this.#files.write(`${this.path}/${name}`, content)
    const path = name.split('/').map(encodeURIComponent).join('/')
    const add = {
      path,
      partitionValues: {},
      size: content.length,
      modificationTime: this.#adds++,
      dataChange: true,
    }
    return { add: { ...add, ...more } }
  }

  commit(...actions: object[]): void {
    this.write(commitName(this.#commits++), commitOf(actions))
  }

  /** Writes a file in the log folder. */
  write(name: string, content: string | Uint8Array): void {
    this.#files.write(`${this.path}/${LOG_FOLDER}/${name}`, content)
  }

  delete(...names: string[]): void {
    for (const name of names) this.#files.discard(`${this.path}/${LOG_FOLDER}/${name}`)
  }
}

export function removeOf({ add: { path } }: { add: { path: string } }, more = {}): object {
  return { remove: { path, dataChange: true, deletionTimestamp: 1, ...more } }
}
