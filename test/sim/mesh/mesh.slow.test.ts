import { describe, expect, it } from 'vitest'
import { checkLinearizable, type Operation } from '../../../src/chaos/index.ts'
import { meshModel } from './mesh-model.ts'
import { runMeshSeed } from './run-mesh-seed.ts'
import { meshProfile } from './storage-nemesis.ts'
import { runs } from '../../support/seeds.ts'

const SEEDS = runs(6, 100)
const SEEDS_PER_TEST = runs(6, 10)
/** Every nth seed runs twice. Nondeterminism rarely shows in only one seed. */
const REPEAT_EVERY = runs(6, 3)

/** Caches the first run of each seed, which several tests share. */
const results = new Map<number, ReturnType<typeof runMeshSeed>>()

function resultOf(seed: number): ReturnType<typeof runMeshSeed> {
  const known = results.get(seed) ?? runMeshSeed(seed)
  results.set(seed, known)
  return known
}

/**
 * Every run must satisfy all invariants, and a repeated seed must produce the same trace.
 * More seeds: `npm run test:sim -- --only mesh --seeds 10000`.
 */
describe('simulated meshes that store files on failing disks', () => {
  for (let from = 1; from <= SEEDS; from += SEEDS_PER_TEST) {
    const to = from + SEEDS_PER_TEST - 1
    it(`seeds ${from} to ${to}: no acknowledged byte is lost or corrupted, and the mesh recovers after faults`, () => {
      for (let seed = from; seed <= to; seed++) {
        const first = resultOf(seed)
        const repeat = `npm run test:sim -- --only mesh --from ${seed} --seeds 1 --trace 200`
        expect(first.failure, `seed ${seed} (${first.profile}); to see it: ${repeat}`).toBeUndefined()
        if (seed % REPEAT_EVERY !== 0) continue
        const second = runMeshSeed(seed)
        expect(second.traceHash, `seed ${seed} runs differently the second time`).toBe(first.traceHash)
      }
    })
  }

  it('different seeds give different runs, which complete operations of many kinds', () => {
    const some = Array.from({ length: runs(6, 12) }, (_, index) => resultOf(index + 1))
    expect(new Set(some.map(result => result.traceHash)).size).toBe(some.length)
    expect(new Set(some.map(result => result.profile)).size).toBeGreaterThan(3)
    const sum = (of: (result: (typeof some)[number]) => number): number =>
      some.reduce((total, result) => total + of(result), 0)
    expect(sum(({ done }) => done)).toBeGreaterThan(runs(150, 300))
    for (const kind of ['append', 'concat', 'truncate', 'replace']) {
      const isDone = ({ op, output }: Operation): boolean => op === kind && output !== null && 'ok' in output
      expect(
        sum(({ history }) => history.filter(isDone).length),
        `${kind}s`,
      ).toBeGreaterThan(runs(2, 5))
    }
    expect(sum(({ blocks }) => blocks)).toBeGreaterThan(runs(25, 50))
    expect(sum(({ deletions }) => deletions)).toBeGreaterThan(runs(50, 100))
  })

  it('the linearizability checker detects a stale read injected into a history', () => {
    const { history, failure } = resultOf(4)
    expect(failure).toBeUndefined()
    const late = history.findLast(
      ({ op, output }) => op === 'read' && output !== null && 'ok' in output && output.ok !== null,
    )
    expect(late).toBeDefined()
    const stale = { ...late!, output: { ok: 'put 0 part 0 of 1;' } }
    const wrong = history.map(operation => (operation === late ? stale : operation))
    expect(checkLinearizable(meshModel, wrong).verdict).toBe('violated')
  })

  it('peers restored from old backups are detected, catch up and vote again', () => {
    let noticed = 0
    for (const name of ['old copies', 'marked copies']) {
      for (let seed = 1; seed <= runs(2, 20); seed++) {
        const result = runMeshSeed(seed, { profile: meshProfile(name) })
        expect(result.failure, `seed ${seed} (${name})`).toBeUndefined()
        noticed += result.noticed
      }
    }
    expect(noticed).toBeGreaterThan(0)
  })

  it('wall-clock jumps of an hour or a day, ten times a second, expire no lease and break no invariant', () => {
    const calm = meshProfile('calm')
    const profile = { ...calm, name: 'mad clocks', everyMs: 100, acts: { 'clock-jump': 1 } }
    for (let seed = 1; seed <= runs(1, 20); seed++) {
      const { failure, history } = runMeshSeed(seed, { profile })
      expect(failure, `seed ${seed}`).toBeUndefined()
      const refused = history.filter(
        ({ output }) => output !== null && 'error' in output && output.error === 'LEASE_LOST',
      )
      expect(refused, `seed ${seed}`).toEqual([])
    }
  })
})
