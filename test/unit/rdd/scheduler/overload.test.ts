import { expect, test } from 'vitest'
import { SCHEDULER } from '../../../../src/rdd/config.ts'
import { failureOf, jobOf, mapOutputOf, resultOf, Scene, starts, typesOf } from './scheduler-support.ts'

function overloaded(): Scene {
  const scene = new Scene(1, { a: 2, b: 2 })
  scene.step({ type: 'slowdown-observed', slowdown: 4 })
  return scene
}

test('an overloaded leader extends leases by its slowdown factor', () => {
  const scene = overloaded()
  scene.submit(jobOf({ stages: [1] }))
  expect(failureOf(scene.tickAt(4 * SCHEDULER.leaseMs - 1))).toBeUndefined()
  expect(failureOf(scene.tickAt(4 * SCHEDULER.leaseMs))?.code).toBe('JOB_CANCELLED')
})

test('an overloaded leader delays speculative attempts', () => {
  const scene = overloaded()
  for (const { peer, id } of starts(scene.submit(jobOf({ stages: [4] }))).slice(1))
    scene.ended(peer, id, resultOf())
  expect(starts(scene.tickAt(4 * SCHEDULER.speculationMinMs))).toEqual([])
  expect(starts(scene.tickAt(5 * SCHEDULER.speculationMinMs))).toHaveLength(1)
})

test('timeouts under overload use less of the retry budget, but retries stay bounded', () => {
  const scene = overloaded()
  const timeout = { type: 'failed', error: { code: 'TIMEOUT', message: '', details: {} } } as const
  let tries = 0
  for (let [next] = starts(scene.submit(jobOf({ stages: [1] }))); next !== undefined; tries++)
    [next] = starts(scene.ended(next.peer, next.id, timeout))
  expect(tries).toBe(4 * SCHEDULER.fetchFailuresMax + 1)
})

test('tasks that read small map outputs from many peers are sent in batches, and not stolen at once', () => {
  const scene = new Scene(1, Object.fromEntries(Array.from({ length: 8 }, (_, index) => [`p${index}`, 1])))
  const job = jobOf({ stages: [8, 24] })
  const effects = starts(scene.submit(job)).flatMap(({ peer, id }) =>
    scene.ended(peer, id, mapOutputOf(job, id)),
  )
  const batches = effects.filter(effect => effect.type === 'run-tasks')
  expect(batches.map(({ tasks, prefetches }) => [tasks.length, prefetches])).toEqual(
    Array.from({ length: 8 }, () => [3, true]),
  )
  for (const { peer, id } of starts(batches.slice(0, 1))) scene.ended(peer, id, resultOf())
  expect(typesOf(scene.wokenAt(SCHEDULER.idleMs))).not.toContain('recall-tasks')
  expect(typesOf(scene.wokenAt(8 * SCHEDULER.refetchHolderMs))).toContain('recall-tasks')
})

test('the end of an overload does not expire a lease', () => {
  const scene = overloaded()
  scene.submit(jobOf({ stages: [1] }))
  scene.tickAt(2 * SCHEDULER.leaseMs)
  scene.step({ type: 'slowdown-observed', slowdown: 1 })
  expect(failureOf(scene.tickAt(2.4 * SCHEDULER.leaseMs))).toBeUndefined()
  expect(failureOf(scene.tickAt(2.5 * SCHEDULER.leaseMs))?.code).toBe('JOB_CANCELLED')
})
