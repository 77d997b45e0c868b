import { describe, expect, it } from 'vitest'
import { CheckFailure } from '../check.ts'
import { MEMBER_SCENARIOS } from './member-mutants.ts'

for (const scenario of MEMBER_SCENARIOS) {
  describe(scenario.name, () => {
    it('is handled correctly by the real membership protocol', () => {
      scenario.play()
    })
    for (const [bug, machine] of Object.entries(scenario.catches)) {
      it(`exposes a mutant that ${bug}`, () => {
        expect(() => scenario.play(machine)).toThrow(CheckFailure)
      })
    }
  })
}
