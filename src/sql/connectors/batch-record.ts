import { z } from 'zod'
import { hasCode, ShoalError } from '../../base/errors.ts'
import { printable } from '../../base/printable.ts'
import type { Txn } from '../delta/log/actions.ts'
import { identifier, literal } from '../duckdb/sql-text.ts'
import type { Connection } from './connection/connection.ts'
import { postgresFailed } from './connection/failures.ts'
import type { TargetTable } from './target-table.ts'

/** A `regclass` follows a rename and survives pg_dump, but does not match a table that was created again. */
const COLUMNS =
  'app_id text, target regclass, version bigint NOT NULL, is_partial boolean NOT NULL, PRIMARY KEY (app_id, target)'
const INSUFFICIENT_PRIVILEGE = '42501'

/** The row of the table `shoal_txn` that has an application's last version in a target. It is in the target's schema. */
export class BatchRecord {
  readonly #connection: Connection
  readonly #txn: Txn
  readonly #table: string
  readonly #key: [appId: string, target: string]

  constructor(connection: Connection, target: TargetTable, txn: Txn) {
    this.#connection = connection
    this.#txn = txn
    this.#table = `${identifier(target.schema)}.shoal_txn`
    this.#key = [txn.appId, target.sql]
  }

  /** Call it outside a transaction, so that other writers need not wait for that. */
  async createTable(): Promise<void> {
    if (await this.#exists()) return
    const create = `CREATE TABLE ${this.#table} (${COLUMNS})`
    try {
      await this.#connection.run(create)
    } catch (error) {
      if (!hasCode(error, 'POSTGRES_FAILED') || error.details.sqlState === undefined) throw error
      // Another writer may have created it just now.
      if (await this.#exists()) return
      const { sqlState } = error.details
      if (sqlState !== INSUFFICIENT_PRIVILEGE) throw error
      const reason = `txnAppId needs a table that this role may not create. Create it, and grant SELECT, INSERT and UPDATE on it`
      throw postgresFailed(this.#connection.target, `${reason}:\n${printable(create)}`, { sqlState })
    }
  }

  /**
   * Records the version in the open transaction. A concurrent write of the same application waits for its end.
   * @returns false if the target has the version, or a later one
   * @throws CHECKPOINT_INVALID if it has only a part of it
   */
  async claim(warn: (message: string) => void): Promise<boolean> {
    const { appId, version } = this.#txn
    const { target } = this.#connection
    if ((await this.#upsert(false, 'old.version < excluded.version')) > 0) return true
    const where = `WHERE app_id = ${literal(appId)} AND target = ${literal(this.#key[1])}::regclass`
    const [stored] = await this.#connection.rows(
      z.object({ version: z.number(), is_partial: z.boolean() }),
      `SELECT version, is_partial FROM ${this.#table} ${where}`,
    )
    if (stored?.is_partial)
      throw new ShoalError(
        'CHECKPOINT_INVALID',
        { checkpoint: appId },
        `${target} has only part of batch ${stored.version}, because a second write was refused. Combine the writes, ` +
          `and revert the rows of the first. The next run writes the whole batch after this statement:\n` +
          printable(`DELETE FROM ${this.#table} ${where}`),
      )
    if (stored !== undefined && stored.version > version)
      warn(`${target} has txnVersion ${stored.version} of ${appId}, so the write of ${version} was skipped`)
    return false
  }

  /** Keeps a replay from taking the first write of a batch for all of it. */
  async markPartial(): Promise<void> {
    await this.#upsert(true, 'old.version <= excluded.version')
  }

  #upsert(isPartial: boolean, condition: string): Promise<number> {
    return this.#connection.run(
      `INSERT INTO ${this.#table} AS old VALUES ($1, $2, $3, $4) ON CONFLICT (app_id, target) ` +
        `DO UPDATE SET version = excluded.version, is_partial = excluded.is_partial WHERE ${condition}`,
      [...this.#key, this.#txn.version, isPartial],
    )
  }

  async #exists(): Promise<boolean> {
    const sql = 'SELECT WHERE to_regclass($1) IS NOT NULL'
    return (await this.#connection.rows(z.unknown(), sql, [this.#table])).length > 0
  }
}
