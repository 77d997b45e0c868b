import { printable, truncateToFit } from '../../base/printable.ts'
import { isTerminal } from './terminal.ts'

/** One line on stderr that changes in place on a terminal; elsewhere nothing. */
export class StatusLine implements Disposable {
  #shown = ''

  show(status: string): void {
    const text = printable(status)
    if (!isTerminal() || text === this.#shown) return
    this.#shown = text
    const width = process.stderr.columns || 80
    process.stderr.write(`\r\x1b[2K${truncateToFit(text, width - 1)}`)
  }

  [Symbol.dispose](): void {
    if (this.#shown !== '') process.stderr.write('\r\x1b[2K')
    this.#shown = ''
  }
}
