import { bodyOf, collect, toWire, type Logger, type PeerId, type Transport } from '../../../base/index.ts'
import { JOB_EVENTS, replicateEvents, type JobEvent } from '../../../rdd/index.ts'
import { EVENT_LOG, EVENT_REPLICAS } from '../../config.ts'
import type { EventLog } from './event-log.ts'
import { parseIncrementally } from './event-reader.ts'

interface EventReplicatorParts {
  transport: Pick<Transport, 'call'>
  term: number
  /** The other live permanent peers, in order of preference. */
  candidates: () => PeerId[]
  log: Logger
}

/**
 * Sends the job events of one term to other peers, so that they outlive the leader. `LeaderRole` feeds it beside the
 * local `EventLog`. It is best effort: no job waits for it, a batch is sent once, and readers report the gaps.
 */
export class EventReplicator {
  readonly #parts: EventReplicatorParts
  #waiting: JobEvent[] = []
  #batch = 0
  #timer: NodeJS.Timeout | undefined
  #sending: Promise<void> | undefined

  constructor(parts: EventReplicatorParts) {
    this.#parts = parts
  }

  append(events: readonly JobEvent[]): void {
    for (const event of events)
      if (this.#waiting.length < EVENT_REPLICAS.waitingMax) this.#waiting.push(event)
    this.#timer ??= setTimeout(() => void this.flush(), EVENT_LOG.writeEveryMs).unref()
  }

  /** Sends the queued events, after the round in flight. */
  async flush(): Promise<void> {
    clearTimeout(this.#timer)
    while (this.#sending !== undefined) await this.#sending
    this.#timer = undefined
    const events = withoutSurplusJobs(this.#waiting)
    this.#waiting = []
    this.#sending = this.#send(events).finally(() => (this.#sending = undefined))
    await this.#sending
  }

  async #send(events: readonly JobEvent[]): Promise<void> {
    const { transport, term, candidates, log } = this.#parts
    let targets = candidates().slice(0, EVENT_REPLICAS.peers)
    for (let at = 0; at < events.length && targets.length > 0;) {
      let text = ''
      while (at < events.length && text.length < EVENT_REPLICAS.batchChars)
        text += `${JSON.stringify(events[at++])}\n`
      const head = { term, batch: this.#batch++ }
      const bytes = Buffer.from(text)
      const sendTo = async (peer: PeerId): Promise<PeerId[]> => {
        try {
          const options = { body: bodyOf(bytes), timeoutMs: EVENT_REPLICAS.timeoutMs }
          await transport.call(peer, replicateEvents, head, options)
          return [peer]
        } catch (error) {
          log.debug({ peer, error: toWire(error) }, 'could not replicate job events')
          // Skip this peer for the rest of the round, so that it delays the others only once.
          return []
        }
      }
      targets = (await Promise.all(targets.map(sendTo))).flat()
    }
  }
}

/** Of the successful jobs that began and ended since the last flush, retains the latest. There may be hundreds. */
function withoutSurplusJobs(events: JobEvent[]): JobEvent[] {
  const begun = new Set<string>()
  const whole: string[] = []
  for (const event of events) {
    if (event.type === 'job-started' && !event.resumed) begun.add(event.jobId)
    else if (event.type === 'job-ended' && event.status === 'done' && begun.has(event.jobId))
      whole.push(event.jobId)
  }
  const surplus = new Set(whole.slice(0, -EVENT_REPLICAS.wholeJobsMax))
  return events.filter(({ jobId }) => !surplus.has(jobId))
}

/** Stores the events that leaders send, until the result is disposed of. */
export function storeReplicatedEvents(parts: {
  transport: Pick<Transport, 'handle'>
  replicas: EventLog
  isDetached: (jobId: string) => boolean
}): Disposable {
  const { transport, replicas, isDetached } = parts
  let last = { term: -1, batch: -1 }
  let timer: NodeJS.Timeout | undefined
  transport.handle(replicateEvents, async ({ head, body }) => {
    const events = await parseIncrementally(Buffer.from(await collect(body, JOB_EVENTS.acceptedBytesMax)))
    // A batch whose sender gave up may arrive after the next one. Files must stay sorted, as readers bisect them.
    if ((head.term - last.term || head.batch - last.batch) <= 0) return {}
    last = head
    for (const jobId of new Set(events.map(event => event.jobId)))
      if (isDetached(jobId)) replicas.useOwnFile(jobId)
    replicas.append(events)
    // The end of a job may go to other peers, and its events would stay in memory here.
    timer ??= setTimeout(() => {
      timer = undefined
      replicas.releaseJobs()
    }, EVENT_REPLICAS.releaseEveryMs).unref()
    return {}
  })
  return {
    [Symbol.dispose]: () => {
      clearTimeout(timer)
      // A batch that is being read must not reach the disk after the peer has stopped.
      last = { term: Infinity, batch: 0 }
    },
  }
}
