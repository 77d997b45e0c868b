import { textLabel, type Axis, type Chart, type Mark, type Point } from '../../../base/charts/chart.ts'
import { isNumeric, type DataType } from '../../../rows/types/data-type.ts'
import { parseSqlType } from '../../../rows/types/duckdb-types.ts'
import { whole } from './format.ts'
import { cellsOf, type Cell, type ResultColumn } from './result-rows.ts'

/** Each value becomes an SVG element, and many more would slow the page down. */
const ROWS_MAX = 5_000
/** More colours would be indistinguishable. */
const SERIES_MAX = 20
/** A date or a timestamp, with an optional offset. */
const TIME = /^(\d{4}-\d\d-\d\d)(?:[ T]([\d:.]+))?(?:Z|([+-]\d\d)(:\d\d)?)?$/

/** The columns that a chart draws, by their index in a query's result. */
export interface ChartColumns {
  x: number
  /** If there are two, each is a series. */
  ys: number[]
  /** Each value of this column is a series. */
  color: number | undefined
}

/** A chart without its size, with the number of NULL, NaN and infinite values that it omits; or why there is no chart. */
export type ResultChart = { chart: Omit<Chart, 'width' | 'height'>; omitted: number } | { refusal: string }

/**
 * The first column is x, unless it is the only one with numbers. Other numbers are y, and what remains gives the colour.
 * Undefined unless there are two or three columns, and one has numbers.
 */
export function chartColumns(columns: readonly ResultColumn[]): ChartColumns | undefined {
  const all = [...columns.keys()]
  const numeric = all.filter(at => isNumeric(parseSqlType(columns[at]!.type)))
  if (all.length < 2 || all.length > 3 || numeric.length === 0) return undefined
  const x = numeric.at(-1) === 0 ? 1 : 0
  return { x, ys: numeric.filter(at => at !== x), color: all.find(at => at !== x && !numeric.includes(at)) }
}

/**
 * Turns the result of a query into a chart.
 * @param lines The rows, each as the text of a JSON object.
 * @param chosen The user's choice of bars, lines, points or areas. By default, it follows from the values.
 */
export function resultChart(
  columns: readonly ResultColumn[],
  { x, ys, color }: ChartColumns,
  lines: readonly string[],
  chosen?: Mark,
): ResultChart {
  if (lines.length > ROWS_MAX)
    return { refusal: `A chart has up to ${whole(ROWS_MAX)} rows. Aggregate or sample them first.` }
  const nameAt = (at: number): string => columns[at]!.name
  const scale = chosen === 'bar' ? 'labels' : scaleFor(parseSqlType(columns[x]!.type))
  const points = lines.map(cellsOf).flatMap(row =>
    ys.flatMap((y): Point[] => {
      const series = color === undefined ? (ys.length > 1 ? nameAt(y) : '') : labelOf(row[color] ?? null)
      const point = { x: positionOf(row[x] ?? null, scale), y: Number(row[y] ?? NaN), series }
      return Number.isFinite(point.y) && (scale === 'labels' || Number.isFinite(point.x)) ? [point] : []
    }),
  )
  if (points.length === 0) return { refusal: 'No row has values to draw.' }
  const series = [...new Set(points.map(point => point.series))]
  if (series.length > SERIES_MAX)
    return {
      refusal: `A chart has up to ${SERIES_MAX} colours, and these rows need ${whole(series.length)}. Filter or group them first.`,
    }
  const hasRepeats =
    new Set(points.map(point => JSON.stringify([point.x, point.series]))).size < points.length
  if (hasRepeats && chosen === 'bar')
    return {
      refusal: `Bars would hide each other, because values of ${nameAt(x)} repeat. Group the rows, or choose points.`,
    }
  return {
    chart: {
      mark: chosen ?? (hasRepeats ? 'point' : scale === 'labels' ? 'bar' : 'line'),
      title: undefined,
      x: { title: nameAt(x), scale },
      y: { title: ys.map(nameAt).join(', '), scale: 'linear' },
      series,
      points,
    },
    omitted: lines.length * ys.length - points.length,
  }
}

function scaleFor(type: DataType): Axis['scale'] {
  if (isNumeric(type)) return 'linear'
  return type.kind === 'date' || type.kind === 'timestamp' || type.kind === 'timestamptz' ? 'time' : 'labels'
}

/** A text with the letters NULL gets quotes, so that it differs from a missing value. */
function labelOf(cell: Cell): string {
  return cell === null ? 'NULL' : textLabel(cell, 'NULL')
}

/** The x value of a cell, or NaN. A time without an offset is drawn as it is written, whatever the browser's time zone. */
function positionOf(cell: Cell, scale: Axis['scale']): Point['x'] {
  if (scale === 'labels') return labelOf(cell)
  if (scale !== 'time') return Number(cell ?? NaN)
  const [, day, time = '00:00', hours = '+00', minutes = ':00'] = TIME.exec(cell ?? '') ?? []
  return day === undefined ? NaN : Date.parse(`${day}T${time}${hours}${minutes}`)
}
