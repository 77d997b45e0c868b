import { expect, it } from 'vitest'
import { seededRandom } from '../../../src/base/index.ts'
import type { Plan, PlanNode } from '../../../src/rdd/plan/plan.ts'
import { planStages } from '../../../src/rdd/plan/planner.ts'
import { runs } from '../../support/seeds.ts'
import { Trace } from '../trace.ts'
import { IGNORES_INPUTS } from './job-mutants.ts'
import { JobWorld, type JobMutant } from './job-world.ts'

const SEEDS = runs(10, 1_000)
const MUTANT_SEEDS = 500
const END_MS = 120_000
const CRASH_MS_MAX = 1_500

const named = (fingerprint: string) => ({ fingerprint, label: '', cached: false })
const range = (name: string, partitions: number): PlanNode => ({
  ...named(name),
  op: 'range',
  start: 0,
  step: 1,
  count: 99,
  partitions,
})
const shuffle = (parent: number, partitions: number): PlanNode => ({
  ...named(`shuffle of ${parent}`),
  op: 'shuffle',
  parent,
  by: { kind: 'hash', partitions },
  combine: { kind: 'none' },
  partitions,
})

/** In each, node 1 is a shuffle whose only map output is never the same. */
const PLANS = {
  results: [range('a', 1), shuffle(0, 30)],
  'map outputs': [range('a', 1), shuffle(0, 30), shuffle(1, 2)],
  'a complete shuffle and its input': [
    range('a', 1),
    shuffle(0, 1),
    shuffle(1, 1),
    range('slow', 40),
    shuffle(3, 1),
    { ...named('all'), op: 'cogroup', parents: [1, 2, 4], partitions: 1 },
  ],
} satisfies Record<string, PlanNode[]>

/** Kills the leader during a job. The requester checks that all results come from one computation. */
function run(nodes: PlanNode[], seed: number, mutant: JobMutant = {}): string {
  const world = new JobWorld(seed, new Trace(0), mutant, { permanent: 3, temporary: 0 })
  const { time, requester, peers } = world
  const plan: Plan = { version: 1, nodes, closures: [], action: { kind: 'collect' } }
  const stage = planStages(plan).find(({ sink }) => sink.kind === 'shuffle' && sink.node === 1)!.id
  const job = requester.start(plan, { kind: 'changes', stage, partition: 0 })
  time.runUntilTrue(() => peers.some(({ idle }) => !idle), END_MS, 1)
  time.runUntil(time.nowMs + CRASH_MS_MAX * seededRandom(seed ^ 0x5eed).next())
  world.crash(world.leader!.peer)
  time.runUntilTrue(() => job.state !== 'open', END_MS)
  requester.verify()
  return job.state
}

it.each(Object.entries(PLANS))('a new leader mixes no versions of a shuffle in %s', (_name, nodes) => {
  for (let seed = 1; seed <= SEEDS; seed++) expect(() => run(nodes, seed), `seed ${seed}`).not.toThrow()
})

it.each(Object.entries(PLANS))('catches a mutant that ignores what was read, in %s', (name, nodes) => {
  const isMixed = (seed: number): boolean => {
    try {
      run(nodes, seed, IGNORES_INPUTS)
      return false
    } catch (error) {
      return String(error).includes('different computations')
    }
  }
  const seed = Array.from({ length: MUTANT_SEEDS }, (_, index) => index + 1).find(isMixed)
  expect(seed).toBeDefined()
  // Only what the program has received cannot be computed again.
  expect(run(nodes, seed!)).toBe(name === 'results' ? 'failed' : 'done')
})
