import { h } from 'preact'
import type { ListedJob, QueryStep, StepProfile } from '../../api/api-types.ts'
import { bytes, plural, took } from '../model/format.ts'
import { stepTitle } from '../model/queries.ts'
import { el, percent, stageColor, type Child } from '../parts/el.ts'
import { panel } from '../parts/frames.ts'
import { useApi } from '../parts/hooks.ts'
import { table, type Column } from '../parts/table.ts'

const EXPLAIN =
  'Times are summed over the tasks of a step. The time of a udf is also part of the operator that calls it. Fetching the input is in no operator.'

/** Where each step of a query spent its time. */
export function operatorsPanel(steps: readonly QueryStep[], jobs: readonly ListedJob[]): Child {
  const sections = steps.map((step, at) => {
    const job = jobs.findLast(({ query }) => query?.step === at)
    return job && h(StepSection, { key: job.jobId, step, at, job })
  })
  return panel({ title: 'Operators', explain: EXPLAIN }, sections)
}

function StepSection({ step, at, job }: { step: QueryStep; at: number; job: ListedJob }): Child {
  const isRunning = job.status === 'running'
  const { answer, error } = useApi('step-profile', isRunning ? undefined : [['job', job.jobId]], job.status)
  const waiting = isRunning ? 'Its figures appear when it ends.' : (error?.message ?? 'Reading …')
  const missing = answer
    ? 'No figures: its output was reused, or none of its tasks has reported any.'
    : waiting
  return el(
    'div.step-profile',
    el('h3', stepTitle(step, at)),
    answer?.profile ? profileTable(answer.profile, at) : el('p.quiet', missing),
  )
}

function profileTable({ operators, udfs, spilledBytes }: StepProfile, at: number): Child {
  const lines = [
    ...operators.map(({ rows, ...rest }) => ({ ...rest, count: plural(rows, 'row') })),
    ...udfs.map(({ name, calls, ms }) => ({ name: 'udf', detail: name, ms, count: plural(calls, 'call') })),
  ]
  const longestMs = Math.max(1, ...lines.map(({ ms }) => ms))
  const columns: Column<(typeof lines)[number]>[] = [
    ['Operator', ({ name, detail }) => [name, ' ', el('small', detail)]],
    ['Count', ({ count }) => count, 'num'],
    ['Time', ({ ms }) => took(ms), 'num'],
    [
      'Share',
      ({ ms }) => el('i', { class: stageColor(at), style: { width: percent(ms / longestMs) } }),
      'share wide',
    ],
  ]
  return [
    table(lines, columns, { kind: 'timed' }),
    spilledBytes > 0 && el('p.note', `${bytes(spilledBytes)} spilled to disk.`),
  ]
}
