import { describe, expect, it } from 'vitest'
import { CheckFailure } from '../check.ts'
import { MEMBER_MUTANTS, MUTANTS } from './mutants.ts'
import type { MutantName } from './mutants.ts'
import { runSeed } from '../run-seed.ts'
import { SCENARIOS } from './scenarios.ts'
import type { Scenario } from './scenarios.ts'
import { Stage } from './stage.ts'
import { PROFILES } from '../nemesis.ts'

function played(scenario: Scenario, mutant?: MutantName): Stage {
  const stage = new Stage(
    scenario.founders,
    scenario.learners,
    mutant === undefined ? undefined : MUTANTS[mutant],
  )
  scenario.play(stage)
  return stage
}

describe('scripted scenarios', () => {
  for (const scenario of SCENARIOS) {
    describe(scenario.name, () => {
      it('violates no invariant, and a leader commits an entry afterwards', () => {
        const stage = played(scenario)
        const { survivors } = scenario
        for (const peer of survivors) if (!stage.runs(peer)) stage.start(peer)
        stage.settle(...survivors)
        const leads = (): string | undefined => survivors.find(peer => stage.machine(peer).ready)
        for (let turn = 0; leads() === undefined && turn < 20; turn++) {
          // Every survivor may campaign. One whose log is behind gets no votes.
          const candidate = survivors[turn % survivors.length]!
          // The timeout makes a stale leader step down.
          stage.timeOut(candidate)
          stage.elect(candidate, ...survivors.filter(peer => peer !== candidate))
          stage.settle(...survivors)
        }
        const leader = leads()
        expect(leader, 'somebody leads').toBeDefined()
        const before = stage.checker.acked.size
        stage.propose(leader!)
        stage.settle(...survivors)
        expect(stage.checker.acked.size).toBe(before + 1)
      })

      for (const [mutant, harm] of Object.entries(scenario.catches)) {
        it(`catches a mutant that ${mutant}`, () => {
          let caught: unknown
          try {
            played(scenario, mutant as MutantName)
          } catch (error) {
            caught = error
          }
          expect(caught).toBeInstanceOf(CheckFailure)
          expect((caught as CheckFailure).message).toMatch(harm)
        })
      }
    })
  }

  it('cover every Raft mutant', () => {
    const caught = new Set(SCENARIOS.flatMap(scenario => Object.keys(scenario.catches)))
    expect([...caught].sort()).toEqual(Object.keys(MUTANTS).sort())
  })
})

describe('random seeds', () => {
  // Each value is the first seed to try, which keeps the search short. Random seeds rarely expose the other
  // mutants, so only the scripted scenarios cover them.
  const FOUND_BY_CHANCE: Partial<Record<MutantName, number>> = {
    'votes twice in a term': 1,
    'forgets its vote in a crash': 1,
    'acknowledges before the disk has it': 1,
    'counts its own entries before its disk has them': 4,
    'changes voters before its own first entry is committed': 42,
    'answers reads before its own first entry is committed': 11,
  }
  for (const [name, from] of Object.entries(FOUND_BY_CHANCE)) {
    it(`catch a mutant that ${name}, within 300 seeds`, () => {
      // Two candidates in one term are rare, unless the timeouts that keep them apart are all alike.
      const options = name === 'votes twice in a term' && {
        profile: PROFILES.find(profile => profile.name === 'leaders')!,
        raft: { earlyElectionMs: 0, electionMaxMs: 1_520 },
      }
      for (let seed = from; seed < from + 300; seed++) {
        if (runSeed(seed, { ...options, mutant: MUTANTS[name as MutantName] }).failure !== undefined) return
      }
      expect.unreachable('no seed failed')
    })
  }

  const MEMBER_HARM = { 'believes old news': /went back/, 'never refutes': /not healed/ }
  for (const [name, machine] of Object.entries(MEMBER_MUTANTS)) {
    it(`catch a mutant whose membership protocol ${name}, within 100 seeds`, () => {
      for (let seed = 1; seed <= 100; seed++) {
        const { failure } = runSeed(seed, { memberMutant: machine })
        if (failure === undefined) continue
        expect(failure.message).toMatch(MEMBER_HARM[name as keyof typeof MEMBER_HARM])
        return
      }
      expect.unreachable('no seed failed')
    })
  }
})
