import { expect, it } from 'vitest'
import { pick } from '../../../src/base/index.ts'
import { planStages } from '../../../src/rdd/plan/planner.ts'
import type { JobRecord } from '../../../src/rdd/scheduler/jobs.machine.ts'
import { runs } from '../../support/seeds.ts'
import { check } from '../check.ts'
import { Trace } from '../trace.ts'
import { IGNORES_INPUTS } from './job-mutants.ts'
import { randomPlan } from './job-plans.ts'
import { JobWorld, type JobMutant } from './job-world.ts'

const SEEDS = runs(20, 400)
const MUTANT_SEEDS = 3_000
const ACTS = 25
const END_MS = 120_000

/** Saves fail and are resumed while leaders and executors crash. Most have a map output that differs each time. */
function runSeed(seed: number, mutant: JobMutant = {}): JobRecord[] {
  const world = new JobWorld(seed, new Trace(0), mutant)
  const { random, time, detached, peers, network } = world
  network.faults = { duplication: 0.05, slow: 0.1, maxMs: 10, slowMs: 600 }
  const save = (): void => {
    const plan = randomPlan(random, `save${time.nowMs}`, false)
    const maps = planStages(plan).flatMap(({ sink, partitions }) =>
      sink.kind === 'shuffle' ? partitions.map(map => ({ shuffle: sink.node, map })) : [],
    )
    detached.begin(plan, time.nowMs, { changing: random.next() < 0.7 ? pick(random, maps) : undefined })
  }
  const acts = [
    save,
    save,
    () => detached.fail(pick(random, detached.running())?.jobId ?? '', time.nowMs),
    () => detached.resume(time.nowMs),
    () => world.crash(pick(random, peers)!),
    () => world.crash(world.leader?.peer ?? peers[0]!),
    () => (random.next() < 0.3 ? world.blackout() : world.depose()),
  ]
  for (let act = 0; act < ACTS; act++) {
    pick(random, acts)!()
    time.runUntil(time.nowMs + 1_000 * random.next())
    for (const peer of peers) if (random.next() < 0.7) peer.start()
  }
  world.heal()
  detached.resume(time.nowMs)
  check(
    time.runUntilTrue(() => detached.running().length === 0, END_MS),
    'a save did not end',
  )
  detached.verify()
  return detached.list()
}

it('a save commits parts of one computation or fails, and always commits when its shuffles are deterministic', () => {
  const jobs: JobRecord[] = []
  for (let seed = 1; seed <= SEEDS; seed++)
    expect(() => jobs.push(...runSeed(seed)), `seed ${seed}`).not.toThrow()
  const done = jobs.filter(({ status }) => status === 'done')
  const seen = {
    resumed: done.some(({ resumedMs, partsRun }) => resumedMs !== undefined && partsRun === undefined),
    startedOver: done.some(({ partsRun }) => partsRun !== undefined),
    rerun: done.some(({ run, resumedMs }) => run !== undefined && resumedMs === undefined),
    refused: jobs.some(({ code }) => code === 'TASK_NONDETERMINISTIC'),
  }
  expect(seen).toEqual({ resumed: true, startedOver: true, rerun: true, refused: true })
})

// Each search starts near a seed that is known to expose the bug.
it.each([
  ['all stages', 1],
  ['map stages', 100],
] as const)('catches a mutant leader that does not log the shuffle reads of %s', (readsUnlogged, from) => {
  expect(() => {
    for (let seed = from; seed <= MUTANT_SEEDS; seed++) runSeed(seed, { ...IGNORES_INPUTS, readsUnlogged })
  }).toThrow(/different computations/)
})
