import { beforeAll, describe, expect, test } from 'vitest'
import { describeProgress } from '../../../src/cli/job/job-progress.ts'
import { describeJob } from '../../../src/cli/job/job-report.ts'
import { viewJob, type JobEvent, type Mesh } from '../../../src/index.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { startService } from '../../support/rdd/paid-service.ts'
import { waitFor } from '../../support/wait-for.ts'

const ROWS = 40
const LAST = ROWS - 1

describe.each([
  { workers: 1, tasks: 'processes' },
  { workers: 4, tasks: 'threads' },
] as const)('on two peers with $workers workers in $tasks', options => {
  const cluster = useCluster(2, options)
  const connect = () => cluster().connectWith({ onWarning() {} })

  // A peer is a member a moment before the scheduler knows its workers. A task that starts in between counts on no other peer.
  beforeAll(async () => {
    const pids = (await connect()).range(0, 16, 1, 16).map(() => process.pid)
    await waitFor('both peers to run tasks', async () => new Set(await pids.collect()).size > 1)
  })

  test('a row that is always refused gets the tries of two attempts, and no other call is repeated', async () => {
    using service = await startService({ refuse: id => (id === LAST ? 400 : undefined) })
    const labelled = (await connect()).range(0, ROWS, 1, 1).mapAsync(service.label, { retries: 1 })
    await expect(labelled.collect()).rejects.toMatchObject({
      message: expect.stringContaining('HTTP 400 (tried 4 times)'),
      cause: { status: 400 },
    })
    expect([service.triesOf(LAST), service.requests.length]).toEqual([4, ROWS + 3])
  })

  test('a row that succeeds in what was its second attempt still succeeds', async () => {
    using service = await startService({
      refuse: (id, tries) => (id === LAST && tries < 4 ? 503 : undefined),
    })
    const labelled = (await connect()).range(0, ROWS, 1, 1).mapAsync(service.label, { retries: 1 })
    expect([await labelled.count(), service.requests.length]).toEqual([ROWS, ROWS + 3])
  })

  test('another peer tries without retries, after a failed setup, and if no call has succeeded', async () => {
    const mesh = await connect()
    using service = await startService({ refuse: (id, tries) => (tries <= id ? 503 : undefined) })
    expect(await mesh.parallelize([0, 1], 1).mapAsync(service.label).count()).toBe(2)
    expect(service.triesOf(0)).toBe(2)
    expect(await mesh.parallelize([2], 1).mapAsync(service.label, { retries: 1 }).count()).toBe(1)
    const { label } = service
    const loaded = mesh.range(0, 1, 1, 1).mapBatches(rows => rows, { setup: () => label(3), retries: 1 })
    expect(await loaded.count()).toBe(1)
  })

  test('with onError, a refused row becomes a row, and no other call is repeated', async () => {
    using service = await startService({ refuse: id => (id === LAST ? 400 : undefined) })
    const rows = await (
      await connect()
    )
      .range(0, ROWS, 1, 4)
      .mapAsync(service.label, { retries: 1, timeoutMs: 60_000, onError: (_, id) => ({ id, label: null }) })
      .collect()
    expect([rows.length, rows.at(-1), service.requests.length]).toEqual([
      ROWS,
      { id: LAST, label: null },
      ROWS + 1,
    ])
  })

  test('all tasks together stay within ratePerSecond', async () => {
    using service = await startService()
    const startedMs = performance.now()
    await (await connect()).range(0, ROWS, 1, 20).forEachAsync(service.label, { ratePerSecond: 20 })
    // Delays can only make a call later, so this holds on a busy machine too.
    for (const [earlier, { atMs }] of service.requests.entries())
      expect(atMs - startedMs).toBeGreaterThanOrEqual(50 * (earlier - 1))
  })

  test('a running task reports its calls to the program and to the job history', async () => {
    const gate = Promise.withResolvers<void>()
    using service = await startService({
      refuse: id => (id === 0 ? 400 : id === 1 ? 503 : undefined),
      answerAfter: async id => id === LAST && (await gate.promise),
    })
    const mesh = await connect()
    const events: JobEvent[] = []
    mesh.onJobEvent(event => void events.push(event))
    const { label } = service
    const counted = mesh
      .range(0, ROWS, 1, 1)
      .mapAsync(id => label(id), { retries: 1, onError: () => null })
      .count()
    const running = { finished: ROWS - 3, failed: 2, retried: 2, waiting: 0, running: 1 }
    const progress = () => events.findLast(event => event.type === 'progress')?.progress
    await expect.poll(() => progress()?.stages[0]?.calls).toMatchObject(running)
    expect(describeProgress(progress(), 0).words).toMatch(
      /^0 of 1 task \(37 calls finished, 2 failed, 2 retried, 1 running, [\d.]+\/(s|min)\), 1 running/,
    )
    const { jobId } = events[0]!
    await expect.poll(async () => (await viewOf(mesh, jobId)).stages[0]?.calls).toMatchObject(running)
    gate.resolve()
    await counted
    const view = await waitFor('the end', async () => {
      const view = await viewOf(mesh, jobId)
      return view.status === 'done' && view
    })
    const report = describeJob(view, { nameOf: String, nowMs: 0, width: 200, timeline: false, silent: [] })
    expect(report).toMatch(/stage 0: 38 calls finished, 2 failed, 2 retried, [\d.]+\/(s|min)/)
  })

  test('stopAfterFailures ends the job without a second attempt of the task', async () => {
    using service = await startService({ refuse: () => 401 })
    const labelled = (await connect())
      .range(0, ROWS, 1, 1)
      .mapAsync(service.label, { concurrency: 1, stopAfterFailures: 3, onError: () => null })
    await expect(labelled.count()).rejects.toMatchObject({ cause: { status: 401 } })
    expect(service.requests.map(({ id }) => id)).toEqual([0, 1, 2])
  })

  test('a loop of newRows pays once for each sound result, beside an odd one and after a stop', async () => {
    const mesh = await connect()
    let isRefusing = true
    using service = await startService({ refuse: id => (isRefusing && id >= ROWS / 2 ? 401 : undefined) })
    const { label } = service
    const source = mesh.range(0, ROWS).map(id => ({ id }))
    const fill = async () => {
      for await (const { rows } of mesh.newRows(source, { key: 'id', missingIn: 'days' }))
        await rows
          .mapAsync(async ({ id }) => (await label(id), { id, day: id === 7 ? 'soon' : '2026-01-02' }), {
            stopAfterFailures: 1,
            onError: (_, { id }) => ({ id }),
          })
          .saveAsTable('days', { mode: 'append' })
    }
    await mesh.execute('create table days (id bigint, day date)')
    await expect(fill()).rejects.toThrow('stopAfterFailures has stopped the job')
    isRefusing = false
    await expect(fill()).rejects.toThrow(/the value soon does not fit/)
    const sound = Array.from({ length: ROWS / 2 }, (_, id) => id).filter(id => id !== 7)
    for (const id of sound) expect(service.triesOf(id)).toBeLessThanOrEqual(1)
    expect(await mesh.sql('from days where day is null').count()).toBe(0)
    expect(await mesh.table('days').count()).toBeGreaterThan(1)
  })

  test('synchronous batches report their calls too', async () => {
    const mesh = await connect()
    const stop = new AbortController()
    mesh.onJobEvent(event => {
      if (event.type === 'progress' && (event.progress.stages[0]?.calls?.finished ?? 0) > 0)
        stop.abort(new Error('reported'))
    })
    const blocking = mesh
      .range(0, 3_000, 1, 1)
      .mapBatches(() => [Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)], { batchSize: 1 })
    await expect(blocking.count(stop)).rejects.toThrow('reported')
  })
})

async function viewOf(mesh: Mesh, jobId: string) {
  return viewJob(jobId, await Array.fromAsync(mesh.jobEvents(jobId)))
}
