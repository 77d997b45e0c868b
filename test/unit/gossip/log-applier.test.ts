import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { ShoalError, type Clock } from '../../../src/base/index.ts'
import { LogApplier } from '../../../src/gossip/log/log-applier.ts'
import type { RaftEntry } from '../../../src/gossip/raft/raft-types.ts'

const NEVER_MS = 600_000

function entries(...indices: number[]): RaftEntry[] {
  return indices.map(index => ({ kind: 'command', term: 1, index, timeMs: 0, data: Uint8Array.of(index) }))
}

/** An applier at index 1. `ended` has the index that it had reached when each wait ended, or the error's code. */
function setUp(clock: Clock = { nowMs: () => 0 }) {
  const applier = new LogApplier({
    stateMachine: {
      apply: ([byte]) => `result ${byte}`,
      snapshot: () => new Uint8Array(),
      restore: () => [],
    },
    appliedIndex: 1,
    clock,
    signal: new AbortController().signal,
  })
  const over = new AbortController()
  onTestFinished(() => over.abort())
  const ended: Record<number, number | string> = {}
  const wait = (index: number, timeoutMs = NEVER_MS, signal = over.signal): Promise<unknown> =>
    applier.wait(index, timeoutMs, { signal }).then(
      () => (ended[index] = applier.index),
      (error: ShoalError) => (ended[index] = error.code),
    )
  return { applier, wait, ended }
}

test('a wait ends with its own entry: not before it, and without a later one', async () => {
  const { applier, wait, ended } = setUp()
  for (const index of [0, 1, 2, 3, 4]) void wait(index)
  await nextTurn()
  expect(ended).toEqual({ 0: 1, 1: 1 })
  await applier.apply(entries(2, 3), false)
  await nextTurn()
  expect(ended).toEqual({ 0: 1, 1: 1, 2: 3, 3: 3 })
})

test('a snapshot ends the waits for the entries that it covers', async () => {
  const { applier, wait, ended } = setUp()
  for (const index of [8, 9, 10]) void wait(index)
  await applier.restore({ index: 9, term: 1, timeMs: 0, voters: [], data: new Uint8Array() })
  await nextTurn()
  expect(ended).toEqual({ 8: 9, 9: 9 })
})

test('a wait ends in the middle of a batch that takes several time slices', async () => {
  let nowMs = 0
  const { applier, wait, ended } = setUp({ nowMs: () => (nowMs += 1_000) })
  for (const index of [2, 3]) void wait(index)
  await applier.apply(entries(2, 3, 4), false)
  expect(ended).toEqual({ 2: 2, 3: 3 })
})

test('a wait fails when it times out, when it is cancelled, and when the log stops', async () => {
  const { applier, wait, ended } = setUp()
  const stopped = wait(4)
  await wait(2, 1)
  await wait(3, NEVER_MS, AbortSignal.abort(new ShoalError('CANCELLED', { what: 'a read' })))
  applier.failAll(new ShoalError('NO_QUORUM', { term: 1, voters: [] }))
  await stopped
  expect(ended).toEqual({ 2: 'TIMEOUT', 3: 'CANCELLED', 4: 'NO_QUORUM' })
})

test('results are kept only on request, and only until the next batch', async () => {
  const { applier } = setUp()
  await applier.apply(entries(2, 3), true)
  expect([2, 3].map(index => applier.resultOf(index))).toEqual(['result 2', 'result 3'])
  await applier.apply(entries(4), false)
  expect([3, 4].map(index => applier.resultOf(index))).toEqual([undefined, undefined])
})
