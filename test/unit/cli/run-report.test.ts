import { stripVTControlCharacters } from 'node:util'
import { expect, test } from 'vitest'
import { jobTable } from '../../../src/cli/mesh/jobs/mesh-jobs.ts'
import { describeRun } from '../../../src/cli/mesh/jobs/run-report.ts'
import { scheduleTable } from '../../../src/cli/submit/schedules.ts'
import type { JobListing, RunOutput } from '../../../src/node/control.ts'
import { attemptOn, listedRun, RUN_ID } from '../../support/cli/listed-runs.ts'

const LOST = attemptOn('p1', { outcome: 'lost', reason: 'its peer went down' })
const JOB: JobListing = {
  jobId: '1f0c9a2b3d4er2sabc/1',
  name: 'count',
  requester: '',
  relay: '',
  status: 'done',
  startedMs: 2_000,
  endedMs: 2_500,
  startedBy: { runId: RUN_ID, attempt: 2 },
}

/** Without colours, times of day and padding. */
function linesOf(text: string): string[] {
  const plain = stripVTControlCharacters(text).replaceAll(/\d{4}-\d\d-\d\d [\d:]{8}/g, 'TIME')
  return plain.split('\n').map(line => line.trim().replaceAll(/ +/g, ' '))
}

test('a run is listed as waiting until it has a live attempt, and its jobs refer to it', () => {
  const rowOf = (job: JobListing): string | undefined => linesOf(jobTable([job], 3_000))[1]
  expect(rowOf(listedRun('running', []))).toMatch(/ waiting .* nightly \(run\)$/)
  expect(rowOf(listedRun('running', [LOST]))).toMatch(/ waiting /)
  expect(rowOf(listedRun('running', [LOST, attemptOn('p2')]))).toMatch(/ running .* \(run, attempt 2\)$/)
  expect(rowOf(listedRun('failed', [LOST], 'one\u0007\ntwo'))).toMatch(/ nightly: one\\x07 \(run\)$/)
  expect(rowOf(JOB)).toContain(`count (attempt 2 of run ${RUN_ID})`)
})

test('the report of a run has its attempts, its jobs and the end of its output', () => {
  const run = listedRun('failed', [LOST, attemptOn('p2', { outcome: 'failed', exitCode: 3 })], 'no rows')
  const output = Array.from({ length: 30 }, (_, n): RunOutput => ({
    attempt: 2,
    stream: 'stdout',
    text: `${n}\n`,
  }))
  const lines = linesOf(describeRun({ ...run, jobs: [JOB], output }, peer => peer, 9_000))
  expect(lines.slice(0, -20).filter(line => line !== '')).toEqual([
    `run ${RUN_ID} failed in 3.0 s`,
    'nightly: nightly.ts, with at most 1.0 GiB of memory',
    'submitted TIME',
    'no rows',
    'ATTEMPT PEER STATUS STARTED TOOK EXIT REASON',
    '1 p1 lost TIME 2.0 s its peer went down',
    '2 p2 failed TIME 2.0 s 3',
    'JOB STATUS STARTED TOOK NAME',
    `${JOB.jobId} done TIME 500 ms count (attempt 2 of run ${RUN_ID})`,
    `end of the output (\`shoal job ${RUN_ID} --output\` prints all)`,
  ])
  expect(lines.slice(-20).map(Number)).toEqual(Array.from({ length: 20 }, (_, n) => n + 10))
})

test('schedules are listed as paused or overdue, with their runs', () => {
  const { program } = listedRun('done', []).submitted
  const schedule = { cron: '0 3 * * *', timeZone: 'UTC', program, missed: 0 }
  const last = { jobId: RUN_ID, status: 'failed', endedMs: 0 } as const
  const schedules = [
    { ...schedule, name: 'a', last },
    { ...schedule, name: 'b', nextMs: 1_000, running: RUN_ID, missed: 2 },
    { ...schedule, name: 'c', nextMs: 9_000 },
  ]
  expect(linesOf(scheduleTable(schedules, 5_000)).slice(1)).toEqual([
    `a 0 3 * * * UTC paused ${RUN_ID} failed nightly.ts`,
    `b 0 3 * * * UTC TIME (overdue) ${RUN_ID} 2 nightly.ts`,
    'c 0 3 * * * UTC TIME nightly.ts',
  ])
})
