import {
  pack,
  sleep,
  toWire,
  type Logger,
  type PeerId,
  type Transport,
  Backoff,
  slowdown,
} from '../../../base/index.ts'
import {
  SCHEDULER,
  tasksEnded,
  type EndedOutcome,
  type CacheChange,
  type LinkRate,
  type TaskId,
} from '../../../rdd/index.ts'
import { EXECUTOR } from '../../config.ts'

const RETRY_MAX_MS = (EXECUTOR.reportRetryMs * 4) / 3

interface Report {
  task: { jobId: string; id: TaskId; outcome: EndedOutcome }
  kept: CacheChange[]
  tries: number
  /** The sequence number, in order of task completion. */
  number: number
}

export interface TaskReportsParts {
  transport: Transport
  leader(): PeerId | undefined
  /** The highest term seen. */
  term(): number
  /** Link rates that have not been reported in this term. */
  takeRates(term: number): LinkRate[]
  workers: number
  /** Aborts when the executor closes. */
  signal: AbortSignal
  log: Logger
}

/**
 * Reports the outcomes of `TaskAttempts` to whichever peer leads, with a bounded number of retries; a new leader also
 * learns them from the executor's inventory. Tasks that end while a message is in flight are batched into the next.
 * Messages to a distant leader are pipelined, because waiting would add a round trip to each stage.
 */
export class TaskReports {
  readonly #parts: TaskReportsParts
  /** Bounded by the tasks that the leader lets this executor have, and by `reportTriesMax`. */
  #waiting: Report[] = []
  /** The delay does not grow, so that a new leader hears of ended tasks at once. Its mean is `reportRetryMs`. */
  readonly #backoff = new Backoff({ minMs: RETRY_MAX_MS, maxMs: RETRY_MAX_MS })
  #added = 0
  #isSending = false
  #unanswered = 0
  /** Pending for a while after a message has failed. */
  #pause: Promise<void> = Promise.resolve()
  #gathering: { timer: NodeJS.Timeout; waitMs: number } | undefined

  constructor(parts: TaskReportsParts) {
    this.#parts = parts
  }

  /** @param queued The number of tasks waiting for a worker. While there are some, the report can be delayed. */
  add(task: Report['task'], kept: CacheChange[], queued: number): void {
    this.#waiting.push({ task, kept, tries: 0, number: this.#added++ })
    if (this.#isSending) return
    const { refillTasks, reportLingerMs, reportLingerLongMs } = EXECUTOR
    const isLow = queued <= refillTasks * this.#parts.workers
    if (queued === 0 || (isLow && this.#waiting.length >= 2 * refillTasks)) this.#begin()
    else this.#gather(isLow || this.#isLeaderFar() ? reportLingerMs : reportLingerLongMs)
  }

  /** A shorter wait replaces a longer one. */
  #gather(waitMs: number): void {
    if (this.#gathering !== undefined && this.#gathering.waitMs <= waitMs) return
    clearTimeout(this.#gathering?.timer)
    this.#gathering = { timer: setTimeout(() => this.#begin(), waitMs), waitMs }
  }

  #begin(): void {
    clearTimeout(this.#gathering?.timer)
    this.#gathering = undefined
    if (this.#isSending) return
    this.#isSending = true
    void this.#send()
  }

  async #send(): Promise<void> {
    // This also batches the tasks that end in this turn of the event loop.
    await this.#pause
    while (this.#waiting.length > 0 && !this.#parts.signal.aborted) {
      const answered = this.#report(this.#take())
      const { promise, resolve } = Promise.withResolvers<void>()
      const mayOverlap = this.#isLeaderFar() && this.#unanswered < EXECUTOR.reportsUnansweredMax
      const timer = mayOverlap ? setTimeout(resolve, EXECUTOR.reportLingerMs) : undefined
      await Promise.race([answered, promise])
      clearTimeout(timer)
      await this.#pause
    }
    // No await may separate this from the last check of the queue, or a report could be missed.
    this.#isSending = false
  }

  /** A nearby leader that replies late is busy, and more messages would make that worse. */
  #isLeaderFar(): boolean {
    const leader = this.#parts.leader()
    const rttMs = leader === undefined ? undefined : this.#parts.transport.linkTo(leader)?.rttMs
    return rttMs !== undefined && rttMs >= SCHEDULER.roundTripMinMs
  }

  /** Never rejects: undelivered reports are queued again. */
  async #report(batch: readonly Report[]): Promise<void> {
    const { signal, transport, log } = this.#parts
    const leader = this.#parts.leader()
    this.#unanswered += 1
    try {
      if (leader !== undefined) {
        const tasks = batch.map(({ task }) => task)
        const kept = batch.flatMap(report => report.kept)
        const term = this.#parts.term()
        const links = this.#parts.takeRates(term)
        await transport.call(leader, tasksEnded, { term, tasks, kept, ...(links.length > 0 && { links }) })
        return
      }
    } catch (error) {
      log.debug({ leader, error: toWire(error) }, 'task reports did not reach the leader')
    } finally {
      this.#unanswered -= 1
    }
    for (const report of batch) report.tries += 1
    const again = batch.filter(({ tries }) => tries < EXECUTOR.reportTriesMax)
    this.#waiting = [...again, ...this.#waiting].sort((a, b) => a.number - b.number)
    this.#pause = sleep(this.#backoff.nextMs() * slowdown(), { signal }).catch(() => {})
    this.#begin()
  }

  /** Takes the oldest reports that fit in one message, and at least one. */
  #take(): Report[] {
    let bytes = 0
    let count = 0
    for (const { task, kept } of this.#waiting) {
      // Errors, profiles and samples vary in size, whereas other outcomes are small and uniform.
      const { outcome } = task
      const varies =
        'error' in outcome ||
        ('metrics' in outcome && (outcome.metrics.profile ?? outcome.metrics.samples) !== undefined)
      bytes += varies ? pack(outcome).byteLength : REPORT_BYTES
      bytes += kept.length * CACHE_CHANGE_BYTES
      if (count > 0 && bytes > EXECUTOR.reportBytesMax) break
      count += 1
    }
    return this.#waiting.splice(0, count)
  }
}

/** The approximate size of a report without an error, a profile or samples. */
const REPORT_BYTES = 512
const CACHE_CHANGE_BYTES = 160
