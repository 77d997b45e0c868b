import { invariant } from '../../base/index.ts'
import { HISTORY } from '../config.ts'
import type { MeshEvent } from '../messages/history-messages.ts'

/** Turns looks at the mesh into events: it keeps those facts of each look that differ from the look before. */
export class MeshDiary {
  #events: MeshEvent[] = []
  /** Subject → the event that holds now. */
  #current = new Map<string, MeshEvent>()

  /** @param facts all that is so now, with the time of this look */
  note(facts: readonly MeshEvent[]): void {
    const current = new Map<string, MeshEvent>()
    for (const fact of facts) {
      const before = this.#current.get(subjectOf(fact))
      const isSame = before !== undefined && contentOf(before) === contentOf(fact)
      if (!isSame) this.#events.push(fact)
      current.set(subjectOf(fact), isSame ? before : fact)
    }
    this.#current = current
    // What still holds stays, however old it is: readers get the present by going through all events.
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
  // Terms pass while nobody wins them, and that is no news.
  if (event.type === 'leader' && event.leader === undefined) return ''
  return JSON.stringify({ ...event, timeMs: 0 })
}
