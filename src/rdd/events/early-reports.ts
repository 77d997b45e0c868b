import { SCHEDULER } from '../config.ts'
import type { SchedulerEvent } from '../scheduler/scheduler-types.ts'

type Report = Extract<SchedulerEvent, { type: 'task-ended' }>

/** Buffers task reports that reach a new leader before their job's plan. Beyond the bound their metrics are lost. */
export class EarlyReports {
  /** Oldest first. */
  #kept: { report: Report; untilMs: number }[] = []

  keep(report: Report, nowMs: number): void {
    if (this.#kept.length < SCHEDULER.earlyReportsMax)
      this.#kept.push({ report, untilMs: nowMs + SCHEDULER.orphanMs })
  }

  take(jobId: string): Report[] {
    const taken = this.#kept.filter(({ report }) => report.jobId === jobId)
    this.#kept = this.#kept.filter(({ report }) => report.jobId !== jobId)
    return taken.map(({ report }) => report)
  }

  expire(nowMs: number): void {
    this.#kept = this.#kept.filter(({ untilMs }) => untilMs > nowMs)
  }
}
