import { closeSync, fstatSync, mkdirSync, openSync, renameSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'

/** Number of rotated log files that are retained. */
export const OLD_LOGS = 3

export interface LogFileOptions {
  path: string
  /** Size at which the file is rotated to `PATH.1`. @default no rotation */
  bytesMax?: number | undefined
}

/**
 * A peer's log file. Write errors, as on a full disk, never stop the peer: lines are dropped and counted, and the next
 * successful write reports the count.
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

  /** Lines dropped since the last successful write. */
  get dropped(): number {
    return this.#dropped
  }

  /** Reopens the path, as needed after external rotation. */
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

  /** @param line includes its newline, as pino emits it */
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

  /** Starts with a newline, because the previous line may have been truncated. */
  #droppedLinesRecord(): string {
    const msg = `${this.#dropped} lines of this log could not be written`
    return `\n${JSON.stringify({ level: 40, time: Date.now(), dropped: this.#dropped, msg })}\n`
  }

  #close(): void {
    if (this.#fd === undefined) return
    try {
      closeSync(this.#fd)
    } catch {
      // Some file systems report write errors only on close.
    }
    this.#fd = undefined
  }
}

/** Renames `PATH` to `PATH.1`, `PATH.1` to `PATH.2`, and so on, overwriting the oldest. */
export function rotate(path: string): void {
  for (let age = OLD_LOGS - 1; age >= 0; age--) {
    try {
      renameSync(age === 0 ? path : `${path}.${age}`, `${path}.${age + 1}`)
    } catch {
      // That file may not exist. If the current file cannot be renamed, it keeps growing.
    }
  }
}
