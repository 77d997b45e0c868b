import { expect, test } from 'vitest'
import { createLocal } from '../../../../src/sql/index.ts'
import { initialState, iterated, joined, loopActions } from '../../../support/rdd/loops.ts'

test.each(Object.entries(loopActions('/out')))(
  '%s runs after a cached loop, and refuses an uncached one',
  async (_, [action, result]) => {
    const local = createLocal()
    await expect(action(iterated(initialState(local), joined))).rejects.toThrow('Call cache() on the state')
    expect(await action(iterated(initialState(local), x => joined(x).cache()))).toEqual(result)
  },
)
