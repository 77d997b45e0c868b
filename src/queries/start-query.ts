import { hash } from 'node:crypto'
import { serialize } from 'node:v8'
import { ShoalError, type Logger } from '../base/index.ts'
import type { Reader, ReaderDirectory } from '../node/readers.ts'
import type { Query, Question } from './messages.ts'
import type { QueryPool } from './query-pool.ts'
import type { Answer, QueryListener, RunningQuery } from './query-process.ts'
import type { ResultCache } from './result-cache.ts'

/**
 * Starts queries for a peer's HTTP and PostgreSQL servers. Each runs in a child process, which gets a `Query`: the client's
 * `Question`, such as a statement or a preview of a file, with the client's rights and the way to the mesh.
 * A *reader* is a user who may only query certain tables. Its queries are logged, and are cancelled if it is removed.
 */

/** How often the running query of a reader checks that the reader still exists. */
const RECHECK_MS = 1_000
const LOG_MESSAGE = "a reader's query"

/** What the servers of a peer share. */
export interface QueryService {
  queries: QueryPool
  /** @default every request runs */
  results?: ResultCache | undefined
}

export interface SqlParts extends QueryService {
  /** Multiaddrs at which a process of this machine can attach to the peer. */
  addresses: () => string[]
  meshKey: () => Uint8Array
  /** @default no reader can log in */
  readers?: ReaderDirectory | undefined
  log: Logger
}

/** The client of a query. `onAsk` answers what the query's process asks of the server while it runs. */
export interface Requester extends Pick<QueryListener, 'onAsk'> {
  /** It may neither change anything nor see internal paths. */
  isRestricted: boolean
  reader?: Reader | undefined
  /** The start of its transaction, which `now()` returns. @default the query reads the clock */
  startMs?: number | undefined
  /** Cancels the query. It must abort when the result is no longer read. */
  signal: AbortSignal
}

/** Keeps a query process ready from now on. A new one runs this question to warm up. Resolves when the first has done so. */
export async function keepWarm({ queries, addresses, meshKey }: SqlParts, question: Question): Promise<void> {
  const terms = { isRestricted: true, reader: undefined, reportsInputs: false }
  await queries.keepWarm(() => ({ question, ...terms, peers: addresses(), meshKey: meshKey() }))
}

/** Like `startQuery`, but reuses the result of an equal request if that is still valid, without waiting for a process. */
export async function startCachedQuery(
  parts: SqlParts,
  requester: Requester,
  question: Question,
): Promise<Answer> {
  const { results, readers, log } = parts
  const { isRestricted, reader, startMs, signal } = requester
  const read = async (): Promise<Question> => question
  if (results === undefined) return await startQuery(parts, requester, read)
  return await results.answer({
    key: hash('sha256', serialize([question, isRestricted, reader])),
    startMs,
    signal,
    start: (stop, listener) => startQuery(parts, { ...requester, signal: stop }, read, listener),
    onHit: notes => {
      if (reader === undefined) return
      if (readers?.has(reader) !== true) throw removedReader(reader)
      // The notes are the lines that the query logged when it ran.
      for (const text of notes) log.info({ reader: reader.name, text, cached: true }, LOG_MESSAGE)
    },
  })
}

/**
 * Waits for a query process, and starts the query.
 * @param read Called only after the wait, so that waiting requests hold no bodies in memory.
 * @throws BUSY, ACCESS_DENIED
 */
export async function startQuery(
  parts: SqlParts,
  requester: Requester,
  read: () => Promise<Question>,
  listener?: QueryListener,
): Promise<RunningQuery> {
  const { queries, addresses, meshKey, readers, log } = parts
  const { isRestricted, reader, startMs, signal, onAsk } = requester
  const query = async (): Promise<Query> => ({
    question: await read(),
    isRestricted,
    reader: reader && { name: reader.name, tables: reader.tables },
    startMs,
    reportsInputs: listener?.onInput !== undefined,
    peers: addresses(),
    meshKey: meshKey(),
  })
  if (reader === undefined) return await queries.run(query, signal, { ...listener, onAsk })
  const removed = new AbortController()
  const recheck = (): void => {
    if (readers?.has(reader) !== true) removed.abort(removedReader(reader))
  }
  const checked = async (): Promise<Query> => {
    const ready = await query()
    // This peer's list of readers may lack a removal, above all if the peer is cut off from the mesh.
    await readers?.catchUp(signal)
    recheck()
    return ready
  }
  const onNote = (text: string): void => {
    log.info({ reader: reader.name, text }, LOG_MESSAGE)
    listener?.onNote?.(text)
  }
  const running = await queries.run(
    checked,
    AbortSignal.any([signal, removed.signal]),
    { ...listener, onNote, onAsk },
    reader,
  )
  const timer = setInterval(recheck, RECHECK_MS)
  void running.finished.then(() => clearInterval(timer))
  return running
}

function removedReader({ name }: Reader): ShoalError {
  const reason = `the reader ${name} has been removed`
  return new ShoalError('ACCESS_DENIED', { reason }, reason)
}
