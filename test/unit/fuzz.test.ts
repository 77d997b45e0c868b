import { expect, test } from 'vitest'
import { FUZZ_TARGETS, playRound } from '../fuzz/play.ts'
import { runs } from '../support/seeds.ts'

/** The same seeds each time; `npm run test:fuzz` tries new ones for as long as needed. */
const ROUNDS = runs(200, 10_000)

test.each(FUZZ_TARGETS.map(target => [target.name, target] as const))(
  '%s survives fuzzing',
  async (name, target) => {
    for (let seed = 1; seed <= ROUNDS; seed++) {
      const failure = await playRound(target, seed)
      const again = `npm run test:fuzz -- --only ${name} --from ${seed} --seeds 1`
      expect(failure, `to see it: ${again}`).toBeUndefined()
    }
  },
)
