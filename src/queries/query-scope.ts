import { raceAbort, ShoalError, toWire, type ErrorCode } from '../base/index.ts'
import { KeptConnection, peerFilesOf, type Mesh } from '../node/index.ts'
import { shortenedText } from '../node/shorten-error.ts'
import { QueryFiles, type SqlOptions, type StatementResult } from '../sql/client.ts'
import {
  fixClock,
  hasUsedView,
  isWord,
  limitJobs,
  preloadSql,
  restrictToTables,
  tokensOf,
  watchInputs,
  withEarlierEffects,
  type QueryInput,
} from '../sql/serving.ts'
import { SQL_API } from './config.ts'
import { filePrefixOf, type Assignment, type FromQueryProcess, type Query } from './messages.ts'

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
let queryFiles: QueryFiles | undefined

interface ScopePorts {
  send: (message: FromQueryProcess) => void
  /** Called before each job is submitted. */
  onJob: () => void
}

/** The mesh as one request may use and see it. */
export class QueryScope {
  readonly signal: AbortSignal
  /** Those for the requester. It grows while the query runs. */
  readonly warnings: string[] = []
  readonly #query: Query
  readonly #mayAttempt: boolean
  readonly #send: ScopePorts['send']
  readonly #onJob: ScopePorts['onJob']
  readonly #notes = new Set<string>()
  /** Each resolves when the peer has recorded that input's version. */
  readonly #inputs = new Map<string, Promise<void>>()
  readonly #unrecorded: (() => void)[] = []
  #mesh: Mesh | undefined
  /** Of the script that has run. Its last query runs later, as its rows are sent. */
  #result: StatementResult | undefined
  #reply: PromiseWithResolvers<Uint8Array> | undefined

  constructor({ query, mayAttempt, disk }: Assignment, signal: AbortSignal, { send, onJob }: ScopePorts) {
    queryFiles ??= new QueryFiles(disk && peerFilesOf(disk, filePrefixOf(process.pid)))
    this.#mayAttempt = mayAttempt
    this.#onJob = onJob
    this.#query = query
    this.signal = signal
    this.#send = send
  }

  get readerName(): string | undefined {
    return this.#query.reader?.name
  }

  get isReader(): boolean {
    return this.#query.reader !== undefined
  }

  /** The start of the request's transaction. An answer that uses it other than through SQL must forbid caching. */
  get startMs(): number | undefined {
    return this.#query.startMs
  }

  /** @param jobGroup Does not apply to a reader, whose jobs are grouped under its name. */
  async attach(jobGroup?: string): Promise<Mesh> {
    if (this.#mesh !== undefined) return this.#mesh
    const { peers, meshKey, isRestricted, reader, startMs } = this.#query
    const onWarning = (text: string): void => (reader ? this.note(text) : this.#warn(shortenedText(text)))
    this.#mesh = await connection.attach({
      peers,
      meshKey,
      isRestricted,
      name: 'http sql',
      signal: this.signal,
      onWarning,
      ...(queryFiles && { queryFiles }),
    })
    this.#mesh.onJobEvent(this.#onJob)
    this.#mesh.setJobGroup(reader ? `reader ${reader.name}` : jobGroup)
    limitJobs(this.#mesh, {
      pool: reader && `reader ${reader.name}`,
      unfetchedBytes: SQL_API.unfetchedBytes,
      hasNoAttempts: !this.#mayAttempt,
    })
    if (startMs !== undefined) fixClock(this.#mesh, startMs)
    if (reader) restrictToTables(this.#mesh, reader.tables)
    if (this.#query.reportsInputs)
      watchInputs(this.#mesh, input => raceAbort(this.#report(input), this.signal))
    if (reader) {
      await preloadSql(this.signal)
      this.#send({ type: 'ready' })
    }
    return this.#mesh
  }

  /** Runs the statements that the requester may run. For a reader, that is one query. */
  async execute(sql: string, given: Pick<SqlOptions, 'values' | 'timeZone'>): Promise<StatementResult> {
    const mesh = await this.attach()
    const options = { ...given, meshOnly: true }
    if (this.isReader && isWord(tokensOf(sql)[0], 'explain')) throw denied('a reader cannot use EXPLAIN')
    if (this.isReader) return { command: 'SELECT', message: '', table: mesh.sql(sql, options) }
    this.#result = await mesh.execute(sql, {
      ...options,
      onStart: commands => {
        if (!isOneQuery(sql, commands)) this.forbidCaching()
        if (this.#query.isRestricted) refuseChanges(commands)
        else if (isOneQuery(sql, commands)) this.#send({ type: 'read-only' })
      },
      signal: this.signal,
    })
    return this.#result
  }

  /** Keeps the peer from giving this answer to another request. */
  forbidCaching(): void {
    if (this.#query.reportsInputs) void this.#report({ kind: 'untracked' })
  }

  onRecorded(): void {
    this.#unrecorded.shift()?.()
  }

  /** Calls the requester's `onAsk` in the peer. Calls must not overlap. */
  async askPeer(bytes: Uint8Array): Promise<Uint8Array> {
    this.#reply = Promise.withResolvers()
    this.#send({ type: 'ask', bytes })
    return await raceAbort(this.#reply.promise, this.signal)
  }

  onReply(bytes: Uint8Array): void {
    this.#reply?.resolve(bytes)
  }

  /** Adds a line about a reader's query to the peer's log. */
  note(text: string): void {
    if (!this.isReader || this.#notes.has(text) || this.#notes.size === SQL_API.warningsMax) return
    this.#notes.add(text)
    this.#send({ type: 'note', text: shortenedText(text) })
  }

  /** An error as the requester may see it. */
  shown(error: unknown): unknown {
    if (!this.isReader) return withEarlierEffects(error, this.#result)
    // Before that, an error can only be about the request.
    if (this.#mesh === undefined) return error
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

  /** @param isLast The process is about to be killed. */
  async close(isLast: boolean): Promise<void> {
    await this.#mesh?.close()
    if (isLast) await connection.flush()
  }

  #report(input: QueryInput): Promise<void> {
    return this.#inputs.getOrInsertComputed(JSON.stringify(input), () => {
      this.#send({ type: 'input', input })
      return new Promise<void>(resolve => void this.#unrecorded.push(resolve))
    })
  }

  #warn(text: string): void {
    if (this.warnings.length === SQL_API.warningsMax || this.warnings.includes(text)) return
    this.warnings.push(text)
    this.#send({ type: 'warning', text })
  }
}

/** SHOW and DESCRIBE count as SELECT, but some of their forms read a table's log without a query. */
function isOneQuery(sql: string, commands: readonly string[]): boolean {
  if (commands.length !== 1 || commands[0] !== 'SELECT') return false
  const first = tokensOf(sql).find(({ kind }) => kind === 'word')
  return !isWord(first, 'show', 'describe', 'desc')
}

/** EXPLAIN of a write runs only its query. */
function refuseChanges(commands: readonly string[]): void {
  const change = commands.find(command => command !== 'SELECT' && command !== 'EXPLAIN')
  if (change !== undefined) throw denied(`a token with the scope read allows only queries, not ${change}`)
}

function denied(reason: string): ShoalError {
  return new ShoalError('ACCESS_DENIED', { reason }, reason)
}
