import { expect, test } from 'vitest'
import { DUCKDB_PACKAGE } from '../../../../src/rdd/plan/fragment.ts'
import type { EndedOutcome } from '../../../../src/rdd/scheduler/scheduler-types.ts'
import {
  failureOf,
  jobOf,
  mapOutputOf,
  resultOf,
  Scene,
  starts,
  typesOf,
  userError,
} from './scheduler-support.ts'

const PEERS = { a: 1, b: 1, c: 1, d: 1, e: 1, f: 1 }
const REFUSED: EndedOutcome = {
  type: 'failed',
  error: { code: 'PACKAGE_MISSING', message: 'another DuckDB', details: { package: DUCKDB_PACKAGE } },
}

/** Runs a job of one task to its end. */
function run(outcomeAt: (peer: string) => EndedOutcome): Scene {
  const scene = new Scene(1, PEERS)
  const attempts = starts(scene.submit(jobOf({ stages: [1] })))
  for (const { peer, id } of attempts) attempts.push(...starts(scene.ended(peer, id, outcomeAt(peer))))
  return scene
}

test('refusals use up no retry of the only peer that can run a task', () => {
  const outcomes = [userError('once'), resultOf()]
  expect(typesOf(run(peer => (peer === 'f' ? outcomes.shift()! : REFUSED)).effects)).toContain('job-done')
})

test("the job fails with the task's own error, and with the refusal only if all peers refuse", () => {
  expect(failureOf(run(peer => (peer === 'f' ? userError('bad') : REFUSED)).effects)?.message).toBe('bad')
  expect(failureOf(run(() => REFUSED).effects)?.code).toBe('PACKAGE_MISSING')
})

test('a repeatable shuffle may be recomputed with another checksum after results have begun', () => {
  const job = jobOf({ stages: [2, 2] })
  job.shuffles[1]!.isRepeatable = true
  const scene = new Scene(1, { a: 1, b: 1 })
  for (const { peer, id } of starts(scene.submit(job))) scene.ended(peer, id, mapOutputOf(job, id))
  const reading = starts(scene.effects).findLast(({ peer }) => peer === 'b')!
  scene.ended('b', reading.id, resultOf())
  const [remade] = starts(scene.step({ type: 'executor-gone', peer: 'a' }))
  scene.finishAll(scene.ended('b', remade!.id, { ...mapOutputOf(job, remade!.id), checksum: 99 }), job)
  expect(typesOf(scene.effects)).toContain('job-done')
})
