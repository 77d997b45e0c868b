import { ShoalError, type Logger } from '../base/index.ts'
import type { Reader, ReaderDirectory } from '../node/readers.ts'
import type { Query, Question } from './messages.ts'
import type { QueryPool } from './query-pool.ts'
import type { RunningQuery } from './query-process.ts'

/** How often the running query of a reader checks that the reader still exists. */
const RECHECK_MS = 1_000

export interface SqlParts {
  queries: QueryPool
  /** Multiaddrs at which a process of this machine can attach to the peer. */
  addresses: () => string[]
  meshKey: () => Uint8Array
  /** @default no reader can log in */
  readers?: ReaderDirectory | undefined
  log: Logger
}

export interface Requester {
  /** It may neither change anything nor see internal paths. */
  isRestricted: boolean
  reader?: Reader | undefined
  /** Cancels the query. It must abort when the result is no longer read. */
  signal: AbortSignal
}

/** Waits for a query process, and starts the query that `read` gives then. @throws BUSY, ACCESS_DENIED */
export async function startQuery(
  parts: SqlParts,
  requester: Requester,
  read: () => Promise<Question>,
): Promise<RunningQuery> {
  const { queries, addresses, meshKey, readers, log } = parts
  const { isRestricted, reader, signal } = requester
  const query = async (): Promise<Query> => ({
    question: await read(),
    isRestricted,
    reader: reader && { name: reader.name, tables: reader.tables },
    peers: addresses(),
    meshKey: meshKey(),
  })
  if (reader === undefined) return await queries.run(query, signal)
  const removed = new AbortController()
  const recheck = (): void => {
    const reason = `the reader ${reader.name} has been removed`
    if (readers?.has(reader) !== true) removed.abort(new ShoalError('ACCESS_DENIED', { reason }, reason))
  }
  const checked = async (): Promise<Query> => {
    const ready = await query()
    // A peer that is cut off would not know of a removal.
    await readers?.catchUp(signal)
    recheck()
    return ready
  }
  const onNote = (text: string): void => log.info({ reader: reader.name, text }, "a reader's query")
  const running = await queries.run(checked, AbortSignal.any([signal, removed.signal]), onNote, reader)
  const timer = setInterval(recheck, RECHECK_MS)
  void running.finished.then(() => clearInterval(timer))
  return running
}
