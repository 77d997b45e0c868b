import { describe, expect, it } from 'vitest'
import { CheckFailure } from '../check.ts'
import { PLANTED_BUGS } from './mesh-mutants.ts'
import { runMeshSeed } from './run-mesh-seed.ts'
import { meshProfile } from './storage-nemesis.ts'

const SEEDS_MAX = 150

describe('the storage simulation catches a mutant peer that', () => {
  for (const [name, { mutant, profile, harm, from = 1 }] of Object.entries(PLANTED_BUGS)) {
    it(name, () => {
      for (let seed = from; seed < from + SEEDS_MAX; seed++) {
        const { failure } = runMeshSeed(seed, { mutant, profile: meshProfile(profile) })
        if (failure === undefined) continue
        expect(failure).toBeInstanceOf(CheckFailure)
        expect(failure.message).toMatch(harm)
        return
      }
      expect.unreachable(`none of ${SEEDS_MAX} seeds failed`)
    })
  }

  it('violates a storage rule: at least 15 such mutants are defined', () => {
    expect(Object.keys(PLANTED_BUGS).length).toBeGreaterThanOrEqual(15)
  })
})
