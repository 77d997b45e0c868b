import { failure, PostgresError, SQLSTATE } from '../errors.ts'
import {
  formatAt,
  type Field,
  type Format,
  type QueryHead,
  type QueryRequest,
  type QueryText,
} from '../request.ts'
import type { Statement } from '../statements/statement.ts'
import type { ClientSocket } from '../wire/client-socket.ts'
import * as reply from '../wire/server-messages.ts'
import type { AnswerStream } from './answer-stream.ts'
import type { Backends } from './backends.ts'
import { describeLocal, localRow, type SessionFacts } from './local-select.ts'
import type { NamedObjects, Portal, Prepared } from './named-objects.ts'
import { TransactionVersions } from './transaction-versions.ts'

export interface ExecutorParts extends SessionFacts {
  socket: ClientSocket
  backends: Backends
  objects: NamedObjects
}

/** Describes or runs one statement of a connection, and sends its rows. */
export class Executor {
  readonly #parts: ExecutorParts
  /** Aborts on a cancellation, at the statement's timeout, and when the connection ends. */
  readonly #signal: AbortSignal

  constructor(parts: ExecutorParts, signal: AbortSignal) {
    this.#parts = parts
    this.#signal = signal
  }

  /** Also infers its parameters. @returns undefined if it sends no DataRow */
  async describeStatement(prepared: Prepared): Promise<Field[] | undefined> {
    const { statement } = prepared
    const { objects } = this.#parts
    this.check(statement)
    if (statement.kind === 'fetch')
      return statement.tag === 'MOVE'
        ? undefined
        : await this.describeStatement(objects.cursor(statement.name).prepared)
    if (statement.kind === 'local') remember(prepared, describeLocal(statement.items))
    if ('query' in statement && prepared.fields === undefined)
      await this.#describeQuery(statement.query, prepared, await this.#onQuery())
    return statement.kind === 'query' || statement.kind === 'local' ? prepared.fields : undefined
  }

  /** Starts a query whose columns are not known yet, because an Execute nearly always follows. */
  async describePortal(portal: Portal): Promise<Field[] | undefined> {
    const { statement, fields } = portal.prepared
    this.check(statement)
    if (statement.kind === 'copy' || statement.kind === 'declare') return undefined
    if (statement.kind === 'query' && fields === undefined)
      await this.#closingOnError(portal, () => this.#start(portal))
    return await this.describeStatement(portal.prepared)
  }

  async execute(portal: Portal, rowsMax: number): Promise<void> {
    const { statement } = portal.prepared
    this.check(statement)
    if (statement.kind === 'empty') return this.#parts.socket.send(reply.EMPTY_QUERY)
    const tag = await this.#run(statement, portal, rowsMax)
    // It may have begun a transaction.
    this.#parts.state.onStatement(Date.now())
    this.#parts.socket.send(tag === undefined ? reply.PORTAL_SUSPENDED : reply.commandComplete(tag))
  }

  check(statement: Statement): asserts statement is Exclude<Statement, { kind: 'refused' }> {
    this.#parts.state.checkAllowed(statement)
    if (statement.kind === 'refused') throw new PostgresError(statement.error)
  }

