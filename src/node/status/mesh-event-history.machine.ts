import { invariant } from '../../base/index.ts'
import { HISTORY } from '../config.ts'
import type { MeshEvent } from '../messages/history-messages.ts'

/**
 * Derives events from the observations of `HistoryRecorder`, by recording what differs from the previous one. Old
 * events are dropped beyond a limit, but never the latest about a subject, such as a peer or the leadership.
 */
export class MeshEventHistory {
  #events: MeshEvent[] = []
  /** Subject → its latest event. */
  #current = new Map<string, MeshEvent>()

  /** @param facts The complete current state, stamped with the time of the observation. */
  record(facts: readonly MeshEvent[]): void {
    const current = new Map<string, MeshEvent>()
    for (const fact of facts) {
      const before = this.#current.get(subjectOf(fact))
      const isSame = before !== undefined && contentOf(before) === contentOf(fact)
      if (!isSame) this.#events.push(fact)
      current.set(subjectOf(fact), isSame ? before : fact)
    }
    this.#current = current
    // Current events are never dropped, because readers reconstruct the state by replaying all events.
    let surplus = this.#events.length - current.size - HISTORY.eventsMax
    if (surplus > 0)
      this.#events = this.#events.filter(event => current.get(subjectOf(event)) === event || surplus-- <= 0)
  }

  since(timeMs: number): MeshEvent[] {
    return this.#events.filter(event => event.timeMs >= timeMs)
  }

  assertInvariants(): void {
    invariant(this.#events.length <= this.#current.size + HISTORY.eventsMax, 'past events are bounded')
    for (const [subject, event] of this.#current)
      invariant(
        this.#events.findLast(each => subjectOf(each) === subject) === event,
        'what holds is the latest event of its subject',
      )
  }
}

function subjectOf(event: MeshEvent): string {
  return event.type === 'peer' ? event.peerId : event.type
}

function contentOf(event: MeshEvent): string {
  // Failed elections raise the term, which is not worth an event.
  if (event.type === 'leader' && event.leader === undefined) return ''
  return JSON.stringify({ ...event, timeMs: 0 })
}
