import { describe, expect, test } from 'vitest'
import { SCHEDULER } from '../../../../src/rdd/config.ts'
import type { SchedulerEffect } from '../../../../src/rdd/scheduler/scheduler-types.ts'
import {
  begun,
  failureOf,
  fetchFailure,
  jobOf,
  mapOutputOf,
  resultOf,
  Scene,
  starts,
  typesOf,
  workerDied,
} from './scheduler-support.ts'

/** It has more workers than the permanent peers, so it is the first choice. */
function joinTemporary(scene: Scene, peer: string, workers = 4): SchedulerEffect[] {
  return scene.step({ type: 'executor-joined', peer, workers, isTemporary: true })
}

function lose(scene: Scene, peer: string): SchedulerEffect[] {
  return scene.step({ type: 'executor-gone', peer })
}

function everyTaskAt(peer: string, tasks: number): Record<number, Record<number, string[]>> {
  return { 0: Object.fromEntries(Array.from({ length: tasks }, (_, partition) => [partition, [peer]])) }
}

describe('a temporary peer', () => {
  test('gets the scans for which the holders have no worker', () => {
    const scene = new Scene(1, { p: 1 })
    joinTemporary(scene, 't', 2)
    const job = jobOf({ stages: [3], preferred: everyTaskAt('p', 3) })
    expect(begun(scene.submit(job))).toEqual(['p: 0.0', 't: 0.1', 't: 0.2'])
  })

  test.each([
    { kind: 'plannedAt', isTemporary: true, nowMs: SCHEDULER.localityWaitMs, tasks: 1 },
    { kind: 'plannedAt', isTemporary: true, nowMs: SCHEDULER.localityWaitMs - 1, tasks: 0 },
    { kind: 'plannedAt', isTemporary: false, nowMs: SCHEDULER.localityWaitMs, tasks: 0 },
    { kind: 'cachedAt', isTemporary: true, nowMs: SCHEDULER.localityWaitMs, tasks: 0 },
  ])('that joins takes $tasks tasks $kind a busy peer after $nowMs ms (temporary: $isTemporary)', each => {
    const scene = new Scene(1, { p: 1 })
    const [first] = starts(scene.submit({ ...jobOf({ stages: [4] }), [each.kind]: everyTaskAt('p', 4) }))
    scene.nowMs = each.nowMs
    scene.ended('p', first!.id, resultOf())
    const { isTemporary } = each
    const joined = scene.step({ type: 'executor-joined', peer: 't', workers: 1, isTemporary })
    expect(starts(joined)).toHaveLength(each.tasks)
  })
})

describe('the loss of temporary peers', () => {
  test.each(['before', 'after'])('costs a reader no retry, if it is noticed %s the fetch failure', order => {
    const scene = new Scene(1, { p: 1 })
    const job = jobOf({ stages: [1, 1], preferred: { 1: { 0: ['p'] } } })
    joinTemporary(scene, 't0')
    let [map] = starts(scene.submit(job))
    for (let round = 0; round < 3 * SCHEDULER.fetchFailuresMax; round++) {
      const holder = `t${round}`
      expect(map?.peer).toBe(holder)
      const [reader] = starts(scene.ended(holder, map!.id, mapOutputOf(job, map!.id)))
      const next = `t${round + 1}`
      // The larger peer gets the map task when it runs again.
      joinTemporary(scene, next, 5 + round)
      const effects = order === 'before' ? lose(scene, holder) : []
      effects.push(...scene.ended('p', reader!.id, fetchFailure(1, 0, holder)), ...lose(scene, holder))
      map = starts(effects)[0]
    }
    expect(failureOf(scene.effects)).toBeUndefined()
  })

  test('does not make a task poison whose workers ended first', () => {
    const scene = new Scene(1, { p: 1 })
    for (const peer of ['t1', 't2']) joinTemporary(scene, peer)
    const [first] = starts(scene.submit(jobOf({ stages: [1] })))
    const [second] = starts(scene.ended('t1', first!.id, workerDied()))
    lose(scene, 't1')
    expect(second!.peer).toBe('t2')
    expect(failureOf(scene.ended('t2', second!.id, workerDied()))).toBeUndefined()
  })

  /** A task that has been lost with as many temporary peers as it may, while more of them are idle. */
  function unlucky(): Scene {
    const scene = new Scene(1, { p1: 1, p2: 1, p3: 1 })
    for (let at = 0; at < 8; at++) joinTemporary(scene, `t${at}`)
    scene.submit(jobOf({ stages: [1] }))
    for (let at = 0; at < SCHEDULER.temporaryLossesMax; at++) lose(scene, `t${at}`)
    return scene
  }

  test('moves a task that outlasts them to a permanent peer, which may be lost too', () => {
    const scene = unlucky()
    expect(starts(scene.effects).map(({ peer }) => peer)).toEqual(['t0', 't1', 't2', 'p1'])
    const [last] = starts(lose(scene, 'p1'))
    expect(typesOf(scene.ended('p2', last!.id, resultOf()))).toContain('job-done')
  })

  test('ends the job of a task that goes on to kill permanent peers', () => {
    const scene = unlucky()
    lose(scene, 'p1')
    const effects = lose(scene, 'p2')
    expect(failureOf(effects)).toMatchObject({ code: 'TASK_POISON', details: { peers: ['p1', 'p2'] } })
    expect(begun(effects)).toEqual([])
  })
})
