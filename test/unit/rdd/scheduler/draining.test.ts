import { describe, expect, test } from 'vitest'
import type { SchedulerEffect } from '../../../../src/rdd/scheduler/scheduler-types.ts'
import {
  begun,
  jobOf,
  mapOutputOf,
  resultOf,
  Scene,
  starts,
  typesOf,
  userError,
} from './scheduler-support.ts'

function drain(scene: Scene, ...peers: string[]): SchedulerEffect[] {
  return scene.step({ type: 'executors-draining', peers })
}

function peersOf(effects: readonly SchedulerEffect[]): string[] {
  return [...new Set(starts(effects).map(({ peer }) => peer))].sort()
}

describe('a draining executor', () => {
  const onA = { 0: { 0: ['a'], 1: ['a'], 2: ['a'] } }

  test.each([
    ['that may run anywhere', {}],
    ['whose blocks it holds', { preferred: onA }],
    ['whose input it caches', { cachedAt: onA }],
    ['that the SQL planner gave it', { plannedAt: onA }],
  ])('gets no tasks %s, even as the leader', (_, locality) => {
    const scene = new Scene(1, { a: 4, b: 1 }, 'a')
    drain(scene, 'a')
    const job = { ...jobOf({ stages: [3, 3] }), ...locality }
    scene.finishAll(scene.submit(job), job)
    expect(typesOf(scene.effects)).toContain('job-done')
    expect(peersOf(scene.effects)).toEqual(['b'])
  })

  test('returns its queued tasks at once, although all other workers are busy', () => {
    const scene = new Scene(1, { a: 1, b: 1 })
    const job = jobOf({ stages: [40] })
    const all = starts(scene.submit(job))
    const [running, ...queued] = all.filter(({ peer }) => peer === 'a').map(({ id }) => id)
    expect(queued.length).toBeGreaterThan(0)
    const recall = { type: 'recall-tasks', peer: 'a', jobId: job.jobId, ids: [running, ...queued] }
    expect(drain(scene, 'a')).toEqual([recall])
    const before = scene.effects.length
    for (const id of queued) scene.ended('a', id, { type: 'returned' })
    scene.ended('a', running!, resultOf())
    const ofB = scene.effects.filter(effect => effect.type === 'run-tasks' && effect.peer === 'b')
    scene.finishAll(ofB, job)
    expect(peersOf(scene.effects.slice(before))).toEqual(['b'])
    expect(scene.effects.find(({ type }) => type === 'job-done')).toMatchObject({ progress: { retried: 0 } })
  })

  test('causes neither work stealing nor speculation by being idle', () => {
    const scene = new Scene(1, { a: 1, b: 1 })
    drain(scene, 'a')
    let left = starts(scene.submit(jobOf({ stages: [20] })))
    scene.wokenAt(100)
    expect(typesOf(scene.wokenAt(200))).toEqual([])
    for (let done = 0; done < 19; done++)
      left = [...left.slice(1), ...starts(scene.ended('b', left[0]!.id, resultOf()))]
    expect(begun(scene.tickAt(10_000))).toEqual([])
    expect(peersOf(drain(scene).concat(scene.tickAt(10_500)))).toEqual(['a'])
  })

  test('still serves its map outputs', () => {
    const scene = new Scene(1, { a: 1, b: 1 })
    const job = jobOf({ stages: [2, 1] })
    const maps = starts(scene.submit(job))
    drain(scene, 'a')
    const effects = maps.flatMap(({ peer, id }) => scene.ended(peer, id, mapOutputOf(job, id)))
    expect(effects).toMatchObject([{ type: 'run-tasks', peer: 'b', shuffles: [{ peers: ['a', 'b'] }] }])
  })

  test('gets tasks again when its drain is cancelled', () => {
    const scene = new Scene(1, { a: 1, b: 1 })
    drain(scene, 'a')
    expect(begun(scene.submit(jobOf({ stages: [2] })))).toEqual(['b: 0.0'])
    expect(begun(drain(scene))).toEqual(['a: 0.1'])
  })

  test('gets and keeps tasks while no other executor has workers', () => {
    const scene = new Scene(1, { a: 1, b: 0 })
    drain(scene, 'a')
    expect(begun(scene.submit(jobOf({ stages: [1] })))).toEqual(['a: 0.0'])
    expect(typesOf(scene.tickAt(500))).toEqual([])
  })

  test('gets the tasks whose resources only it has, while the others are busy', () => {
    const scene = new Scene(1, { b: 1 })
    scene.step({ type: 'executor-joined', peer: 'a', workers: 1, resources: { gpu: 1 } })
    drain(scene, 'a')
    expect(begun(scene.submit(jobOf({ jobId: 's/2', stages: [2] })))).toEqual(['b: 0.0'])
    const job = jobOf({ stages: [1] })
    const stages = job.stages.map(stage => ({ ...stage, resources: { gpu: 1 } }))
    expect(begun(scene.submit({ ...job, stages }))).toEqual(['a: 0.0'])
  })

  test('gets a task that has failed on all others', () => {
    const scene = new Scene(1, { a: 1, b: 1 })
    drain(scene, 'a')
    const [first] = starts(scene.submit(jobOf({ stages: [1] })))
    expect(begun(scene.ended('b', first!.id, userError('no such file')))).toEqual(['a: 0.0'])
  })
})
