import { expect, test } from 'vitest'
import { SCHEDULER } from '../../../../src/rdd/config.ts'
import type { JobSpec } from '../../../../src/rdd/scheduler/scheduler-types.ts'
import { begun, jobOf, resultOf, Scene, starts } from './scheduler-support.ts'

const LATE_MS = 4 * SCHEDULER.localityWaitMs

/** A step with one task for each of these peers. */
function stepOf(jobId: string, queryId: string, peers: string[]): JobSpec {
  const plannedAt = { 0: Object.fromEntries(peers.map((peer, partition) => [partition, [peer]])) }
  return { ...jobOf({ stages: [peers.length] }), jobId, queryId, plannedAt }
}

test('a peer that has finished its task of one step starts on the next, and leaves the others their tasks', () => {
  const scene = new Scene(1, { a: 1, b: 1 })
  const [atA, atB] = starts(scene.submit(stepOf('s/1', 'q1', ['a', 'b'])))
  expect(begun(scene.submit(stepOf('s/2', 'q1', ['a', 'b'])))).toEqual([])
  scene.nowMs = LATE_MS
  const next = scene.ended('a', atA!.id, resultOf())
  expect(begun(next)).toEqual(['a: 0.0'])
  scene.nowMs = 2 * LATE_MS
  expect(begun(scene.ended('a', starts(next)[0]!.id, resultOf(), 's/2'))).toEqual([])
  expect(begun(scene.ended('b', atB!.id, resultOf()))).toEqual(['b: 0.1'])
})

test('a task waits only briefly for a peer that runs another query', () => {
  const scene = new Scene(1, { a: 1, b: 1 })
  scene.submit(stepOf('s/1', 'q1', ['b']))
  expect(begun(scene.submit(stepOf('s/2', 'q2', ['b'])))).toEqual([])
  expect(begun(scene.tickAt(LATE_MS))).toEqual(['a: 0.0'])
})

test('a task moves once its planned peer is lost', () => {
  const scene = new Scene(1, { a: 2, b: 1 })
  scene.submit(stepOf('s/1', 'q1', ['b']))
  scene.submit(stepOf('s/2', 'q1', ['b']))
  expect(begun(scene.tickAt(LATE_MS))).toEqual([])
  expect(begun(scene.step({ type: 'executor-gone', peer: 'b' }))).toEqual(['a: 0.0', 'a: 0.0'])
})
