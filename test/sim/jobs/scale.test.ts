import { expect, test } from 'vitest'
import { jobOf } from '../../unit/rdd/scheduler/scheduler-support.ts'
import { ExecutorCrowd } from './executor-crowd.ts'

const TASKS = 10_000

/** Shuffles with five map and five reduce tasks for each executor. The processor time includes the model's. */
function costPerTask(executors: number): { executors: number; requests: number; microseconds: number } {
  let requests = 0
  const before = process.threadCpuUsage()
  for (let tasks = 0; tasks < TASKS; tasks += 10 * executors) {
    const crowd = new ExecutorCrowd(executors)
    crowd.run(jobOf({ stages: [5 * executors, 5 * executors] }))
    for (const count of crowd.requests.values()) requests += count
  }
  const { user, system } = process.threadCpuUsage(before)
  return { executors, requests: requests / TASKS, microseconds: Math.round((user + system) / TASKS) }
}

test('a task costs the leader about two requests, and under 7 times the CPU with 100 times the executors', () => {
  // Warm up the JIT, so that compiled code is measured.
  for (const executors of [10, 100]) costPerTask(executors)
  const costs = [10, 100, 1_000].map(costPerTask)
  for (const { requests } of costs) expect(requests).toBeLessThan(2.5)
  expect(costs[2]!.microseconds).toBeLessThan(7 * costs[0]!.microseconds)
}, 120_000)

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
