/**
 * PostgreSQL's protocol, read-only, for dashboards and drivers. The peer holds the connections (`session/`). Queries run in the
 * query processes of SQL over HTTP (`mesh/`), and PGlite answers those about tables and types (`catalog/`). A query
 * in PostgreSQL's dialect is first translated (`dialect/`) in a process of its own (`analyzer/`).
 *
 * Read first: `session/session.ts`, `statements/statement.ts` and `request.ts`.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { createSecureContext, type SecureContext } from 'node:tls'
import { ShoalError, sleep, toWire } from '../base/index.ts'
import type { ReaderDirectory } from '../node/readers.ts'
import { hostAndPort, type HttpAddress } from '../web/http-address.ts'
import type { SqlParts } from '../queries/start-query.ts'
import { AnalyzerQueue } from './analyzer/analyzer-queue.ts'
import { CatalogPool } from './catalog/catalog-pool.ts'
import { DATABASES, POSTGRES } from './config.ts'
import { failure } from './errors.ts'
import { Authenticator, negotiate, startupSettings, type Account } from './login.ts'
import { Backends, warmUp, type BackendParts } from './session/backends.ts'
import { SessionState } from './session/session-state.machine.ts'
import { Session } from './session/session.ts'
import { ClientSocket } from './wire/client-socket.ts'
import { backendKeyData } from './wire/server-messages.ts'

export interface ListenerOptions extends SqlParts, Pick<BackendParts, 'revisions'> {
  readers: ReaderDirectory
  /** For the temporary files of cursors. */
  directory: string
  /** PEM. Without it, only this machine can log in. */
  tls?: { cert: Buffer; key: Buffer } | undefined
}

interface Connection {
  socket: ClientSocket
  account: Account
  session: Session
}

const DRAIN_POLL_MS = 25
/** So that the connections of a vanished machine do not count forever. */
const KEEP_ALIVE_MS = 120_000

export class PostgresListener implements Disposable {
  readonly #server = createServer({ noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS })
  readonly #parts: BackendParts
  readonly #tls: SecureContext | undefined
  readonly #authenticator: Authenticator
  /** Those that have not logged in, the oldest first. */
  readonly #pending = new Set<ClientSocket>()
  /** By the secret key with which their clients cancel a query. */
  readonly #connections = new Map<string, Connection>()
  readonly #recheck = setInterval(() => this.#closeRevoked(), POSTGRES.recheckMs).unref()

  constructor(options: ListenerOptions) {
    this.#parts = {
      ...options,
      analyzer: new AnalyzerQueue(),
      catalogs: new CatalogPool(),
      spoolSpace: { directory: options.directory, usedBytes: 0 },
    }
    this.#tls = options.tls && createSecureContext(options.tls)
    this.#authenticator = new Authenticator(options)
    this.#server.on('connection', socket => void this.#serve(socket)).unref()
  }

  /** @param preferred Is tried first if the address has no port. @returns the port @throws PORT_TAKEN */
  async listen({ host, port: requested }: HttpAddress, preferred: number = POSTGRES.port): Promise<number> {
    const defaults = Array.from({ length: POSTGRES.portTries }, (_, at) => POSTGRES.port + at)
    let reason = ''
    for (const port of requested === undefined ? [preferred, ...defaults, 0] : [requested]) {
      await once(this.#server.listen({ host, port }), 'listening').catch(
        (error: unknown) => (reason = toWire(error).message),
      )
      const bound = this.#server.address()
      if (bound === null || typeof bound === 'string') continue
      this.#server.on('error', error =>
        this.#parts.log.warn({ error: toWire(error) }, 'a connection could not be accepted'),
      )
      return bound.port
    }
    const address = hostAndPort(host, requested ?? preferred)
    throw new ShoalError(
      'PORT_TAKEN',
      { address },
      `cannot serve PostgreSQL clients at ${address}: ${reason}`,
    )
  }

  /** Starts a query process, which stays, and the analyzer. It resolves when both are ready, and never rejects. */
  async warmUp(): Promise<void> {
    await warmUp(this.#parts)
  }

  /** Refuses new connections, and ends each other one once its statement is over, or at the deadline. */
  async drain(deadline: AbortSignal): Promise<void> {
    this.#server.close()
    while (this.#connections.size > 0 && !deadline.aborted) {
      for (const { socket, session } of this.#connections.values())
        if (!session.isBusy) socket.close(stopping())
      await sleep(DRAIN_POLL_MS)
    }
    this[Symbol.dispose]()
  }

  [Symbol.dispose](): void {
    clearInterval(this.#recheck)
    this.#server.close()
    for (const socket of this.#pending) socket.close(stopping())
    for (const { socket } of this.#connections.values()) socket.close(stopping())
    this.#parts.analyzer.close()
    this.#parts.catalogs.close()
  }

  async #serve(raw: Socket): Promise<void> {
    const socket = new ClientSocket(raw)
    const key = randomBytes(8)
    // Its first half counts as the id of a process, which is positive.
    key[0]! &= 0x7f
    try {
      await (await this.#admit(socket, key))?.run()
      socket.close()
    } catch (error) {
      socket.close(error)
    } finally {
      this.#connections.delete(key.toString('hex'))
    }
  }

  /** Undefined for a connection that only cancels the query of another. */
  async #admit(socket: ClientSocket, key: Buffer): Promise<Session | undefined> {
    using _pending = this.#countAsPending(socket)
    const startup = await negotiate(socket, this.#tls)
    if (startup.type === 'cancel') {
      this.#connections.get(startup.key.toString('hex'))?.session.cancel()
      return undefined
    }
    const account = await this.#authenticator.logIn(socket, startup.parameters.get('user') ?? '')
    const { user, reader } = account
    const own = [...this.#connections.values()].filter(each => each.account.user === user)
    if (this.#connections.size >= POSTGRES.connectionsMax || own.length >= POSTGRES.userConnectionsMax)
      throw failure(
        'tooManyConnections',
        `a peer takes ${POSTGRES.connectionsMax} connections, and ${POSTGRES.userConnectionsMax} of one user`,
      )
    const state = new SessionState(startupSettings(startup.parameters))
    const session = new Session({
      socket,
      state,
      user,
      dialect: startup.parameters.get('database') === DATABASES.shoal ? 'shoal' : 'postgres',
      processId: key.readInt32BE(),
      backends: new Backends(this.#parts, reader),
    })
    this.#connections.set(key.toString('hex'), { socket, account, session })
    socket.send(backendKeyData(key))
    return session
  }

  #countAsPending(socket: ClientSocket): Disposable {
    const [oldest] = this.#pending.add(socket)
    if (oldest !== undefined && this.#pending.size > POSTGRES.pendingConnectionsMax) {
      this.#pending.delete(oldest)
      oldest.close(failure('tooManyConnections', 'too many connections are logging in'))
    }
    const timer = setTimeout(
      () => socket.close(failure('cancelled', 'the login took too long')),
      POSTGRES.loginMs,
    )
    return {
      [Symbol.dispose]: () => {
        clearTimeout(timer)
        this.#pending.delete(socket)
      },
    }
  }

  #closeRevoked(): void {
    for (const { socket, account } of this.#connections.values())
      if (!account.isValid())
        socket.close(
          failure('invalidAuthorization', 'terminating connection, because its password is no longer valid'),
        )
  }
}

function stopping(): Error {
  return failure('shutdown', 'terminating connection, because this peer is stopping')
}
