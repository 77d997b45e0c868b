import type { PGlite } from '@electric-sql/pglite'
import { identifier, literal } from '../../sql/duckdb/sql-text.ts'
import { DATABASES, POSTGRES, type Dialect } from '../config.ts'
import { failure } from '../errors.ts'
import { beginAt, extendedQuery, openPglite, readReply } from '../pglite/backend.ts'
import { ANSWER, type CatalogQuestion, type CatalogTable, type QueryRequest } from '../request.ts'
import { copyData } from '../values/copy-rows.ts'
import { jsonMessage, message } from '../wire/encoding.ts'
import { copiesOf } from './copies.ts'

/** The first OID that PostgreSQL gives to a database of its users. */
const OTHER_DATABASE_OID = 16_384

/** A statement keeps a lock on each table that it has read, and on the index of its key. */
const TABLES_READ = `SELECT relname FROM pg_locks JOIN pg_class ON oid = relation WHERE relnamespace = 'public'::regnamespace AND relkind <> 'i'`

/** These views show a constraint only to its table's owner. The user may see all copies, but must not own them. */
const SHOW_CONSTRAINTS = `DO $$ DECLARE name text; BEGIN
  FOREACH name IN ARRAY '{constraint_column_usage,constraint_table_usage,check_constraints}'::text[] LOOP
    name := 'information_schema.' || name;
    EXECUTE format($sql$CREATE OR REPLACE VIEW %s AS SELECT * FROM (%s) v WHERE constraint_schema = 'public'$sql$, name,
      replace(rtrim(pg_get_viewdef(name::regclass), ';'), 'pg_has_role(', $sql$pg_has_role('postgres', $sql$));
  END LOOP; END $$`

/** A PostgreSQL in memory that has an empty copy of each table that one user may see. */
export class CatalogDatabase {
  readonly #database: PGlite
  readonly #role: string
  /** The DROP of each copy by its key, the oldest first. Unchanged copies stay, because clients remember their OIDs. */
  readonly #copies = new Map<string, string>()
  #dialect: Dialect | undefined

  private constructor(database: PGlite, role: string) {
    this.#database = database
    this.#role = role
  }

  static async open(user: string): Promise<CatalogDatabase> {
    const database = await openPglite('catalog queries')
    const isReserved = /^(?:pg_|(?:postgres|public|none)$)/.test(user)
    const role = identifier(isReserved ? 'reader' : user)
    await database.exec(`
      ${SHOW_CONSTRAINTS};
      CREATE ROLE ${role} LOGIN;
      ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO ${role};
      -- It would make the user a superuser again.
      REVOKE EXECUTE ON FUNCTION set_config FROM PUBLIC`)
    return new CatalogDatabase(database, role)
  }

  async answer({ request, tables, startMs }: CatalogQuestion): Promise<Buffer> {
    await this.#refresh(tables)
    await this.#nameDatabases(request.query.dialect)
    beginAt(this.#database, startMs)
    try {
      await this.#database.exec(
        `SET TRANSACTION READ ONLY; SET LOCAL TimeZone = ${literal(request.timeZone)}; SET LOCAL SESSION AUTHORIZATION ${this.#role}`,
      )
      const reply = await this.#database.execProtocolRaw(
        extendedQuery(request.query.sql, request.parameters, request.binding),
      )
      if (reply.length > POSTGRES.catalogResultBytes)
        throw failure(
          'limitExceeded',
          `the result of a catalog query may have ${POSTGRES.catalogResultBytes / 2 ** 20} MiB`,
        )
      const answer = await answerOf(reply, request)
      const [read] = (await this.#database.query<{ relname: string }>(TABLES_READ)).rows
      if (read === undefined) return answer
      throw failure(
        'notSupported',
        `a query cannot use both ${read.relname} and the tables or functions of PostgreSQL's catalog`,
      )
    } finally {
      // In PGlite, ROLLBACK does not restore the session's user, and only the superuser may change the copies.
      await this.#database.exec('ROLLBACK; SET SESSION AUTHORIZATION postgres')
    }
  }

  /** PGlite has one database, which takes the name of the connection's. The other is only a row. */
  async #nameDatabases(dialect: Dialect): Promise<void> {
    if (dialect === this.#dialect) return
    const other = JSON.stringify({
      oid: OTHER_DATABASE_OID,
      datname: DATABASES[dialect === 'shoal' ? 'postgres' : 'shoal'],
    })
    await this.#database.exec(`
      DELETE FROM pg_database WHERE oid = ${OTHER_DATABASE_OID};
      UPDATE pg_database SET datname = '${DATABASES[dialect]}' WHERE datname = current_database();
      INSERT INTO pg_database
        SELECT other.* FROM pg_database own, json_populate_record(own, '${other}') other WHERE own.datname = current_database()`)
    this.#dialect = dialect
  }

  async #refresh(tables: readonly CatalogTable[]): Promise<void> {
    const copies = copiesOf(tables)
    const wanted = new Set(copies.map(({ key }) => key))
    for (const [key, drop] of [...this.#copies].toReversed()) {
      if (wanted.has(key)) continue
      await this.#database.exec(drop)
      this.#copies.delete(key)
    }
    for (const { key, create, drop } of copies) {
      if (!this.#copies.has(key)) await this.#database.exec(create)
      this.#copies.set(key, drop)
    }
  }
}

async function answerOf(reply: Uint8Array, { query, copy, binding }: QueryRequest): Promise<Buffer> {
  const { description, rows: bodies } = readReply(reply, {
    endsWith: binding ? 'C' : 'T',
    offset: query.offset,
  })
  const rows = bodies.map(body => message('D', body))
  const content = copy ? await Array.fromAsync(copyData(rows, description.fields, copy)) : rows
  return Buffer.concat([jsonMessage(ANSWER.head, description), ...content])
}
