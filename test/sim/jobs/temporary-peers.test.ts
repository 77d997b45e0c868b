import { expect, it } from 'vitest'
import { seededRandom } from '../../../src/base/index.ts'
import type { Plan } from '../../../src/rdd/plan/plan.ts'
import { runs } from '../../support/seeds.ts'
import { Trace } from '../trace.ts'
import { JobWorld } from './job-world.ts'

const SEEDS = runs(3, 40)
const LOSSES = 10
const END_MS = 300_000

/** A shuffle with enough tasks to outlast all losses. */
const PLAN: Plan = {
  version: 1,
  nodes: [
    { cached: false, label: '', fingerprint: 'a', op: 'range', start: 0, step: 1, count: 99, partitions: 40 },
    {
      cached: false,
      label: '',
      fingerprint: 'b',
      op: 'shuffle',
      parent: 0,
      by: { kind: 'hash', partitions: 250 },
      combine: { kind: 'none' },
      partitions: 250,
    },
  ],
  closures: [],
  action: { kind: 'collect' },
}

it('a job is only delayed when five temporary peers are lost at once, ten times over', () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const world = new JobWorld(seed, new Trace(0), {}, { permanent: 3, temporary: 5 })
    const { requester, time } = world
    const temporary = world.peers.filter(({ name }) => world.isTemporary(name))
    const job = requester.start(PLAN, undefined)
    for (let loss = 0; loss < LOSSES; loss++) {
      // Each loss hits while results are computed, from map outputs that temporary peers hold.
      const before = job.accepted.size
      const isBusy = (): boolean => job.accepted.size > before && temporary.some(({ idle }) => !idle)
      expect(time.runUntilTrue(isBusy, END_MS, 1), `seed ${seed}, loss ${loss}`).toBe(true)
      for (const peer of temporary) world.crash(peer)
      time.runUntil(time.nowMs + 50)
      for (const peer of temporary) peer.start()
    }
    time.runUntilTrue(() => job.state !== 'open', END_MS)
    expect([job.state, job.error], `seed ${seed}`).toEqual(['done', undefined])
    expect(job.accepted, `seed ${seed}`).toEqual(job.expected)
  }
})

it('a job ends whichever peers drain, also when all do', () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const world = new JobWorld(seed, new Trace(0), {}, { permanent: 1, temporary: 2 })
    const random = seededRandom(seed)
    const job = world.requester.start(PLAN, undefined)
    while (job.state === 'open' && world.time.nowMs < END_MS) {
      const peers = world.peers.filter(() => random.next() < 0.6).map(({ name }) => name)
      world.leader?.peer.leading?.step({ type: 'executors-draining', peers })
      world.time.runUntil(world.time.nowMs + 1_000 * random.next())
    }
    expect(job.state, `seed ${seed}`).toBe('done')
    expect(job.accepted, `seed ${seed}`).toEqual(job.expected)
  }
})
