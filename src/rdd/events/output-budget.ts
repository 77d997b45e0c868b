import { RateLimit } from '../output/rate-limit.ts'
import type { PrintedLine } from '../output/task-output.ts'
import { TASK_OUTPUT } from '../shared/shared-config.ts'

/** Limits the rate and total size of the printed lines that `JobTracer` stores in the events of one job. */
export class OutputBudget {
  readonly #rate: RateLimit
  #lines = 0
  #chars = 0
  /** Lines that were left out since the last stored one. */
  #suppressed = 0

  constructor(nowMs: number) {
    const { storedBurst: burst, storedPerSecond: perSecond } = TASK_OUTPUT
    this.#rate = new RateLimit({ burst, perSecond, nowMs })
  }

  /** The lines to store. A count of those left out precedes the next stored line, so a flood makes no events. */
  admit(lines: readonly PrintedLine[], nowMs: number): PrintedLine[] {
    const stored: PrintedLine[] = []
    for (const line of lines) {
      if ('suppressed' in line) this.#suppressed += line.suppressed
      else if (!this.#fits(line.text) || !this.#rate.pass(nowMs)) this.#suppressed += 1
      else {
        if (this.#suppressed > 0) stored.push({ suppressed: this.#suppressed })
        stored.push(line)
        this.#suppressed = 0
        this.#lines += 1
        this.#chars += line.text.length
      }
    }
    return stored
  }

  #fits(text: string): boolean {
    return this.#lines < TASK_OUTPUT.storedLinesMax && this.#chars + text.length <= TASK_OUTPUT.storedCharsMax
  }
}
