import { expect, test } from 'vitest'
import { jobOf } from '../../unit/rdd/scheduler/scheduler-support.ts'
import { ExecutorCrowd } from './executor-crowd.ts'

test.for([10, 100, 1_000])('a task costs the leader about two requests with %i executors', executors => {
  const crowd = new ExecutorCrowd(executors)
  crowd.run(jobOf({ stages: [5 * executors, 5 * executors] }))
  const requests = crowd.requests.values().reduce((sum, count) => sum + count, 0)
  expect(requests / (10 * executors)).toBeLessThan(2.5)
})

test('a job with three partitions and its session cleanup contact only three of 1,000 executors', () => {
  const crowd = new ExecutorCrowd(1_000)
  crowd.run(jobOf({ stages: [3, 3] }))
  expect(crowd.requests.size).toBe(3)
})

test('session cleanup contacts all executors if they may hold its broadcasts or cached partitions', () => {
  for (const shared of [{ hasBroadcasts: true }, { fillsCache: true }]) {
    const crowd = new ExecutorCrowd(10)
    crowd.run({ ...jobOf({ stages: [1] }), ...shared })
    expect(crowd.requests.size).toBe(10)
  }
})

test('a shuffle on 1,000 executors completes although ten of them are killed', () => {
  const crowd = new ExecutorCrowd(1_000)
  for (let index = 0; index < 10; index++)
    crowd.time.after(70 * index, () => {
      crowd.kill(`p${97 * index}`)
      crowd.scheduler.assertInvariants()
    })
  crowd.run(jobOf({ stages: [2_000, 2_000] }))
  crowd.scheduler.assertEmpty()
}, 120_000)
