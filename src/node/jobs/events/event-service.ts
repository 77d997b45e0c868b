import { bodyOf, type Transport } from '../../../base/index.ts'
import { JOB_EVENTS, jobEvents } from '../../../rdd/index.ts'
import type { EventLog } from './event-log.ts'

/** Answers requests for events of jobs that this peer leads or has led, or of which it has replicas. */
export function serveJobEvents(parts: {
  transport: Transport
  events: EventLog
  replicas: EventLog
  /** The term in which this peer leads; undefined when it does not. */
  leads: () => number | undefined
}): void {
  const { transport, leads } = parts
  transport.handle(jobEvents, async ({ head, signal }) => {
    const { jobId, after, waitMs = 0 } = head
    const events = head.replicas === true ? parts.replicas : parts.events
    const read = (): Promise<{ text: string; more: boolean }> =>
      events.read(jobId, after, JOB_EVENTS.replyBytesMax)
    let found = await read()
    if (found.text === '' && waitMs > 0 && leads() !== undefined) {
      await events.changed(jobId, after, { waitMs, signal })
      found = await read()
    }
    const term = leads()
    const reply = { more: found.more, ...(term === undefined ? {} : { leads: term }) }
    return { head: reply, body: bodyOf(Buffer.from(found.text)) }
  })
}
