import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { SCHEDULER } from '../../../../src/rdd/config.ts'
import { ModelMesh } from './scheduler-mesh.ts'
import { jobOf } from './scheduler-support.ts'

/** `idleMs`, the messages of a recall, and the same once more where the first one came back empty: in 8,000 runs 76 ms at most. */
const MOMENT_MS = 100

const BEGINS_MS = 2_000
/** Longer than all tasks take one after the other. */
const ENDS_MS = 10_000_000

const durationMs = fc.constantFrom(0.1, 1, 8, 30, 200, 7_000)
const durationsMs = fc.oneof(
  fc
    .record({ tasks: fc.integer({ min: 1, max: 200 }), durationMs })
    .map(({ tasks, durationMs: each }) => new Array<number>(tasks).fill(each)),
  fc.array(durationMs, { minLength: 1, maxLength: 200, size: 'max' }),
)
const atMs = fc.integer({ min: 0, max: BEGINS_MS })

/** The first peer joins at time 0, and is the leader. */
const peers = fc.array(
  fc.record({ workers: fc.constantFrom(1, 1, 2, 8, 32, 128), atMs: fc.oneof(fc.constant(0), atMs) }),
  { minLength: 1, maxLength: 10, size: 'max' },
)
const jobs = fc.array(fc.record({ atMs, session: fc.constantFrom('s', 't'), durationsMs }), {
  minLength: 1,
  maxLength: 4,
  size: 'max',
})

describe('a worker is idle only briefly while tasks are queued elsewhere', () => {
  for (const self of ['p0', undefined])
    test(`for any task durations, on 1 to 10 peers with 1 to 128 workers, ${self === undefined ? 'with jobs distributed from the start' : 'with jobs starting on the leader'}`, async () => {
      await fc.assert(
        fc.property(peers, jobs, fc.nat(), (machines, all, seed) => {
          const mesh = new ModelMesh({ self, seed })
          for (const [index, { workers, atMs: joinsMs }] of machines.entries())
            mesh.time.after(index === 0 ? 0 : joinsMs, () => mesh.join(`p${index}`, workers))
          for (const [index, job] of all.entries()) {
            const { session, durationsMs: each } = job
            // Disables speculation, which is tested elsewhere.
            const shape = { stages: [each.length], runsOnce: [0] }
            const spec = jobOf({ jobId: `${session}/${index + 1}`, session, ...shape })
            mesh.time.after(job.atMs, () => mesh.submit(spec, each))
          }
          mesh.time.runUntil(BEGINS_MS)
          mesh.run(ENDS_MS)
          expect(mesh.done.size).toBe(all.reduce((sum, job) => sum + job.durationsMs.length, 0))
          expect(mesh.idleMaxMs).toBeLessThanOrEqual(MOMENT_MS)
        }),
        { numRuns: 80, seed: 11 },
      )
    })

  test('or for up to twice localityWaitMs if another peer caches their input', () => {
    const mesh = new ModelMesh({ self: 'p0' })
    for (const peer of ['p0', 'p1', 'p2']) mesh.join(peer, 1)
    const cachedAt = {
      0: Object.fromEntries(Array.from({ length: 12 }, (_, partition) => [partition, ['p1']])),
    }
    mesh.submit(jobOf({ stages: [12], cachedAt, runsOnce: [0] }), new Array<number>(12).fill(7_000))
    mesh.run(ENDS_MS)
    expect(mesh.done.size).toBe(12)
    expect(mesh.idleMaxMs).toBeLessThanOrEqual(2 * SCHEDULER.localityWaitMs + MOMENT_MS)
  })
})
