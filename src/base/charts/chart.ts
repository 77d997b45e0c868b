/** A chart as plain data: what notebooks and the web UI make of rows. Browsers load the files of this folder. */
export interface Chart {
  mark: Mark
  title: string | undefined
  /** Size of the plot area, in pixels. */
  width: number
  height: number
  x: Axis
  y: Axis
  /** The names in the legend. A chart without one has a single empty name. */
  series: readonly string[]
  points: readonly Point[]
}

export const MARKS = ['line', 'point', 'bar', 'area'] as const
export type Mark = (typeof MARKS)[number]

export interface Axis {
  title: string
  /** `time` values are epoch milliseconds. `labels` values are strings, in order of appearance. */
  scale: 'linear' | 'log' | 'time' | 'labels'
}

export interface Point {
  x: number | string
  y: number
  series: string
}

/** Hues that are a golden angle apart stay distinct, however many there are. */
export function colorOf(series: number): string {
  return `hsl(${Math.round(210 + series * 137.5) % 360},55%,${series < 8 ? 48 : series < 16 ? 70 : 30}%)`
}

export function hasLegend({ series }: Chart): boolean {
  return series.some(name => name !== '')
}

/** Labels that would run into each other are set at a slant. */
export function hasSlantedLabels({ x, points, width }: Chart): boolean {
  const labels = new Set(points.map(point => String(point.x)))
  return (
    x.scale === 'labels' && labels.values().some(label => label.length * CHAR_PIXELS > width / labels.size)
  )
}

export const CHAR_PIXELS = 6.5

/** Quotes a text that would share its bar or colour with a missing value, or with a text that was quoted for that reason. */
export function textLabel(text: string, missing: string): string {
  return text.replaceAll("'", '') === missing ? `'${text}'` : text
}
