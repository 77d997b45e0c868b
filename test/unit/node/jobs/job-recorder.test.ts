import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { JOB_LEADER } from '../../../../src/node/config.ts'
import { JobRecorder } from '../../../../src/node/jobs/leader/job-recorder.ts'
import { JOBS } from '../../../../src/rdd/index.ts'

const QUERY = { id: 's/q1', text: 'select 1', leadMs: 0, tasks: 1 }
const STATEMENT = { id: 's/s1', step: 'find rows', leadMs: 0 }

/** The job ids of each entry's changes. */
let entries: string[][]
let recorder: JobRecorder

beforeEach(() => {
  vi.useFakeTimers()
  entries = []
  recorder = new JobRecorder({
    record: async ({ changes }) => entries.push(changes.map(({ jobId }) => jobId)),
    listedAsRunning: () => ['resumed'],
    clock: { nowMs: () => Date.now() },
    log: silentLogger,
  })
})

afterEach(() => void vi.useRealTimers())

function start(
  jobId: string,
  more: { query?: typeof QUERY; statement?: typeof STATEMENT } = { query: QUERY },
): void {
  recorder.add({
    type: 'job-start',
    jobId,
    name: '',
    requester: '',
    relay: '',
    planHash: '',
    agoMs: 0,
    ...more,
  })
}

function end(jobId: string, status: 'done' | 'failed' = 'done'): void {
  recorder.add({ type: 'job-end', jobId, status })
}

test('a series of short queries takes only full entries, and one for the rest', async () => {
  for (let index = 0; index < 100; index++) {
    start(`s/${index}`)
    await vi.advanceTimersByTimeAsync(40)
    end(`s/${index}`)
  }
  expect(entries.map(({ length }) => length)).toEqual(Array(3).fill(JOBS.changesMax))
  await vi.advanceTimersByTimeAsync(JOB_LEADER.shortQueriesLingerMs + JOB_LEADER.lingerMs)
  expect([entries.length, entries.flat().length, vi.getTimerCount()]).toEqual([4, 200, 0])
})

test.each([
  ['done', []],
  ['failed', [['s/1', 's/1', STATEMENT.id]]],
] as const)('only the success of a statement waits with its short queries: %s', async (status, written) => {
  start('s/1', { query: QUERY, statement: STATEMENT })
  end('s/1')
  end(STATEMENT.id, status)
  await vi.advanceTimersByTimeAsync(JOB_LEADER.lingerMs)
  expect(entries).toEqual(written)
})

test.each([
  ['failed', { query: QUERY }, 'failed'],
  ['plain', {}, 'done'],
  ['resumed', { query: QUERY }, 'done'],
  ['late', { query: { ...QUERY, leadMs: JOB_LEADER.shortQueryMs } }, 'done'],
] as const)('a %s job does not wait, and takes the finished queries along', async (jobId, more, status) => {
  start('short')
  end('short')
  start(jobId, more)
  end(jobId, status)
  start('running')
  await vi.advanceTimersByTimeAsync(JOB_LEADER.lingerMs)
  expect(entries).toEqual([['short', 'short', jobId, jobId]])
})

test('a longer query is recorded while it runs, and when it ends', async () => {
  start('long')
  await vi.advanceTimersByTimeAsync(JOB_LEADER.shortQueryMs)
  end('long')
  await vi.advanceTimersByTimeAsync(JOB_LEADER.lingerMs)
  expect(entries).toEqual([['long'], ['long']])
})

test('the short steps of a listed query wait for the entry of its last one', async () => {
  for (let step = 0; step < 5; step++) {
    const leadMs = JOB_LEADER.shortQueryMs + 600 * step
    start(`s/${step}`, { query: { ...QUERY, leadMs, ...(step < 4 && { hasNext: true }) } })
    await vi.advanceTimersByTimeAsync(600)
    end(`s/${step}`)
  }
  await vi.advanceTimersByTimeAsync(JOB_LEADER.lingerMs)
  expect(entries.map(({ length }) => length)).toEqual([1, 1, 7, 1])
})

test('concurrent flushes write everything once', async () => {
  for (let index = 0; index <= JOBS.changesMax; index++) start(`s/${index}`)
  expect(await Promise.all([recorder.flush(), recorder.flush()])).toEqual([true, true])
  expect(await recorder.flush()).toBe(false)
  expect(entries.map(({ length }) => length)).toEqual([JOBS.changesMax, 1])
})
