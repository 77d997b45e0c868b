import { JOB_EVENTS } from '../config.ts'
import type { CallCounts } from '../plan/task.ts'
import type { AttemptCalls, StageCalls } from './job-event.ts'

const COUNTS = ['finished', 'failed', 'retried', 'waiting', 'running'] as const

/** Sums the calls of a stage's attempts and derives their rate, for `JobTracer`. Times are on the scheduler's clock. */
export class StageCallCounter {
  readonly #startedMs: number
  /** The sum of each attempt's latest counts. */
  readonly #sums = { finished: 0, failed: 0, retried: 0, waiting: 0, running: 0 }
  /** The latest counts of running attempts. */
  readonly #latest = new Map<string, CallCounts>()
  /** The calls that had ended at some moments of the rate's window, oldest first. */
  readonly #samples: { atMs: number; ended: number }[]
  #storedMs: number

  constructor(startedMs: number) {
    this.#startedMs = this.#storedMs = startedMs
    this.#samples = [{ atMs: startedMs, ended: 0 }]
  }

  report(attempt: string, counts: CallCounts, nowMs: number): void {
    const before = this.#latest.get(attempt)
    for (const name of COUNTS) this.#sums[name] += counts[name] - (before?.[name] ?? 0)
    this.#latest.set(attempt, counts)
    const samples = this.#samples
    if (nowMs - (samples.at(-1)?.atMs ?? 0) >= JOB_EVENTS.callsStoredMs.min)
      samples.push({ atMs: nowMs, ended: this.#ended })
    while (nowMs - (samples[1]?.atMs ?? nowMs) >= JOB_EVENTS.callRateWindowMs) samples.shift()
  }

  /** The calls of an attempt that has failed or was lost still count, because they were made. */
  end(attempt: string, nowMs: number, counts: CallCounts): void {
    this.report(attempt, { ...counts, waiting: 0, running: 0 }, nowMs)
    this.#latest.delete(attempt)
  }

  /** What a running attempt has last reported. */
  latest(attempt: string): CallCounts | undefined {
    return this.#latest.get(attempt)
  }

  /** With the rate of the last minute. */
  current(nowMs: number): StageCalls {
    const { atMs = this.#startedMs, ended = 0 } = this.#samples[0] ?? {}
    return { ...this.#sums, perSecond: rateOf(this.#ended - ended, nowMs - atMs) }
  }

  /** With the mean rate of the whole stage. */
  totals(nowMs: number): StageCalls {
    return { ...this.#sums, waiting: 0, running: 0, perSecond: rateOf(this.#ended, nowMs - this.#startedMs) }
  }

  /** Whether to store the counts now. The interval grows with the stage's age, so that a long job has few events. */
  takeTurnToStore(nowMs: number): boolean {
    const { min, max, shareOfAge } = JOB_EVENTS.callsStoredMs
    const intervalMs = Math.min(max, Math.max(min, (nowMs - this.#startedMs) * shareOfAge))
    if (nowMs - this.#storedMs < intervalMs) return false
    this.#storedMs = nowMs
    return true
  }

  get #ended(): number {
    return this.#sums.finished + this.#sums.failed
  }
}

/** The field of `task-ended`. */
export function callsField(counts: CallCounts | undefined): { calls?: AttemptCalls } {
  if (counts === undefined) return {}
  const { finished, failed, retried } = counts
  return { calls: { finished, failed, retried } }
}

function rateOf(calls: number, elapsedMs: number): number {
  return Number(((calls * 1_000) / Math.max(1, elapsedMs)).toPrecision(3))
}
