import { afterEach, expect, test, vi } from 'vitest'
import { pack, silentLogger } from '../../../../src/base/index.ts'
import { SMALL_QUERIES } from '../../../../src/node/config.ts'
import { QueryRecorder, withSmallQueries } from '../../../../src/node/jobs/small-queries/query-recorder.ts'
import { SummaryQueue } from '../../../../src/node/jobs/small-queries/summary-queue.ts'
import { ReplicatedState } from '../../../../src/node/log/replicated-state.machine.ts'
import { LISTED_QUERIES_MAX } from '../../../../src/node/log/small-queries.machine.ts'
import { reportSmallQueries, type EndedQuery } from '../../../../src/node/messages/small-query-messages.ts'
import { groupJobs } from '../../../../src/rdd/watch.ts'

afterEach(() => void vi.useRealTimers())

const AT = { index: 1, term: 1, timeMs: 10_000 }

function ended(number: number, text = 'select 1'): EndedQuery {
  const query = { id: `s/q${number}`, text: text.slice(0, 200), leadMs: 2, tasks: 0 }
  const small = { text, isStandalone: true, rows: 1, readBytes: 0 }
  const summary = { name: 'collect', requester: 'a', relay: 'b', status: 'done', query, small } as const
  return { summary, tookMs: 5, agoMs: 0 }
}

function idsOf(queries: readonly Pick<EndedQuery, 'summary'>[]): string[] {
  return queries.map(({ summary }) => summary.query.id)
}

test('a flood is one batch of the latest queries, with their age and the number of the others', async () => {
  vi.useFakeTimers()
  const send = vi.fn(async (_queries: EndedQuery[], _omitted: number) => {})
  const queue = new SummaryQueue(send, 500, silentLogger)
  for (let number = 1; number <= 1_000; number++) queue.add(ended(number))
  expect(send).not.toHaveBeenCalled()
  await vi.advanceTimersByTimeAsync(5_000)
  const [[queries, omitted], ...others] = send.mock.calls
  expect([others, queries.length + omitted]).toEqual([[], 1_000])
  expect(queries).toHaveLength(SMALL_QUERIES.waitingMax)
  expect(queries.at(-1)).toEqual({ ...ended(1_000), agoMs: 500 })
})

test('a flush waits for the batch in flight and then sends the rest, even if that batch fails', async () => {
  const first = Promise.withResolvers<void>()
  const send = vi.fn(async (_queries: EndedQuery[]) => {}).mockReturnValueOnce(first.promise)
  const queue = new SummaryQueue(send, 60_000, silentLogger)
  expect(await queue.flush()).toBe(false)
  queue.add(ended(1))
  const flushes = [queue.flush()]
  await expect.poll(() => send.mock.calls.length).toBe(1)
  queue.add(ended(2))
  flushes.push(queue.flush(), queue.flush())
  first.reject(new Error('no leader'))
  expect(await Promise.all(flushes)).toEqual([true, true, true])
  expect(send.mock.calls.map(([queries]) => idsOf(queries))).toEqual([['s/q1'], ['s/q2']])
})

test('a waiting summary keeps no process alive', () => {
  const timers = (): number => process.getActiveResourcesInfo().filter(kind => kind === 'Timeout').length
  const before = timers()
  new SummaryQueue(async () => {}, 60_000, silentLogger).add(ended(1))
  expect(timers()).toBe(before)
})

test('small queries evict only each other, and survive a snapshot and a repeated batch', async () => {
  const state = new ReplicatedState()
  const job = { jobId: 's/1', name: 'count', requester: 'a', relay: 'b', planHash: '', agoMs: 1_000 }
  const changes = [
    { type: 'job-start', ...job },
    { type: 'job-end', jobId: job.jobId, status: 'done' },
  ] as const
  state.apply({ part: 'rdd', command: { type: 'jobs', changes: [...changes] } }, AT)
  const recorder = new QueryRecorder(async command => {
    expect(pack(command).length).toBeLessThan(2 ** 17)
    for (const _ of [1, 2]) state.apply({ part: 'queries', command }, AT)
  }, silentLogger)
  for (let batch = 0; batch < 10; batch++) {
    const queries = Array.from({ length: 50 }, (_, at) => ended(50 * batch + at + 1, '語'.repeat(1_000)))
    recorder.add(queries, 7)
    await recorder.flush()
  }
  expect(recorder.count).toBe(570)
  const restored = new ReplicatedState()
  restored.restore(state.snapshot())
  restored.assertInvariants()
  expect(idsOf(restored.queries.list())).toEqual(
    Array.from({ length: LISTED_QUERIES_MAX }, (_, at) => `s/q${501 - LISTED_QUERIES_MAX + at}`),
  )
  const entries = groupJobs(withSmallQueries(restored.jobs.list(), restored.queries.list()), AT.timeMs)
  expect(entries[0]).toMatchObject({ jobId: 's/1', status: 'done' })
  expect(entries.find(({ jobId }) => jobId === 's/q500')).toMatchObject({
    status: 'done',
    tasks: 0,
    jobs: [],
  })
})

test('a summary cannot pose as a job, or exceed its size', () => {
  const isValid = (...queries: EndedQuery[]): boolean =>
    reportSmallQueries.request.safeParse({ queries, omitted: 0 }).success
  const posing = ended(1)
  posing.summary.query.id = 's/1'
  const many = Array.from({ length: SMALL_QUERIES.waitingMax + 1 }, (_, at) => ended(at))
  expect(isValid(ended(1))).toBe(true)
  expect([isValid(posing), isValid(ended(1, 'x'.repeat(1_001))), isValid(...many)]).toEqual([
    false,
    false,
    false,
  ])
})
