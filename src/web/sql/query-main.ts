import { flushCompileCache } from 'node:module'
import { raceAbort, ShoalError, toWire, withDeadline, type WireError } from '../../base/index.ts'
import { watchThisProcess } from '../../node/child-processes.ts'
import { attach, previewOf, type Mesh } from '../../node/index.ts'
import { shortened, shortenedText } from '../../node/shorten-error.ts'
import { SQL_API } from '../config.ts'
import type { FromQueryProcess, Query, ToQueryProcess } from './messages.ts'
import { parseRequest } from './query-request.ts'
import { resultBytes, type Chunks } from './result-bytes.ts'
import { listStoredTables } from './stored-tables.ts'

/**
 * Entry of a query process: a client of the mesh that parses and plans the queries of HTTP requests. Its argument is its memory
 * limit in bytes. Each request gets a new connection, so nothing of one request is visible to the next.
 */

class QueryRun {
  readonly #cancelled = new AbortController()
  readonly #warnings: string[] = []
  #mesh: Mesh | undefined
  /** Settles when the peer has taken the last piece. */
  #taken: PromiseWithResolvers<void> | undefined

  onMore(): void {
    this.#taken?.resolve()
  }

  cancel(): void {
    this.#cancelled.abort(new ShoalError('CANCELLED', { what: 'the query' }, 'the query was cancelled'))
  }

  async run(query: Query): Promise<void> {
    let error: WireError | undefined
    try {
      await this.#streamResult(query)
    } catch (thrown) {
      // It may quote a value of any size, which the peer would have to hold and encode.
      error = shortened(toWire(thrown))
    }
    const isClosed = await this.#close()
    // Node writes the cache only on a normal exit, and this process is killed.
    flushCompileCache()
    // After a cancellation DuckDB may still be busy in a thread.
    const isSpent =
      !isClosed || this.#cancelled.signal.aborted || process.memoryUsage.rss() > SQL_API.idleBytesMax
    send({ type: 'end', error, isSpent })
  }

  /** The body of the response. */
  async #chunks(query: Query): Promise<Chunks> {
    const { signal } = this.#cancelled
    const { question } = query
    if (question.kind === 'tables')
      return [JSON.stringify(await listStoredTables(await this.#attach(query), signal))]
    if (question.kind === 'preview')
      return [JSON.stringify(await previewOf(await this.#attach(query), question.path, signal))]
    const { sql, values, timeZone, escapeFormulas, jobGroup } = parseRequest(question.body)
    const mesh = await this.#attach(query)
    mesh.setJobGroup(jobGroup ?? undefined)
    const result = await mesh.execute(sql, {
      ...(values && { values }),
      ...(typeof timeZone === 'string' && { timeZone }),
      meshOnly: true,
      ...(query.isRestricted && { onStart: refuseChanges }),
      signal,
    })
    return await resultBytes(result, {
      format: question.format,
      escapeFormulas: escapeFormulas ?? false,
      warnings: this.#warnings,
      signal,
    })
  }

  async #attach({ peers, meshKey, isRestricted }: Query): Promise<Mesh> {
    this.#mesh = await attach({
      peers,
      meshKey,
      isRestricted,
      name: 'http sql',
      signal: this.#cancelled.signal,
      onWarning: text => this.#warn(shortenedText(text)),
    })
    return this.#mesh
  }

  async #streamResult(query: Query): Promise<void> {
    const { signal } = this.#cancelled
    for await (const chunk of await this.#chunks(query)) {
      const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk
      for (let at = 0; at < bytes.byteLength; at += SQL_API.pieceBytes) {
        if (this.#taken !== undefined) await raceAbort(this.#taken.promise, signal)
        this.#taken = Promise.withResolvers()
        send({ type: 'piece', bytes: bytes.subarray(at, at + SQL_API.pieceBytes) })
      }
    }
  }

  #warn(text: string): void {
    if (this.#warnings.length === SQL_API.warningsMax || this.#warnings.includes(text)) return
    this.#warnings.push(text)
    send({ type: 'warning', text })
  }

  /** Never rejects: the statement has taken effect, or failed, either way. @returns whether the connection closed in time */
  async #close(): Promise<boolean> {
    try {
      using deadline = withDeadline('closing the connection of a query', SQL_API.cancelMs)
      if (this.#mesh !== undefined) await raceAbort(this.#mesh.close(), deadline)
      return true
    } catch {
      return false
    }
  }
}

/** EXPLAIN of a write runs only its query. */
function refuseChanges(commands: readonly string[]): void {
  const change = commands.find(command => command !== 'SELECT' && command !== 'EXPLAIN')
  if (change === undefined) return
  const reason = `a token with the scope read allows only queries, not ${change}`
  throw new ShoalError('ACCESS_DENIED', { reason }, reason)
}

function send(message: FromQueryProcess): void {
  process.send?.(message)
}

watchThisProcess(Number(process.argv[2]))

let current: QueryRun | undefined
process.on('message', (message: ToQueryProcess) => {
  if (message.type === 'more') current?.onMore()
  else if (message.type === 'cancel') current?.cancel()
  else {
    current = new QueryRun()
    void current.run(message.query)
  }
})
