import { graphlib, layout } from '@dagrejs/dagre'
import { counted } from '../../../base/units.ts'
import { CHAR_PIXELS } from '../../../base/charts/chart.ts'
import { truncate } from '../../../base/printable.ts'
import type { Box, Dag } from './dag.ts'
import { element, type Markup } from './markup.ts'

const LINE_CHARS_MAX = 60
/** Arrows enter a stage in its middle, and must miss its title. */
const BOX_PIXELS_MIN = 190
/** Extra height of a frame, since dagre reserves no space for a title. */
const TITLE_PIXELS = 8
const LINE_PIXELS = 14
const INK = { narrow: '#555', shuffle: '#b4500a' } as const

/** `x` and `y` are the centre. */
interface Place {
  x: number
  y: number
  width: number
  height: number
}

/** The path of an arrow. `x` and `y` are the centre of its label. */
interface Route {
  points: { x: number; y: number }[]
  x?: number
  y?: number
}

/** Stages as frames from top to bottom, with their operators inside. */
export function dagSvg({ stages, boxes, arrows }: Dag): string {
  const graph = new graphlib.Graph({ compound: true })
  graph.setGraph({ ranksep: 28, nodesep: 24, marginx: 8, marginy: 8 + TITLE_PIXELS })
  for (const { id } of stages) graph.setNode(`stage ${id}`, {})
  for (const box of boxes) {
    const lines = linesOf(box)
    const width = Math.max(BOX_PIXELS_MIN, 32 + CHAR_PIXELS * Math.max(...lines.map(line => line.length)))
    graph.setNode(box.key, { width, height: 10 + LINE_PIXELS * lines.length })
    graph.setParent(box.key, `stage ${box.stage}`)
  }
  for (const { from, to, isShuffle } of arrows)
    graph.setEdge(from, to, isShuffle ? { width: 48, height: LINE_PIXELS, labelpos: 'r' } : {})
  layout(graph)

  const { width = 0, height = 0 } = graph.graph()
  const size = { width: Math.ceil(width), height: Math.ceil(height) }
  return element(
    'svg',
    {
      xmlns: 'http://www.w3.org/2000/svg',
      ...size,
      viewBox: `0 0 ${size.width} ${size.height}`,
      'font-family': 'sans-serif',
      'font-size': 11,
    },
    Object.entries(INK).map(([id, fill]) =>
      element(
        'marker',
        {
          id,
          markerUnits: 'userSpaceOnUse',
          markerWidth: 8,
          markerHeight: 8,
          refX: 8,
          refY: 4,
          orient: 'auto',
        },
        element('path', { d: 'M0 0 8 4 0 8z', fill }),
      ),
    ),
    // The page behind it may be dark.
    element('rect', { ...size, fill: 'white' }),
    stages.map(({ id, tasks }) => {
      const inner: Place = graph.node(`stage ${id}`)
      const place = { ...inner, y: inner.y - TITLE_PIXELS / 2, height: inner.height + TITLE_PIXELS }
      const corner = { x: place.x - place.width / 2 + 6, y: place.y - place.height / 2 + 14 }
      return [rect(place, '#f3f6fa'), element('text', corner, `Stage ${id} · ${counted(tasks, 'task')}`)]
    }),
    arrows.map(({ from, to, isShuffle }) => {
      const { points, x = 0, y = 0 }: Route = graph.edge(from, to)
      const kind = isShuffle ? 'shuffle' : 'narrow'
      const d = `M${points.map(point => `${Math.round(point.x)} ${Math.round(point.y)}`).join('L')}`
      const line = { d, fill: 'none', stroke: INK[kind], 'marker-end': `url(#${kind})` }
      if (!isShuffle) return element('path', line)
      return [
        element('path', { ...line, 'stroke-width': 2.5, 'stroke-dasharray': '6 3' }),
        element('text', { x, y: y + 4, fill: INK.shuffle, 'text-anchor': 'middle' }, 'shuffle'),
      ]
    }),
    boxes.map(box => {
      const place: Place = graph.node(box.key)
      const lines = linesOf(box).map((line, at) => {
        const y = place.y - place.height / 2 + 2 + (at + 1) * LINE_PIXELS
        const style = at === 0 ? { 'font-weight': 'bold' } : { fill: INK.narrow }
        return element('text', { x: place.x, y, 'text-anchor': 'middle', ...style }, line)
      })
      return [rect(place, box.isCached ? '#dcf2dc' : 'white'), lines]
    }),
  ).text
}

function linesOf({ title, details }: Box): string[] {
  return [title, ...details].map(line => truncate(line, LINE_CHARS_MAX))
}

function rect({ x, y, width, height }: Place, fill: string): Markup {
  return element('rect', {
    x: x - width / 2,
    y: y - height / 2,
    width,
    height,
    rx: 6,
    fill,
    stroke: '#8a97a8',
  })
}
