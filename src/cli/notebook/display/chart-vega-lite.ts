import { colorOf, hasLegend, hasSlantedLabels, type Axis, type Chart } from '../../../base/charts/chart.ts'

const SCALES: Record<Axis['scale'], object> = {
  linear: { type: 'quantitative' },
  log: { type: 'quantitative', scale: { type: 'log' } },
  time: { type: 'temporal', scale: { type: 'utc' } },
  labels: { type: 'nominal', sort: null },
}

/** The chart for JupyterLab and VS Code, which draw it with tooltips. */
export function chartVegaLite(chart: Chart): object {
  const { mark, title, width, height, x, y, series, points } = chart
  const isColored = hasLegend(chart)
  return {
    $schema: 'https://vega.github.io/schema/vega-lite/v5.json',
    ...(title !== undefined && { title }),
    width,
    height,
    // The fields have names of our own, as Vega-Lite reads dots and brackets in a name as a path.
    data: { values: points },
    mark: {
      type: mark,
      tooltip: true,
      color: colorOf(0),
      ...(mark === 'line' && { point: { color: colorOf(0) } }),
      ...(mark === 'point' && { filled: true }),
      ...(mark === 'area' && { opacity: 0.5 }),
    },
    encoding: {
      x: {
        ...channel('x', x, {
          labelAngle: hasSlantedLabels(chart) ? -40 : 0,
          labelOverlap: x.scale !== 'labels' || points.length > width / 12,
          grid: false,
        }),
        ...(x.scale === 'linear' && { scale: { zero: false } }),
      },
      y: { ...channel('y', y, {}), stack: null },
      ...(isColored && {
        color: {
          field: 'series',
          type: 'nominal',
          legend: { title: null },
          scale: { domain: series, range: series.map((_, i) => colorOf(i)) },
        },
      }),
      ...(isColored && mark === 'bar' && { xOffset: { field: 'series', sort: null } }),
    },
  }
}

function channel(field: string, { title, scale }: Axis, axis: object): object {
  // Vega-Lite pastes the title of a field into the expression of its tooltip. That of an axis stays text.
  return {
    field,
    title: title.replaceAll(/["\\\s]+/g, ' ') || field,
    axis: { title, ...axis },
    ...SCALES[scale],
  }
}
