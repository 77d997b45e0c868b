import { LRUCache } from 'lru-cache'
import { slowdown, toWire, type Clock, type Logger } from '../../../base/index.ts'
import { JOBS, SCHEDULER, type JobChangeBatch, type JobChange } from '../../../rdd/index.ts'
import { JOB_LEADER } from '../../config.ts'

/** A query that is forgotten only causes one more entry. */
const LISTED_QUERIES_MAX = 256

export interface JobRecorderPorts {
  record(command: JobChangeBatch): Promise<unknown>
  /** The attached jobs that the log lists as running. */
  listedAsRunning(): string[]
  clock: Clock
  log: Logger
}

interface TimedChange {
  change: JobChange
  atMs: number
}

/**
 * Writes the starts and ends of attached jobs to the log for `JobLeader`, in order and in batches. They serve only the
 * list in `shoal jobs`, so no job waits for them, and a batch that fails is dropped. A short query that succeeds
 * causes no entry of its own, nor does a short inner step of a listed query: it waits for another job's, a full batch,
 * `flush`, or `shortQueriesLingerMs`.
 */
export class JobRecorder {
  readonly #ports: JobRecorderPorts
  /** Changes that are not in the log yet. Only one entry is in flight at a time, which preserves their order. */
  #changes: TimedChange[] = []
  #inFlight: TimedChange[] = []
  #writing: Promise<void> | undefined
  #timer: NodeJS.Timeout | undefined
  /** Job → since when it has been listed as running while this leader does not know it. */
  readonly #unclaimed = new Map<string, number>()
  /** The latest queries that have a job in the log. */
  readonly #listedQueries = new LRUCache<string, true>({ max: LISTED_QUERIES_MAX })

  constructor(ports: JobRecorderPorts) {
    this.#ports = ports
  }

  add(change: JobChange): void {
    this.#changes.push({ change, atMs: this.#ports.clock.nowMs() })
    this.#checkSoon()
  }

  /** Writes all changes so far. @returns whether there were any */
  async flush(): Promise<boolean> {
    const last = this.#changes.at(-1) ?? this.#inFlight.at(-1)
    if (last === undefined) return false
    while (this.#changes.includes(last) || this.#inFlight.includes(last))
      await (this.#writing ?? this.#write(this.#changes.length))
    return true
  }

  #checkSoon(): void {
    if (this.#timer !== undefined) return
    this.#timer = setTimeout(() => void this.#writeDue(), JOB_LEADER.lingerMs).unref()
  }

  async #writeDue(): Promise<void> {
    while (this.#isDue()) {
      // A query that has only just begun stays behind, or its end would need another entry.
      const count = this.#changes.findLastIndex(each => !this.#isYoungQuery(each)) + 1
      await (this.#writing ?? this.#write(count || this.#changes.length))
    }
    this.#timer = undefined
    if (this.#changes.length > 0) this.#checkSoon()
  }

  #isDue(): boolean {
    const [oldest] = this.#changes
    if (oldest === undefined) return false
    const waitedMs = this.#ports.clock.nowMs() - oldest.atMs
    if (this.#changes.length >= JOBS.changesMax || waitedMs >= JOB_LEADER.shortQueriesLingerMs) return true
    // The log has the start of a job that an earlier leader began.
    const listed = this.#ports.listedAsRunning()
    const waitingStatements = this.#changes.map(
      ({ change }) => change.type === 'job-start' && change.statement?.id,
    )
    return Map.groupBy(this.#changes, ({ change }) => change.jobId)
      .entries()
      .some(([jobId, [start, ...ends]]) => {
        // A statement's success waits with its jobs.
        if (waitingStatements.includes(jobId)) return hasFailure([start!])
        const hasFailed = hasFailure(ends)
        return hasFailed || listed.includes(jobId) || !this.#isYoungQuery(start!, ends[0]?.atMs)
      })
  }

  /**
   * Whether this is the start of a query's job, and the query is younger than `shortQueryMs` at that time. Once the
   * query is listed, only the job's own age counts. Not so for its last job, without which it would appear to run on.
   */
  #isYoungQuery({ change, atMs }: TimedChange, nowMs = this.#ports.clock.nowMs()): boolean {
    if (change.type !== 'job-start' || change.query === undefined) return false
    const { id, hasNext, leadMs } = change.query
    const isInnerStep = hasNext === true && this.#listedQueries.has(id)
    return (isInnerStep ? 0 : leadMs) + nowMs - atMs < JOB_LEADER.shortQueryMs
  }

  /** Writes one entry with up to `count` changes. */
  #write(count: number): Promise<void> {
    this.#inFlight = this.#changes.splice(0, Math.min(count, JOBS.changesMax))
    this.#writing = this.#record(this.#inFlight).finally(() => {
      this.#inFlight = []
      this.#writing = undefined
    })
    return this.#writing
  }

  async #record(batch: readonly TimedChange[]): Promise<void> {
    const { clock, log } = this.#ports
    const nowMs = clock.nowMs()
    const changes = batch.map(({ change, atMs }) =>
      change.type === 'result-gone' ? change : { ...change, agoMs: Math.round(nowMs - atMs) },
    )
    try {
      await this.#ports.record({ type: 'jobs', changes })
      for (const change of changes)
        if (change.type === 'job-start' && change.query) this.#listedQueries.set(change.query.id, true)
    } catch (error) {
      const jobs = changes.map(({ jobId }) => jobId)
      log.debug({ jobs, error: toWire(error) }, 'could not record jobs in the log')
    }
  }

  /** Jobs that have been listed as running for a whole lease period without being resubmitted to this leader. */
  unclaimed(isLed: (jobId: string) => boolean, nowMs: number): string[] {
    const listed = new Set(this.#ports.listedAsRunning())
    for (const jobId of this.#unclaimed.keys()) if (!listed.has(jobId)) this.#unclaimed.delete(jobId)
    for (const jobId of listed) {
      if (isLed(jobId) || this.#isPending(jobId)) this.#unclaimed.delete(jobId)
      else if (!this.#unclaimed.has(jobId)) this.#unclaimed.set(jobId, nowMs)
    }
    return [...this.#unclaimed].flatMap(([jobId, sinceMs]) =>
      nowMs - sinceMs < SCHEDULER.leaseMs * slowdown() ? [] : [jobId],
    )
  }

  /** Whether no job can become unclaimed. */
  get isIdle(): boolean {
    return this.#ports.listedAsRunning().length === 0
  }

  #isPending(jobId: string): boolean {
    return [...this.#changes, ...this.#inFlight].some(({ change }) => change.jobId === jobId)
  }
}

function hasFailure(changes: readonly TimedChange[]): boolean {
  return changes.some(({ change }) => change.type === 'job-end' && change.status !== 'done')
}
