import type { ListedJob } from '../../api/api-types.ts'
import { linkTo } from '../data/address.ts'
import { capital, clock, shorten, spelled, took, whole } from '../model/words.ts'
import { el, percent, stageColor, type Child } from '../parts/el.ts'
import { empty, headline, statusPill } from '../parts/frames.ts'
import { table, type Column } from '../parts/table.ts'
import type { ViewProps } from './view-props.ts'

/** The stages of a strip stand in so many rows, and then begin at the top again. */
const STRIP_ROWS = 4

/** What runs, and what ran? */
export function JobsView({ jobs, nowMs }: ViewProps): Child {
  const running = jobs.filter(({ status }) => status === 'running').length
  const text = `${capital(spelled(running, 'job runs', 'jobs run'))}. The mesh remembers ${spelled(jobs.length - running, 'that has', 'that have').replace(/^no /, 'none ')} ended.`
  return [headline({ head: 'Jobs', text }), el('div.panel', jobTable(jobs.toReversed(), nowMs, 'whole'))]
}

export function noJobs(): Child {
  return empty(
    'No job has run yet. Start one in the REPL, and it appears here.',
    'shoal repl\nawait mesh.range(0, 1e6).map(n => [n % 7, n]).reduceByKey((a, b) => a + b).collect()',
  )
}

/** The strips of all jobs have one scale. */
export function jobTable(jobs: readonly ListedJob[], nowMs: number, form: 'short' | 'whole'): Child {
  if (jobs.length === 0) return noJobs()
  const lengthOf = ({ startedMs, endedMs = nowMs }: ListedJob): number => endedMs - startedMs
  const longestMs = Math.max(1, ...jobs.map(lengthOf))
  const columns: Column<ListedJob>[] = [
    ['Job', nameCell],
    ['Stages', job => strip(job, lengthOf(job), longestMs), 'stages wide'],
    ['Took', job => took(lengthOf(job)), 'num'],
    ['Tasks', tasksCell, 'num'],
  ]
  if (form === 'whole') columns.push(['Began', ({ startedMs }) => clock(startedMs, nowMs), 'num wide'])
  return table(jobs, columns, { kind: 'jobs', keyOf: ({ jobId }) => jobId })
}

function nameCell({ jobId, name, status, reason, outline }: ListedJob): Child {
  const lost = outline?.peersLost ?? 0
  return [
    el('a', { href: linkTo('jobs', jobId) }, shorten(name || jobId, 80)),
    ' ',
    statusPill(status),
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
