import { afterEach, describe, expect, test, vi } from 'vitest'
import { retryAfterMs } from '../../../../src/rdd/engine/calls/retry-after.ts'
import { createLocal } from '../../../../src/sql/index.ts'
import { recorder } from '../../../support/rdd/recorder.ts'

const warnings: string[] = []
const mesh = createLocal({ onWarning: warning => warnings.push(warning) })
const numbers = (count: number, partitions = 1) => mesh.range(0, count, 1, partitions)
const refuse = (fields = {}) =>
  Promise.reject(Object.assign(new Error('refused'), { status: 401, ...fields }))
const HOUR = { headers: { 'retry-after': '3600' } }

afterEach(() => {
  vi.unstubAllEnvs()
  expect(warnings.splice(0)).toEqual([])
})

describe('Retry-After', () => {
  const looped: { cause?: unknown } = {}
  looped.cause = looped

  test.each([
    [{ retryAfterMs: 1_500 }, 1_500],
    [{ headers: { 'Retry-After': '2' } }, 2_000],
    [{ headers: { 'retry-after': ['3'] } }, 3_000],
    [{ headers: new Headers({ 'retry-after': '9', 'retry-after-ms': '250' }) }, 250],
    [{ response: { headers: { 'retry-after': 'Thu, 01 Jan 1970 00:00:07 GMT' } } }, 7_000],
    [{ responseHeaders: { 'retry-after': '4' } }, 4_000],
    [{ headers: {}, responseHeaders: { 'retry-after-ms': '12.5' } }, 12.5],
    [{ lastError: { responseHeaders: { 'retry-after': '5' } } }, 5_000],
    [new Error('wrapped', { cause: { cause: { retryAfterMs: 6 } } }), 6],
    [{ headers: { 'retry-after': '2, 2' } }, 2_000],
    [{ headers: { 'retry-after-ms': '2.5,2.5' } }, 2.5],
    [{ headers: { 'retry-after': 'Thu, 01 Jan 1970 00:00:07 GMT, Thu, 01 Jan 1970 00:00:07 GMT' } }, 7_000],
    [{ headers: { 'retry-after': 'Thu Jan  1 00:00:08 1970, Thu Jan  1 00:00:08 1970' } }, 8_000],
    [looped, 0],
    [{ headers: { 'retry-after': 'soon' } }, 0],
    [{ headers: { 'retry-after': '-1' } }, 0],
    [{ headers: null }, 0],
    ['text', 0],
  ])('of %o is %d ms', (error, ms) => {
    expect(retryAfterMs(error, 0)).toBe(ms)
  })

  test.each(['Mon, 04 Jan 2055 10:00:00 GMT', 'Monday, 04-Jan-55 10:00:00 GMT', 'Mon Jan  4 10:00:00 2055'])(
    'reads %s in UTC',
    date => {
      for (const zone of ['Asia/Tokyo', 'America/Los_Angeles']) {
        vi.stubEnv('TZ', zone)
        expect(retryAfterMs({ headers: { 'retry-after': date } }, Date.UTC(2055, 0, 4, 9, 59))).toBe(60_000)
      }
    },
  )
})

describe('without stopAfterFailures', () => {
  test('runs of failures cause one warning, which names the error and the option', async () => {
    const results = numbers(60, 2).mapAsync(async n => (n % 15 === 0 ? n : refuse()), { onError: () => -1 })
    expect(await results.count()).toBe(60)
    expect(warnings.splice(0)).toEqual([
      expect.stringMatching(/14 calls have failed in a row.*refused.*stopAfterFailures/),
    ])
  })

  test('a short task warns if none of its calls has succeeded', async () => {
    await numbers(3).forEachAsync(() => refuse(), { onError() {} })
    expect(warnings.splice(0)).toEqual([
      expect.stringContaining('forEachAsync(): 3 calls have failed in a row'),
    ])
  })

  test('a Retry-After that is too long causes one warning', async () => {
    await numbers(8, 2)
      .mapAsync(async n => (n % 2 === 0 ? n : refuse(HOUR)), { onError: () => -1 })
      .count()
    expect(warnings.splice(0)).toEqual([expect.stringMatching(/Retry-After asks for .*stopAfterFailures/)])
  })
})

