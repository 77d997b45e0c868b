import type { z } from 'zod'
import { toWire, type Logger, type WireError } from '../../../base/index.ts'
import { JOB_EVENTS, jobUpdate, type JobEvent, type Requester } from '../../../rdd/index.ts'
import type { Deliver } from '../../access/mesh-access.ts'

export interface AttachedListenerPorts {
  jobId: string
  term: number
  /** Asked anew for each message, as the requester may attach to another peer. */
  requester(): Requester
  /** True while this leader has the job. */
  isLed(): boolean
  deliver: Deliver
  log: Logger
}

/** Sends the requester of one job its events, its progress and its end. */
export class AttachedListener {
  readonly #ports: AttachedListenerPorts
  /** True when the requester has been sent progress. Then it is sent the last progress, too. */
  #hasSaid = false
  #isSending = false
  /** Events for the next message. Above `pushedMax` the oldest are dropped. */
  #events: JobEvent[] = []
  /** The latest progress, which waits while a message is on its way. */
  #next: JobEvent | undefined

  constructor(ports: AttachedListenerPorts) {
    this.#ports = ports
  }

  add(event: JobEvent): void {
    this.#events.push(event)
    if (this.#events.length >= JOB_EVENTS.pushedMax) this.#events.shift()
  }

  /** Sends the progress now, or after the message that is on its way. */
  progress(progress: JobEvent): void {
    this.#next = progress
    if (!this.#isSending) void this.#sendProgress()
  }

  async #sendProgress(): Promise<void> {
    this.#isSending = true
    this.#hasSaid = true
    while (this.#next !== undefined && this.#ports.isLed()) {
      const events = [...this.#take(), this.#next]
      this.#next = undefined
      await this.#send({ state: 'running', events }).catch(() => {})
    }
    this.#isSending = false
  }

  /** True when the requester should be sent the end of its job: it has seen progress, or there are events for it. */
  get isAwaited(): boolean {
    return (
      this.#hasSaid || this.#events.some(event => event.type === 'stage-ended' && event.skew !== undefined)
    )
  }

  done(last: JobEvent | undefined): void {
    this.#hasSaid = true
    this.#sendEnd({ state: 'done', events: [...this.#take(), ...(last === undefined ? [] : [last])] })
  }

  failed(error: WireError): void {
    this.#sendEnd({ state: 'failed', error, events: this.#take() })
  }

  /** Takes the events that have not been sent, for the answer to the requester that closes the job. */
  rest(): JobEvent[] {
    return this.isAwaited ? this.#take() : []
  }

  #take(): JobEvent[] {
    return this.#events.splice(0)
  }

  #sendEnd(news: News): void {
    this.#send(news).catch((error: unknown) => {
      this.#ports.log.debug({ error: toWire(error) }, 'the requester could not be told how its job ended')
    })
  }

  async #send(news: News): Promise<void> {
    const { jobId, term, deliver } = this.#ports
    const requester = this.#ports.requester()
    await deliver(requester, jobUpdate, { jobId, epoch: requester.epoch, term, ...news })
  }
}

type News = Pick<z.infer<typeof jobUpdate.request>, 'state' | 'events' | 'error'>
