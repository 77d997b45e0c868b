import { describe, expect, it } from 'vitest'
import { runs } from '../../support/seeds.ts'
import { JOB_MUTANTS } from './job-mutants.ts'
import { runJobSeed } from './run-job-seed.ts'

const SEEDS = runs(100, 500)
const SEEDS_PER_TEST = 100
/** The interval of seeds that run twice. Nondeterminism rarely shows in only one seed. */
const REPEAT_EVERY = 5
/** The number of seeds within which each mutant must fail. */
const MUTANT_SEEDS = 6_000

/** Caches the first run of each seed, which several tests share. */
const results = new Map<number, ReturnType<typeof runJobSeed>>()

function resultOf(seed: number): ReturnType<typeof runJobSeed> {
  const known = results.get(seed) ?? runJobSeed(seed)
  results.set(seed, known)
  return known
}

/** More seeds: `npm run test:sim -- --jobs --seeds 100000`. */
describe('simulated jobs on 1 to 5 peers', () => {
  for (let from = 1; from <= SEEDS; from += SEEDS_PER_TEST) {
    const to = from + SEEDS_PER_TEST - 1
    it(`seeds ${from} to ${to}: jobs end as expected, results are correct and accepted once, and no state leaks`, () => {
      for (let seed = from; seed <= to; seed++) {
        const first = resultOf(seed)
        const repeat = `npm run test:sim -- --jobs --from ${seed} --seeds 1 --trace 2000`
        expect(first.failure, `seed ${seed}; to see it: ${repeat}`).toBeUndefined()
        if (seed % REPEAT_EVERY !== 0) continue
        expect(runJobSeed(seed).traceHash, `seed ${seed} runs differently the second time`).toBe(
          first.traceHash,
        )
      }
    })
  }

  it('different seeds give different runs, in which most jobs succeed and some fail as planned', () => {
    const all = Array.from({ length: SEEDS }, (_, index) => resultOf(index + 1))
    expect(new Set(all.map(({ traceHash }) => traceHash)).size).toBe(all.length)
    const sum = (of: (result: (typeof all)[number]) => number): number =>
      all.reduce((total, result) => total + of(result), 0)
    expect(sum(({ jobs }) => jobs)).toBeGreaterThan(3 * SEEDS)
    expect(sum(({ done }) => done) / sum(({ jobs }) => jobs)).toBeGreaterThan(0.6)
    expect(sum(({ failed }) => failed)).toBeGreaterThan(SEEDS / 5)
    expect(sum(({ speculated }) => speculated)).toBeGreaterThan(SEEDS / 8)
  })

  for (const [name, { mutant, symptom, from = 1 }] of Object.entries(JOB_MUTANTS)) {
    it(`catch a mutant that ${name}, within ${MUTANT_SEEDS} seeds`, () => {
      for (let seed = from; seed < from + MUTANT_SEEDS; seed++) {
        const { failure } = runJobSeed(seed, { mutant: mutant() })
        // A seed that also fails without the mutation proves nothing.
        if (failure === undefined || runJobSeed(seed).failure !== undefined) continue
        expect(failure.message).toMatch(symptom)
        return
      }
      expect.unreachable('no seed failed')
    })
  }
})