describe('stopAfterFailures', () => {
  const options = { concurrency: 1, stopAfterFailures: 3, onError: () => [] }

  test.each([
    ['mapAsync', call => numbers(40).mapAsync(call, options).count()],
    ['flatMapAsync', call => numbers(40).flatMapAsync(call, options).count()],
    ['forEachAsync', call => numbers(40).forEachAsync(call, options)],
    [
      'mapBatches',
      call =>
        numbers(40)
          .mapBatches(([n]) => call(n), { ...options, batchSize: 1 })
          .count(),
    ],
  ])('stops %s, and a success resets the count', async (_, run) => {
    const { events, record } = recorder()
    await expect(run(async n => (record(n), n === 2 ? [] : refuse()))).rejects.toMatchObject({
      code: 'TASK_FAILED',
      message: expect.stringContaining(
        'refused (stopAfterFailures has stopped the job: 3 calls have failed in a row)',
      ),
      cause: { status: 401 },
    })
    expect(events).toEqual([0, 1, 2, 3, 4, 5])
  })

  test('stops at once for a Retry-After that is too long', async () => {
    const { events, record } = recorder()
    const results = numbers(40).mapAsync(n => (record(n), refuse(HOUR)), { ...options, retries: 5 })
    await expect(results.count()).rejects.toThrow(/stopped the job: Retry-After asks for/)
    expect(events).toEqual([0])
  })

  test('does not take scattered failures that end together for a run, and keeps the order', async () => {
    const late = () => new Promise(resolve => setTimeout(resolve, 5)).then(() => refuse())
    const results = numbers(11).mapAsync(async n => (n % 3 === 2 ? n : late()), {
      stopAfterFailures: 3,
      onError: (_, n) => n,
    })
    expect(await results.collect()).toEqual(await numbers(11).collect())
  })

  test('above the rows of a task, causes a warning with a number that stops the job', async () => {
    const run = (stopAfterFailures: number) =>
      numbers(12, 2).forEachAsync(() => refuse(), { stopAfterFailures, onError() {} })
    await run(20)
    expect(warnings.splice(0)).toEqual([
      expect.stringMatching(/stopAfterFailures is 20, .* had only 6 calls: lower it to 6$/),
    ])
    await expect(run(6)).rejects.toThrow('stopAfterFailures has stopped the job')
  })

  test.each([0, 1.5, NaN])('refuses %d', stopAfterFailures => {
    expect(() => numbers(1).mapAsync(async n => n, { stopAfterFailures })).toThrow(/stopAfterFailures/)
  })
})

test('a loop of newRows stores the sound results beside an odd one', async () => {
  await mesh.execute('create table scores (id bigint, score double)')
  for await (const { rows } of mesh.newRows(mesh.parallelize([{ id: 1 }, { id: 2 }]), {
    key: 'id',
    missingIn: 'scores',
  }))
    await rows
      .mapAsync(async ({ id }) => ({ id, score: id === 1 ? 'high' : 0.5 }), {
        onError: (_, { id }) => ({ id }),
      })
      .saveAsTable('scores', { mode: 'append' })
  expect(await mesh.sql('select score from scores order by id').collect()).toEqual([
    { score: null },
    { score: 0.5 },
  ])
})

test('a loop of newRows with one worker gets past a first row that is always refused', async () => {
  const { events, record } = recorder()
  const fill = async () => {
    const source = numbers(6).map(id => ({ id }))
    for await (const { rows } of mesh.newRows(source, { key: 'id', missingIn: 'passed' }))
      await rows
        .mapAsync(async row => (record(row.id), record('call') === 1 ? refuse() : row), { concurrency: 1 })
        .saveAsTable('passed', { mode: 'append' })
  }
  await expect(fill()).rejects.toMatchObject({ cause: { status: 401 } })
  expect([events.length, await mesh.table('passed').count()]).toEqual([12, 5])
})
