import { h } from 'preact'
import { parseSqlType } from '../../../rows/types/duckdb-types.ts'
import { cellsOf, withScale } from '../model/result-rows.ts'
import { mayWrite } from '../model/sql-text.ts'
import { plural, took } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { panel } from '../parts/frames.ts'
import { Grid } from '../parts/grid.ts'
import { BROKEN, type QueryRun, type SqlRequest } from './query-run.ts'
import type { Workbench } from './workbench.ts'

/** @param reason Why its job failed: a connection that breaks may lose the last line of the result. */
export function resultPanel(workbench: Workbench, query: QueryRun, reason: string | undefined): Child {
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
  const body = (): Child => {
    if (head === undefined || (lines.length === 0 && !isQuery)) return undefined
    const { columns } = head
    // The plan of EXPLAIN, or the message of a write.
    if (!isQuery) return aligned('Message', cellsOf(lines[0]!)[0])
    return h(Grid, {
      key: query.id,
      label: 'Rows',
      columns,
      count: lines.length,
      rowAt: row => cellsOf(lines[row]!).map((cell, at) => withScale(cell, parseSqlType(columns[at]!.type))),
    })
  }
  return [
    problem(query, reason),
    workbench.download && problem(workbench.download),
    head !== undefined &&
      panel(
        {
          title: 'Result',
          beside: isQuery && [
            el('span.quiet', rowsOf(query)),
            query.status === 'done' && el('div.side.far', save('CSV'), save('Parquet')),
          ],
        },
        query.isTruncated &&
          el('p.note.warn', 'The result is too large for this tab. A download has all rows.'),
        end?.warnings?.map(text => el('p.note.warn', text)),
        body(),
      ),
  ]
}

/** For the status line, which screen readers announce. */
export function outcomeOf(query: QueryRun): string {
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

function problem({ status, failure }: SqlRequest, reason?: string): Child {
  const message = failure?.message === BROKEN ? (reason ?? BROKEN) : failure?.message
  return (
    status === 'failed' &&
    el('div.note.bad', { role: 'alert' }, el('h2', 'The query failed.'), aligned('Error', message))
  )
}

/** Text whose columns matter scrolls sideways: wrapping would move the `^` under an error, and break a plan's drawing. */
function aligned(label: string, text: Child): Child {
  const isDrawn = typeof text === 'string' && text.includes('\n')
  return isDrawn
    ? el('pre.aligned', { tabindex: 0, role: 'group', 'aria-label': label }, text)
    : el('pre', text)
}
