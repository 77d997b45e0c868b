import { randomUUID } from 'node:crypto'
import type { JobEvent } from '../../../node/control.ts'
import { describeProgress, JobProgress } from '../../job/job-progress.ts'
import { element } from '../display/markup.ts'
import type { CellOutput } from './cell-output.ts'

const DRAW_EVERY_MS = 200

/** One progress bar for all jobs of a cell. Jupyter cannot remove a single output, so the bar is blanked at the end. */
export class CellProgress {
  readonly #output: CellOutput
  readonly #jobs = new JobProgress()
  #displayId: string | undefined
  #drawn = ''
  #timer: NodeJS.Timeout | undefined
  #hasEnded = false

  constructor(output: CellOutput) {
    this.#output = output
  }

  onEvent(event: JobEvent): void {
    if (this.#hasEnded) return
    this.#jobs.onEvent(event)
    this.#timer ??= setInterval(() => this.#draw(this.#bar()), DRAW_EVERY_MS)
  }

  /** The cell's output is about to be cleared, so the bar needs a new display id. */
  onClear(): void {
    this.#draw('')
    this.#displayId = undefined
  }

  end(): void {
    this.#hasEnded = true
    clearInterval(this.#timer)
    this.#draw('')
  }

  #bar(): string {
    const job = this.#jobs.shown()
    if (job === undefined) return ''
    const { part, words } = describeProgress(job.progress, job.elapsedMs)
    const bar = element('progress', { value: part.toFixed(3), max: 1 })
    return element('div', {}, element('code', {}, job.name), ' ', bar, ' ', words, job.note).text
  }

  #draw(bar: string): void {
    if (bar === this.#drawn) return
    const type = this.#displayId === undefined ? 'display_data' : 'update_display_data'
    this.#displayId ??= randomUUID()
    this.#drawn = bar
    // The bar has no text/plain, so consoles, which cannot update it, stay quiet.
    this.#output.publish(type, {
      data: { 'text/html': bar },
      metadata: {},
      transient: { display_id: this.#displayId },
    })
  }
}
