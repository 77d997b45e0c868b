import { maxOf } from '../../../base/arrays.ts'
import type { MeshHistory } from '../../api/api-types.ts'
import { periodsOf } from '../model/mesh-snapshot.ts'
import { el, type Child } from '../parts/el.ts'
import { box, xy } from './shapes.ts'

/** In viewBox units: a sparkline is stretched to fill its cell. */
const WIDTH = 1_000
const HEIGHT = 24
/** A longer gap between samples means that the peer was down. */
const PAUSE_MS = 6_000

export interface Sparklines {
  /** The area shows CPU use. A line on top marks leadership, and one in the middle downtime. */
  ofPeer: (peerId: string) => Child
  underReplicated: Child
}

/** Sparklines of recent history on a shared time axis. Each is memoized. */
export function sparklinesOf({ events, peers, nowMs }: MeshHistory, startMs: number): Sparklines {
  const x = (atMs: number): number => Math.max(0, (WIDTH * (atMs - startMs)) / (nowMs - startMs))
  const line = (kind: string, y: number, { fromMs, toMs }: { fromMs: number; toMs: number }): Child =>
    el('path', { class: kind, d: `M${xy([x(fromMs), y])}H${x(toMs).toFixed(1)}` })
  const coresMax = Math.max(
    1,
    ...peers.map(({ samples }) => Math.max(0, ...samples.map(({ cpuCores }) => cpuCores))),
  )
  const leaders = periodsOf(
    events.filter(event => event.type === 'leader'),
    startMs,
    nowMs,
  )
  const presences = Map.groupBy(
    events.filter(event => event.type === 'peer'),
    ({ peerId }) => peerId,
  )
  const draw = (peerId: string): Child => {
    const samples = peers.find(peer => peer.peerId === peerId)?.samples ?? []
    const area = samples.map(({ timeMs, cpuCores }, at) => {
      const begins = timeMs - (samples[at - 1]?.timeMs ?? 0) > PAUSE_MS
      const ends = (samples[at + 1]?.timeMs ?? Infinity) - timeMs > PAUSE_MS
      return `${begins ? `M${xy([x(timeMs), HEIGHT])}` : ''}L${xy([x(timeMs), HEIGHT - 1 - (18 * cpuCores) / coresMax])}${ends ? `V${HEIGHT}z` : ''}`
    })
    return strip(
      el('path.load', { d: area.join('') }),
      leaders.map(period => period.event.leader === peerId && line('led', 2, period)),
      periodsOf(presences.get(peerId) ?? [], startMs, nowMs).map(
        period => period.event.state !== 'up' && line(`away ${period.event.state}`, 14, period),
      ),
    )
  }
  const copies = periodsOf(
    events.filter(event => event.type === 'copies'),
    startMs,
    nowMs,
  )
  const missingMax = maxOf(
    copies.map(({ event }) => event.underReplicated),
    1,
  )
  // With too few peers, blocks that lack a replica are not counted, because repair has nowhere to put one.
  const missing = copies.flatMap(({ event: { underReplicated, isShort }, fromMs, toMs }) => {
    const share = isShort ? 1 : underReplicated / missingMax
    return share === 0 ? [] : box([x(fromMs), HEIGHT], x(toMs) - x(fromMs), -20 * share)
  })
  const drawn = new Map<string, Child>()
  return {
    ofPeer: peerId => drawn.get(peerId) ?? drawn.set(peerId, draw(peerId)).get(peerId),
    underReplicated: strip(el('path.missing', { d: missing.join('') })),
  }
}

function strip(...shapes: Child[]): Child {
  return el(
    'svg',
    { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', 'aria-hidden': true },
    shapes,
  )
}
