import { inspect } from 'node:util'
import { z } from 'zod'
import { asDate, isTemporalTime } from '../../../base/values/temporal.ts'
import { ShoalError } from '../../../base/errors.ts'
import { counted } from '../../../base/units.ts'
import { NOTEBOOK } from '../config.ts'
import { chartSvg } from '../../../base/charts/chart-svg.ts'
import { chartVegaLite } from './chart-vega-lite.ts'
import { MARKS, textLabel, type Axis, type Chart, type Mark, type Point } from '../../../base/charts/chart.ts'
import { truncate } from '../../../base/printable.ts'
import { element } from './markup.ts'
import { textOf } from './rows-table.ts'
import { SHOW, type Showable } from './showable.ts'

/** The name of a column, or its position where rows are arrays such as pairs. */
type Column = string | number

export interface PlotOptions {
  /** Numbers, dates or texts. @default the first column */
  x?: Column | undefined
  /** Numbers. Several columns get a colour each. @default the first other column */
  y?: Column | readonly Column[] | undefined
  /** Rows with the same value in this column get the same colour. */
  color?: Column | undefined
  /** @default 'bar' where x has texts, else 'line' */
  mark?: Mark | undefined
  /** The axes that are logarithmic. */
  log?: 'x' | 'y' | 'both' | undefined
  title?: string | undefined
  /** In pixels. @default 480 */
  width?: number | undefined
  /** In pixels. @default 260 */
  height?: number | undefined
}

const column = z.union([z.string(), z.int()])
const pixels = z.number().min(50).max(4_000)
const plotOptions = z
  .strictObject({
    x: column,
    y: z.union([column, z.array(column).min(1)]),
    color: column,
    mark: z.enum(MARKS),
    log: z.enum(['x', 'y', 'both']),
    title: z.string(),
    width: pixels,
    height: pixels,
  })
  .partial()

/**
 * A chart of up to 5,000 rows: `plot(rows, { x: 'year', y: 'price' })`. Rows without a value are left out.
 * `plot(await rdd.histogram(5))` draws a bar for each bucket.
 */
export function plot(data: readonly object[], options: PlotOptions = {}): Showable {
  const rows = histogramRows(data) ?? data
  checkRows(rows)
  const [issue] = plotOptions.safeParse(options).error?.issues ?? []
  if (issue !== undefined)
    throw refusal(
      `${[...issue.path, issue.message].join(': ')}. The options are ${Object.keys(plotOptions.shape).join(', ')}`,
    )
  const chart = chartOf(rows, options)
  return {
    [SHOW]: () => ({
      // JupyterLab 4 draws version 5, and not 6.
      'application/vnd.vegalite.v5+json': chartVegaLite(chart),
      'image/svg+xml': chartSvg(chart, element).text,
      'text/plain': `a chart of ${counted(chart.points.length, 'value')}`,
    }),
  }
}

function checkRows(rows: unknown): void {
  if (!Array.isArray(rows)) throw refusal('it takes an array of rows, such as `await dataset.collect()`')
  if (rows.length === 0) throw refusal('there are no rows')
  if (rows.length > NOTEBOOK.plotRowsMax)
    throw refusal(
      `it draws up to ${NOTEBOOK.plotRowsMax} rows, and these are ${rows.length}: aggregate or sample first`,
    )
  if (Array.from(rows).some(row => typeof row !== 'object' || row === null))
    throw refusal('rows are objects or pairs. For plain numbers: `numbers.map((y, x) => ({ x, y }))`')
}

