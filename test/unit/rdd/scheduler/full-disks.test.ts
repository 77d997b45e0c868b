import { expect, test } from 'vitest'
import { SCHEDULER } from '../../../../src/rdd/config.ts'
import type { EndedOutcome } from '../../../../src/rdd/scheduler/scheduler-types.ts'
import { begun, failureOf, jobOf, resultOf, Scene, starts, typesOf } from './scheduler-support.ts'

const SIX = { a: 1, b: 1, c: 1, d: 1, e: 1, f: 1 }

function diskFull(peer: string): EndedOutcome {
  return { type: 'failed', error: { code: 'DISK_FULL', message: 'no room', details: { peer, freeBytes: 0 } } }
}

/** Runs a job to its end. @returns the peer of each attempt */
function run(scene: Scene, tasks: number, outcomeAt: (peer: string) => EndedOutcome): string[] {
  const attempts = starts(scene.submit(jobOf({ stages: [tasks] })))
  for (const { peer, id } of attempts) attempts.push(...starts(scene.ended(peer, id, outcomeAt(peer))))
  return attempts.map(({ peer }) => peer)
}

test('a job ends if one peer has room, and each full peer fails only the task that it had', () => {
  const scene = new Scene(1, SIX)
  const peers = run(scene, 20, peer => (peer === 'f' ? resultOf() : diskFull(peer)))
  expect(typesOf(scene.effects)).toContain('job-done')
  expect(peers.filter(peer => peer !== 'f')).toEqual(['a', 'b', 'c', 'd', 'e'])
})

test('a job fails with DISK_FULL when a task has found no room on any peer', () => {
  const scene = new Scene(1, SIX)
  expect(run(scene, 1, diskFull)).toEqual(Object.keys(SIX))
  expect(failureOf(scene.effects)?.code).toBe('DISK_FULL')
})

test('a peer gets tasks again some time after its disk was full', () => {
  const scene = new Scene(1, { a: 1, b: 1 })
  const [first] = starts(scene.submit(jobOf({ stages: [4] })))
  expect(begun(scene.ended('a', first!.id, diskFull('a')))).toEqual([])
  scene.nowMs = SCHEDULER.diskFullMs - 1
  scene.step({ type: 'lease-renewed', session: 's', jobs: ['s/1'], begun: 1 })
  expect(begun(scene.tickAt(SCHEDULER.diskFullMs - 1))).toEqual([])
  expect(begun(scene.tickAt(SCHEDULER.diskFullMs))).toEqual(['a: 0.2'])
})

test('an executor is not avoided for the disk of a peer to which its task writes', () => {
  const scene = new Scene(1, { a: 1, b: 1 })
  const [first] = starts(scene.submit(jobOf({ stages: [4] })))
  expect(begun(scene.ended('a', first!.id, diskFull('b')))).toEqual(['a: 0.2'])
})
