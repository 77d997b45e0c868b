import { h } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { chartSvg } from '../../../base/charts/chart-svg.ts'
import { MARKS, type Mark } from '../../../base/charts/chart.ts'
import { capital, plural } from '../model/format.ts'
import { resultChart, type ChartColumns } from '../model/result-chart.ts'
import type { ResultColumn } from '../model/result-rows.ts'
import { el, type Child } from '../parts/el.ts'
import { useWidth } from '../parts/hooks.ts'

const HEIGHT_PX = 300
const WIDTH_PX_MIN = 240
/** About the room that the labels and the legend take beside the axes. */
const MARGINS_PX = 200

interface ChartProps {
  columns: readonly ResultColumn[]
  drawn: ChartColumns
  /** The rows, each as the text of a JSON object. They are read once, so other rows need a component with a new `key`. */
  lines: readonly string[]
}

/** The complete result of a query as a chart, with buttons for its mark: bars, lines, points or areas. */
export function ChartView({ columns, drawn, lines }: ChartProps): Child {
  const [chosen, choose] = useState<Mark>()
  const [frame, frameWidth] = useWidth()
  const result = useMemo(() => resultChart(columns, drawn, lines, chosen), [chosen])
  const picture = useMemo(() => {
    if ('refusal' in result) return el('p.note.warn', result.refusal)
    const { chart, omitted } = result
    const width = Math.max(WIDTH_PX_MIN, frameWidth - MARGINS_PX)
    const svg = chartSvg<Child>({ ...chart, width, height: HEIGHT_PX }, (name, attributes, ...children) =>
      h(name, attributes, children),
    )
    return [
      el('div', { role: 'img', 'aria-label': `Chart of ${chart.y.title} by ${chart.x.title}` }, svg),
      omitted > 0 && el('p.quiet', `Not drawn: ${plural(omitted, 'value')} with NULL, NaN or infinity.`),
    ]
  }, [result, frameWidth])
  const mark = 'chart' in result ? result.chart.mark : chosen
  return el(
    'div.chart',
    { ref: frame },
    picture,
    el(
      'div.actions',
      { role: 'group', 'aria-label': 'Kind of chart' },
      MARKS.map(each =>
        el('button', { 'aria-pressed': each === mark, onClick: () => choose(each) }, capital(each)),
      ),
    ),
  )
}
