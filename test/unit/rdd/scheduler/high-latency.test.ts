import { describe, expect, test } from 'vitest'
import { SCHEDULER } from '../../../../src/rdd/config.ts'
import { noMetrics } from '../../../../src/rdd/plan/task.ts'
import type { SchedulerEffect } from '../../../../src/rdd/scheduler/scheduler-types.ts'
import { jobOf, mapOutputOf, Scene, startOf, starts, typesOf } from './scheduler-support.ts'

const ROUND_TRIP_MS = 150

/** Three peers with one worker each. The session has run a task of `durationMs`. */
function sceneWith(roundTripMs: number, durationMs = 100): Scene {
  const scene = new Scene(1, { a: 1, b: 1, c: 1 })
  const { peer, id } = startOf(scene.submit(jobOf({ jobId: 's/0', stages: [1] })), 0, 0)
  const metrics = { ...noMetrics(), durationMs }
  scene.ended(
    peer,
    id,
    { type: 'result', checksum: 7, sizeBytes: 1, rows: 1, accepted: true, metrics },
    's/0',
  )
  scene.step({ type: 'round-trip-observed', roundTripMs })
  return scene
}

function countsOf(effects: readonly SchedulerEffect[]): number[] {
  return [...Map.groupBy(starts(effects), ({ peer }) => peer).values()].map(({ length }) => length)
}

test.each([
  [100, 1_000, true],
  [100, 100 * SCHEDULER.smallInputBytes, undefined],
  [9, 1_000, true],
])(
  'at low latency, %i tasks that read map outputs of %i bytes have prefetches set to %s',
  (tasks, sizeBytes, prefetches) => {
    const scene = sceneWith(0)
    const job = jobOf({ stages: [3, tasks] })
    const batches = starts(scene.submit(job))
      .flatMap(({ peer, id }) => scene.ended(peer, id, Object.assign(mapOutputOf(job, id), { sizeBytes })))
      .filter(effect => effect.type === 'run-tasks')
    expect(batches.map(batch => batch.prefetches)).toEqual([prefetches, prefetches, prefetches])
  },
)

describe('executors with high latency', () => {
  test('get one extra task per worker once the round trip exceeds a tenth of the task duration', () => {
    const job = jobOf({ stages: [12] })
    expect(countsOf(sceneWith(10).submit(job))).toEqual([1, 1, 1])
    expect(countsOf(sceneWith(11).submit(job))).toEqual([2, 2, 2])
  })

  test('get a stage of short tasks at once, in even shares, and prefetch its buckets', () => {
    const scene = sceneWith(ROUND_TRIP_MS)
    const job = jobOf({ stages: [9, 9] })
    const maps = scene.submit(job)
    expect(countsOf(maps)).toEqual([3, 3, 3])
    const reduces = starts(maps).flatMap(({ peer, id }) => scene.ended(peer, id, mapOutputOf(job, id)))
    expect(countsOf(reduces)).toEqual([3, 3, 3])
    for (const [effects, prefetches] of [
      [maps, undefined],
      [reduces, true],
    ] as const)
      for (const effect of effects)
        if (effect.type === 'run-tasks') expect(effect.prefetches).toBe(prefetches)
  })

  test('get no queued tasks while the task duration of a session is unknown', () => {
    const job = jobOf({ jobId: 't/1', session: 't', stages: [12] })
    expect(countsOf(sceneWith(ROUND_TRIP_MS).submit(job))).toEqual([1, 1, 1])
  })

  test('do not queue data-local tasks while a worker elsewhere is idle', () => {
    const preferred = { 0: { 0: ['a'], 1: ['a'], 2: ['a'] } }
    expect(countsOf(sceneWith(ROUND_TRIP_MS).submit(jobOf({ stages: [3], preferred })))).toEqual([1, 1, 1])
  })

  test('have queued tasks recalled only after a delay based on the round trip; the idle worker gets them', () => {
    const scene = sceneWith(ROUND_TRIP_MS)
    const preferred = { 0: Object.fromEntries([0, 1, 2, 3].map(partition => [partition, ['a', 'b']])) }
    const begun = starts(scene.submit(jobOf({ stages: [4], preferred })))
    expect(begun.map(({ peer }) => peer)).toEqual(['a', 'a', 'b', 'b'])
    const dueMs = SCHEDULER.idleMs + SCHEDULER.recallRoundTrips * ROUND_TRIP_MS
    expect(typesOf(scene.wokenAt(dueMs - 1))).not.toContain('recall-tasks')
    expect(typesOf(scene.wokenAt(dueMs))).toContain('recall-tasks')
    expect(starts(scene.ended('a', begun[1]!.id, { type: 'returned' }))).toMatchObject([{ peer: 'c' }])
  })
})

test('a round trip below roundTripMinMs does not increase the queue depth', () => {
  const job = jobOf({ stages: [12] })
  expect(countsOf(sceneWith(SCHEDULER.roundTripMinMs - 1, 20).submit(job))).toEqual([1, 1, 1])
  expect(countsOf(sceneWith(SCHEDULER.roundTripMinMs, 20).submit(job))).toEqual([2, 2, 2])
})

test.each([
  [2, SCHEDULER.manyQueueMs / 2],
  [50, SCHEDULER.unknownDepthMax],
])('with thousands of tasks that take %i ms, each low-latency worker is assigned %i', (durationMs, depth) => {
  const scene = sceneWith(0, durationMs)
  expect(countsOf(scene.submit(jobOf({ stages: [3_000] })))).toEqual([depth, depth, depth])
})
