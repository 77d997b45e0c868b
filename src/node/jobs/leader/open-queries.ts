import { setBounded } from '../../../base/index.ts'
import { STEP_GAP_MS, type QueryReport } from '../../../rdd/index.ts'

interface OpenQuery {
  session: string
  /** The executors of its finished steps. */
  peers: Set<string>
  /** When its last step ended. */
  sinceMs: number
}

const QUERIES_MAX = 1_000

/**
 * Remembers for `JobLeader` where the finished steps of running queries have left their outputs. A query is a series of
 * jobs, so a draining peer that left after one of them would make a later one run it again.
 */
export class OpenQueries {
  /** By query id. Beyond `QUERIES_MAX` the oldest is evicted. */
  readonly #queries = new Map<string, OpenQuery>()

  stepDone(query: QueryReport['query'], session: string, executors: readonly string[], nowMs: number): void {
    if (query.hasNext !== true) return this.end(query.id)
    const peers = new Set([...(this.#queries.get(query.id)?.peers ?? []), ...executors])
    setBounded(this.#queries, query.id, { session, peers, sinceMs: nowMs }, QUERIES_MAX)
  }

  end(queryId: string): void {
    this.#queries.delete(queryId)
  }

  endSession(ended: string): void {
    for (const [id, { session }] of this.#queries) if (session === ended) this.end(id)
  }

  /** The ids of the queries that have outputs on `peer`. @param running those that have a running step */
  on(peer: string, running: ReadonlySet<string | undefined>, nowMs: number): string[] {
    return [...this.#queries].flatMap(([id, { peers, sinceMs }]) =>
      peers.has(peer) && (running.has(id) || nowMs - sinceMs < STEP_GAP_MS) ? [id] : [],
    )
  }
}
