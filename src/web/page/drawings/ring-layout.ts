import type { Partition } from '../model/partitions.ts'
import { around, type Point } from './shapes.ts'

/** Up to these counts, peers are cards with a square per replica. Beyond them they are dots with bars. */
const CARDS_MAX = 9
const SQUARES_MAX = 64
const WIDTH_MAX = 680

export interface CardSize {
  width: number
  height: number
  /** Side of a square; `columns` is the number of squares per row. */
  square: number
  columns: number
}

export interface PeerPosition {
  at: Point
  turn: number
  replicas: Partition[]
}

export interface RingLayout {
  width: number
  height: number
  middle: Point
  radius: number
  /** Undefined where peers are dots. */
  card: CardSize | undefined
  places: Map<string, PeerPosition>
}

export function ringLayout(
  availableWidth: number,
  names: readonly string[],
  partitions: readonly Partition[],
  hasCaptions: boolean,
): RingLayout {
  const width = Math.min(availableWidth, WIDTH_MAX)
  const isSmall = width < 440
  const held = new Map(names.map((name): [string, Partition[]] => [name, []]))
  for (const partition of partitions)
    for (const holder of partition.holders) held.get(holder)?.push(partition)
  const most = Math.max(0, ...[...held.values()].map(({ length }) => length))
  const placesAround = (middle: Point, radiusX: number, radiusY: number): Map<string, PeerPosition> =>
    new Map(
      [...held].map(([name, replicas], at) => [
        name,
        { replicas, turn: at / held.size, at: around(middle, at / held.size, radiusX, radiusY) },
      ]),
    )

  if (names.length > (isSmall ? 6 : CARDS_MAX) || most > SQUARES_MAX) {
    const middle: Point = [width / 2, width / 2]
    const longest = Math.min(isSmall ? 6 : 12, Math.max(0, ...names.map(({ length }) => length)))
    const reach = width / 2 - 26 - 6 * longest
    return {
      width,
      height: width,
      middle,
      radius: reach * 0.72,
      card: undefined,
      places: placesAround(middle, reach, reach),
    }
  }

  const square = isSmall ? 6 : most <= 20 ? 10 : 8
  const cardWidth = Math.floor(isSmall ? width * 0.27 : Math.min(134, width * 0.21))
  const columns = Math.floor((cardWidth - 14) / (square + 2))
  const card = {
    width: cardWidth,
    height: 31 + Math.ceil(most / columns) * (square + 2) + (hasCaptions ? 16 : 0),
    square,
    columns,
  }
  const radiusX = (width - card.width) / 2 - 2
  const radiusY = ((isSmall ? width * 1.1 : Math.min(width * 0.86, 520)) - card.height) / 2
  const middle: Point = [width / 2, radiusY + card.height / 2 + 2]
  const places = placesAround(middle, radiusX, radiusY)
  const spots = [...places.values()].map(({ at }) => at)
  // The circle is as large as the cards let it be, and the drawing as high as both need.
  const distances = spots.map(([x, y]) =>
    Math.hypot(
      Math.max(0, Math.abs(x - middle[0]) - card.width / 2),
      Math.max(0, Math.abs(y - middle[1]) - card.height / 2),
    ),
  )
  const radius = Math.max(30, Math.min(...distances, width * 0.3) - (isSmall ? 8 : 18))
  const height = Math.ceil(Math.max(middle[1] + radius + 8, ...spots.map(([, y]) => y + card.height / 2 + 2)))
  return { width, height, middle, radius, card, places }
}

/** The upper left corner of a square in a card. */
export function squareAt(
  { at: [x, y] }: PeerPosition,
  { width, height, square, columns }: CardSize,
  index: number,
): Point {
  return [
    x - width / 2 + 8 + (index % columns) * (square + 2),
    y - height / 2 + 25 + Math.floor(index / columns) * (square + 2),
  ]
}
