import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { DuckDBInstance, type DuckDBConnection } from '@duckdb/node-api'
import { DIALECT_SETTINGS } from '../../../src/sql/duckdb/version/settings.ts'
import type { createLocal } from '../../../src/sql/index.ts'

/** A standalone DuckDB, as an oracle and to exchange files with. Its temporary folder is removed on disposal. */
export class Duck implements AsyncDisposable {
  readonly folder: string
  readonly #connection: DuckDBConnection
  #files = 0

  private constructor(folder: string, connection: DuckDBConnection) {
    this.folder = folder
    this.#connection = connection
  }

  static async open(): Promise<Duck> {
    const folder = await mkdtemp(join(tmpdir(), 'shoal-duckdb-'))
    const instance = await DuckDBInstance.create(':memory:', { ...DIALECT_SETTINGS, threads: '1' })
    const connection = await instance.connect()
    // Results must not depend on the machine's time zone.
    await connection.run(`set timezone = 'UTC'`)
    return new Duck(folder, connection)
  }

  async query(sql: string): Promise<Record<string, unknown>[]> {
    return await (await this.#connection.run(sql)).getRowObjectsJS()
  }

  /** A unique path in the temporary folder, for use in a SQL string literal. */
  newPath(ending: string): string {
    return join(this.folder, `${this.#files++}${ending}`)
  }

  /** Copies the part files of a saved dataset to the temporary folder. @returns A glob that matches them */
  async take(local: ReturnType<typeof createLocal>, path: string, ending: string): Promise<string> {
    const folder = this.newPath('')
    await mkdir(folder)
    const parts = local.files.list(path).filter(part => part.endsWith(ending))
    for (const part of parts) await writeFile(join(folder, basename(part)), local.files.read(part))
    return join(folder, `*${ending}`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#connection.closeSync()
    await rm(this.folder, { recursive: true, force: true })
  }
}