  /** @returns the tag of the command, or undefined if it has more rows */
  async #run(
    statement: Exclude<Statement, { kind: 'empty' | 'refused' }>,
    portal: Portal,
    rowsMax: number,
  ): Promise<string | undefined> {
    const { state, objects } = this.#parts
    switch (statement.kind) {
      case 'query':
      case 'local': {
        const count = await this.#sendRows(portal, rowsMax)
        if (count === rowsMax) return undefined
        return statement.kind === 'local' ? statement.tag : `SELECT ${count}`
      }
      case 'copy':
        return await this.#copy(statement, portal)
      case 'declare':
        return await this.#declare(statement, portal)
      case 'fetch':
        return await this.#fetch(statement, portal.binding.formats, rowsMax)
      case 'rewind':
        return `MOVE ${rewind(objects.cursor(statement.name))}`
      case 'close': {
        const cursor = statement.name === undefined ? undefined : objects.portal(statement.name)
        objects.closePortals(each => each === (cursor ?? each))
        return cursor ? 'CLOSE CURSOR' : 'CLOSE CURSOR ALL'
      }
      case 'deallocate':
        objects.closeStatements(statement.name)
        return statement.name === undefined ? 'DEALLOCATE ALL' : 'DEALLOCATE'
      case 'discard':
        objects.closePortals()
        objects.closeStatements()
        state.apply({ kind: 'reset-all' })
        // As in PostgreSQL, no later error undoes it.
        state.endMessage()
        return 'DISCARD ALL'
      case 'ignored':
        return statement.tag
      case 'commit':
      case 'rollback': {
        const start = state.serialOf()
        const tag = state.apply(statement)
        if (tag === 'ROLLBACK') objects.rollBack(start)
        else objects.closePortals(({ isHeld }) => !isHeld)
        return tag
      }
      case 'rollback-to':
        objects.rollBack(state.serialOf(statement.name))
        return state.apply(statement)
      default:
        return state.apply(statement)
    }
  }

  async #copy({ options }: Statement & { kind: 'copy' }, portal: Portal): Promise<string> {
    const { socket } = this.#parts
    const format = options.format === 'binary' ? 'binary' : 'text'
    portal.binding = { ...portal.binding, formats: [format] }
    await this.#closingOnError(portal, () => this.#start(portal))
    socket.send(reply.copyOutResponse(portal.prepared.fields!, format))
    const messages = await this.#sendRows(portal, Infinity)
    socket.send(reply.COPY_DONE)
    return `COPY ${format === 'binary' || options.hasHeader ? messages - 1 : messages}`
  }

  /**
   * Fixes the versions of the tables. The query starts with the first FETCH, which may choose other formats. That of a
   * held cursor runs at once, because its rows must outlast its tables.
   */
  async #declare(
    { name, query, isBinary, isHeld }: Statement & { kind: 'declare' },
    { prepared, binding, timeZone }: Portal,
  ): Promise<string> {
    const { state, objects } = this.#parts
    const cursor: Portal = {
      prepared: { ...prepared, statement: { kind: 'query', query } },
      binding: { ...binding, formats: [isBinary ? 'binary' : 'text'] },
      isHeld,
      timeZone,
      serial: state.serial,
      versions: (await this.#onQuery()) ?? new TransactionVersions(),
    }
    objects.addPortal(name, cursor)
    await this.#closingOnError(cursor, async () => {
      if (isHeld) await (await this.#start(cursor)).store(this.#signal)
      else await this.#describeQuery(query, cursor.prepared, cursor.versions)
    })
    return 'DECLARE CURSOR'
  }

  async #fetch(
    { name, count = Infinity, tag }: Statement & { kind: 'fetch' },
    formats: Format[],
    rowsMax: number,
  ): Promise<string> {
    const cursor = this.#parts.objects.cursor(name)
    const { prepared, binding } = cursor
    if (tag === 'MOVE') return `MOVE ${await this.#sendRows(cursor, count, false)}`
    if (rowsMax < count) throw failure('notSupported', 'Execute cannot limit the rows of a FETCH')
    if (prepared.fields?.some((_, at) => formatAt(formats, at) !== formatAt(binding.formats, at))) {
      if (cursor.rows?.isUnread === false)
        throw failure('notSupported', 'all rows of a cursor have the formats of its first FETCH')
      if (cursor.rows !== undefined) rewind(cursor)
      cursor.binding = { ...binding, formats }
    }
    return `FETCH ${await this.#sendRows(cursor, count)}`
  }

  /** @returns their number */
  #sendRows(portal: Portal, rowsMax: number, isSent = true): Promise<number> {
    const { socket } = this.#parts
    return this.#closingOnError(portal, async () => {
      const rows = await this.#start(portal)
      let count = 0
      while (count < rowsMax) {
        const some = await rows.read(rowsMax - count, this.#signal)
        if (some === undefined) break
        count += some.count
        if (isSent) socket.send(some.bytes)
        await socket.flushIfFull(this.#signal)
      }
      if (count === rowsMax) rows.suspend()
      for (const warning of rows.takeWarnings()) socket.send(reply.noticeResponse(warning))
      return count
    })
  }

  async #describeQuery(
    query: QueryText,
    prepared: Prepared,
    versions: TransactionVersions | undefined,
  ): Promise<void> {
    const request = { query, ...this.#context(prepared, versions) }
    remember(prepared, await this.#parts.backends.describe(request, this.#signal), versions)
  }

  async #start(portal: Portal): Promise<AnswerStream> {
    if (portal.rows !== undefined) return portal.rows
    const { prepared, binding } = portal
    const { statement } = prepared
    const { state, backends } = this.#parts
    if (statement.kind === 'local')
      return (portal.rows = backends.streamOf(localRow(statement.items, binding, this.#parts)))
    if (!('query' in statement)) throw failure('unknownCursor', 'this portal has no rows')
    const copy = statement.kind === 'copy' ? statement.options : undefined
    const versions = portal.versions ?? (await this.#onQuery())
    const { query } = statement
    const startMs = query.dialect === 'postgres' ? state.onStatement(Date.now()) : undefined
    const request = { query, binding, copy, ...this.#context(prepared, versions, portal) }
    portal.rows = await backends.start(request, this.#signal, startMs)
    remember(prepared, await portal.rows.head<QueryHead>(this.#signal), versions)
    return portal.rows
  }

  /** The first query of a REPEATABLE READ transaction takes its snapshot. */
  async #onQuery(): Promise<TransactionVersions | undefined> {
    const { state, backends } = this.#parts
    const versions = state.onQuery()
    if (versions !== undefined) versions.snapshotMs ??= await backends.logTimeMs(this.#signal)
    return versions
  }

  #context(
    prepared: Prepared,
    versions: TransactionVersions | undefined,
    portal?: Portal,
  ): Omit<QueryRequest, 'query' | 'binding' | 'copy'> {
    const { state, backends } = this.#parts
    return {
      parameters: prepared.parameters,
      timeZone: portal?.isHeld ? portal.timeZone : state.setting('TimeZone'),
      inputZones: { literals: prepared.timeZone, values: (portal ?? prepared).timeZone },
      versions: versions?.forQuery(performance.now(), backends.isOfReader),
      snapshotMs: versions?.snapshotMs,
    }
  }

  /** A later FETCH must not take a failed result for a complete one. */
  async #closingOnError<T>(portal: Portal, work: () => Promise<T>): Promise<T> {
    try {
      return await work()
    } catch (error) {
      this.#parts.objects.closePortals(each => each === portal)
      throw error
    }
  }
}

/** Its query runs again with the next FETCH. @returns the number of rows before its current one */
function rewind(cursor: Portal): number {
  if (cursor.versions === undefined)
    throw failure('notSupported', 'only a cursor from DECLARE can move back to its start')
  using rows = cursor.rows
  delete cursor.rows
  return rows?.passedRows ?? 0
}

/** @throws PostgresError if a table has changed, with the words on which drivers prepare the statement again */
function remember(
  prepared: Prepared,
  { parameters, fields, versions }: QueryHead,
  transaction?: TransactionVersions,
): void {
  if (versions !== undefined) transaction?.update(versions)
  const signature = (some: Field[]): string => JSON.stringify(some.map(({ name, oid }) => [name, oid]))
  if (prepared.fields !== undefined && signature(prepared.fields) !== signature(fields)) {
    const message = 'cached plan must not change result type'
    throw new PostgresError({ sqlstate: SQLSTATE.notSupported, message, routine: 'RevalidateCachedQuery' })
  }
  prepared.parameters = parameters
  prepared.fields = fields
}
