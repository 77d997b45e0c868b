import { useEffect } from 'preact/hooks'
import { linkTo } from '../data/address.ts'
import { changedRowsText, entriesOf, shownStatus, stepsOf, type ListedEntry } from '../model/queries.ts'
import { clock, plural, sentences, took, whole } from '../model/format.ts'
import { el, percent, stageColor, type Child } from '../parts/el.ts'
import { headline, panel, statusPill } from '../parts/frames.ts'
import { table, type Column } from '../parts/table.ts'
import { cancelEntry, runCrumb } from '../views/jobs-view.ts'
import type { ViewProps } from '../views/view-props.ts'
import { elapsedShares } from './elapsed-shares.ts'

const EXPLAIN =
  'A statement runs a query or job for each of its steps. Open a step for its plan and its costs. Outside the steps, only the program works: it plans, reads and writes the log of the table, or talks to PostgreSQL.'

/** The time outside the steps has no `step`. */
interface Row {
  step?: ListedEntry
  ms: number
}

/** One statement, save or refresh of a mirror, and the time of each of its steps. */
export function StatementView(props: ViewProps): Child {
  const { address, nowMs } = props
  const entry = entriesOf(props.jobs, nowMs).find(({ jobId }) => jobId === address.rest)
  const wholeText = useWholeText(entry, props)
  if (entry?.steps === undefined)
    return headline({
      level: 'bad',
      head: 'No such statement.',
      text: [`${address.rest} is not in the job history. `, el('a', { href: '/jobs' }, 'All jobs')],
    })
  const { name, statement, callSite, status, startedMs, endedMs = nowMs, reason, steps } = entry
  const shown = shownStatus(entry)
  const word = shown === 'done' ? 'in' : status === 'running' ? 'for' : 'after'
  const totalMs = Math.max(1, endedMs - startedMs)
  const rows = steps.map(step => ({ step, ms: (step.endedMs ?? nowMs) - step.startedMs }))
  const longest = rows.reduce((a, b) => (b.ms > a.ms ? b : a))
  const { idleMs } = elapsedShares(
    [startedMs, startedMs + totalMs],
    rows.map(({ step, ms }) => ({ intervals: [[step.startedMs, step.startedMs + ms]], rank: 0 })),
  )
  const bar = ({ step, ms }: Row): Child =>
    el('i', { class: step && stageColor(steps.indexOf(step)), style: { width: percent(ms / totalMs) } })
  const columns: Column<Row>[] = [
    ['Step', ({ step }) => (step === undefined ? 'outside the steps' : stepCell(step))],
    ['Tasks', ({ step }) => step?.tasks !== undefined && whole(step.tasks), 'num wide'],
    ['Time', ({ ms }) => took(ms), 'num'],
    ['Share', bar, 'share'],
  ]
  return [
    headline(
      {
        crumbs: [
          el('a', { href: '/jobs' }, 'Jobs'),
          runCrumb(entry),
          callSite !== undefined && ` · ${callSite}`,
        ],
        head: [statement?.text ? 'Statement' : name, ' ', statusPill(shown, ` ${word} ${took(totalMs)}`)],
        text: sentences(
          `${plural(steps.length, 'step')}${status === 'running' ? ' so far' : ''}.`,
          steps.length > 1 && `The longest is "${stepName(longest.step)}", with ${took(longest.ms)}.`,
          `It began at ${clock(startedMs, nowMs)}.`,
          changedRowsText(entry.jobId, props.jobs),
        ),
      },
      reason !== undefined && el('p.note.query-reason', { class: status === 'failed' ? 'bad' : '' }, reason),
      cancelEntry(entry, props),
    ),
    panel(
      { title: 'Where the time went', explain: EXPLAIN },
      table<Row>([...rows, { ms: idleMs }], columns, { kind: 'timed costs' }),
    ),
    statement?.text !== undefined &&
      panel(
        { title: 'Text' },
        el(
          'pre.query-text',
          { tabindex: 0, role: 'group', 'aria-label': 'Text of the statement' },
          wholeText ?? statement.text,
        ),
      ),
  ]
}

/** The list has only the start of the text, on one line. The events of a query that is named after the statement have it all. */
function useWholeText(entry: ListedEntry | undefined, { job, follow }: ViewProps): string | undefined {
  const { jobId } = entry?.jobs?.find(({ query }) => query && query.text === entry.statement?.text) ?? {}
  useEffect(() => {
    if (jobId !== undefined) follow(jobId)
  }, [jobId])
  return job?.recorder.jobId === jobId ? job?.recorder.view().query?.text : undefined
}

function stepName(step: ListedEntry): string {
  return stepsOf(step).join(', ')
}

function stepCell(step: ListedEntry): Child {
  const { jobId, status, paths = [] } = step
  return [
    el('a', { href: linkTo('jobs', jobId) }, stepName(step)),
    status !== 'done' && [' ', statusPill(status)],
    paths.length > 0 && el('small', paths.join(', ')),
  ]
}
