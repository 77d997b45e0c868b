import type { StageTotals, TaskFigures } from './job-event.ts'
import type { StageSums } from './job-view.ts'

const SUMMED = [
  'inBytes',
  'inRecords',
  'outBytes',
  'outRecords',
  'shuffleReadBytes',
  'shuffleWriteBytes',
  'spilledBytes',
  'spilledRecords',
  'cacheHits',
  'cpuMs',
] as const

/** Sums the metrics of a stage over all its leaders, for `JobViewer`. Each task counts once, with its latest attempt. */
export class TaskSums {
  readonly #latest = new Map<number, TaskFigures>()
  /** The totals of the leader that has finished most tasks. */
  #reported: { sums: StageSums; measured: number } | undefined

  addTask(partition: number, figures: TaskFigures): void {
    this.#latest.set(partition, figures)
  }

  addTotals(totals: StageTotals, finished: number): void {
    if (finished >= (this.#reported?.measured ?? 0))
      this.#reported = { sums: sumsOf([totals]), measured: finished }
  }

  /** Totals stand in for the events of single tasks that are missing. Those of two leaders may overlap, so they are never added. */
  view(): { sums: StageSums; measured: number } {
    const measured = this.#latest.size
    if (this.#reported !== undefined && this.#reported.measured > measured) return this.#reported
    return { sums: sumsOf(this.#latest.values()), measured }
  }
}

export function sumsOf(parts: Iterable<StageSums>): StageSums {
  const sums = {
    inBytes: 0,
    inRecords: 0,
    outBytes: 0,
    outRecords: 0,
    shuffleReadBytes: 0,
    shuffleWriteBytes: 0,
    spilledBytes: 0,
    spilledRecords: 0,
    cacheHits: 0,
    cpuMs: 0,
    peakBytes: 0,
  }
  for (const part of parts) {
    for (const name of SUMMED) sums[name] += part[name]
    sums.peakBytes = Math.max(sums.peakBytes, part.peakBytes)
  }
  return sums
}
