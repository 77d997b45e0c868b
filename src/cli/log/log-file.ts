import { closeSync, fstatSync, mkdirSync, openSync, renameSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'

/** Logs that rotation keeps beside the present one. */
export const OLD_LOGS = 3

export interface LogFileOptions {
  path: string
  /** From this size on the file is put aside as `PATH.1`, and a new one begins. @default it grows for ever */
  bytesMax?: number | undefined
}

/**
 * The log of a peer in a file. It never stops the peer: lines that cannot be written, as on a full disk, are dropped and
 * counted, and the first one that can be written again says how many.
 */
export class LogFile {
  readonly #path: string
  readonly #bytesMax: number
  #fd: number | undefined
  #bytes = 0
  #dropped = 0

  constructor({ path, bytesMax = Infinity }: LogFileOptions) {
    this.#path = path
    this.#bytesMax = bytesMax
    this.reopen()
  }

  /** Lines that were dropped since one could be written. */
  get dropped(): number {
    return this.#dropped
  }

  /** Goes on in a new file, after somebody has moved the old one away. */
  reopen(): void {
    this.#close()
    try {
      mkdirSync(dirname(this.#path), { recursive: true })
      this.#fd = openSync(this.#path, 'a', 0o600)
      this.#bytes = fstatSync(this.#fd).size
    } catch {
      // The next line tries again.
    }
  }

  /** One line with its end, as pino makes it. */
  write(line: string): void {
    if (this.#bytes >= this.#bytesMax) {
      this.#close()
      rotate(this.#path)
    }
    if (this.#fd === undefined) this.reopen()
    const text = this.#dropped === 0 ? line : `${this.#droppedLinesRecord()}${line}`
    if (this.#append(text)) this.#dropped = 0
    else this.#dropped++
  }

  #append(text: string): boolean {
    if (this.#fd === undefined) return false
    const bytes = Buffer.from(text)
    try {
      const written = writeSync(this.#fd, bytes)
      this.#bytes += written
      return written === bytes.length
    } catch {
      return false
    }
  }

  /** It begins with the end of a line that may have been cut. */
  #droppedLinesRecord(): string {
    const msg = `${this.#dropped} lines of this log could not be written`
    return `\n${JSON.stringify({ level: 40, time: Date.now(), dropped: this.#dropped, msg })}\n`
  }

  #close(): void {
    if (this.#fd === undefined) return
    try {
      closeSync(this.#fd)
    } catch {
      // Some file systems tell only now that they could not write.
    }
    this.#fd = undefined
  }
}

/** `PATH` becomes `PATH.1`, that `PATH.2`, and so on; the oldest goes. */
export function rotate(path: string): void {
  for (let age = OLD_LOGS - 1; age >= 0; age--) {
    try {
      renameSync(age === 0 ? path : `${path}.${age}`, `${path}.${age + 1}`)
    } catch {
      // There is none of that age. When the present one cannot be moved, it goes on growing.
    }
  }
}
