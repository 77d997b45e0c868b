import { describe, expect, it } from 'vitest'
import { runSeed } from './run-seed.ts'
import { runs } from '../support/seeds.ts'

const SEEDS = runs(15, 2_000)
const SEEDS_PER_TEST = runs(15, 25)
/** Every nth seed runs twice. Nondeterminism rarely shows in only one seed. */
const REPEAT_EVERY = 5

const firstRuns = new Map<number, ReturnType<typeof runSeed>>()

/** The first seeds serve two tests, and run only once. */
function resultOf(seed: number): ReturnType<typeof runSeed> {
  const result = firstRuns.get(seed) ?? runSeed(seed)
  if (seed <= SEEDS_PER_TEST) firstRuns.set(seed, result)
  return result
}

/**
 * Every run must satisfy all invariants, and a repeated seed must produce the same trace.
 * More seeds: `npm run test:sim -- --seeds 100000 --from 1`.
 */
describe('simulated meshes of 1 to 7 peers', () => {
  for (let from = 1; from <= SEEDS; from += SEEDS_PER_TEST) {
    const to = from + SEEDS_PER_TEST - 1
    it(`seeds ${from} to ${to}: no acknowledged write is lost, and the mesh recovers after faults`, () => {
      for (let seed = from; seed <= to; seed++) {
        const first = resultOf(seed)
        const repeat = `npm run test:sim -- --from ${seed} --seeds 1 --trace 200`
        expect(first.failure, `seed ${seed} (${first.profile}); to see it: ${repeat}`).toBeUndefined()
        if (seed % REPEAT_EVERY !== 0) continue
        expect(runSeed(seed).traceHash, `seed ${seed} runs differently the second time`).toBe(first.traceHash)
      }
    })
  }

  it('different seeds give different runs, which commit writes under several fault profiles', () => {
    const results = Array.from({ length: 15 }, (_, index) => resultOf(index + 1))
    expect(new Set(results.map(result => result.traceHash)).size).toBe(results.length)
    const acked = results.reduce((sum, result) => sum + result.acked, 0)
    expect(acked / results.length).toBeGreaterThan(30)
    expect(new Set(results.map(result => result.profile)).size).toBeGreaterThan(3)
  })
})
