import { flushCompileCache } from 'node:module'
import { raceAbort, ShoalError, toWire, withDeadline, type WireError } from '../base/index.ts'
import { watchThisProcess } from '../node/child-processes.ts'
import { declareNoProgram, previewOf } from '../node/index.ts'
import { shortened } from '../node/shorten-error.ts'
import { SQL_API } from './config.ts'
import type { Assignment, FromQueryProcess, Query, ToQueryProcess } from './messages.ts'
import { parseRequest } from './query-request.ts'
import { resultBytes, type Chunks } from './result-bytes.ts'
import { listStoredTables } from './stored-tables.ts'
import { QueryScope } from './query-scope.ts'

/**
 * Entry of a query process: a client of the mesh that parses and plans the queries of a peer's servers. Its argument is its memory
 * limit in bytes. Each request gets a new session, so nothing of one request is visible to the next.
 */

interface AnswerModule {
  answer(request: unknown, scope: QueryScope): Chunks
}

/** By URL. Even for a loaded module, `import()` costs as much as a message to the peer. */
const modules = new Map<string, AnswerModule>()

class QueryRun {
  readonly #cancelled = new AbortController()
  readonly #question: Query['question']
  readonly #scope: QueryScope
  /** Settles when the peer has taken the last piece. */
  #taken: PromiseWithResolvers<void> | undefined
  /**
   * The answer so far, until a job begins or it exceeds one piece. So a small query's answer is one message, and the peer can
   * repeat the query if this process dies.
   */
  #held: Uint8Array | undefined = new Uint8Array()
  #hasEnded = false

  constructor(assignment: Assignment) {
    this.#question = assignment.query.question
    this.#scope = new QueryScope(assignment, this.#cancelled.signal, {
      send: message => {
        // The peer would take a late message for one of the next query.
        if (!this.#hasEnded) send(message)
      },
      onJob: () => this.#stopHolding(),
    })
  }

  onMore(): void {
    this.#taken?.resolve()
  }

  onRecorded(): void {
    this.#scope.onRecorded()
  }

  onReply(bytes: Uint8Array): void {
    this.#scope.onReply(bytes)
  }

  cancel(): void {
    this.#cancelled.abort(new ShoalError('CANCELLED', { what: 'the query' }, 'the query was cancelled'))
  }

  async run(): Promise<void> {
    let error: WireError | undefined
    try {
      await this.#streamResult()
    } catch (thrown) {
      // It may quote a value of any size, which the peer would have to hold and encode.
      error = shortened(toWire(this.#scope.shown(thrown)))
    }
    // After a cancellation DuckDB may still be busy in a thread.
    const isSpent = this.#cancelled.signal.aborted || process.memoryUsage.rss() > SQL_API.idleBytesMax
    // The connection stays open, so nothing else would end the calls that the request has left behind.
    this.cancel()
    const closing = this.#close(isSpent)
    // A complete answer does not wait for the leader to hear of it, unless this process is about to be killed.
    const isStuck = (error !== undefined || isSpent) && !(await closing)
    this.#hasEnded = true
    send({ type: 'end', bytes: this.#held, error, isSpent: isSpent || isStuck })
    // Node writes the cache only on a normal exit, and this process is killed.
    flushCompileCache()
  }

  /** The body of the response. */
  async #chunks(): Promise<Chunks> {
    const question = this.#question
    const scope = this.#scope
    const { signal } = scope
    if (question.kind === 'module') {
      const { url, request } = question
      if (!modules.has(url)) modules.set(url, await import(url))
      return modules.get(url)!.answer(request, scope)
    }
    if (question.kind === 'tables')
      return [JSON.stringify(await listStoredTables(await scope.attach(), signal))]
    if (question.kind === 'preview')
      return [JSON.stringify(await previewOf(await scope.attach(), question.path, signal))]
    const { sql, values, timeZone, escapeFormulas, jobGroup } = parseRequest(question.body)
    scope.note(sql)
    await scope.attach(jobGroup ?? undefined)
    const result = await scope.execute(sql, {
      ...(values && { values }),
      ...(typeof timeZone === 'string' && { timeZone }),
    })
    return await resultBytes(result, {
      format: question.format,
      escapeFormulas: escapeFormulas ?? false,
      scope,
    })
  }

  async #streamResult(): Promise<void> {
    const { signal } = this.#cancelled
    for await (const chunk of await this.#chunks()) {
      const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk
      if (this.#held !== undefined && this.#held.byteLength + bytes.byteLength <= SQL_API.pieceBytes) {
        this.#held = Buffer.concat([this.#held, bytes])
        continue
      }
      this.#stopHolding()
      for (let at = 0; at < bytes.byteLength; at += SQL_API.pieceBytes) {
        if (this.#taken !== undefined) await raceAbort(this.#taken.promise, signal)
        this.#taken = Promise.withResolvers()
        send({ type: 'piece', bytes: bytes.subarray(at, at + SQL_API.pieceBytes) })
      }
    }
  }

  #stopHolding(): void {
    const bytes = this.#held
    if (bytes === undefined || this.#hasEnded) return
    this.#held = undefined
    if (bytes.byteLength > 0) this.#taken = Promise.withResolvers()
    send({ type: 'piece', bytes })
  }

  /** Never rejects: the statement has taken effect, or failed, either way. @returns whether the session closed in time */
  async #close(isLast: boolean): Promise<boolean> {
    try {
      using deadline = withDeadline('closing the session of a query', SQL_API.cancelMs)
      await raceAbort(this.#scope.close(isLast), deadline)
      return true
    } catch {
      return false
    }
  }
}

function send(message: FromQueryProcess): void {
  process.send?.(message)
}

watchThisProcess(Number(process.argv[2]))
declareNoProgram()

let current: QueryRun | undefined
process.on('message', (message: ToQueryProcess) => {
  if (message.type === 'more') current?.onMore()
  else if (message.type === 'recorded') current?.onRecorded()
  else if (message.type === 'reply') current?.onReply(message.bytes)
  else if (message.type === 'cancel') current?.cancel()
  else {
    current = new QueryRun(message)
    void current.run()
  }
})
