import { textLabel, type Axis, type Chart, type Mark, type Point } from '../../../base/charts/chart.ts'
import { isNumeric, type DataType } from '../../../rows/types/data-type.ts'
import { parseSqlType } from '../../../rows/types/duckdb-types.ts'
import { whole } from './format.ts'
import { cellsOf, type Cell, type ResultColumn } from './result-rows.ts'

/** Each value is an element of the page. */
const ROWS_MAX = 5_000
/** More colours would be indistinguishable. */
const SERIES_MAX = 20
/** A date or a timestamp, with an optional offset. */
const TIME = /^(\d{4}-\d\d-\d\d)(?:[ T]([\d:.]+))?(?:Z|([+-]\d\d)(:\d\d)?)?$/

/** The positions of the columns that a chart draws. */
export interface ChartColumns {
  x: number
  ys: number[]
  color: number | undefined
}

/** A chart without its size, and the number of values that it lacks; or why there is none. */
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

/** @param lines The rows, as `ResultReader` has them. @param chosen By default, the mark suits the values. */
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

function labelOf(cell: Cell): string {
  return cell === null ? 'NULL' : textLabel(cell, 'NULL')
}

/** A time without an offset is drawn as it is written, whatever the browser's time zone. */
function positionOf(cell: Cell, scale: Axis['scale']): Point['x'] {
  if (scale === 'labels') return labelOf(cell)
  if (scale !== 'time') return Number(cell ?? NaN)
  const [, day, time = '00:00', hours = '+00', minutes = ':00'] = TIME.exec(cell ?? '') ?? []
  return day === undefined ? NaN : Date.parse(`${day}T${time}${hours}${minutes}`)
}
