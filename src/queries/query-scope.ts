import { ShoalError, toWire, type ErrorCode } from '../base/index.ts'
import { KeptConnection, type Mesh } from '../node/index.ts'
import { shortenedText } from '../node/shorten-error.ts'
import type { SqlOptions, StatementResult } from '../sql/client.ts'
import { hasUsedView, isWord, limitJobs, restrictToTables, tokensOf } from '../sql/serving.ts'
import { SQL_API } from './config.ts'
import type { FromQueryProcess, Query } from './messages.ts'

/** The errors that are about a reader's own query. Others may name the files behind a view. */
const SHOWN_TO_READERS: readonly ErrorCode[] = [
  'SQL_INVALID',
  'SQL_REFUSED',
  'SQL_FAILED',
  'ACCESS_DENIED',
  'CANCELLED',
]

/** The requests of this process run one at a time. */
const connection = new KeptConnection()

/** The mesh as one request may use and see it. */
export class QueryScope {
  readonly signal: AbortSignal
  /** Those for the requester. It grows while the query runs. */
  readonly warnings: string[] = []
  readonly #query: Query
  readonly #send: (message: FromQueryProcess) => void
  readonly #notes = new Set<string>()
  #mesh: Mesh | undefined

  constructor(query: Query, signal: AbortSignal, send: (message: FromQueryProcess) => void) {
    this.#query = query
    this.signal = signal
    this.#send = send
  }

  get isReader(): boolean {
    return this.#query.reader !== undefined
  }

  /** @param jobGroup Does not apply to a reader, whose jobs are grouped under its name. */
  async attach(jobGroup?: string): Promise<Mesh> {
    if (this.#mesh !== undefined) return this.#mesh
    const { peers, meshKey, isRestricted, reader } = this.#query
    const onWarning = (text: string): void => (reader ? this.note(text) : this.#warn(shortenedText(text)))
    this.#mesh = await connection.attach({
      peers,
      meshKey,
      isRestricted,
      name: 'http sql',
      signal: this.signal,
      onWarning,
    })
    this.#mesh.setJobGroup(reader ? `reader ${reader.name}` : jobGroup)
    limitJobs(this.#mesh, { pool: reader && `reader ${reader.name}`, unfetchedBytes: SQL_API.unfetchedBytes })
    if (reader) restrictToTables(this.#mesh, reader.tables)
    return this.#mesh
  }

  /** Runs the statements that the requester may run. For a reader, that is one query. */
  async execute(sql: string, given: Pick<SqlOptions, 'values' | 'timeZone'>): Promise<StatementResult> {
    const mesh = await this.attach()
    const options = { ...given, meshOnly: true }
    if (this.isReader && isWord(tokensOf(sql)[0], 'explain')) throw denied('a reader cannot use EXPLAIN')
    if (this.isReader) return { command: 'SELECT', message: '', table: mesh.sql(sql, options) }
    return await mesh.execute(sql, {
      ...options,
      ...(this.#query.isRestricted && { onStart: refuseChanges }),
      signal: this.signal,
    })
  }

  /** Adds a line about a reader's query to the peer's log. */
  note(text: string): void {
    if (!this.isReader || this.#notes.has(text) || this.#notes.size === SQL_API.warningsMax) return
    this.#notes.add(text)
    this.#send({ type: 'note', text: shortenedText(text) })
  }

  /** An error as the requester may see it. */
  shown(error: unknown): unknown {
    // Before that, an error can only be about the request.
    if (!this.isReader || this.#mesh === undefined) return error
    const { code, message } = toWire(error)
    this.note(`${code}: ${message}`)
    for (let inner = error; inner instanceof Error && inner.cause instanceof Error; inner = inner.cause)
      this.note(inner.cause.message)
    // The advice names columns and functions, which may be those of a view.
    const isOwn = code === 'TASK_MEMORY' ? !hasUsedView(this.#mesh) : SHOWN_TO_READERS.includes(code)
    if (error instanceof ShoalError && isOwn) return new ShoalError(code, error.details, message)
    const reason = `the query has failed with ${code}; the peer's log has the cause`
    return new ShoalError(code, { reason }, reason)
  }

  async close(): Promise<void> {
    await this.#mesh?.close()
  }

  #warn(text: string): void {
    if (this.warnings.length === SQL_API.warningsMax || this.warnings.includes(text)) return
    this.warnings.push(text)
    this.#send({ type: 'warning', text })
  }
}

/** EXPLAIN of a write runs only its query. */
function refuseChanges(commands: readonly string[]): void {
  const change = commands.find(command => command !== 'SELECT' && command !== 'EXPLAIN')
  if (change !== undefined) throw denied(`a token with the scope read allows only queries, not ${change}`)
}

function denied(reason: string): ShoalError {
  return new ShoalError('ACCESS_DENIED', { reason }, reason)
}
