import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { SCHEDULER } from '../../../../src/rdd/config.ts'
import type { SchedulerEffect } from '../../../../src/rdd/scheduler/scheduler-types.ts'
import { jobOf, resultOf, Scene, starts, type Start } from './scheduler-support.ts'

const PEERS = { a: 2, b: 1, c: 3 }

/** What a test sees of the jobs: attempts that run, and how many tasks have never begun. */
class Watch {
  readonly running: Start[] = []
  readonly #left = new Map<string, number>()
  readonly #scene: Scene

  constructor(scene: Scene) {
    this.#scene = scene
  }

  submit(jobId: string, tasks: number): void {
    this.#left.set(jobId, tasks)
    const session = jobId.slice(0, jobId.indexOf('/'))
    this.#look(this.#scene.submit(jobOf({ jobId, session, stages: [tasks] })))
  }

  end(index: number): void {
    const [start] = this.running.splice(index, 1)
    this.#look(this.#scene.ended(start!.peer, start!.id, resultOf(), start!.jobId))
  }

  #runningOf(jobId: string): number {
    return this.running.filter(start => start.jobId === jobId).length
  }

  /** A job must not get a worker while it runs more tasks than another job that is waiting. */
  #look(effects: readonly SchedulerEffect[]): void {
    const begun = starts(effects)
    this.running.push(...begun)
    for (const { jobId } of begun) this.#left.set(jobId, this.#left.get(jobId)! - 1)
    for (const [waiting, left] of this.#left) {
      if (left === 0) continue
      for (const jobId of new Set(begun.map(start => start.jobId)))
        if (this.#runningOf(jobId) > this.#runningOf(waiting) + 1)
          throw new Error(`${jobId} gets more workers than ${waiting}, which waits`)
    }
  }
}

describe('concurrent jobs', () => {
  test('within a session, the job with the fewest running tasks is scheduled next, for any arrival order', async () => {
    const act = fc.oneof(
      { weight: 1, arbitrary: fc.record({ tasks: fc.integer({ min: 1, max: 40 }) }) },
      { weight: 12, arbitrary: fc.record({ end: fc.nat() }) },
    )
    await fc.assert(
      fc.property(fc.array(act, { minLength: 20, maxLength: 100 }), acts => {
        const scene = new Scene(1, PEERS)
        const watch = new Watch(scene)
        let jobs = 0
        for (const each of acts) {
          if ('tasks' in each) watch.submit(`s/${++jobs}`, each.tasks)
          else if (watch.running.length > 0) watch.end(each.end % watch.running.length)
        }
        while (watch.running.length > 0) watch.end(0)
        expect(scene.effects.filter(({ type }) => type === 'job-done')).toHaveLength(jobs)
      }),
      { numRuns: 40 },
    )
  })

  test.each([1, 4])(
    'a small job is dispatched at once, although the queues of executors with %i workers are full',
    workers => {
      const scene = new Scene(1, { a: workers, b: workers, c: workers })
      scene.submit(jobOf({ jobId: 'large/1', session: 'large', stages: [1_000] }))
      const small = jobOf({ stages: [5, 5] })
      scene.finishAll(scene.submit(small), small)
      expect(scene.effects).toContainEqual(expect.objectContaining({ type: 'job-done', jobId: 's/1' }))
      expect(starts(scene.effects)).toHaveLength(3 * workers * SCHEDULER.unknownDepthMax + 10)
    },
  )

  test('a session with many jobs gets the same share as one with a single job, and queues stay bounded', () => {
    const scene = new Scene(1, { a: 1 })
    const running = ['s/1', 's/2', 's/3', 't/1'].flatMap(jobId =>
      starts(scene.submit(jobOf({ jobId, session: jobId[0]!, stages: [200] }))),
    )
    let single = 0
    for (let ended = 0; ended < 128; ended++) {
      const { peer, id, jobId } = running.shift()!
      if (jobId === 't/1') single += 1
      running.push(...starts(scene.ended(peer, id, resultOf(), jobId)))
      expect(running.length).toBeLessThanOrEqual(2 * SCHEDULER.unknownDepthMax)
    }
    expect(single).toBe(64)
  })
})
