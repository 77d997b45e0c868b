import type { ListedJob, QueryStep } from '../../api/api-types.ts'
import { linkTo } from '../data/address.ts'
import { doneOf, stepTitle } from '../model/queries.ts'
import { bytes, plural, took, whole } from '../model/format.ts'
import { el, stageColor, type Child } from '../parts/el.ts'
import { statusPill } from '../parts/frames.ts'

type Input = QueryStep['inputs'][number]

/** The steps as nested lists, which the styles draw as a tree: the result at the top, the tables at the bottom. */
export function queryPlan(steps: readonly QueryStep[], jobs: readonly ListedJob[], nowMs: number): Child {
  const jobOf = new Map(jobs.map(job => [job.query?.step, job]))
  const drawn = new Set<number>()
  const inputNode = (input: Input): Child => {
    const { step, table, isBroadcast } = input
    const amount = amountOf(step === undefined ? input : (steps[step] ?? {}))
    const flow = el('p.flow', [amount, isBroadcast && 'broadcast'].filter(Boolean).join(', '))
    if (step !== undefined && !drawn.has(step)) return el('li', flow, stepNode(step))
    return el('li', flow, el('div.card.source', table ?? `step ${(step ?? 0) + 1} again`))
  }
  const stepNode = (at: number): Child => {
    drawn.add(at)
    const step = steps[at]
    if (step === undefined) return undefined
    return [
      card(step, at, jobOf.get(at), nowMs),
      step.inputs.length > 0 && el('ul', step.inputs.map(inputNode)),
    ]
  }
  const roots: Child[] = []
  // Steps that nothing reads: the last, those whose readers are not planned yet, and samples.
  for (let at = steps.length - 1; at >= 0; at--)
    if (!drawn.has(at) && jobOf.has(at))
      roots.push(el('li', el('p.flow', amountOf(steps[at]!)), stepNode(at)))
  return el('ul.query-plan', roots)
}

function card(step: QueryStep, at: number, job: ListedJob | undefined, nowMs: number): Child {
  const title = stepTitle(step, at)
  const what = `${step.how}, ${step.what}`
  const count = plural(step.tasks, 'task')
  if (job === undefined)
    return el('div.card', el('b', title), el('p', what), el('small', `${count}, ran earlier`))
  const { jobId, status, startedMs, endedMs = nowMs } = job
  return el(
    'div.card',
    { class: stageColor(at) },
    el('a', { href: linkTo('jobs', jobId) }, title),
    status !== 'done' && statusPill(status),
    el('p', what),
    el(
      'small',
      `${status === 'done' ? '' : `${whole(doneOf([job]))} of `}${count}, ${took(endedMs - startedMs)}`,
    ),
  )
}

function amountOf(load: Pick<Input, 'rows' | 'bytes'>): string {
  return [load.rows !== undefined && plural(load.rows, 'row'), load.bytes !== undefined && bytes(load.bytes)]
    .filter(Boolean)
    .join(', ')
}
