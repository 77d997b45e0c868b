import type { JobEvent, Skew } from '../../node/control.ts'
import { errorColors, isTerminal, note } from '../terminal/terminal.ts'
import { counted } from '../../base/units.ts'
import { skewLine } from './skew-line.ts'

/** Minimum interval between warnings, so that a loop of skewed jobs does not fill the screen. */
const EVERY_MS = 10_000
/** Jobs tracked at once. Older ones get no warning. */
const JOBS_MAX = 100

interface JobSkew {
  name: string
  found: { stage: number; skew: Skew }[]
}

/** Warns after a job if one of its partitions was far larger or slower than the others. */
export class SkewWarnings {
  readonly #print: (line: string) => void
  readonly #nowMs: () => number
  readonly #jobs = new Map<string, JobSkew>()
  #printedMs = -Infinity
  /** Number of skewed jobs since the last line. */
  #suppressed = 0

  constructor(print: (line: string) => void = onTerminal, nowMs: () => number = () => performance.now()) {
    this.#print = print
    this.#nowMs = nowMs
  }

  onEvent(event: JobEvent): void {
    if (event.type === 'submitted') {
      this.#jobs.set(event.jobId, { name: event.name, found: [] })
      const [oldest] = this.#jobs.keys()
      if (this.#jobs.size > JOBS_MAX && oldest !== undefined) this.#jobs.delete(oldest)
    }
    const job = this.#jobs.get(event.jobId)
    if (job === undefined) return
    if (event.type === 'stage-ended')
      for (const skew of event.skew ?? []) job.found.push({ stage: event.stage, skew })
    // Only `job-ended` comes after the events of all stages.
    if (event.type !== 'job-ended') return
    this.#jobs.delete(event.jobId)
    if (event.status === 'done') this.#report(event.jobId, job)
  }

  #report(jobId: string, { name, found }: JobSkew): void {
    const [worst] = found.toSorted((a, b) => b.skew.times - a.skew.times)
    if (worst === undefined) return
    if (this.#nowMs() - this.#printedMs < EVERY_MS) {
      this.#suppressed += 1
      return
    }
    this.#printedMs = this.#nowMs()
    const others = found.length === 1 ? '' : `; ${counted(found.length - 1, 'other partition')} too`
    const before =
      this.#suppressed === 0 ? '' : `; ${counted(this.#suppressed, 'job')} before it were skewed as well`
    this.#suppressed = 0
    this.#print(`${name}: ${skewLine(worst.stage, worst.skew)}${others}${before}. More: shoal job ${jobId}`)
  }
}

function onTerminal(line: string): void {
  // A progress line erases itself before other output.
  if (isTerminal()) note(errorColors.yellow(line))
}
