import { expect, it } from 'vitest'
import { pick, seededRandom } from '../../../src/base/index.ts'
import type { Plan } from '../../../src/rdd/plan/plan.ts'
import { runs } from '../../support/seeds.ts'
import { check } from '../check.ts'
import { Trace } from '../trace.ts'
import { JobWorld, type JobMutant } from './job-world.ts'

const SEEDS = runs(20, 1_000)
const MUTANT_SEEDS = 200
const END_MS = 120_000
const SLEEP_MS_MAX = 4_000

const PLAN: Plan = {
  version: 1,
  nodes: [
    {
      cached: true,
      level: { memory: true, disk: true, copies: 1, pinned: true },
      label: '',
      fingerprint: 'a',
      op: 'range',
      start: 0,
      step: 1,
      count: 99,
      partitions: 60,
    },
  ],
  closures: [],
  action: { kind: 'count' },
}

/** Makes a local checkpoint while peers sleep, temporary ones die and leaders change. */
function run(seed: number, mutant: JobMutant = {}): void {
  const world = new JobWorld(seed, new Trace(0), mutant, { permanent: 2, temporary: 2 })
  const { time, peers } = world
  const random = seededRandom(seed)
  const job = world.requester.start(PLAN, { kind: 'changes', stage: 0, partition: 0 })
  time.runUntilTrue(() => job.accepted.size > 0, END_MS, 1)
  while (job.state === 'open' && time.nowMs < END_MS) {
    const peer = pick(random, peers)!
    const sleepMs = SLEEP_MS_MAX * random.next()
    if (random.next() < 0.3) world.depose()
    if (world.isTemporary(peer.name) && random.next() < 0.3) world.crash(peer)
    else world.sleep(peer, sleepMs)
    time.runUntil(time.nowMs + sleepMs + 500 * random.next())
    peer.start()
  }
  time.runUntilTrue(() => peers.every(({ idle }) => idle), END_MS)
  check(job.state === 'done', `the job is ${job.state}: ${job.error?.message}`)
  world.checkpoint.verify(job.accepted)
}

it('a local checkpoint keeps its rows and counts its terms once, whichever peers sleep', () => {
  for (let seed = 1; seed <= SEEDS; seed++) expect(() => run(seed), `seed ${seed}`).not.toThrow()
})

it.each<[string, JobMutant, RegExp]>([
  [
    'sends the terms of a cached partition with its result',
    { sendsUpdatesWithResult: true },
    /added 0 terms/,
  ],
  ['reads any copy of a partition', { readsAnyCopy: true }, /other rows/],
  ['lets a late attempt replace a copy', { replacesCopies: true }, /are gone/],
])('catches a mutant that %s', (_name, mutant, symptom) => {
  expect(() => {
    for (let seed = 1; seed <= MUTANT_SEEDS; seed++) run(seed, mutant)
  }).toThrow(symptom)
})
