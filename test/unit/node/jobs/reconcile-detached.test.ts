import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  reconcileDetached,
  type DetachedView,
} from '../../../../src/node/jobs/detached/reconcile-detached.ts'
import type { JobRecord } from '../../../../src/rdd/index.ts'

const FILES = { kind: 'files', path: '/out', overwrite: false } as const
const RESULT = { kind: 'result', fold: 'rows', ttlMs: 1 } as const

function record(jobId: string, fields: Partial<JobRecord> = {}): JobRecord {
  return {
    jobId,
    name: 'n',
    requester: 'c',
    relay: 'r',
    planHash: 'h',
    status: 'running',
    startedMs: 1,
    detached: { partitions: 2, suffix: '', output: FILES },
    ...fields,
  }
}

function view(fields: Partial<DetachedView>): DetachedView {
  return {
    nowMs: 1_000,
    ledMs: 0,
    sinceAgedMs: 0,
    jobs: [],
    adopted: new Set(),
    complete: new Map(),
    pendingEnds: new Map(),
    startingOver: new Set(),
    directories: [],
    hasParts: () => true,
    orphanMs: 100,
    ...fields,
  }
}

test('a job advances through adopt, commit and end, from whichever state a new leader finds', () => {
  const jobs = [record('a/1')]
  const [job] = jobs
  expect(reconcileDetached(view({ jobs }))).toEqual([{ type: 'adopt', job }])
  expect(reconcileDetached(view({ jobs, adopted: new Set(['a/1']) }))).toEqual([])
  const complete = new Map([['a/1', { tasks: 2, retried: 0 }]])
  expect(reconcileDetached(view({ jobs, adopted: new Set(['a/1']), complete }))).toEqual([
    { type: 'commit', job, tasks: 2, retried: 0 },
  ])
  // The parts are gone because an earlier leader committed them, so nothing is recomputed.
  expect(reconcileDetached(view({ jobs, hasParts: () => false }))).toEqual([{ type: 'commit', job }])
  const end = { type: 'job-end', jobId: 'a/1', status: 'done' } as const
  const pendingEnds = new Map([['a/1', end]])
  expect(reconcileDetached(view({ jobs, complete, pendingEnds }))).toEqual([{ type: 'end', end }])
})

test('a job that returns a result ends without a commit, and fails if its parts are missing', () => {
  const jobs = [record('a/1', { detached: { partitions: 2, suffix: '', output: RESULT } })]
  const complete = new Map([['a/1', { tasks: 2, retried: 1 }]])
  expect(reconcileDetached(view({ jobs, complete }))).toEqual([
    { type: 'end', end: { type: 'job-end', jobId: 'a/1', status: 'done', tasks: 2, retried: 1 } },
  ])
  expect(reconcileDetached(view({ jobs, hasParts: () => false }))).toMatchObject([
    { type: 'end', end: { status: 'failed', code: 'NOT_FOUND' } },
  ])
})

test('a job directory is removed as soon as it is unneeded, and an orphaned one after a delay', () => {
  const kept = {
    detached: { partitions: 2, suffix: '', output: RESULT },
    status: 'done',
    endedMs: 5,
  } as const
  const jobs = [record('kept/1', { ...kept, keptUntilMs: 1_001 }), record('over/1', kept), record('runs/1')]
  const directories = ['kept-1', 'over-1', 'runs-1', 'new-1'].map(name => ({ name, modifiedMs: 901 }))
  directories.push({ name: 'orphan-1', modifiedMs: 900 })
  const effects = reconcileDetached(view({ jobs, directories, adopted: new Set(['runs/1', 'over/1']) }))
  expect(effects).toEqual([
    { type: 'forget', runId: 'over/1' },
    { type: 'remove', directory: '/.jobs/over-1' },
    { type: 'remove', directory: '/.jobs/orphan-1' },
  ])
  expect(reconcileDetached(view({ jobs, nowMs: 1_001, adopted: new Set(['runs/1']) }))).toEqual([
    { type: 'expire', jobId: 'kept/1' },
  ])
})

test('attached jobs are ignored', () => {
  const { detached: _, ...attached } = record('s/1')
  expect(reconcileDetached(view({ jobs: [attached] }))).toEqual([])
})

test('in any state, no needed directory is removed, and each running job gets at most one effect', async () => {
  const job = fc
    .record({
      jobId: fc.constantFrom('a/1', 'b/1', 'c/1'),
      status: fc.constantFrom('running', 'done', 'failed'),
      output: fc.constantFrom(FILES, RESULT),
      kept: fc.boolean(),
    })
    .map(({ jobId, status, output, kept }) => {
      const detached = { partitions: 1, suffix: '', output }
      const isKept = kept && status === 'done' && output.kind === 'result'
      return record(jobId, { status, detached, ...(isKept && { keptUntilMs: 2_000 }) })
    })
  const ids = fc.subarray(['a/1', 'b/1', 'c/1'])
  await fc.assert(
    fc.property(
      fc.uniqueArray(job, { selector: each => each.jobId }),
      ids,
      ids,
      ids,
      (jobs, taken, complete, parts) => {
        const effects = reconcileDetached(
          view({
            jobs,
            adopted: new Set(taken),
            complete: new Map(complete.map(jobId => [jobId, { tasks: 1, retried: 0 }])),
            hasParts: ({ jobId }) => parts.includes(jobId),
            directories: ['a-1', 'b-1', 'c-1', 'd-1'].map(name => ({ name, modifiedMs: 950 })),
          }),
        )
        const removed = effects.flatMap(duty => (duty.type === 'remove' ? [duty.directory] : []))
        for (const { jobId, status, keptUntilMs } of jobs) {
          const needed = status === 'running' || keptUntilMs !== undefined
          expect(removed.includes(`/.jobs/${jobId.replace('/', '-')}`)).toBe(!needed)
          const about = effects.filter(duty => JSON.stringify(duty).includes(`"${jobId}"`))
          if (status === 'running') expect(about.length).toBeLessThanOrEqual(1)
          // A running job has no effect only while it waits for executors.
          if (status === 'running' && about.length === 0) {
            expect([taken.includes(jobId), complete.includes(jobId), parts.includes(jobId)]).toEqual([
              true,
              false,
              true,
            ])
          }
        }
      },
    ),
    { numRuns: 300 },
  )
})
