import { h } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import type { ListedJob } from '../../api/api-types.ts'
import { linkTo, setQueryParam } from '../data/address.ts'
import type { LiveState } from '../data/connection.ts'
import { entriesOf, matchesSearch, shownStatus, stepsOf, type ListedEntry } from '../model/queries.ts'
import { capital, clock, listed, plural, shorten, spelled, took, whole } from '../model/format.ts'
import { el, percent, stageColor, type Child } from '../parts/el.ts'
import { empty, headline, panel, statusPill } from '../parts/frames.ts'
import { table, type Column } from '../parts/table.ts'
import { CachedPanel } from './cached-panel.ts'
import { cancelButton } from './cancel-button.ts'
import { SchedulesPanel } from './schedules-panel.ts'
import { StreamsPanel } from './streams-panel.ts'
import type { ViewProps } from './view-props.ts'

/** Stage bars wrap around after this many rows. */
const STRIP_ROWS = 4
/** Browsers limit how often the URL may change. */
const TYPING_MS = 300

/** Running and recent jobs. */
export function JobsView(props: ViewProps): Child {
  const { mesh, nowMs } = props
  const jobs = entriesOf(props.jobs, nowMs)
  const [search, setSearch] = useState(props.address.query.get('q') ?? '')
  const found = jobs.filter(job => matchesSearch(job, search))
  useEffect(() => {
    const timer = setTimeout(() => setQueryParam('q', search || undefined), TYPING_MS)
    return () => clearTimeout(timer)
  }, [search])
  const searchField = el('input.far', {
    type: 'search',
    value: search,
    placeholder: 'Name, table, path, line …',
    'aria-label': 'Search the jobs',
    onInput: ({ currentTarget }) => setSearch(currentTarget.value),
    onChange: ({ currentTarget }) => setQueryParam('q', currentTarget.value || undefined),
  })
  const running = jobs.filter(({ status }) => status === 'running').length
  const text = `${capital(spelled(running, 'job is', 'jobs are'))} running. The history has ${spelled(jobs.length - running, 'completed job')}.`
  return [
    headline({ head: 'Jobs', text }),
    // It comes first, because it would be overlooked below 200 jobs.
    h(CachedPanel, { mesh, nowMs }),
    h(SchedulesPanel, { nowMs }),
    h(StreamsPanel, { nowMs }),
    panel(
      { title: 'History', beside: jobs.length > 0 && searchField },
      found.length === 0 && jobs.length > 0
        ? el('p.quiet', { role: 'status' }, 'No job matches.')
        : jobTable(found.toReversed(), nowMs, 'whole', props),
    ),
  ]
}

export function noJobs(): Child {
  return empty(
    'No job has run yet. Start one in the REPL, and it appears here.',
    'shoal repl\nawait mesh.range(0, 1e6).map(n => [n % 7, n]).reduceByKey((a, b) => a + b).collect()',
  )
}

/** The breadcrumb of the run that has started a job or query, if one has. */
export function runCrumb(job: ListedJob | undefined): Child {
  return job?.startedBy && [' / ', el('a', { href: linkTo('jobs', job.startedBy.runId) }, 'Run')]
}

/** The breadcrumb of the statement that a job or query is a step of, if that has a page. */
export function statementCrumb(job: ListedJob | undefined, { jobs, nowMs }: ViewProps): Child {
  const id = job?.statement?.id
  if (id === undefined) return undefined
  const own = jobs.filter(({ statement }) => statement?.id === id)
  const hasPage = entriesOf(own, nowMs).some(({ jobId }) => jobId === id)
  return hasPage && [' / ', el('a', { href: linkTo('jobs', id) }, 'Statement')]
}

/** A statement is cancelled through its running step, whose error ends it. */
export function cancelEntry(entry: ListedEntry, live: LiveState): Child {
  const { name, submitted, steps = [entry] } = entry
  const running = steps.findLast(({ status }) => status === 'running')
  return running && cancelButton({ id: running.jobId, name, kind: submitted ? 'run' : 'job' }, live)
}

