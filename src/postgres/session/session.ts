import { timerMs } from '../../base/index.ts'
import { POSTGRES } from '../config.ts'
import { errorFields, failure } from '../errors.ts'
import type { Binding, Field, Format } from '../request.ts'
import { parseMessage, type ClientMessage } from '../wire/client-messages.ts'
import * as reply from '../wire/server-messages.ts'
import { Executor, type ExecutorParts } from './executor.ts'
import { NamedObjects, type Portal, type Prepared } from './named-objects.ts'
import { durationMs } from './settings.ts'

/** The simple and the extended query protocol of a connection that has logged in. It handles one message at a time. */
export class Session {
  readonly #parts: ExecutorParts
  /** Of the running statement. As in PostgreSQL, one lasts from its Parse to the end of its Execute. */
  #running: { stop: AbortController; timer: NodeJS.Timeout | undefined } | undefined
  /** After an error, the extended protocol skips all messages up to the next Sync. */
  #isSkipping = false

  constructor(parts: Omit<ExecutorParts, 'objects'>) {
    this.#parts = { ...parts, objects: new NamedObjects() }
    const { signal } = parts.socket
    signal.addEventListener('abort', () => this.#running?.stop.abort(signal.reason))
  }

  get isBusy(): boolean {
    return this.#running !== undefined
  }

  cancel(): void {
    this.#running?.stop.abort(failure('cancelled', 'canceling statement due to user request'))
  }

  /** Resolves when the client says goodbye. @throws an error that ends the connection */
  async run(): Promise<void> {
    const { socket, objects } = this.#parts
    try {
      await this.#ready()
      for (;;) {
        const { type, body } = await socket.read(POSTGRES.messageBytes)
        const message = parseMessage(type, body)
        if (message.type === 'terminate') return
        if (this.#isSkipping && message.type !== 'sync') continue
        await this.#handle(message).catch((error: unknown) => this.#onError(error))
        if (message.type === 'sync' || message.type === 'query') await this.#ready()
        else await socket.flushIfFull()
      }
    } finally {
      this.#endStatement()
      objects.closePortals()
    }
  }

  async #handle(message: ClientMessage): Promise<void> {
    const { socket, objects } = this.#parts
    switch (message.type) {
      case 'query':
        return await this.#simpleQuery(message.sql)
      case 'parse':
        return await this.#parse(message)
      case 'bind':
        this.#bind(message.portal, objects.statement(message.statement), message.binding)
        return socket.send(reply.BIND_COMPLETE)
      case 'describe':
        return await this.#describe(message.target, message.name)
      case 'execute':
        await this.#executor().execute(objects.portal(message.portal), message.rowsMax)
        return this.#endStatement()
      case 'close':
        if (message.target === 'portal') objects.closePortal(message.name)
        else objects.closeStatements(message.name)
        return socket.send(reply.CLOSE_COMPLETE)
      case 'flush':
        return await this.#awaitClient()
      case 'sync':
      case 'terminate':
      case 'ignored':
    }
  }

  async #simpleQuery(sql: string): Promise<void> {
    const { socket, objects, backends, dialect, state } = this.#parts
    for (const statement of await backends.parse(sql, dialect, this.#signal())) {
      const executor: Executor = this.#executor()
      executor.check(statement)
      const formats = statement.kind === 'fetch' ? objects.cursor(statement.name).binding.formats : []
      const prepared = {
        statement,
        parameters: [],
        sizeBytes: 'query' in statement ? statement.query.sql.length : 0,
        timeZone: state.setting('TimeZone'),
      }
      const portal = this.#bind('', prepared, { values: [], formats })
      const fields = await executor.describePortal(portal)
      if (fields !== undefined) socket.send(reply.rowDescription(fields, formats))
      await executor.execute(portal, Infinity)
      this.#endStatement()
    }
  }

  /** A query is not checked before it is described or run, which would take another turn in a query process. */
  async #parse({ name, sql, parameters }: ClientMessage & { type: 'parse' }): Promise<void> {
    const { socket, objects, backends, dialect, state } = this.#parts
    if (name === '') objects.closeStatements(name)
    const [statement, second] = await backends.parse(sql, dialect, this.#signal())
    if (statement === undefined || second !== undefined)
      throw failure('syntaxError', 'cannot insert multiple commands into a prepared statement')
    objects.addStatement(name, {
      statement,
      parameters,
      sizeBytes: sql.length + 8 * parameters.length,
      timeZone: state.setting('TimeZone'),
    })
    socket.send(reply.PARSE_COMPLETE)
  }

  #bind(name: string, prepared: Prepared, binding: Binding): Portal {
    const { objects, state } = this.#parts
    const portal = {
      prepared,
      binding,
      isHeld: false,
      timeZone: state.setting('TimeZone'),
      serial: state.serial,
    }
    objects.addPortal(name, portal)
    return portal
  }

  async #describe(target: 'statement' | 'portal', name: string): Promise<void> {
    const { socket, objects } = this.#parts
    const rowsOf = (fields: Field[] | undefined, formats?: Format[]): Buffer =>
      fields ? reply.rowDescription(fields, formats) : reply.NO_DATA
    if (target === 'portal') {
      const portal = objects.portal(name)
      return socket.send(rowsOf(await this.#executor().describePortal(portal), portal.binding.formats))
    }
    const prepared = objects.statement(name)
    const fields = await this.#executor().describeStatement(prepared)
    socket.send(reply.parameterDescription(prepared.parameters))
    socket.send(rowsOf(fields))
  }

  async #onError(error: unknown): Promise<void> {
    const { socket, state, objects } = this.#parts
    this.#isSkipping = true
    if (state.status === 'idle') objects.rollBack(state.serialOf())
    state.onError()
    socket.send(reply.errorResponse('ERROR', errorFields(error)))
    await this.#awaitClient()
  }

  async #ready(): Promise<void> {
    const { socket, state, objects } = this.#parts
    this.#isSkipping = false
    state.endMessage()
    if (state.status === 'idle') objects.closePortals(({ isHeld }) => !isHeld)
    for (const [name, value] of state.takeReports()) socket.send(reply.parameterStatus(name, value))
    socket.send(reply.readyForQuery(state.status))
    await this.#awaitClient()
  }

  /** The client may now be silent for any time. */
  async #awaitClient(): Promise<void> {
    this.#endStatement()
    this.#parts.objects.suspendPortals()
    await this.#parts.socket.flush()
  }

  #executor(): Executor {
    return new Executor(this.#parts, this.#signal())
  }

  /** Begins a statement, unless one is running. */
  #signal(): AbortSignal {
    this.#parts.socket.signal.throwIfAborted()
    if (this.#running === undefined) {
      const stop = new AbortController()
      const timeoutMs = durationMs(this.#parts.state.setting('statement_timeout'))
      const onTimeout = (): void =>
        stop.abort(failure('cancelled', 'canceling statement due to statement timeout'))
      this.#running = { stop, timer: timeoutMs > 0 ? setTimeout(onTimeout, timerMs(timeoutMs)) : undefined }
    }
    return this.#running.stop.signal
  }

  #endStatement(): void {
    clearTimeout(this.#running?.timer)
    this.#running = undefined
  }
}
