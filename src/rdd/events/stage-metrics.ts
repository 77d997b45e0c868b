import { JOB_EVENTS } from '../config.ts'
import type { Skew, StageTotals, TaskFigures } from './job-event.ts'
import { addToSums, noSums } from './job-viewer.ts'
import { addSamples, type StageSamples } from '../plan/schema/stage-samples.ts'
import { addProfiles, type StepProfile } from '../plan/schema/step-profile.ts'

interface Finished {
  partition: number
  records: number
  bytes: number
  time: number
  largestGroup: number
  largestKey: string | undefined
}

const MEASURES = ['records', 'bytes', 'time'] as const

/** Sums the metrics of a stage's finished tasks and detects skew, for `JobTracer`'s `stage-ended` events. */
export class StageMetrics {
  /** The latest attempt of each partition. */
  readonly #finished = new Map<number, Finished>()
  readonly #sums = noSums()
  /** Each partition counts once. */
  profile: StepProfile | undefined
  samples: StageSamples | undefined

  get finished(): number {
    return this.#finished.size
  }

  has(partition: number): boolean {
    return this.#finished.has(partition)
  }

  /** A recomputed partition counts twice in the sums. */
  add(partition: number, figures: TaskFigures, profile?: StepProfile, samples?: StageSamples): void {
    if (samples !== undefined) this.samples = addSamples(this.samples, samples)
    if (profile !== undefined && !this.has(partition)) this.profile = addProfiles(this.profile, profile)
    const { inRecords: records, durationMs: time, largestGroup, largestKey } = figures
    const bytes = figures.inBytes + figures.shuffleReadBytes
    this.#finished.set(partition, { partition, records, bytes, time, largestGroup, largestKey })
    addToSums(this.#sums, figures)
  }

  totals(): StageTotals {
    const times = Array.from(this.#finished.values(), ({ time }) => time).sort((a, b) => a - b)
    return { ...this.#sums, taskMsMedian: medianOf(times), taskMsMax: times.at(-1) ?? 0 }
  }

  /** Partitions far above the median, worst first, each with its most skewed measure. */
  skew(): Skew[] {
    if (this.#finished.size < JOB_EVENTS.skewTasksMin) return []
    const all = [...this.#finished.values()]
    const worst = new Map<number, Skew>()
    for (const of of MEASURES) {
      const median = medianOf(all.map(task => task[of]).sort((a, b) => a - b))
      for (const { partition, largestGroup, largestKey, [of]: value } of all) {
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