/** All stage bars share one time scale. @param live if given, running jobs can be cancelled */
export function jobTable(
  jobs: readonly ListedEntry[],
  nowMs: number,
  form: 'short' | 'whole' | 'steps',
  live?: LiveState,
): Child {
  if (jobs.length === 0) return noJobs()
  const lengthOf = ({ startedMs, endedMs = nowMs }: ListedJob): number => Math.max(1, endedMs - startedMs)
  // A run has no stages, and may last so long that the bars of jobs would vanish.
  const longestMs = Math.max(1, ...jobs.filter(({ submitted }) => submitted === undefined).map(lengthOf))
  const columns: Column<ListedEntry>[] = [
    ['Job', job => nameCell(job, live)],
    ['Stages', job => job.submitted === undefined && strip(job, lengthOf(job), longestMs), 'stages wide'],
    ['Took', job => took(lengthOf(job)), 'num'],
    ['Tasks', tasksCell, 'num'],
  ]
  // A query's page has bars already, on another scale.
  if (form === 'steps') columns.splice(1, 1)
  if (form !== 'short') columns.push(['Started', ({ startedMs }) => clock(startedMs, nowMs), 'num wide'])
  return table(jobs, columns, { kind: 'jobs', keyOf: ({ jobId }) => jobId })
}

function nameCell(entry: ListedEntry, live: LiveState | undefined): Child {
  const { jobId, name, reason, outline, callSite, jobs, submitted, startedBy } = entry
  const { paths = [], batch, query, statement, steps } = entry
  const isSql = steps === undefined ? jobs !== undefined : (statement?.text ?? query) !== undefined
  const withoutJobs = statement === undefined ? 'small query' : 'needed no job'
  const kind = jobs && (jobs.length === 0 ? withoutJobs : `query of ${plural(jobs.length, 'job')}`)
  const origin = [
    steps === undefined ? kind : stepsOf(entry).join(' → '),
    submitted && `${submitted.isScheduled ? 'scheduled run' : 'run'} of ${submitted.program.file}`,
    callSite !== undefined && !name.endsWith(callSite) && callSite,
    paths.length > 0 && listed(paths.map(path => shorten(path, 60))),
    batch && `batch ${batch.number} of ${batch.checkpoint}`,
    startedBy && `attempt ${startedBy.attempt} of run ${startedBy.runId}`,
  ]
    .filter(Boolean)
    .join(' · ')
  const lost = outline?.peersLost ?? 0
  const status = shownStatus(entry)
  return [
    el('a', { href: linkTo('jobs', jobId), class: isSql ? 'query' : '' }, shorten(name || jobId, 80)),
    ' ',
    statusPill(status),
    live && cancelEntry(entry, live),
    origin !== '' && el('small.origin', origin),
    lost > 0 && el('small', `${spelled(lost, 'peer was', 'peers were')} lost meanwhile`),
    reason !== undefined && el('small', { class: status }, shorten(reason, 120)),
  ]
}

function tasksCell({ status, tasks, outline }: ListedJob): Child {
  if (status !== 'done' && outline !== undefined)
    return [whole(outline.done), el('small', `/${whole(outline.tasks)}`)]
  return tasks === undefined ? '–' : whole(tasks)
}

function strip({ outline, startedMs: jobMs }: ListedJob, lengthMs: number, longestMs: number): Child {
  if (outline === undefined) return el('div', el('i', { style: { width: percent(lengthMs / longestMs) } }))
  const rows = Math.min(STRIP_ROWS, outline.stages.length)
  const bars = outline.stages.map(({ id, startedMs, durationMs = Infinity }, at) => {
    const fromMs = Math.min(lengthMs, Math.max(0, startedMs - jobMs))
    const style = {
      left: percent(fromMs / longestMs),
      width: percent(Math.min(durationMs, lengthMs - fromMs) / longestMs),
      top: percent((at % rows) / rows),
      height: percent(0.9 / rows),
    }
    return el('i', { class: stageColor(id), style })
  })
  return el('div', bars, el('span.spoken', bars.length))
}
