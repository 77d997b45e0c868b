import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import {
  expectedPairs,
  initialState,
  iterated,
  iteratedWithActions,
  ITERATIONS,
  joined,
  loopActions,
  NARROW_STEPS,
  SHUFFLED_STEPS,
  sortedPairs,
  type State,
} from '../../../support/rdd/loops.ts'

const REFUSED = {
  code: 'PLAN_INVALID',
  message: expect.stringMatching(
    /would read its input partitions .* Call cache\(\) on the state in each iteration/,
  ),
}

/** Each stage of `explain()` may list the operators of all earlier iterations. */
async function expectShortPlans(state: State): Promise<void> {
  for (const text of [await state.explain(), await state.toDebugString()])
    expect(text.split('\n').length).toBeLessThan(3 * ITERATIONS ** 2)
}

describe.each(Object.entries(NARROW_STEPS))('forty iterations of %s', (_, step) => {
  test('are explained, but refused without a cache', async () => {
    const state = iterated(initialState(createLocal()), step)
    await expectShortPlans(state)
    await expect(state.count()).rejects.toMatchObject(REFUSED)
    await expect(state.cache().count()).rejects.toMatchObject(REFUSED)
  })

  test('run if each state is cached', async () => {
    const state = iterated(initialState(createLocal()), x => step(x).cache())
    await expectShortPlans(state)
    expect(await sortedPairs(state)).toEqual(expectedPairs())
  })
})

test.each(Object.entries(SHUFFLED_STEPS))(
  'forty iterations of a shuffled %s need no cache',
  async (_, step) => {
    const state = iterated(initialState(createLocal()), step)
    await expectShortPlans(state)
    expect(await sortedPairs(state)).toEqual(expectedPairs())
  },
)

test('a lost state is recomputed through the states that were unpersisted', async () => {
  const warnings: string[] = []
  const local = createLocal({ onWarning: text => warnings.push(text) })
  const state = await iteratedWithActions(initialState(local), joined)
  await expectShortPlans(state)
  local.runner.release()
  expect(await sortedPairs(state)).toEqual(expectedPairs())
  expect(warnings).toEqual([])
  // With no state cached, the whole lineage is needed.
  await expect(state.unpersist().count()).rejects.toMatchObject(REFUSED)
})

test('a shuffle that was written from a cached state is still read after that is unpersisted', async () => {
  const state = await iteratedWithActions(initialState(createLocal()), joined)
  const shuffled = state.partitionBy(3)
  await shuffled.count()
  state.unpersist()
  expect(await sortedPairs(shuffled)).toEqual(expectedPairs())
})

test('a loop below the limit computes its state for each use, and warns once', async () => {
  const warnings: string[] = []
  const local = createLocal({ onWarning: text => warnings.push(text) })
  const computed = local.accumulator(0)
  const initial = local
    .parallelize([[0, 0] as const], 1)
    .partitionBy(1)
    .mapValues(v => (computed.add(1), v))
  expect(await iterated(initial, joined, 6).collect()).toEqual([[0, 6]])
  expect([computed.value, warnings]).toEqual([2 ** 6, []])
  const long = iterated(initial, joined, 13)
  expect([await long.count(), await long.count()]).toEqual([1, 1])
  expect(warnings).toEqual([expect.stringContaining('would read its input partitions 8192 times')])
})

test('an action that stops early is not refused for the partitions that it never opens', async () => {
  const initial = initialState(createLocal())
  for (const state of [iterated(initial, x => x.union(x)), iterated(initial, x => x.union(x).coalesce(1))]) {
    expect(await state.first()).toEqual(await initial.first())
    await expect(state.count()).rejects.toMatchObject(REFUSED)
  }
  const tail = initial.map(pair => pair).union(iterated(initial, joined).cache())
  expect(await tail.first()).toEqual(await initial.first())
})

test('partitions that multiply are refused, unless each iteration repartitions', async () => {
  const initial = initialState(createLocal()).map(pair => pair)
  const doubled = (x: State): State => x.filter(([key]) => key < 0).union(x)
  const state = iterated(initial, doubled)
  expect(await state.getNumPartitions()).toBe(2 ** 41)
  expect(await state.toDebugString()).toContain('drawn above')
  const refused = {
    code: 'BAD_MESSAGE',
    message: expect.stringContaining('call repartition(n) in each iteration'),
  }
  await expect(state.explain()).rejects.toMatchObject(refused)
  for (const [action] of Object.values(loopActions('/out')))
    await expect(action(state)).rejects.toMatchObject(refused)
  const squared = iterated(initial, x => x.cartesian(x).keys())
  await expect(squared.count()).rejects.toMatchObject(refused)
  expect(await sortedPairs(iterated(initial, x => doubled(x).repartition(2)))).toEqual(expectedPairs(0))
})

test('the optimizer prunes the source of forty iterations that filter and join their state', async () => {
  const local = createLocal({
    files: { '/in.jsonl': '{"id":1,"n":1,"unread":"a"}\n{"id":2,"n":2,"unread":"b"}\n' },
  })
  let rows = local.jsonLines<{ id: number; n: number }>('/in.jsonl')
  for (let i = 0; i < ITERATIONS; i++) {
    const keyed = rows.filter(row => row.n > 0).keyBy(row => row.id)
    rows = keyed.join(keyed, 2).map(([id, [a, b]]) => ({ id, n: Math.max(a.n, b.n) + 1 }))
  }
  const values = rows.map(row => row.n)
  expect(await values.explain()).toMatch(/jsonLines.*id, n/)
  expect(await values.sum()).toBe(83)
})
