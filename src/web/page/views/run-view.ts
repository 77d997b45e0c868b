import { h } from 'preact'
import { statusOf } from '../../../rdd/events/job-entries.ts'
import type { ListedJob } from '../../api/api-types.ts'
import { bytes, clock, sentences, took } from '../model/format.ts'
import { entriesOf } from '../model/queries.ts'
import { el, type Child } from '../parts/el.ts'
import { headline, panel, statusPill } from '../parts/frames.ts'
import { table } from '../parts/table.ts'
import { cancelButton } from './cancel-button.ts'
import { jobTable } from './jobs-view.ts'
import { RunOutputPanel } from './run-output.ts'
import { namesOf, type ViewProps } from './view-props.ts'

type Details = NonNullable<ListedJob['submitted']>

const EXPLAIN =
  'A submitted program runs on a peer. If that peer is lost, or the program fails and has retries left, it starts again from the top.'

/** One run of a submitted program: its attempts, its output, and the jobs that it has started. */
export function RunView({ run, details, ...props }: ViewProps & { run: ListedJob; details: Details }): Child {
  const { nowMs } = props
  const { jobId, name, startedMs, endedMs = nowMs, reason } = run
  const { program, isScheduled, scheduledMs, attempts } = details
  const status = statusOf(run)
  const word = { waiting: 'for', running: 'for', done: 'in', failed: 'after', cancelled: 'after' }[status]
  const jobs = entriesOf(
    props.jobs.filter(({ startedBy }) => startedBy?.runId === jobId),
    nowMs,
  )
  return [
    headline(
      {
        crumbs: [el('a', { href: '/jobs' }, 'Jobs'), ` / ${jobId}`],
        head: [name, ' ', statusPill(status, ` ${word} ${took(endedMs - startedMs)}`)],
        text: sentences(
          `A run of ${program.file}, ${isScheduled ? 'scheduled for' : 'submitted at'} ${clock(scheduledMs, nowMs)}.`,
          `Its memory limit is ${bytes(program.memoryBytes)}.`,
          status === 'waiting' && 'It waits for a peer with room, or for its next retry.',
        ),
      },
      reason !== undefined && el('p.note.query-reason', { class: status === 'failed' ? 'bad' : '' }, reason),
      run.status === 'running' && cancelButton({ id: jobId, name, kind: 'run' }, props),
    ),
    attempts.length > 0 && panel({ title: 'Attempts', explain: EXPLAIN }, attemptTable(details, props)),
    h(RunOutputPanel, { runId: jobId }),
    jobs.length > 0 && panel({ title: 'Its jobs' }, jobTable(jobs.toReversed(), nowMs, 'whole')),
  ]
}

function attemptTable({ attempts, earlierAttempts = 0 }: Details, { mesh, nowMs }: ViewProps): Child {
  const nameOf = namesOf(mesh)
  return table(
    attempts.map((attempt, at) => ({ ...attempt, number: earlierAttempts + at + 1 })),
    [
      [
        'Attempt',
        ({ number, peer, end }) => [
          `${number} on ${nameOf(peer)} `,
          statusPill(end?.outcome ?? 'running'),
          end?.reason !== undefined && el('small.query-reason', end.reason),
        ],
      ],
      ['Exit code', ({ end }) => end?.exitCode ?? '–', 'num'],
      ['Took', ({ startedMs, end }) => took((end?.atMs ?? nowMs) - startedMs), 'num'],
      ['Started', ({ startedMs }) => clock(startedMs, nowMs), 'num wide'],
    ],
    { kind: 'jobs' },
  )
}