function chartOf(rows: readonly object[], options: PlotOptions): Chart {
  const { color, log, title, width = 480, height = 260 } = options
  const names = Object.keys(rows[0] ?? {})
  const firstBeside = (...taken: unknown[]): string | undefined =>
    names.find(name => !taken.flat().map(String).includes(name))
  const x = options.x ?? firstBeside(options.y, color) ?? 'x'
  const ys = [options.y ?? firstBeside(x, color) ?? 'y'].flat()
  const xs = valuesOf(rows, x)
  const kind = kindOf(xs)
  const mark = options.mark ?? (kind === 'labels' ? 'bar' : 'line')
  const colors = color === undefined ? undefined : valuesOf(rows, color)
  const xScale = mark === 'bar' ? 'labels' : kind

  const points = ys.flatMap(y =>
    valuesOf(rows, y).flatMap((value, i): Point[] => {
      if (isMissing(value) || isMissing(xs[i])) return []
      if (!isNumber(value))
        throw refusal(
          `column ${y} has ${truncate(inspect(value), 40)} in row ${i + 1}: convert it with Number()`,
        )
      const series = [
        ...(colors === undefined ? [] : [seriesOf(colors[i])]),
        ...(ys.length > 1 ? [y] : []),
      ].join(', ')
      return [{ x: xScale === 'labels' ? textOf(xs[i]) : positionOf(xs[i]), y: Number(value), series }]
    }),
  )
  if (points.length === 0) throw refusal(`no row has values for both ${x} and ${ys.join(', ')}`)
  const series = [...new Set(points.map(point => point.series))]
  if (series.length > NOTEBOOK.plotSeriesMax)
    throw refusal(
      `it has ${NOTEBOOK.plotSeriesMax} colours, and these rows need ${series.length}: filter or group them first`,
    )

  const axis = (name: 'x' | 'y', columns: Column[], scale: Axis['scale']): Axis => {
    const isLog = log === name || log === 'both'
    if (isLog && (scale !== 'linear' || points.some(point => Number(point[name]) <= 0)))
      throw refusal(
        `a logarithmic ${name} axis needs numbers above 0${scale === 'labels' ? ', and no bars' : ''}`,
      )
    return { title: Array.isArray(rows[0]) ? '' : columns.join(', '), scale: isLog ? 'log' : scale }
  }
  return { mark, title, width, height, x: axis('x', [x], xScale), y: axis('y', ys, 'linear'), series, points }
}

function valuesOf(rows: readonly object[], name: Column): unknown[] {
  if (rows.some(row => name in row)) return rows.map((row): unknown => Reflect.get(row, name))
  throw refusal(`the rows have no column ${name}; they have ${Object.keys(rows[0] ?? {}).join(', ')}`)
}

function kindOf(values: readonly unknown[]): Axis['scale'] {
  const present = values.filter(value => !isMissing(value))
  if (present.every(isNumber)) return 'linear'
  return present.every(value => value instanceof Date || isTemporalTime(value)) ? 'time' : 'labels'
}

function seriesOf(value: unknown): string {
  return typeof value === 'string' ? textLabel(value, 'null') : textOf(value)
}

function positionOf(value: unknown): number {
  return Number(isTemporalTime(value) ? asDate(value).date : value)
}

function isNumber(value: unknown): value is number | bigint {
  return typeof value === 'number' || typeof value === 'bigint'
}

function isMissing(value: unknown): boolean {
  return value == null || ((isNumber(value) || value instanceof Date) && !Number.isFinite(Number(value)))
}

function refusal(reason: string): ShoalError {
  return new ShoalError('VALUE_REFUSED', { value: 'plot', reason }, `plot: ${reason}`)
}

const DIGITS_MIN = 3
/** Enough digits to distinguish any two doubles. */
const DIGITS_MAX = 17

/** A row for each bucket, if the value is what `rdd.histogram()` returns. Two rows of a table never match: their lengths are equal. */
function histogramRows(value: unknown): { bucket: string; count: unknown }[] | undefined {
  if (!Array.isArray(value) || value.length !== 2) return undefined
  const [bounds, counts]: unknown[] = value
  if (!Array.isArray(bounds) || !Array.isArray(counts)) return undefined
  if (bounds.length !== counts.length + 1 || !counts.every(Number.isInteger)) return undefined
  const labels = labelsOf(bounds)
  return counts.map((count: unknown, at) => ({ bucket: `${labels[at]} – ${labels[at + 1]}`, count }))
}

/** Numbers are rounded, but not so far that two bars get the same label, or that buckets of one width seem to differ. */
function labelsOf(bounds: readonly unknown[]): string[] {
  if (!bounds.every(bound => typeof bound === 'number')) return bounds.map(bound => textOf(bound))
  const widths = bounds.slice(1).map((bound, at) => bound - bounds[at]!)
  const tolerance = widths.reduce((least, width) => (width < least ? width : least), Infinity) / 100
  for (let digits = DIGITS_MIN; digits < DIGITS_MAX; digits++) {
    const rounded = bounds.map(bound => Number(bound.toPrecision(digits)))
    if (!rounded.some((near, at) => Math.abs(near - bounds[at]!) > tolerance)) return rounded.map(String)
  }
  return bounds.map(String)
}
