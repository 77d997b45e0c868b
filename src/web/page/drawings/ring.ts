import { useMemo, useState } from 'preact/hooks'
import type { Partition } from '../model/partitions.ts'
import { listed, plural, sentences, shorten, whole } from '../model/format.ts'
import { classes, el, stageColor, type Child } from '../parts/el.ts'
import { useWidth } from '../parts/hooks.ts'
import { ringLayout, squareAt, type RingLayout } from './ring-layout.ts'
import { peerCard, peerDot, type RingPeer } from './ring-peers.ts'
import { around, bow, type Point } from './shapes.ts'

/** Above this many partitions, only the selected one has lines to its replicas. */
const THREADS_MAX = 200

/** A transfer or message between two peers. */
export interface Flow {
  from: string
  to: string
  /** A class for its colour. */
  kind: string
}

export interface RingProps {
  peers: readonly RingPeer[]
  partitions: readonly Partition[]
  /** Two lines for the middle. */
  note: readonly string[]
  /** The id of a partition. */
  chosen?: string | undefined
  onChoose?: (partition: Partition) => void
  /** Partitions of other files are dimmed. */
  path?: string | undefined
  /** `ID@PEER` of newly created replicas. */
  fresh?: ReadonlySet<string>
  /** `ID@PEER` of replicas being read → the reading stage. */
  reading?: ReadonlyMap<string, number>
  flows?: readonly Flow[]
}

/** The hash ring: partitions at their slots, peers around them, and lines from each partition to its replicas. */
export function Ring({
  peers,
  partitions,
  note,
  chosen,
  onChoose,
  path,
  fresh,
  reading,
  flows = [],
}: RingProps): Child {
  const [ref, availableWidth] = useWidth()
  const [pointed, point] = useState<string>()
  const names = peers.map(({ name }) => name)
  const layout = useMemo(
    () => ringLayout(availableWidth, names, partitions, reading !== undefined),
    [availableWidth, partitions, names.join()],
  )
  const { width, height, middle, radius, card, places } = layout
  const active = partitions.find(({ id }) => id === (pointed ?? chosen))
  const isShown = (partition: Partition): boolean => path === undefined || partition.path === path
  const handlers = (
    partition: Partition,
  ): Record<'onMouseEnter' | 'onMouseLeave' | 'onClick', () => void> => ({
    onMouseEnter: () => point(partition.id),
    onMouseLeave: () => point(undefined),
    onClick: () => onChoose?.(partition),
  })
  const bead = (partition: Partition, r: number, kind: string): Child => {
    const [cx, cy] = around(middle, partition.turn, radius)
    return el('circle.bead', { cx, cy, r, class: kind, ...handlers(partition) })
  }
  const background = useMemo(() => {
    const shown = partitions.filter(isShown)
    return el(
      'g',
      shown.length <= THREADS_MAX &&
        el('path.threads', { d: shown.map(each => threadsOf(each, layout)).join('') }),
      el('circle.hoop', { cx: middle[0], cy: middle[1], r: radius }),
      partitions.map(each => bead(each, partitions.length > 120 ? 2 : 4, isShown(each) ? '' : 'off')),
    )
  }, [layout, path])

  const most = Math.max(1, ...peers.map(({ amount }) => amount))
  const drawPeer = (peer: RingPeer): Child => {
    const place = places.get(peer.name)!
    if (card === undefined) return peerDot(peer, place, layout, most)
    return peerCard(peer, place, card, replica => {
      const key = `${replica.id}@${peer.name}`
      const stage = reading?.get(key)
      const style = replica === active ? 'active' : (active !== undefined || !isShown(replica)) && 'off'
      return {
        class: classes(
          style,
          fresh?.has(key) === true && 'fresh',
          stage !== undefined && `busy ${stageColor(stage)}`,
        ),
        ...handlers(replica),
      }
    })
  }
  const drawFlow = ({ from, to, kind }: Flow): Child => {
    const [start, end] = [places.get(from), places.get(to)]
    return (
      start !== undefined &&
      end !== undefined &&
      el('path.flow', { key: `${from} ${to} ${kind}`, class: kind, d: bow(start.at, end.at, middle) })
    )
  }
  const lines = active === undefined ? note : linesOf(active)
  const words = lines.map((line, at) =>
    el(
      'text',
      { x: middle[0], y: middle[1] + (at - (lines.length - 1) / 2) * 19 + 4 },
      shorten(line, Math.max(13, Math.floor(radius / 4))),
    ),
  )
  return el(
    'div.ring',
    { ref },
    el(
      'svg',
      { width, height, role: 'img', 'aria-label': describe(peers, partitions) },
      background,
      active !== undefined && [
        el('path.threads.active', { d: threadsOf(active, layout) }),
        bead(active, 7, 'active'),
      ],
      flows.map(drawFlow),
      peers.map(drawPeer),
      el('g.middle', { class: classes(active === undefined && radius > 80 && 'large') }, words),
    ),
  )
}

/** The lines from a partition to the squares of its replicas. The cards cover their ends. */
function threadsOf(partition: Partition, { middle, radius, card, places }: RingLayout): string {
  const ends = partition.holders.flatMap((holder): Point[] => {
    const place = places.get(holder)
    if (place === undefined) return []
    return [card === undefined ? place.at : squareAt(place, card, place.replicas.indexOf(partition))]
  })
  return ends.map(end => bow(around(middle, partition.turn, radius), end, middle)).join('')
}

function linesOf({ path, index, slot, holders }: Partition): string[] {
  return [
    path.slice(path.lastIndexOf('/') + 1),
    `partition ${index}`,
    `slot ${whole(slot)}`,
    `on ${holders.join(' ')}`,
  ]
}

function describe(peers: readonly RingPeer[], partitions: readonly Partition[]): string {
  const away = peers.filter(({ state }) => state !== 'up').map(({ name }) => name)
  return sentences(
    `A ring with ${plural(partitions.length, 'partition')} on ${plural(peers.length, 'peer')}.`,
    `${peers.find(({ leads }) => leads)?.name ?? 'Nobody'} leads.`,
    away.length > 0 && `Unavailable: ${listed(away)}.`,
  )
}
