import { humanBytes } from '../../base/units.ts'
import type { LocalProgress } from '../files/session-files.ts'

const REDRAW_MS = 100
const CLEAR_LINE = '\r\u001B[K'

/** Reports the packing and upload of a bundle: to the program's listener, or else in one line of a terminal. */
export class UploadProgress implements Disposable {
  readonly #listener: ((progress: LocalProgress) => void) | undefined
  #drawnMs = -Infinity
  #isOpen = false

  constructor(listener: ((progress: LocalProgress) => void) | undefined) {
    this.#listener = listener
  }

  packing(done: number, total: number): void {
    this.#draw(`packing packages and files: ${done} of ${total}`, false)
  }

  uploading(bytes: number, sizeBytes: number): void {
    this.#listener?.({ path: 'packages and files', bytes, sizeBytes })
    this.#draw(`uploading packages and files: ${humanBytes(bytes)} of ${humanBytes(sizeBytes)}`, bytes === 0)
  }

  uploaded(sizeBytes: number): void {
    this.#draw(`uploaded ${humanBytes(sizeBytes)} of packages and files\n`, true)
    this.#isOpen = false
  }

  #draw(text: string, isDue: boolean): void {
    if (this.#listener !== undefined || !process.stderr.isTTY) return
    if (!isDue && performance.now() - this.#drawnMs < REDRAW_MS) return
    this.#drawnMs = performance.now()
    this.#isOpen = true
    process.stderr.write(`${CLEAR_LINE}shoal: ${text}`)
  }

  [Symbol.dispose](): void {
    if (this.#isOpen) process.stderr.write(CLEAR_LINE)
  }
}
