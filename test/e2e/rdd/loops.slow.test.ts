import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import {
  expectedPairs,
  initialState,
  iterated,
  iteratedWithActions,
  joined,
  loopActions,
  NARROW_STEPS,
  SHUFFLED_STEPS,
  sortedPairs,
} from '../../support/rdd/loops.ts'

describe.each([4, 1])('forty iterations on peers with %i workers', workers => {
  const cluster = useCluster(3, { workers })
  const term = async (): Promise<number> => (await (await cluster().leader()).status()).term

  describe('cause no election', () => {
    let termBefore: number

    beforeEach(async () => {
      termBefore = await term()
    })

    afterEach(async () => {
      expect(await term()).toBe(termBefore)
    })

    test('with cached states, or with shuffles between them', async () => {
      await using mesh = await cluster().connect()
      for (const step of Object.values(NARROW_STEPS)) {
        await expect(iterated(initialState(mesh), step).count()).rejects.toThrow('Call cache()')
        expect(await sortedPairs(iterated(initialState(mesh), x => step(x).cache()))).toEqual(expectedPairs())
      }
      expect(await sortedPairs(iterated(initialState(mesh), SHUFFLED_STEPS.union))).toEqual(expectedPairs())
    })

    test('in any action, or in a detached job', async () => {
      await using mesh = await cluster().connect()
      const state = await iteratedWithActions(initialState(mesh), joined)
      for (const [name, [action, result]] of Object.entries(loopActions('/loop')))
        expect(await action(state), name).toEqual(result)
      expect(
        await (
          await state
            .values()
            .detached()
            .reduce((a, b) => a + b)
        ).result(),
      ).toBe(255)
      await expect(iterated(initialState(mesh), joined).detached().count()).rejects.toThrow('Call cache()')
    })
  })

  test('are recomputed when the peers lose the last state', async () => {
    await using mesh = await cluster().connect()
    const state = await iteratedWithActions(initialState(mesh), joined)
    for (const peer of cluster().running()) {
      await peer.kill()
      await cluster().heal()
    }
    expect(await sortedPairs(state)).toEqual(expectedPairs())
    // The states that the job has cached again are released.
    await expect.poll(async () => (await mesh.cachedDatasets()).length).toBe(1)
  })
})
