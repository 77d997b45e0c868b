import type { PGlite } from '@electric-sql/pglite'
import { failure, PostgresError, SQLSTATE } from '../errors.ts'
import type { Binding, Description, Field } from '../request.ts'
import { BodyReader, cstring, int32, list, message, messagesIn, sized } from '../wire/encoding.ts'
import { formatCode } from '../wire/server-messages.ts'

/** Talks to PGlite in PostgreSQL's protocol. Values pass unchanged, so all of PostgreSQL's types work. */

const UNFINISHED = 'PGlite has not finished the query, which may be nested too deeply'

interface Reply {
  description: Description
  /** The bodies of its DataRow messages. */
  rows: Buffer[]
  /** The fields of each notice, by their letters. */
  notices: Map<string, string>[]
}

/** @param purpose Such as `catalog queries`. */
export async function openPglite(purpose: string): Promise<PGlite> {
  const { PGlite } = await import('@electric-sql/pglite').catch(() => {
    throw failure(
      'notSupported',
      `${purpose} need the optional package @electric-sql/pglite: install Shoal on this peer without --omit=optional`,
    )
  })
  // The write-ahead log is in memory.
  const database = await PGlite.create({ postgresqlconf: ['wal_recycle = off'] })
  // Its start leaves 300 MB of garbage, for which the process would be replaced after each query.
  await globalThis.gc?.({ type: 'major', execution: 'async', flavor: 'last-resort' })
  return database
}

/** For the server's own statements. @throws PostgresError */
export async function runScript(database: PGlite, sql: string): Promise<void> {
  readReply(await database.execProtocolRaw(message('Q', cstring(sql))), { endsWith: 'C' })
}

/**
 * Begins a transaction in which `now()` and `'today'` have the given time. PostgreSQL has no
 * setting for that, so this replaces the clock that PGlite reads. The call is synchronous, so no other code sees that clock.
 * @throws PostgresError
 */
export function beginAt(database: PGlite, startMs = Date.now()): void {
  const { now } = Date
  Date.now = () => startMs
  try {
    readReply(database.execProtocolRawSync(message('Q', cstring('BEGIN'))), { endsWith: 'C' })
  } finally {
    Date.now = now
  }
}

/** Unlike a simple query, it cannot have a second statement. Without a binding, it is neither planned nor executed. */
export function extendedQuery(sql: string, parameters: readonly number[], binding?: Binding): Buffer {
  const unnamed = cstring('')
  const messages = [
    message('P', unnamed, cstring(sql), list(parameters, int32)),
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

interface Expected {
  /** The types of the messages of which a complete reply has one. */
  endsWith: string
  /** The characters before the query in the client's text. Without it, an error has no position. */
  offset?: number | undefined
}

/** @throws PostgresError, or another error if PGlite has broken down */
export function readReply(bytes: Uint8Array, { endsWith, offset }: Expected): Reply {
  const reply: Reply = { description: { parameters: [], fields: [] }, rows: [], notices: [] }
  let isComplete = false
  for (const { type, body } of messagesIn(Buffer.from(bytes))) {
    const reader = new BodyReader(body)
    if (type === 'E') throw errorOf(reportOf(reader), offset)
    if (type === 'N') reply.notices.push(reportOf(reader))
    if (type === 'D') reply.rows.push(body)
    if (type === 't') reply.description.parameters = reader.list(() => reader.int32())
    if (type === 'T') reply.description.fields = reader.list(() => fieldOf(reader))
    isComplete ||= endsWith.includes(type)
  }
  if (!isComplete) throw new Error(UNFINISHED)
  return reply
}

function fieldOf(reader: BodyReader): Field {
  const name = reader.cstring()
  // The table, the column, the type, its size, its modifier and the format.
  const numbers = reader.bytes(18)
  return { name, oid: numbers.readInt32BE(6), modifier: numbers.readInt32BE(12) }
}

function reportOf(reader: BodyReader): Map<string, string> {
  const fields = new Map<string, string>()
  for (let letter = reader.letter(); letter !== '\0'; letter = reader.letter())
    fields.set(letter, reader.cstring())
  return fields
}

function errorOf(fields: ReadonlyMap<string, string>, offset: number | undefined): Error {
  // PGlite swallows an overflow of its stack during Parse, and goes on with the next message.
  if (fields.get('C') === SQLSTATE.unknownStatement) return new Error(UNFINISHED)
  return new PostgresError({
    sqlstate: fields.get('C') ?? SQLSTATE.internalError,
    message: fields.get('M') ?? '',
    detail: fields.get('D'),
    hint: fields.get('H'),
    ...(offset !== undefined && fields.has('P') && { position: offset + Number(fields.get('P')) }),
  })
}
