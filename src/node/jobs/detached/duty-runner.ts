import { sleep, toWire, withStallTimeout, type Logger, type StallTimeout } from '../../../base/index.ts'
import { runIdOf } from '../../../rdd/index.ts'
import { DETACHED_DRIVER } from '../../config.ts'
import type { DetachedEffect } from './reconcile-detached.ts'

interface Work {
  due(): DetachedEffect[]
  perform(duty: DetachedEffect, signal: StallTimeout): Promise<void>
}

/** Performs the duties of detached jobs: each with a timeout, never twice at once, and again for as long as it is due. */
export class DutyRunner {
  readonly #work: Work
  readonly #log: Logger
  readonly #stopped: AbortSignal
  /** Duties under way, by the job or directory that they are for. */
  readonly #busy = new Map<string, Promise<void>>()

  constructor(work: Work, log: Logger, stopped: AbortSignal) {
    this.#work = work
    this.#log = log
    this.#stopped = stopped
  }

  /** Begins every duty that is not under way yet. */
  look(): void {
    if (this.#stopped.aborted) return
    for (const duty of this.#work.due()) void this.#begin(duty)
  }

  isDue(duty: DetachedEffect): boolean {
    return this.#work.due().some(due => nameOf(due) === nameOf(duty))
  }

  /** Resolves when the current attempt at it is over. Undefined when there is none. */
  attemptAt(duty: DetachedEffect): Promise<void> | undefined {
    return this.#busy.get(nameOf(duty))
  }

  async #begin(duty: DetachedEffect): Promise<void> {
    const key = nameOf(duty)
    if (this.#busy.has(key)) return
    const tried = Promise.withResolvers<void>()
    this.#busy.set(key, tried.promise)
    const stopped = this.#stopped
    try {
      using signal = withStallTimeout(
        `${duty.type} of a detached job`,
        DETACHED_DRIVER.dutyTimeoutMs,
        stopped,
      )
      await this.#work.perform(duty, signal)
      if (duty.type === 'expire') {
        this.look()
        // Log time may lag behind the wall clock, so the log may find the result too young. Then this is tried again, at
        // long intervals.
        await sleep(DETACHED_DRIVER.expireAgainMs, { signal: stopped })
      }
    } catch (error) {
      if (stopped.aborted) return
      this.#log.debug({ duty: key, error: toWire(error) }, 'will be tried again')
      // A quorum, or a holder, takes a moment to come back.
      await sleep(DETACHED_DRIVER.againMs, { signal: stopped }).catch(() => {})
    } finally {
      this.#busy.delete(key)
      tried.resolve()
    }
    this.look()
  }
}

function nameOf(duty: DetachedEffect): string {
  switch (duty.type) {
    case 'take-up':
    case 'commit':
      return `${duty.type} ${runIdOf(duty.job)}`
    case 'end':
      return `end ${duty.end.jobId}`
    case 'let-go':
      return `let-go ${duty.runId}`
    case 'release':
    case 'expire':
      return `${duty.type} ${duty.jobId}`
    case 'age':
      return 'age'
    case 'remove':
      return `remove ${duty.directory}`
  }
}
