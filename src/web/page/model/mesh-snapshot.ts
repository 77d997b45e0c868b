import { byName } from '../../../base/units.ts'
import type { MeshEvent, MeshHistory } from '../../api/api-types.ts'

export type MeshEventOf<Type extends MeshEvent['type']> = Extract<MeshEvent, { type: Type }>
export type Presence = MeshEventOf<'peer'>['state']

export interface PeerSnapshot {
  peerId: string
  name: string
  state: Presence
  leads: boolean
  votes: boolean
  /** It only runs tasks, so its absence is no fault. */
  temporary?: boolean
}

/** The mesh at one moment. */
export interface MeshSnapshot {
  /** Sorted by name, without those that have left. */
  peers: PeerSnapshot[]
  copies: Omit<MeshEventOf<'copies'>, 'type' | 'timeMs'>
}

/** Length of the history shown, which equals the peers' sample retention. */
export const HISTORY_MS = 600_000
/** Samples are two seconds apart. Their times are estimates, so two that are closer than this are the same one. */
const SAME_SAMPLE_MS = 1_000
/** Maximum events retained, in addition to the latest one of each subject. */
const EVENTS_MAX = 2_000

/** Replays the events up to a time. Before the first event, it has no peers. */
export function snapshotAt(events: readonly MeshEvent[], timeMs: number): MeshSnapshot {
  const peers = new Map<string, MeshEventOf<'peer'>>()
  let copies: MeshSnapshot['copies'] = {
    underReplicated: 0,
    missing: 0,
    lastCopies: 0,
    isShort: false,
    isMoving: false,
  }
  let leader: string | undefined
  let voters: string[] = []
  for (const event of events) {
    if (event.timeMs > timeMs) break
    if (event.type === 'peer') peers.set(event.peerId, event)
    else if (event.type === 'leader') leader = event.leader
    else if (event.type === 'voters') voters = event.voters
    else copies = event
  }
  return {
    peers: [...peers.values()]
      .filter(({ state }) => state !== 'left')
      .map(({ peerId, name, state, temporary }) => ({
        peerId,
        name,
        state,
        leads: peerId === leader,
        votes: voters.includes(peerId),
        ...(temporary === true && { temporary }),
      }))
      .sort((a, b) => byName(a.name, b.name)),
    copies,
  }
}

/** Merges two history windows, which may overlap and arrive in any order. Unresponsive peers keep their samples. */
export function mergeHistory(known: MeshHistory | undefined, more: MeshHistory): MeshHistory {
  if (known === undefined) return more
  const nowMs = Math.max(known.nowMs, more.nowMs)
  const distinct = new Map(
    [...known.events, ...more.events].map(event => [`${event.timeMs} ${subjectOf(event)}`, event]),
  )
  const all = [...distinct.values()].sort((a, b) => a.timeMs - b.timeMs)
  const holding = new Map(all.map(event => [subjectOf(event), event]))
  const events = all.filter(
    (event, at) => at >= all.length - EVENTS_MAX || holding.get(subjectOf(event)) === event,
  )
  const peers = new Map(known.peers.map(peer => [peer.peerId, peer]))
  for (const peer of more.peers) {
    const fromMs = (peer.samples[0]?.timeMs ?? Infinity) - SAME_SAMPLE_MS
    const toMs = (peer.samples.at(-1)?.timeMs ?? Infinity) + SAME_SAMPLE_MS
    const had = peers.get(peer.peerId)?.samples ?? []
    const earlier = had.filter(({ timeMs }) => timeMs < fromMs && timeMs > nowMs - HISTORY_MS)
    peers.set(peer.peerId, {
      ...peer,
      samples: [...earlier, ...peer.samples, ...had.filter(({ timeMs }) => timeMs > toMs)],
    })
  }
  return { nowMs, events, peers: [...peers.values()] }
}

/**
 * Replaces the page's events with a peer's whole history. The peer may have restarted, and its last events before that
 * would seem to hold while it was down.
 */
export function reloadHistory(known: MeshHistory | undefined, whole: MeshHistory): MeshHistory {
  const events = known?.events.filter(({ timeMs }) => timeMs >= whole.nowMs) ?? []
  return mergeHistory(known && { ...known, events }, whole)
}

/** The interval during which each event was the latest, clipped to the given range. */
export function periodsOf<Event extends MeshEvent>(
  events: readonly Event[],
  fromMs: number,
  toMs: number,
): { event: Event; fromMs: number; toMs: number }[] {
  return events
    .map((event, at) => ({
      event,
      fromMs: Math.max(fromMs, event.timeMs),
      toMs: events[at + 1]?.timeMs ?? toMs,
    }))
    .filter(period => period.toMs > period.fromMs)
}

function subjectOf(event: MeshEvent): string {
  return event.type === 'peer' ? event.peerId : event.type
}
