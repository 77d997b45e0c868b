import { expect, test } from 'vitest'
import { JOB_LEADER } from '../../../../src/node/config.ts'
import { PeerDependents } from '../../../../src/node/jobs/leader/peer-dependents.ts'
import { STEP_GAP_MS } from '../../../../src/rdd/index.ts'

/** Beyond the wait for a program's next job, even on an overloaded machine. */
const LATER_MS = STEP_GAP_MS - 1

/** A job's id is the name of the peer that ran it, and a shuffle's key that of its holder. */
function job(peer: string, { shuffleOn, query, session = 's' } = {}) {
  return { spec: { jobId: peer, session, shuffles: shuffleOn ? { 0: { key: shuffleOn } } : {} }, query }
}

function dependentsOf(running = [], cachedOn = '') {
  return new PeerDependents({
    running,
    scheduler: {
      hasRunTasks: (jobId, peer) => jobId === peer,
      hasOutputsAt: (shuffles, peer) => shuffles[0]?.key === peer,
      peersOf: jobId => [jobId],
    },
    cache: { sessionsOn: peer => new Set(peer === cachedOn ? ['s'] : []) },
  })
}

function afterTwoSteps(running = []) {
  const dependents = dependentsOf(running)
  for (const peer of ['a', 'b']) dependents.jobDone(job(peer, { query: { id: 'q', hasNext: true } }), 0)
  return dependents
}

const countsOf = (dependents, nowMs) => ['a', 'b', 'c'].map(peer => dependents.count(peer, nowMs))

test('a running job needs the peers that have run its tasks, and those that hold its map outputs', () => {
  expect(countsOf(dependentsOf([job('a', { shuffleOn: 'b' })]), 0)).toEqual([1, 1, 0])
})

test('between its steps, a query needs the executors of all earlier steps', () => {
  expect(countsOf(afterTwoSteps(), LATER_MS)).toEqual([1, 1, 0])
})

test.each([
  ['its last step', dependents => dependents.jobDone(job('c', { query: { id: 'q' } }), 0)],
  ['a failure', dependents => dependents.endQuery('q')],
  ['the end of its session', dependents => dependents.endSession('s')],
])('a query needs no executor after %s', (_, end) => {
  const dependents = afterTwoSteps()
  end(dependents)
  expect(countsOf(dependents, 1)).toEqual([0, 0, 0])
})

test('a query whose program starts no further step expires, but not one with a long step', () => {
  expect(countsOf(afterTwoSteps(), STEP_GAP_MS)).toEqual([0, 0, 0])
  expect(countsOf(afterTwoSteps([job('a', { query: { id: 'q' } })]), STEP_GAP_MS)).toEqual([1, 1, 0])
})

test('for a moment after a job, its program needs the holders of its map outputs and cached partitions', () => {
  const dependents = dependentsOf([], 'c')
  dependents.jobDone(job('a', { shuffleOn: 'b' }), 0)
  expect(countsOf(dependents, JOB_LEADER.nextJobMs - 1)).toEqual([0, 1, 1])
  expect(countsOf(dependents, 10 * STEP_GAP_MS)).toEqual([0, 0, 0])
  dependents.endSession('s')
  expect(countsOf(dependents, 1)).toEqual([0, 0, 0])
})

test('cached partitions are needed while their own program runs any job', () => {
  expect(countsOf(dependentsOf([job('a')], 'c'), 0)).toEqual([1, 0, 1])
  expect(countsOf(dependentsOf([job('a')], 'a'), 0)).toEqual([1, 0, 0])
  expect(countsOf(dependentsOf([job('a', { session: 'other' })], 'c'), 0)).toEqual([1, 0, 0])
})
