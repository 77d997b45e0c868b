import { expect, test } from 'vitest'
import type { JobQuery } from '../../../../src/rdd/plan/traces/query-trace.ts'
import { Jobs, type JobChange } from '../../../../src/rdd/scheduler/jobs.machine.ts'
import { groupJobs, tasksDone, type GroupedJob } from '../../../../src/rdd/events/job-entries.ts'

const QUERY: JobQuery = { id: 's/q1', text: 'select 1', leadMs: 100, tasks: 4 }

/** Step `at` runs from second `at + 1` for half a second. */
function step(at: number, status: GroupedJob['status'], query: Partial<JobQuery> = {}): GroupedJob {
  const startedMs = 1_000 * (at + 1)
  return {
    jobId: `s/${at + 1}`,
    name: 'collect',
    status,
    startedMs,
    tasks: 99,
    ...(status !== 'running' && { endedMs: startedMs + 500 }),
    ...((status === 'failed' || status === 'cancelled') && { reason: `step ${at} ${status}` }),
    query: { ...QUERY, step: at, ...query },
  }
}

const FIRST = step(0, 'done', { hasNext: true })

test('a query is listed in place of its first job, and lasts from its call to the end of its last job', () => {
  const plain: GroupedJob = { jobId: 't/1', name: 'count', status: 'running', startedMs: 1_200 }
  const jobs = [FIRST, step(1, 'done')]
  expect(groupJobs([jobs[0]!, plain, jobs[1]!], 9_000)).toMatchObject([
    { jobId: 's/q1', name: 'select 1', status: 'done', startedMs: 900, endedMs: 2_500, tasks: 8, jobs },
    plain,
  ])
})

test('a query is listed as running between steps, and as cancelled after a minute without a new step', () => {
  expect(groupJobs([FIRST], 5_000)).toMatchObject([{ status: 'running', endedMs: undefined }])
  expect(groupJobs([FIRST], 62_000)).toMatchObject([{ status: 'cancelled', endedMs: 1_500 }])
})

test('a query reports the reason of its failed step, not of a step cancelled with it', () => {
  const jobs = [step(0, 'failed', { hasNext: true }), step(1, 'cancelled', { hasNext: true })]
  expect(groupJobs(jobs, 9_000)).toMatchObject([{ status: 'failed', reason: 'step 0 failed' }])
})

test("after a possibly final job, a query's failure changes its status but a cancellation does not", () => {
  for (const [status, listed] of [
    ['failed', 'failed'],
    ['cancelled', 'done'],
  ] as const)
    expect(groupJobs([step(0, 'done', { end: { status, reason: '', atMs: 2_000 } })], 9_000)).toMatchObject([
      { status: listed },
    ])
})

test('a step that runs in several jobs counts once', () => {
  const jobs = [FIRST, step(1, 'done'), step(2, 'running', { step: 1 })]
  expect(groupJobs(jobs, 9_000)).toMatchObject([{ status: 'running', tasks: 8 }])
  expect(tasksDone(jobs, () => 3)).toBe(5)
  expect(tasksDone(jobs, () => undefined)).toBe(4)
})

test('only the first end reported for a query is recorded, and it survives a snapshot', () => {
  const machine = new Jobs()
  const apply = (timeMs: number, ...changes: JobChange[]): unknown =>
    machine.apply({ type: 'jobs', changes }, { index: timeMs, term: 1, timeMs })
  const query = { ...QUERY, hasNext: true } as const
  apply(1_000, {
    type: 'job-start',
    jobId: 's/1',
    name: '',
    requester: '',
    relay: '',
    planHash: '',
    agoMs: 0,
    query,
  })
  apply(1_500, { type: 'job-end', jobId: 's/1', status: 'done' })
  apply(1_800, { type: 'job-end', jobId: 's/q2', status: 'failed', reason: 'another query' })
  apply(2_000, { type: 'job-end', jobId: 's/q1', status: 'cancelled', reason: 'asked to' })
  apply(3_000, { type: 'job-end', jobId: 's/q1', status: 'failed', reason: 'too late' })
  const restored = new Jobs()
  restored.restore(machine.snapshot())
  restored.assertInvariants()
  expect(groupJobs(restored.list(), 4_000)).toMatchObject([
    { status: 'cancelled', reason: 'asked to', endedMs: 2_000 },
  ])
})
