import { messageOf } from '../../../base/caught-value.ts'
import { insideOf, sketch, type RDD } from '../../../rdd/client.ts'
import { counted } from '../../../base/units.ts'
import { isNumeric } from '../../../rows/types/data-type.ts'
import { parseSqlType } from '../../../rows/types/duckdb-types.ts'
import { NOTEBOOK } from '../config.ts'
import { dagOf } from './dag.ts'
import { element, html, NO_FORMULAS, preBox, remark, type Markup } from './markup.ts'
import { rowsBundle } from './rows-table.ts'
import type { Bundle } from './showable.ts'
import type { Table } from '../../../sql/client.ts'

/** It must be true whether or not an action has run on the dataset before. */
const PLAN_CAPTION =
  'This is a plan: showing it runs no job. An action runs it, such as .take(5), .count() or .collect()'
const QUERY_CAPTION = 'The DAG for all rows, planned from estimated sizes:'

/** The DAG of an RDD, and its plan as text. */
export async function rddBundle(rdd: RDD<unknown>, signal: AbortSignal): Promise<Bundle> {
  const plan = await rdd.explain({ signal })
  const { svg, figure } = await drawn(rdd, signal)
  const details = element(
    'details',
    svg === undefined ? { open: '' } : {},
    element('summary', {}, 'The plan as text'),
    preBox(plan),
  )
  return {
    'text/plain': `${PLAN_CAPTION}\n${plan}`,
    'text/html': element('div', { class: NO_FORMULAS }, remark(PLAN_CAPTION), figure, details).text,
    ...(svg === undefined ? {} : { 'image/svg+xml': svg }),
  }
}

/**
 * Unlike an RDD, a table runs when displayed, because users expect a query's result. Its first rows appear above its
 * DAG.
 */
export async function tableBundle(
  table: Table,
  signal: AbortSignal,
  { showsTypes = false } = {},
): Promise<Bundle> {
  const columns = await table.columns({ signal })
  const rows = rowsBundle(await table.take(NOTEBOOK.tableRowsMax + 1, { signal }), {
    columns: columns.map(({ name }) => name),
    types: showsTypes ? columns.map(({ type }) => type) : undefined,
    numeric: columns.filter(({ type }) => isNumeric(parseSqlType(type))).map(({ name }) => name),
    moreRows: 'more rows: await mesh.sql(…).collect() gives all',
  })
  const dag = await drawn(table, signal).then(
    ({ figure }) => [remark(QUERY_CAPTION), figure],
    // The plan for all rows may be refused although the one with a LIMIT has run.
    (error: unknown) => {
      signal.throwIfAborted()
      return remark(`The DAG is not drawn: ${messageOf(error)}`)
    },
  )
  // There is no image/svg+xml, since a viewer that prefers it would hide the rows.
  return { ...rows, 'text/html': html`${html(String(rows['text/html']))}${dag}`.text }
}

async function drawn(dataset: RDD<unknown>, signal: AbortSignal): Promise<{ svg?: string; figure: Markup }> {
  const dag = dagOf(await sketch(insideOf(dataset), { signal }))
  const { boxes, stages } = dag
  if (boxes.length > NOTEBOOK.dagBoxesMax)
    return {
      figure: remark(`The DAG has ${boxes.length} boxes, and at most ${NOTEBOOK.dagBoxesMax} are drawn.`),
    }
  const { dagSvg } = await import('./dag-svg.ts')
  const svg = dagSvg(dag)
  // JupyterLab strips inline SVG from a notebook that it does not trust, but keeps images.
  const image = element('img', {
    alt: `A DAG of ${counted(stages.length, 'stage')} and ${counted(stages.length - 1, 'shuffle')}`,
    src: `data:image/svg+xml;base64,${Buffer.from(svg).toString('base64')}`,
  })
  return { svg, figure: element('div', {}, image) }
}
