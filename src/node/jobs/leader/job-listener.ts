import type { z } from 'zod'
import { toWire, type Logger, type WireError } from '../../../base/index.ts'
import {
  JOB_EVENTS,
  jobUpdate,
  REASON_MAX,
  type JobChange,
  type JobEvent,
  type Requester,
} from '../../../rdd/index.ts'
import type { Deliver } from '../../access/mesh-access.ts'
import type { DetachedDriver } from '../detached/detached-driver.ts'

/** Receives the events, the progress and the end of one job. */
export interface JobListener {
  event?(event: JobEvent): void
  progress?(progress: JobEvent): void
  done(totals: { tasks: number; retried: number }, lastProgress: JobEvent | undefined): void
  failed(error: WireError, tasks: number): void
  /** Takes the events that have not been sent, for the reply to the client that closes the job. */
  unsent?(): JobEvent[]
}

/** Only the end of a detached job has a receiver. Clients read its events from the event log. */
export function detachedListener(driver: DetachedDriver, jobId: string): JobListener {
  return {
    done: totals => driver.completed(jobId, totals),
    failed: (error, tasks) => driver.failed(jobId, error, tasks),
  }
}

export interface AttachedListenerPorts {
  jobId: string
  term: number
  /** Called for each message, as the requester may attach to another peer. */
  requester(): Requester
  /** True while this leader has the job. */
  isActive(): boolean
  record(change: JobChange): void
  deliver: Deliver
  log: Logger
}

/**
 * Sends a job's events, progress and end to the program that waits for it, and records the end in the log. `JobEvents`
 * calls it. Only one progress message is in flight, so a slow client skips updates and delays no task.
 */
export class AttachedListener implements JobListener {
  readonly #ports: AttachedListenerPorts
  /** True when the requester has been sent progress. Then it is sent the last progress, too. */
  #hasSent = false
  #isSending = false
  /** Events for the next message. Above `pushedMax` the oldest are dropped. */
  #events: JobEvent[] = []
  /** The latest progress, which waits while a message is in flight. */
  #next: JobEvent | undefined

  constructor(ports: AttachedListenerPorts) {
    this.#ports = ports
  }

  event(event: JobEvent): void {
    this.#events.push(event)
    if (this.#events.length >= JOB_EVENTS.pushedMax) this.#events.shift()
  }

  /** Sends the progress now, or after the message in flight. */
  progress(progress: JobEvent): void {
    this.#next = progress
    if (!this.#isSending) void this.#sendProgress()
  }

  async #sendProgress(): Promise<void> {
    this.#isSending = true
    this.#hasSent = true
    while (this.#next !== undefined && this.#ports.isActive()) {
      const events = [...this.#take(), this.#next]
      this.#next = undefined
      await this.#send({ state: 'running', events }).catch(() => {})
    }
    this.#isSending = false
  }

  /** The requester needs the end of its job only if it has seen progress, or if there is skew to report. */
  get #isAwaited(): boolean {
    return (
      this.#hasSent || this.#events.some(event => event.type === 'stage-ended' && event.skew !== undefined)
    )
  }

  done(totals: { tasks: number; retried: number }, last: JobEvent | undefined): void {
    this.#ports.record({ type: 'job-end', jobId: this.#ports.jobId, status: 'done', ...totals })
    if (!this.#isAwaited) return
    this.#hasSent = true
    this.#sendEnd({ state: 'done', events: [...this.#take(), ...(last === undefined ? [] : [last])] })
  }

  failed(error: WireError, tasks: number): void {
    const status = error.code === 'JOB_CANCELLED' ? 'cancelled' : 'failed'
    const reason = error.message.slice(0, REASON_MAX)
    this.#ports.record({ type: 'job-end', jobId: this.#ports.jobId, status, reason, tasks })
    this.#sendEnd({ state: 'failed', error, events: this.#take() })
  }

  unsent(): JobEvent[] {
    return this.#isAwaited ? this.#take() : []
  }

  #take(): JobEvent[] {
    return this.#events.splice(0)
  }

  #sendEnd(update: Update): void {
    this.#send(update).catch((error: unknown) => {
      this.#ports.log.debug({ error: toWire(error) }, 'could not send the end of a job to its requester')
    })
  }

  async #send(update: Update): Promise<void> {
    const { jobId, term, deliver } = this.#ports
    const requester = this.#ports.requester()
    await deliver(requester, jobUpdate, { jobId, epoch: requester.epoch, term, ...update })
  }
}

type Update = Pick<z.infer<typeof jobUpdate.request>, 'state' | 'events' | 'error'>
