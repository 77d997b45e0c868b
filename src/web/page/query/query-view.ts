import { useEffect, useRef } from 'preact/hooks'
import { planOf } from '../../../rdd/events/job-entries.ts'
import type { ListedJob, QueryPlan } from '../../api/api-types.ts'
import { linkTo } from '../data/address.ts'
import { queryPlan } from '../drawings/query-plan.ts'
import { changedRowsText, queriesAndJobs, stepTitle, type ListedEntry } from '../model/queries.ts'
import { clock, plural, sentences, took } from '../model/format.ts'
import { el, percent, type Child } from '../parts/el.ts'
import { headline, panel, statusPill } from '../parts/frames.ts'
import { scrolling } from '../parts/table.ts'
import { cancelButton } from '../views/cancel-button.ts'
import { callsPanel } from '../views/job-figures.ts'
import { jobTable, runCrumb, statementCrumb } from '../views/jobs-view.ts'
import type { ViewProps } from '../views/view-props.ts'
import { costsPanel, largestCost } from './costs-panel.ts'
import { useJobTimes } from './job-times.ts'
import { queryCosts, type Cost } from './query-costs.ts'

const EXPLAIN =
  'Rows flow upwards, from the tables to the result. Each step is a job, which is planned once the sizes of its inputs are known. Every task of a step reads all of a broadcast input, and only its own part of any other.'

/** The rows in the plans of these steps are not those that their statement changes. */
const STEP_ROWS = new Map([
  ['find rows', 'The rows in its plan are intermediate results, not the rows that change.'],
  ['write deletion vectors', 'It marks the deleted rows, and the old versions of updated ones.'],
  ['write changed files', 'It also copies the unchanged rows of these files.'],
])

/** One query: its costs, its text, its plan, and the jobs that ran its steps. */
export function QueryView(props: ViewProps): Child {
  const { address, nowMs, follow } = props
  const entry = queriesAndJobs(props.jobs, nowMs).find(({ jobId }) => jobId === address.rest)
  const jobs = entry?.jobs ?? []
  // The latest job's events have all steps so far.
  const latestId = jobs.at(-1)?.jobId
  useEffect(() => {
    if (latestId !== undefined) follow(latestId)
  }, [latestId])
  const job = props.job?.recorder.jobId === latestId ? props.job : undefined
  // The plan stays while the events of the next job are on their way.
  const known = useRef<QueryPlan | undefined>(undefined)
  const view = job?.recorder.view()
  const plan = (known.current = (view && planOf(view)) ?? known.current)
  const { times, isReading } = useJobTimes(jobs)
  const shownCosts = useRef<Cost[] | undefined>(undefined)
  if (entry === undefined)
    return headline({
      level: 'bad',
      head: 'No such query.',
      text: [`${address.rest} is not in the job history. `, el('a', { href: '/jobs' }, 'All jobs')],
    })
  const { text = entry.query?.text ?? '', isStandalone } = entry.small ?? plan ?? {}
  const sql = el('pre.query-text', { tabindex: 0, role: 'group', 'aria-label': 'Text of the query' }, text)
  // Releases up to 0.8.0 have called the steps of a row change standalone.
  const isOwnText = (entry.statement?.step ?? 'write') === 'write'
  const open =
    isStandalone && isOwnText && el('a.far', { href: linkTo('sql', '', { q: text }) }, 'Open in SQL')
  if (jobs.length === 0)
    return [queryHeadline('Query', entry, props), panel({ title: 'Text', beside: open }, sql)]
  const frameSteps = plan?.frameSteps?.map(call => el('li', call))
  const noPlan =
    job?.end === undefined ? 'Reading the plan …' : 'No peer that answers has the plan of this query.'
  const { startedMs, endedMs = nowMs } = entry
  // The last costs stay until the times of a job that has just ended arrive.
  if (!isReading) shownCosts.current = queryCosts([startedMs, Math.max(startedMs, endedMs)], jobs, times)
  const costs = shownCosts.current
  return [
    queryHeadline(frameSteps ? entry.name : 'Query', entry, props),
    costs && [largestCost(costs, plan, entry), costsPanel(costs, plan, entry, times)],
    callsPanel(view?.stages ?? []),
    frameSteps
      ? panel(
          { title: 'DataFrame' },
          el('ol.frame-steps', frameSteps),
          el('details', el('summary', 'Generated SQL'), sql),
        )
      : panel({ title: 'Text', beside: open }, sql),
    panel(
      { title: 'Plan', explain: EXPLAIN },
      plan === undefined ? el('p.quiet', noPlan) : scrolling('Steps', queryPlan(plan.steps, jobs, nowMs)),
    ),
    panel(
      { title: 'Its jobs' },
      jobTable(
        jobs.map(each => asStep(each, plan)),
        nowMs,
        'steps',
      ),
    ),
  ]
}

/** Named after its step, and counted as the plan counts it: without the tasks of earlier steps. */
function asStep(
  { query, outline: _outline, callSite: _callSite, paths: _paths, batch: _batch, ...job }: ListedJob,
  plan: QueryPlan | undefined,
): ListedJob {
  if (query?.step === undefined) return job
  const step = plan?.steps[query.step]
  return { ...job, name: step ? stepTitle(step, query.step) : job.name, tasks: query.tasks }
}

function queryHeadline(title: string, entry: ListedEntry, props: ViewProps): Child {
  const { nowMs } = props
  const {
    jobId,
    name,
    callSite,
    status,
    startedMs,
    endedMs = nowMs,
    reason,
    jobs = [],
    tasks = 0,
    outline,
    small,
  } = entry
  const word = { running: 'for', done: 'in', failed: 'after', cancelled: 'after' }[status]
  const soFar = status === 'running' ? ' so far' : ''
  const done = outline?.done ?? 0
  const step = entry.statement?.step
  return headline(
    {
      crumbs: [
        el('a', { href: '/jobs' }, 'Jobs'),
        runCrumb(entry),
        statementCrumb(entry, props),
        ` / ${jobId}`,
        callSite !== undefined && ` · ${callSite}`,
      ],
      head: [`${title} `, statusPill(status, ` ${word} ${took(Math.max(0, endedMs - startedMs))}`)],
      text: sentences(
        small && jobs.length === 0
          ? step === undefined
            ? `It was small enough to run without a job, and returned ${plural(small.rows, 'row')}.`
            : 'It needed no job.'
          : `${plural(jobs.length, 'job')} with ${plural(tasks, 'task')}${soFar}.`,
        step !== undefined && step !== 'write' && `It is the step "${step}" of its statement.`,
        STEP_ROWS.get(step ?? ''),
        `It began at ${clock(startedMs, nowMs)}.`,
        changedRowsText(entry.statement?.id, props.jobs),
      ),
    },
    reason !== undefined && el('p.note.query-reason', { class: status === 'failed' ? 'bad' : '' }, reason),
    status === 'running' &&
      el(
        'div.progress.query-progress',
        { role: 'progressbar', 'aria-label': 'Tasks done', 'aria-valuemax': tasks, 'aria-valuenow': done },
        el('span', el('i.stage-0', { style: { width: percent(done / (tasks || 1)) } })),
      ),
    status === 'running' && cancelButton({ id: jobId, name }, props),
  )
}
