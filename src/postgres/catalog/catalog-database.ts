import type { PGlite } from '@electric-sql/pglite'
import { identifier, literal } from '../../sql/duckdb/sql-text.ts'
import { DATABASE, POSTGRES } from '../config.ts'
import { failure, PostgresError, SQLSTATE } from '../errors.ts'
import {
  ANSWER,
  type CatalogQuestion,
  type CatalogTable,
  type Description,
  type QueryRequest,
} from '../request.ts'
import { copyData } from '../values/copy-rows.ts'
import {
  BodyReader,
  cstring,
  int32,
  jsonMessage,
  list,
  message,
  messagesIn,
  sized,
} from '../wire/encoding.ts'
import { formatCode } from '../wire/server-messages.ts'

/** PostgreSQL would cut a longer name, and refuses more columns. */
const LIMITS = { nameBytes: 63, columns: 1_600 } as const

/** A statement keeps a lock on each table that it has read. */
const TABLES_READ = `SELECT relname FROM pg_locks JOIN pg_class ON oid = relation WHERE relnamespace = 'public'::regnamespace`

/** A PostgreSQL in memory that has an empty copy of each table that one user may see. */
export class CatalogDatabase {
  readonly #database: PGlite
  readonly #role: string
  /** The DROP of each copy, by its CREATE. Unchanged copies stay, because clients remember their OIDs. */
  readonly #copies = new Map<string, string>()

  private constructor(database: PGlite, role: string) {
    this.#database = database
    this.#role = role
  }

  static async open(user: string): Promise<CatalogDatabase> {
    const { PGlite } = await import('@electric-sql/pglite').catch(() => {
      throw failure(
        'notSupported',
        'catalog queries need the optional package @electric-sql/pglite: install Shoal on this peer without --omit=optional',
      )
    })
    const database = await PGlite.create()
    const isReserved = /^(?:pg_|(?:postgres|public|none)$)/.test(user)
    const role = identifier(isReserved ? 'reader' : user)
    await database.exec(`
      UPDATE pg_database SET datname = '${DATABASE}' WHERE datname = current_database();
      CREATE ROLE ${role} LOGIN;
      ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO ${role};
      -- It would make the user a superuser again.
      REVOKE EXECUTE ON FUNCTION set_config FROM PUBLIC`)
    return new CatalogDatabase(database, role)
  }

  async answer({ request, tables }: CatalogQuestion): Promise<Buffer> {
    await this.#refresh(tables)
    await this.#database.exec('BEGIN READ ONLY')
    try {
      await this.#database.exec(
        `SET LOCAL TimeZone = ${literal(request.timeZone)}; SET LOCAL SESSION AUTHORIZATION ${this.#role}`,
      )
      const reply = await this.#database.execProtocolRaw(extendedQuery(request))
      if (reply.length > POSTGRES.catalogResultBytes)
        throw failure(
          'limitExceeded',
          `the result of a catalog query may have ${POSTGRES.catalogResultBytes / 2 ** 20} MiB`,
        )
      const answer = await answerOf(Buffer.from(reply), request)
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

  async #refresh(tables: readonly CatalogTable[]): Promise<void> {
    const wanted = new Map(
      tables
        .filter(fits)
        .map(withoutConflicts)
        .map(table => [createSql(table), `DROP ${table.type} public.${identifier(table.name)}`]),
    )
    for (const [create, drop] of this.#copies) {
      if (wanted.has(create)) continue
      await this.#database.exec(drop)
      this.#copies.delete(create)
    }
    for (const [create, drop] of wanted) {
      if (!this.#copies.has(create)) await this.#database.exec(create)
      this.#copies.set(create, drop)
    }
  }
}

function fits(table: CatalogTable): boolean {
  const names = [table, ...table.columns].map(({ name }) => name)
  return (
    table.columns.length <= LIMITS.columns && names.every(name => Buffer.byteLength(name) <= LIMITS.nameBytes)
  )
}

/** Only a view can have a column with the name of a system column, such as the `xmin` of a bounding box. */
function withoutConflicts(table: CatalogTable): CatalogTable {
  const hasConflict = table.columns.some(({ name }) => /^(?:[xc]m(?:in|ax)|ctid|tableoid)$/.test(name))
  return hasConflict ? { ...table, type: 'view' } : table
}

/** The copy of a view has its columns, but not its query. */
function createSql({ name, type, columns }: CatalogTable): string {
  const start = `CREATE ${type} public.${identifier(name)}`
  if (type === 'view')
    return `${start} AS SELECT ${columns.map(each => `NULL::${each.type} AS ${identifier(each.name)}`).join()}`
  return `${start} (${columns.map(each => `${identifier(each.name)} ${each.type}${each.isRequired ? ' NOT NULL' : ''}`).join()})`
}

/** Unlike a simple query, it cannot have a second statement. Values pass unchanged, so all of PostgreSQL's types work. */
function extendedQuery({ query, parameters, binding }: QueryRequest): Buffer {
  const unnamed = cstring('')
  const messages = [
    message('P', unnamed, cstring(query.sql), list(parameters, int32)),
    message('D', Buffer.from('S'), unnamed),
  ]
  if (binding !== undefined) {
    const formats = list(binding.values, ({ format }) => formatCode(format))
    const values = list(binding.values, ({ bytes }) => sized(bytes))
    messages.push(
      message('B', unnamed, unnamed, formats, values, list(binding.formats, formatCode)),
      message('E', unnamed, int32(0)),
    )
  }
  return Buffer.concat([...messages, message('S')])
}

async function answerOf(reply: Buffer, { query, copy, binding }: QueryRequest): Promise<Buffer> {
  const description: Description = { parameters: [], fields: [] }
  const rows: Buffer[] = []
  let isComplete = false
  for (const { type, body } of messagesIn(reply)) {
    const reader = new BodyReader(body)
    if (type === 'E') throw errorOf(reader, query.offset)
    if (type === 'D') rows.push(message(type, body))
    if (type === 't') description.parameters = reader.list(() => reader.int32())
    if (type === 'T') description.fields = reader.list(() => fieldOf(reader))
    isComplete ||= type === (binding ? 'C' : 'T')
  }
  if (!isComplete) throw new Error('PGlite has not finished the query')
  const content = copy ? await Array.fromAsync(copyData(rows, description.fields, copy)) : rows
  return Buffer.concat([jsonMessage(ANSWER.head, description), ...content])
}

function fieldOf(reader: BodyReader): Description['fields'][number] {
  const name = reader.cstring()
  // The table, the column, the type, its size, its modifier and the format.
  const numbers = reader.bytes(18)
  return { name, oid: numbers.readInt32BE(6), modifier: numbers.readInt32BE(12) }
}

function errorOf(reader: BodyReader, offset: number): PostgresError {
  const fields = new Map<string, string>()
  for (let letter = reader.letter(); letter !== '\0'; letter = reader.letter())
    fields.set(letter, reader.cstring())
  return new PostgresError({
    sqlstate: fields.get('C') ?? SQLSTATE.internalError,
    message: fields.get('M') ?? '',
    ...(fields.has('P') && { position: offset + Number(fields.get('P')) }),
  })
}
