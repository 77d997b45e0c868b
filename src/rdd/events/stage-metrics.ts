import { JOB_EVENTS } from '../config.ts'
import type { Skew, StageTotals, TaskFigures } from './job-event.ts'
import { sumsOf } from './stage-sums.ts'
import { addSamples, type StageSamples } from '../plan/schema/stage-samples.ts'
import { addProfiles, type StepProfile } from '../plan/schema/step-profile.ts'

interface Finished {
  partition: number
  figures: TaskFigures
  records: number
  bytes: number
  time: number
}

const MEASURES = ['records', 'bytes', 'time'] as const

/** Sums the metrics of a stage's finished tasks and detects skew, for `JobTracer`'s `stage-ended` events. */
export class StageMetrics {
  /** The latest attempt of each partition. */
  readonly #finished = new Map<number, Finished>()
  /** Each partition counts once. */
  profile: StepProfile | undefined
  samples: StageSamples | undefined

  get finished(): number {
    return this.#finished.size
  }

  has(partition: number): boolean {
    return this.#finished.has(partition)
  }

  add(partition: number, figures: TaskFigures, profile?: StepProfile, samples?: StageSamples): void {
    if (samples !== undefined) this.samples = addSamples(this.samples, samples)
    if (profile !== undefined && !this.has(partition)) this.profile = addProfiles(this.profile, profile)
    const { inRecords: records, durationMs: time } = figures
    const bytes = figures.inBytes + figures.shuffleReadBytes
    this.#finished.set(partition, { partition, figures, records, bytes, time })
  }

  totals(): StageTotals {
    const times = Array.from(this.#finished.values(), ({ time }) => time).sort((a, b) => a - b)
    const sums = sumsOf(this.#finished.values().map(({ figures }) => figures))
    return { ...sums, taskMsMedian: medianOf(times), taskMsMax: times.at(-1) ?? 0 }
  }

  /** Partitions far above the median, worst first, each with its most skewed measure. */
  skew(): Skew[] {
    if (this.#finished.size < JOB_EVENTS.skewTasksMin) return []
    const all = [...this.#finished.values()]
    const worst = new Map<number, Skew>()
    for (const of of MEASURES) {
      const median = medianOf(all.map(task => task[of]).sort((a, b) => a - b))
      for (const { partition, figures, [of]: value } of all) {
        const { largestGroup, largestKey } = figures
        const times = value / Math.max(1, median)
        if (times < JOB_EVENTS.skewTimes || value < SKEW_MIN[of]) continue
        const known = worst.get(partition)
        // Time follows from records and bytes, so it is reported only if neither is skewed.
        if (known !== undefined && (of === 'time' || known.times >= times)) continue
        const key = largestKey === undefined ? {} : { largestKey }
        worst.set(partition, { partition, of, value, median, times: round(times), largestGroup, ...key })
      }
    }
    const found = [...worst.values()].sort((a, b) => b.times - a.times || a.partition - b.partition)
    return found.slice(0, JOB_EVENTS.skewReportedMax)
  }
}

const SKEW_MIN = {
  records: JOB_EVENTS.skewRecordsMin,
  bytes: JOB_EVENTS.skewBytesMin,
  time: JOB_EVENTS.skewTimeMinMs,
}

function medianOf(sorted: readonly number[]): number {
  return sorted[sorted.length >> 1] ?? 0
}

function round(times: number): number {
  return times < 10 ? Math.round(times * 10) / 10 : Math.round(times)
}
