import { z } from 'zod'
import { invariant, type ApplyContext, type SubMachine } from '../../base/index.ts'
import {
  listedSmallQuery,
  type ListedSmallQuery,
  type SmallQueriesCommand,
} from '../messages/small-query-messages.ts'

/** It decides the outcome of log entries, so it never changes. */
export const LISTED_QUERIES_MAX = 64

/** The latest queries that ran without a job. They have a list of their own, so that a flood of them evicts no job. */
export class SmallQueries implements SubMachine<SmallQueriesCommand, { ok: true }> {
  /** By the id of the query, in the order of their arrival. */
  #queries = new Map<string, ListedSmallQuery>()

  /** A summary replaces an earlier one of the same query, so a batch may be repeated. */
  apply({ queries }: SmallQueriesCommand, { timeMs }: ApplyContext): { ok: true } {
    for (const { summary, tookMs, agoMs } of queries) {
      const endedMs = timeMs - agoMs
      this.#queries.set(summary.query.id, { summary, startedMs: endedMs - tookMs, endedMs })
      if (this.#queries.size > LISTED_QUERIES_MAX) this.#queries.delete(this.#queries.keys().next().value!)
    }
    return { ok: true }
  }

  list(): ListedSmallQuery[] {
    return [...this.#queries.values()]
  }

  /** Undefined while it is empty, so that the snapshot is then identical to that of older releases. */
  snapshot(): ListedSmallQuery[] | undefined {
    return this.#queries.size === 0 ? undefined : this.list()
  }

  restore(snapshot: unknown): void {
    const queries = z.array(listedSmallQuery).parse(snapshot ?? [])
    this.#queries = new Map(queries.map(each => [each.summary.query.id, each]))
  }

  assertInvariants(): void {
    invariant(this.#queries.size <= LISTED_QUERIES_MAX, 'the list of small queries is bounded')
    for (const [id, { summary, startedMs, endedMs }] of this.#queries)
      invariant(id === summary.query.id && startedMs <= endedMs, `${id} is under its id, and has ended`)
  }
}
