import { h } from 'preact'
import { parseSqlType } from '../../../rows/types/duckdb-types.ts'
import { chartColumns } from '../model/result-chart.ts'
import { cellsOf, withScale, withShortFloats } from '../model/result-rows.ts'
import { mayWrite } from '../model/sql-text.ts'
import { plural, took } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { panel } from '../parts/frames.ts'
import { Grid } from '../parts/grid.ts'
import { ChartView } from './chart-view.ts'
import { BROKEN, type Download, type QueryRun, type SqlRequest } from './query-run.ts'
import type { Workbench } from './workbench.ts'

/** @param reasonOf Why a request's job failed: a connection that breaks may lose the last line of the result. */
export function resultPanel(
  workbench: Workbench,
  query: QueryRun,
  reasonOf: (request: SqlRequest) => string | undefined,
): Child {
  const { download } = workbench
  const { head, lines, end } = query.result
  // Only then is it safe to run the statement again for a download.
  const isQuery = head?.command === 'SELECT'
  const save = (format: 'CSV' | 'Parquet'): Child =>
    el(
      'button',
      {
        'aria-disabled': workbench.running !== undefined,
        title: `Runs the query again, and saves all its rows${format === 'CSV' ? '. Text that looks like a formula gets an apostrophe.' : ''}`,
        onClick: () => void workbench.save(format),
      },
      `Download ${format}`,
    )
  const drawn =
    isQuery && query.status === 'done' && !query.isTruncated ? chartColumns(head.columns) : undefined
  const onChart = (): void => {
    workbench.showsChart = !workbench.showsChart
    workbench.onChange()
  }
  const body = (): Child => {
    if (head === undefined || (lines.length === 0 && !isQuery)) return undefined
    const { columns } = head
    // The plan of EXPLAIN, or the message of a write.
    if (!isQuery) return aligned('Message', cellsOf(lines[0]!)[0])
    if (drawn !== undefined && workbench.showsChart)
      return h(ChartView, { key: query.id, columns, drawn, lines })
    const types = columns.map(({ type }) => parseSqlType(type))
    return h(Grid, {
      key: query.id,
      label: 'Rows',
      columns,
      count: lines.length,
      rowAt: row =>
        cellsOf(lines[row]!).map((cell, at) => withScale(withShortFloats(cell, types[at]!), types[at]!)),
    })
  }
  return [
    problem(query, 'The query failed.', reasonOf),
    effectsOfCancelled(query),
    head !== undefined &&
      panel(
        {
          title: 'Result',
          beside: isQuery && [
            el('span.quiet', rowsOf(query)),
            query.status === 'done' &&
              el(
                'div.side.far',
                drawn !== undefined &&
                  el('button', { 'aria-pressed': workbench.showsChart, onClick: onChart }, 'Chart'),
                save('CSV'),
                save('Parquet'),
              ),
          ],
        },
        download &&
          problem(download, `The ${download.format} download failed, and no file was saved.`, reasonOf),
        query.isTruncated &&
          el('p.note.warn', 'The result is too large for this tab. A download has all rows.'),
        end?.warnings?.map(text => el('p.note.warn', text)),
        body(),
      ),
  ]
}

/** For the status line, which screen readers announce. */
export function outcomeOf(query: QueryRun, download: Download | undefined): string {
  if (download?.status === 'running') return `Preparing the ${download.format} file`
  if (download?.status === 'cancelled')
    return `The ${download.format} download was cancelled, and no file was saved.`
  const time = took(query.elapsedMs)
  if (query.status === 'running') return 'Running'
  if (query.status === 'failed') return `Failed after ${time}`
  if (query.status === 'cancelled')
    return `Cancelled after ${time}${mayWrite(query.sql) ? '. Writes that had finished are not undone.' : ''}`
  return query.result.head?.command === 'SELECT' ? `${rowsOf(query)} in ${time}` : `Done in ${time}`
}

function rowsOf({ result, status, isTruncated }: QueryRun): string {
  const rows = plural(result.lines.length, 'row')
  if (status === 'running') return `${rows} so far`
  return status === 'done' && !isTruncated ? rows : `First ${rows}`
}

function problem(
  request: SqlRequest,
  title: string,
  reasonOf: (request: SqlRequest) => string | undefined,
): Child {
  const { status, failure, sql } = request
  if (status !== 'failed') return undefined
  const doubt = mayWrite(sql) ? '\nA statement that writes may or may not have taken effect.' : ''
  const message = failure?.message === BROKEN ? (reasonOf(request) ?? BROKEN) + doubt : failure?.message
  return el('div.note.bad', { role: 'alert' }, el('h2', title), aligned('Error', message))
}

/** What a cancelled script has written, as far as that is known. */
function effectsOfCancelled({ status, sql, failure, result }: QueryRun): Child {
  if (status !== 'cancelled' || !mayWrite(sql)) return undefined
  // Only the last statement sends rows.
  const text =
    result.head !== undefined
      ? 'All statements before the last took effect, and they are not undone.'
      : failure?.message === BROKEN
        ? 'The peer has not reported which statements took effect.'
        : failure?.message
  return el(
    'div.note.warn',
    { role: 'alert' },
    el('h2', 'The script was cancelled.'),
    aligned('Effects', text),
  )
}

/** Text whose columns matter scrolls sideways: wrapping would move the `^` under an error, and break a plan's drawing. */
function aligned(label: string, text: Child): Child {
  const isDrawn = typeof text === 'string' && text.includes('\n')
  return isDrawn
    ? el('pre.aligned', { tabindex: 0, role: 'group', 'aria-label': label }, text)
    : el('pre', text)
}
