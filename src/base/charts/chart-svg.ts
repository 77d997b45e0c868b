import { maxOf } from '../arrays.ts'
import { truncate } from '../printable.ts'
import { scaleOf, type Scale } from './chart-scale.ts'
import { CHAR_PIXELS, colorOf, hasLegend, hasSlantedLabels, type Chart } from './chart.ts'

const LABEL_CHARS_MAX = 20
const LINE_PIXELS = 16

/** Turns values into pixels. The origin is the upper left corner of the area between the axes. */
interface Frame {
  x: Scale['at']
  y: Scale['at']
}

type Child<Node> = Node | string | Child<Node>[]

/** Makes an element of SVG. It must treat strings as text, because labels are users' data. */
type Element<Node> = (
  name: string,
  attributes: Record<string, string | number>,
  ...children: Child<Node>[]
) => Node

/** A rendering that needs no scripts or styles, so that it also shows on GitHub, in exported HTML and in print. */
export function chartSvg<Node>(chart: Chart, element: Element<Node>): Node {
  const text = (words: string, x: number, y: number, anchor: string, degrees = 0): Node =>
    element('text', textPlace(x, y, anchor, degrees), words)
  const { width, height, points, series, title = '' } = chart
  const xs = scaleOf(
    chart.x,
    points.map(point => point.x),
  )
  const ys = scaleOf(chart.y, [...points.map(point => point.y), ...(chart.y.scale === 'log' ? [] : [0])])
  const frame: Frame = {
    x: value => rounded(xs.at(value) * width),
    y: value => rounded((1 - ys.at(value)) * height),
  }
  const isSlanted = hasSlantedLabels(chart)
  const slant = isSlanted ? Math.ceil(0.75 * widest(xs.ticks.map(tick => tick.label))) : 0
  const left = Math.max(slant, 30 + widest(ys.ticks.map(tick => tick.label)))
  const below = height + 36 + slant
  const box = {
    x: -left,
    y: -30,
    width: left + width + 40 + widest(series),
    height: 40 + Math.max(below, series.length * LINE_PIXELS),
  }
  return element(
    'svg',
    {
      xmlns: 'http://www.w3.org/2000/svg',
      width: box.width,
      height: box.height,
      viewBox: Object.values(box).join(' '),
      'font-family': 'sans-serif',
      'font-size': 11,
    },
    // The page behind it may be dark.
    element('rect', { ...box, fill: 'white' }),
    ys.ticks.map(({ value, label }) => [
      element('path', { stroke: '#ddd', d: `M0 ${frame.y(value)}H${width}` }),
      text(label, -6, frame.y(value) + 4, 'end'),
    ]),
    xs.ticks.map(({ value, label }) =>
      text(
        short(label),
        frame.x(value),
        height + LINE_PIXELS,
        isSlanted ? 'end' : 'middle',
        isSlanted ? -40 : 0,
      ),
    ),
    element(
      'g',
      { 'font-weight': 'bold' },
      text(title, width / 2, -14, 'middle'),
      text(chart.x.title, width / 2, below, 'middle'),
      text(chart.y.title, 14 - left, height / 2, 'middle', -90),
    ),
    series.map((name, i) =>
      element(
        'g',
        { fill: colorOf(i) },
        marks(chart, i, frame, element),
        hasLegend(chart) ? text(`● ${short(name)}`, width + 12, 8 + i * LINE_PIXELS, 'start') : [],
      ),
    ),
  )
}

function marks<Node>(chart: Chart, index: number, frame: Frame, element: Element<Node>): Node[] {
  const places = chart.points
    .filter(point => point.series === chart.series[index])
    .map(point => ({ x: frame.x(point.x), y: frame.y(point.y) }))
    .toSorted((a, b) => a.x - b.x)
  const ground = chart.y.scale === 'log' ? chart.height : frame.y(0)
  const path = `M${places.map(({ x, y }) => `${x} ${y}`).join('L')}`
  const dots = (): Node[] => places.map(({ x, y }) => element('circle', { cx: x, cy: y, r: 3 }))
  switch (chart.mark) {
    case 'point':
      return dots()
    case 'line':
      return [
        element('path', { d: path, fill: 'none', stroke: colorOf(index), 'stroke-width': 2 }),
        ...dots(),
      ]
    case 'area':
      return [element('path', { d: `${path}V${ground}H${places[0]?.x}Z`, opacity: 0.5 })]
    case 'bar': {
      const group = (0.85 * chart.width) / new Set(chart.points.map(point => point.x)).size
      const width = group / chart.series.length
      return places.map(({ x, y }) =>
        element('rect', {
          x: rounded(x - group / 2 + index * width),
          y: Math.min(y, ground),
          width: rounded(width),
          height: rounded(Math.abs(ground - y)),
        }),
      )
    }
  }
}

function textPlace(x: number, y: number, anchor: string, degrees: number): Record<string, string | number> {
  return {
    x,
    y: rounded(y),
    'text-anchor': anchor,
    ...(degrees !== 0 && { transform: `rotate(${degrees} ${x} ${y})` }),
  }
}

function widest(labels: readonly string[]): number {
  return Math.ceil(CHAR_PIXELS * maxOf(labels.map(label => short(label).length)))
}

function short(label: string): string {
  return truncate(label, LABEL_CHARS_MAX)
}

function rounded(pixels: number): number {
  return Math.round(pixels * 100) / 100
}
