import type { Logger } from '../../../base/index.ts'
import { JOB_LEADER, SMALL_QUERIES } from '../../config.ts'
import type { JobListing } from '../../messages/log-messages.ts'
import type {
  EndedQuery,
  ListedSmallQuery,
  SmallQueriesCommand,
} from '../../messages/small-query-messages.ts'
import { SummaryQueue } from './summary-queue.ts'

/** Writes the small queries that clients report to the log: every few seconds, and before a peer lists the jobs. */
export class QueryRecorder {
  /** All that were reported to this peer, listed or not. */
  count = 0
  readonly #queue: SummaryQueue

  constructor(propose: (command: SmallQueriesCommand, signal: AbortSignal) => Promise<unknown>, log: Logger) {
    const write = async (queries: EndedQuery[], _omitted: number, signal: AbortSignal): Promise<void> => {
      while (queries.length > 0)
        await propose({ type: 'list-queries', queries: queries.splice(0, SMALL_QUERIES.entryMax) }, signal)
    }
    this.#queue = new SummaryQueue(write, JOB_LEADER.shortQueriesLingerMs, log)
  }

  add(queries: readonly EndedQuery[], omitted: number): void {
    this.count += queries.length + omitted
    for (const query of queries) this.#queue.add(query)
  }

  /** @returns whether there were any to write */
  flush(): Promise<boolean> {
    return this.#queue.flush()
  }
}

/** Inserts the small queries into the job list, by the time of their start. Each has the id of its query. */
export function withSmallQueries(
  jobs: readonly JobListing[],
  queries: readonly ListedSmallQuery[],
): JobListing[] {
  const all = [...jobs]
  for (const { summary, ...times } of queries) {
    const listing = { jobId: summary.query.id, ...summary, ...times, tasks: 0, retried: 0 }
    all.splice(all.findLastIndex(({ startedMs }) => startedMs <= times.startedMs) + 1, 0, listing)
  }
  return all
}
