import type { WireError } from '../base/index.ts'
import type { ResultFormat } from './formats.ts'
import type { QueryHost } from '../node/index.ts'
import type { ListedReader } from '../node/readers.ts'
import type { QueryInput } from '../sql/serving.ts'

/** What a peer and its query process send each other. The process runs one query at a time. */

export type Question =
  /** `body` is that of the HTTP request, not yet parsed. */
  | { kind: 'sql'; body: Uint8Array; format: ResultFormat }
  /** The stored tables, as JSON. */
  | { kind: 'tables' }
  /** The first rows of a path of the mesh, as JSON. */
  | { kind: 'preview'; path: string }
  /** For other protocols: what the module's `answer(request, scope)` yields. */
  | { kind: 'module'; url: string; request: unknown }

export interface Query {
  question: Question
  /** Refuses statements that change something, and internal paths. */
  isRestricted: boolean
  /** Also limits it to queries of some tables. */
  reader: ListedReader | undefined
  /** The start of its transaction, which `now()` returns. @default it reads the clock */
  startMs?: number | undefined
  /** Set if its result may be cached. */
  reportsInputs: boolean
  /** Multiaddrs of the peer. */
  peers: string[]
  /** In a message, because other users can read arguments, and children inherit the environment. */
  meshKey: Uint8Array
}

/** A query, and what the peer allows for this run of it. */
export interface Assignment {
  query: Query
  /** Whether it may run without a job, if it is small. */
  mayAttempt: boolean
  disk: QueryHost['disk'] | undefined
}

/** Begins the names of a query process's files in its peer's cache directory. */
export function filePrefixOf(pid: number | undefined): string {
  return `query-${pid}-`
}

export type ToQueryProcess =
  | ({ type: 'query' } & Assignment)
  /** Flow control: the last piece was consumed, so the next may be sent. */
  | { type: 'more' }
  /** The peer has recorded the version of the oldest unanswered `input`, which may now be read. */
  | { type: 'recorded' }
  | { type: 'reply'; bytes: Uint8Array }
  | { type: 'cancel' }

export type FromQueryProcess =
  /** The process is connected, and has loaded DuckDB. */
  | { type: 'ready' }
  /** The statement has turned out to change nothing. */
  | { type: 'read-only' }
  /** The first one may be empty, and then only says that a job has begun. */
  | { type: 'piece'; bytes: Uint8Array }
  | { type: 'warning'; text: string }
  /** For the peer's log. */
  | { type: 'note'; text: string }
  | { type: 'input'; input: QueryInput }
  /** For the server that has started the query. The next one waits for the `reply`. */
  | { type: 'ask'; bytes: Uint8Array }
  /** The last message of a query. `bytes`: the answer, unless it came in pieces. `isSpent`: the process must not be reused. */
  | { type: 'end'; bytes: Uint8Array | undefined; error: WireError | undefined; isSpent: boolean }
