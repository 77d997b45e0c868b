import { openSync, readSync } from 'node:fs'
import { availableParallelism, loadavg } from 'node:os'
import { systemClock, type Clock } from './clock.ts'

/** The largest factor by which timeouts are stretched, so that an overloaded process still notices failures. */
export const SLOWDOWN_MAX = 8
/** Timeouts allow for this many runnable threads on each core. */
const CONTENTION_TOLERATED = 3
/** The time constant of the moving averages. */
const WINDOW_MS = 1_500
/** Added to the running time, so that one late wake-up of an idle thread does not count as overload. */
const DAMPING_MS = 5
const SAMPLE_MS = 250
/** Three numbers of 64 bits, in decimal. */
const SCHEDSTAT_BYTES_MAX = 64

/** Cumulative times of a thread: on a core, and waiting for one. */
export interface SchedulerTimes {
  runMs: number
  waitMs: number
}

/** Estimates how many times longer a thread's work takes than it would on a free core. */
export class ContentionMeter {
  #last = { atMs: 0, runMs: 0, waitMs: 0 }
  #runMs = 0
  #waitMs = 0

  /** Samples may come at any interval. The time between two is taken to be uniform. */
  sample(atMs: number, times: SchedulerTimes): number {
    const windows = Math.max(atMs - this.#last.atMs, 1) / WINDOW_MS
    const decay = Math.exp(-windows)
    const weight = (1 - decay) / windows
    this.#runMs = this.#runMs * decay + (times.runMs - this.#last.runMs) * weight
    this.#waitMs = this.#waitMs * decay + (times.waitMs - this.#last.waitMs) * weight
    this.#last = { atMs, ...times }
    return 1 + this.#waitMs / (this.#runMs + DAMPING_MS)
  }
}

const meter = new ContentionMeter()
let cached = { atMs: -Infinity, factor: 1 }
let pinned: number | undefined
/** Stays open, because opening it costs several times as much as reading it. Node closes it when its thread ends. */
let schedstat: number | undefined

/**
 * The factor by which this thread stretches its timeouts: 1 normally, and up to `SLOWDOWN_MAX` while it waits for a core
 * much longer than it runs. It is sampled on demand, so an idle process pays nothing.
 */
export function slowdown(): number {
  if (pinned !== undefined) return pinned
  const atMs = performance.now()
  if (atMs - cached.atMs >= SAMPLE_MS) {
    const times = schedulerTimes()
    const contention = times ? meter.sample(atMs, times) : (loadavg()[0] ?? 0) / availableParallelism()
    cached = { atMs, factor: Math.min(Math.max(contention / CONTENTION_TOLERATED, 1), SLOWDOWN_MAX) }
  }
  return cached.factor
}

/** A clock for leases and retry deadlines. It starts at the time of `clock`, and runs slower by `slowdown()`. */
export function adaptiveClock(clock: Clock = systemClock): Clock {
  let readMs = clock.nowMs()
  let lostMs = 0
  return {
    nowMs() {
      const nowMs = clock.nowMs()
      lostMs += (nowMs - readMs) * (1 - 1 / slowdown())
      readMs = nowMs
      return nowMs - lostMs
    },
  }
}

/**
 * Fixes the result of `slowdown`, so that tests do not depend on the machine's load. Undefined measures it again.
 * @internal
 */
export function pinSlowdown(factor: number | undefined): void {
  pinned = factor
}

/** Undefined where the kernel does not report them, as outside Linux. */
function schedulerTimes(): SchedulerTimes | undefined {
  try {
    schedstat ??= openSync('/proc/thread-self/schedstat', 'r')
    const buffer = Buffer.allocUnsafe(SCHEDSTAT_BYTES_MAX)
    const bytes = readSync(schedstat, buffer, 0, buffer.byteLength, 0)
    const [runNs = 0, waitNs = 0] = buffer.toString('latin1', 0, bytes).split(' ').map(Number)
    return runNs > 0 ? { runMs: runNs / 1e6, waitMs: waitNs / 1e6 } : undefined
  } catch {
    return undefined
  }
}
