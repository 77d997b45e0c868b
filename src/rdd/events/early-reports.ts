import { SCHEDULER } from '../config.ts'
import type { SchedulerEvent } from '../scheduler/scheduler-types.ts'

type Report = Extract<SchedulerEvent, { type: 'task-ended' }>

/** Buffers task reports that reach a new leader before their job's plan. Beyond the bound their metrics are lost. */
export class EarlyReports {
  /** Oldest first. */
  #reports: { report: Report; untilMs: number }[] = []

  add(report: Report, nowMs: number): void {
    if (this.#reports.length < SCHEDULER.earlyReportsMax)
      this.#reports.push({ report, untilMs: nowMs + SCHEDULER.orphanMs })
  }

  take(jobId: string): Report[] {
    const taken = this.#reports.filter(({ report }) => report.jobId === jobId)
    this.#reports = this.#reports.filter(({ report }) => report.jobId !== jobId)
    return taken.map(({ report }) => report)
  }

  expire(nowMs: number): void {
    this.#reports = this.#reports.filter(({ untilMs }) => untilMs > nowMs)
  }
}
