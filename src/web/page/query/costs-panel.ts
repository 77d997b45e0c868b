import type { JobTimes, QueryPlan } from '../../api/api-types.ts'
import { linkTo } from '../data/address.ts'
import { bytes, sentences, took } from '../model/format.ts'
import type { ListedEntry } from '../model/queries.ts'
import { el, percent, stageColor, type Child } from '../parts/el.ts'
import { panel } from '../parts/frames.ts'
import { table, type Column } from '../parts/table.ts'
import { PROFILE_HINT } from '../views/job-figures.ts'
import { costText, type CostText } from './cost-text.ts'
import type { Cost } from './query-costs.ts'

const EXPLAIN =
  'The times add up to that of the query, and tasks that run at once share theirs. "In all tasks" is the sum over the tasks. An operator does not include the udfs that it calls.'

/** Smaller shares, and further rows, are folded away. */
const SHOWN = { shareMin: 0.01, rowsMax: 8 }

type Row = Cost & { text: CostText }

/** The first thing on a query's page. */
export function largestCost(
  costs: readonly Cost[],
  plan: QueryPlan | undefined,
  { callSite }: ListedEntry,
): Child {
  const [cost] = costs
  if (cost === undefined || cost.kind === 'unknown') return undefined
  const { name, code, hasLine, meaning, place, count } = costText(cost, plan)
  const totalMs = totalOf(costs)
  const share = `${Math.round((100 * cost.ms) / totalMs)} %`
  const isOfRdd = hasLine && (cost.kind === 'tasks' || cost.kind === 'rest')
  return el(
    'section.note.largest-cost',
    { 'aria-label': 'Largest cost' },
    el('h2', `Largest cost: ${name} `, code !== '' && el('code', code)),
    el(
      'p',
      sentences(
        `${took(cost.ms)} of ${took(totalMs)} (${share})${count === undefined ? '' : `, for ${count}`}.`,
        place !== undefined && `${place}.`,
        meaning,
        !hasLine && callSite !== undefined && `The query runs at ${callSite}.`,
      ),
      isOfRdd && [' ', PROFILE_HINT],
    ),
  )
}

/** All costs of a query, on one scale. */
export function costsPanel(
  costs: readonly Cost[],
  plan: QueryPlan | undefined,
  { jobs = [] }: ListedEntry,
  times: ReadonlyMap<string, JobTimes>,
): Child {
  const totalMs = totalOf(costs) || 1
  const rows = costs.map(cost => ({ ...cost, text: costText(cost, plan) }))
  const large = rows.filter(({ ms }) => ms >= SHOWN.shareMin * totalMs).slice(0, SHOWN.rowsMax)
  const small = rows.slice(large.length)
  const columns: Column<Row>[] = [
    ['Cost', row => nameCell(row, row === rows.find(({ kind }) => kind === row.kind))],
    ['Step', ({ job, text }) => job && el('a', { href: linkTo('jobs', job.jobId) }, text.place), 'step wide'],
    ['Count', ({ text }) => text.count, 'num wide'],
    ['In all tasks', ({ taskMs }) => taskMs !== undefined && took(taskMs), 'num wide'],
    ['Time', ({ ms }) => took(ms), 'num'],
    ['Share', row => el('i', { class: colorOf(row), style: { width: percent(row.ms / totalMs) } }), 'share'],
  ]
  const spills = jobs.flatMap(({ jobId, query }) => {
    const { spilledBytes = 0 } = times.get(jobId)?.profile ?? {}
    return spilledBytes > 0 ? `Step ${(query?.step ?? 0) + 1} spilled ${bytes(spilledBytes)} to disk.` : []
  })
  const lacksJobs = plan?.steps.some((_, at) => !jobs.some(({ query }) => query?.step === at))
  return panel(
    { title: 'Where the time went', explain: EXPLAIN },
    large.length > 0 && table(large, columns, { kind: 'timed costs' }),
    small.length > 0 &&
      el(
        'details',
        el('summary', `${small.length} smaller, ${took(totalOf(small))} in all`),
        table(small, columns, { kind: 'timed costs' }),
      ),
    spills.length > 0 && el('p.note', sentences(...spills)),
    lacksJobs === true &&
      el(
        'p.quiet',
        'Some steps have no job here: an earlier query ran them, or their jobs have left the history and count as planning.',
      ),
  )
}

function nameCell({ text: { name, code, meaning } }: Row, isFirstOfKind: boolean): Child {
  return [
    name,
    ' ',
    code !== '' && el('code', code),
    isFirstOfKind && meaning !== undefined && el('small', meaning),
  ]
}

/** Steps have the colours that the plan gives them. */
function colorOf({ job }: Cost): string {
  return job?.query?.step === undefined ? '' : stageColor(job.query.step)
}

function totalOf(costs: readonly Cost[]): number {
  return costs.reduce((sum, { ms }) => sum + ms, 0)
}
