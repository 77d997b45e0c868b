import { mkdirSync, openSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'
import { succeeds } from '../../../base/index.ts'
import type { CallRecord } from '../../../rdd/worker.ts'

/**
 * Holds a worker's record of its calls in flight, as the first line of a file. Unlike a message, a write is complete
 * before the call begins, and the peer does no work for it unless the worker dies.
 */
export class CallFile {
  readonly #path: string
  #descriptor: number | undefined
  #last: CallRecord | undefined

  constructor(path: string) {
    this.#path = path
  }

  /** A full disk must not fail the task. */
  write(record: CallRecord | undefined): void {
    if (record === undefined && this.#last === undefined) return
    this.#last = record
    succeeds(() => {
      if (this.#descriptor === undefined) mkdirSync(dirname(this.#path), { recursive: true })
      this.#descriptor ??= openSync(this.#path, 'w')
      writeSync(this.#descriptor, `${JSON.stringify(record ?? null)}\n`, 0)
    })
  }

  /** Returns the record of a task that has ended, and clears it. */
  take(): CallRecord | undefined {
    const last = this.#last
    this.write(undefined)
    return last
  }
}
