import type { Presence } from '../model/mesh-snapshot.ts'
import type { Partition } from '../model/partitions.ts'
import { shortName } from '../model/format.ts'
import { classes, el, type Child } from '../parts/el.ts'
import { squareAt, type CardSize, type PeerPosition, type RingLayout } from './ring-layout.ts'
import { around, xy } from './shapes.ts'

/** With less arc than this for each peer, in pixels, only the leader and unhealthy peers are labelled. */
const NAME_ARC_MIN = 11

export interface RingPeer {
  name: string
  state: Presence
  leads: boolean
  /** It is drawn with a dotted outline, or as a hollow dot. */
  temporary?: boolean
  /** A line at the foot of its card. */
  caption?: Child
  /** Relative length of its bar, when drawn as a dot. */
  amount: number
}

/** @param attributesOf the class and event handlers of a replica's square */
export function peerCard(
  { name, state, leads, temporary = false, caption }: RingPeer,
  place: PeerPosition,
  card: CardSize,
  attributesOf: (replica: Partition) => { class: string },
): Child {
  const { width, height, square } = card
  const left = place.at[0] - width / 2
  const top = place.at[1] - height / 2
  const squares = place.replicas.map((replica, at) => {
    const [x, y] = squareAt(place, card, at)
    return el('rect.copy', { x, y, width: square, height: square, rx: square / 5, ...attributesOf(replica) })
  })
  const word = state !== 'up' ? state : temporary ? 'temp' : undefined
  const letters = Math.max(3, Math.floor((width - (word === undefined ? 32 : 58)) / 7.5))
  return el(
    'g.card',
    { key: name, class: classes(state, leads && 'leads', temporary && 'temporary') },
    el('rect.box', { x: left, y: top, width, height, rx: 9 }),
    el('text.name', { x: left + 8, y: top + 18 }, shortName(name, letters), el('title', name)),
    word === undefined
      ? leads &&
          el('path.crown', { d: `M${xy([left + width - 21, top + 17])}v-8l3.5 3.5 3-4.5 3 4.5 3.5-3.5v8z` })
      : el('text.word', { x: left + width - 7, y: top + 18 }, word),
    squares,
    state === 'up' &&
      caption !== undefined &&
      el('text.doing', { x: left + 8, y: top + height - 8 }, caption),
  )
}

export function peerDot(
  { name, state, leads, temporary = false, amount }: RingPeer,
  { at, turn }: PeerPosition,
  { middle, radius, width, places }: RingLayout,
  most: number,
): Child {
  const isLeft = turn > 0.5
  const arc = (2 * Math.PI * Math.hypot(at[0] - middle[0], at[1] - middle[1])) / places.size
  const isNotable = leads || state !== 'up'
  const isNamed = arc >= NAME_ARC_MIN || isNotable
  const transform = `translate(${xy(around(at, turn, 10))}) rotate(${turn * 360 + (isLeft ? 90 : -90)})`
  const mark = state === 'up' ? (leads ? '♛ ' : '') : state === 'silent' ? '? ' : '✕ '
  return el(
    'g.dot',
    { key: name, class: classes(state, leads && 'leads', temporary && 'temporary') },
    el('title', `${name}: ${temporary ? 'temporary, ' : ''}${state}`),
    el('path', {
      style: { strokeWidth: Math.min(5, arc / 2.5) },
      d: `M${xy(at)}L${xy(around(at, turn, (-0.28 * radius * amount) / most))}`,
    }),
    el('circle', { cx: at[0], cy: at[1], r: isNotable ? 5 : Math.min(3.5, arc / 3) }),
    isNamed &&
      el(
        'text',
        { transform, 'text-anchor': isLeft ? 'end' : 'start', dy: 4 },
        mark + shortName(name, width < 440 ? 6 : 12),
      ),
  )
}
