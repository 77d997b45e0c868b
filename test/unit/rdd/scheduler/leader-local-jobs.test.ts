import { expect, test } from 'vitest'
import { SCHEDULER } from '../../../../src/rdd/config.ts'
import type { SchedulerEffect } from '../../../../src/rdd/scheduler/scheduler-types.ts'
import { attemptKey } from '../../../../src/rdd/plan/task.ts'
import { begun, jobOf, resultOf, Scene, starts, taskId, userError } from './scheduler-support.ts'

const PEERS = { here: 1, b: 1, c: 1 }

function peersOf(effects: readonly SchedulerEffect[]): string[] {
  return [...new Set(starts(effects).map(({ peer }) => peer))].sort()
}

function recalled(effects: readonly SchedulerEffect[]): string[] {
  return effects.flatMap(effect =>
    effect.type === 'recall-tasks' ? effect.ids.map(id => `${effect.peer}: ${attemptKey(id)}`) : [],
  )
}

test('a small job runs entirely on the leader', () => {
  const scene = new Scene(1, PEERS, 'here')
  const job = jobOf({ stages: [8, 4] })
  scene.finishAll(scene.submit(job), job)
  expect(starts(scene.effects)).toHaveLength(12)
  expect(peersOf(scene.effects)).toEqual(['here'])
})

test('a leader-local job with long tasks is soon distributed, and its unstarted tasks are recalled', () => {
  const scene = new Scene(1, PEERS, 'here')
  scene.submit(jobOf({ stages: [3] }))
  expect(scene.wokenAt(SCHEDULER.leaderLocalCheckMs - 1)).toEqual([{ type: 'wake', afterMs: 1 }])
  const effects = scene.wokenAt(SCHEDULER.leaderLocalCheckMs)
  expect(recalled(effects)).toEqual([0, 1, 2].map(partition => `here: ${attemptKey(taskId(0, partition))}`))
  // The first task has already started, so it is not returned.
  const spread = [1, 2].flatMap(partition => scene.ended('here', taskId(0, partition), { type: 'returned' }))
  expect(begun(spread)).toEqual(['b: 0.1', 'c: 0.2'])
  const told = spread.flatMap(effect => (effect.type === 'run-tasks' ? effect.tasks : []))
  expect(told.map(({ id, returned }) => [id.attempt, returned])).toEqual([
    [1, 1],
    [1, 1],
  ])
  const [job] = scene.scheduler.jobs()
  expect(job!.progress).toMatchObject({ started: 3, retried: 0 })
})

test('a job that started when the leader was the only executor is shared with executors that join later', () => {
  const scene = new Scene(1, { here: 1 }, 'here')
  scene.submit(jobOf({ stages: [3] }))
  scene.wokenAt(SCHEDULER.leaderLocalCheckMs)
  // That message was lost.
  scene.step({ type: 'executor-joined', peer: 'b', workers: 1 })
  const effects = scene.wokenAt(SCHEDULER.leaderLocalCheckMs + SCHEDULER.idleMs)
  expect(recalled(effects)).toHaveLength(3)
  expect(begun(scene.ended('here', taskId(0, 2), { type: 'returned' }))).toEqual(['b: 0.2'])
})

test('a job does not wait behind tasks that another job of its session has queued at the only worker', () => {
  const scene = new Scene(1, { a: 1 })
  const queued = starts(scene.submit(jobOf({ jobId: 's/1', stages: [100] })))
  expect(queued).toHaveLength(SCHEDULER.unknownDepthMax)
  scene.submit(jobOf({ jobId: 's/2', stages: [1] }))
  expect(recalled(scene.wokenAt(SCHEDULER.idleMs))).toHaveLength(queued.length)
  const events = queued
    .slice(1)
    .map(
      ({ peer, jobId, id }) =>
        ({ type: 'task-ended', peer, jobId, id, outcome: { type: 'returned' } }) as const,
    )
  const [next] = starts(scene.scheduler.stepAll(events, scene.nowMs))
  expect(next?.jobId).toBe('s/2')
})

test('a job stays on the leader while its task rate predicts that it will finish soon', () => {
  const scene = new Scene(1, PEERS, 'here')
  scene.submit(jobOf({ stages: [10] }))
  let nowMs = 0
  for (let partition = 0; partition < 9; partition++) {
    scene.nowMs = nowMs += 1
    scene.ended('here', taskId(0, partition), resultOf())
    expect(recalled(scene.wokenAt((nowMs += 1)))).toEqual([])
  }
  // The last one takes longer than the others have.
  const later = [1, 2, 3].flatMap(looks => scene.wokenAt(nowMs + looks * SCHEDULER.leaderLocalCheckMs))
  expect(recalled(later)).toEqual([`here: ${attemptKey(taskId(0, 9))}`])
})

test('a late timer on an overloaded leader postpones distributing a job until the next check', () => {
  const scene = new Scene(1, PEERS, 'here')
  scene.submit(jobOf({ stages: [2] }))
  const lateMs = 4 * SCHEDULER.leaderLocalCheckMs
  expect(recalled(scene.wokenAt(lateMs))).toEqual([])
  expect(recalled(scene.wokenAt(lateMs + SCHEDULER.leaderLocalCheckMs))).toHaveLength(2)
})

test('a job with many short tasks is distributed to other peers', () => {
  const scene = new Scene(1, PEERS, 'here')
  scene.submit(jobOf({ stages: [1_000] }))
  scene.nowMs = SCHEDULER.leaderLocalCheckMs
  for (let partition = 0; partition < 10; partition++) scene.ended('here', taskId(0, partition), resultOf())
  expect(peersOf(scene.wokenAt(SCHEDULER.leaderLocalCheckMs))).toEqual(['b', 'c'])
})

test('a task that fails on the leader is retried on another peer at once', () => {
  const scene = new Scene(1, PEERS, 'here')
  scene.submit(jobOf({ stages: [1] }))
  const again = scene.ended('here', taskId(0, 0), userError('bad row'))
  expect(peersOf(again)).toEqual(['b'])
})

test("a new job is distributed at once while the leader's worker runs a long task", () => {
  const scene = new Scene(1, PEERS, 'here')
  scene.submit(jobOf({ jobId: 's/1', stages: [1] }))
  scene.wokenAt(SCHEDULER.leaderLocalCheckMs)
  expect(peersOf(scene.submit(jobOf({ jobId: 's/2', stages: [2] })))).toEqual(['b', 'c'])
})

test('a job that fills a cache is distributed from the start, since later jobs run where it is cached', () => {
  const scene = new Scene(1, PEERS, 'here')
  expect(peersOf(scene.submit(jobOf({ stages: [3], fillsCache: true })))).toEqual(['b', 'c', 'here'])
})

test('tasks with a preferred location run there', () => {
  const scene = new Scene(1, PEERS, 'here')
  const preferred = { 0: { 0: ['b'], 1: ['c'] } }
  expect(begun(scene.submit(jobOf({ stages: [2], preferred })))).toEqual(['b: 0.0', 'c: 0.1'])
})
