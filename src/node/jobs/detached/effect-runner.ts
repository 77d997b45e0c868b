import { sleep, toWire, withStallTimeout, type Logger, type StallTimeout } from '../../../base/index.ts'
import { runIdOf } from '../../../rdd/index.ts'
import { DETACHED_DRIVER } from '../../config.ts'
import type { DetachedEffect } from './reconcile-detached.ts'

interface Work {
  due(): DetachedEffect[]
  perform(effect: DetachedEffect, signal: StallTimeout): Promise<void>
}

/**
 * Performs the effects that `DetachedDriver` finds due, such as adopting or committing a job. Each has a timeout, never
 * overlaps itself, and is retried for as long as it is due.
 */
export class EffectRunner {
  readonly #work: Work
  readonly #log: Logger
  readonly #stopped: AbortSignal
  /** Keyed by the effect's type and its job or directory. */
  readonly #inFlight = new Map<string, Promise<void>>()

  constructor(work: Work, log: Logger, stopped: AbortSignal) {
    this.#work = work
    this.#log = log
    this.#stopped = stopped
  }

  startDue(): void {
    if (this.#stopped.aborted) return
    for (const effect of this.#work.due()) void this.#begin(effect)
  }

  isDue(effect: DetachedEffect): boolean {
    return this.#work.due().some(due => nameOf(due) === nameOf(effect))
  }

  /** Resolves when the effect's current attempt ends; undefined if none is in flight. */
  attemptAt(effect: DetachedEffect): Promise<void> | undefined {
    return this.#inFlight.get(nameOf(effect))
  }

  async #begin(effect: DetachedEffect): Promise<void> {
    const key = nameOf(effect)
    if (this.#inFlight.has(key)) return
    const tried = Promise.withResolvers<void>()
    this.#inFlight.set(key, tried.promise)
    const stopped = this.#stopped
    try {
      using signal = withStallTimeout(
        `${effect.type} of a detached job`,
        DETACHED_DRIVER.effectTimeoutMs,
        stopped,
      )
      await this.#work.perform(effect, signal)
      if (effect.type === 'expire') {
        this.startDue()
        // Log time may lag behind the wall clock, so the log may reject the expiry. Retry at long intervals.
        await sleep(DETACHED_DRIVER.expireRetryMs, { signal: stopped })
      }
    } catch (error) {
      if (stopped.aborted) return
      this.#log.debug({ effect: key, error: toWire(error) }, 'will retry an effect of a detached job')
      // A quorum, or a holder, takes a moment to come back.
      await sleep(DETACHED_DRIVER.retryMs, { signal: stopped }).catch(() => {})
    } finally {
      this.#inFlight.delete(key)
      tried.resolve()
    }
    this.startDue()
  }
}

function nameOf(effect: DetachedEffect): string {
  switch (effect.type) {
    case 'adopt':
    case 'commit':
    case 'start-over':
      return `${effect.type} ${runIdOf(effect.job)}`
    case 'end':
      return `end ${effect.end.jobId}`
    case 'forget':
      return `forget ${effect.runId}`
    case 'release':
    case 'expire':
    case 'cancel-job':
      return `${effect.type} ${effect.jobId}`
    case 'propose':
      return `propose ${effect.subject}`
    case 'age':
      return 'age'
    case 'remove':
      return `remove ${effect.directory}`
  }
}
