import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { drawn } from '../fuzz/fuzz-input.ts'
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

test('a false property of a drawn value fails its round', async () => {
  const failure = await playRound(
    { name: 'false', play: async random => assert.equal(await drawn(random, fc.constant(7)), 8) },
    1,
  )
  expect(failure).toMatchObject({ actual: 7, expected: 8 })
})
