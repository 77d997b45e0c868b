import { expect, it } from 'vitest'
import type { Plan, PlanNode } from '../../../src/rdd/plan/plan.ts'
import { Trace } from '../trace.ts'
import { runs } from '../../support/seeds.ts'
import { JobWorld, type JobMutant } from './job-world.ts'

/** Two jobs at the same time, on one to five peers of one to three workers. */
const SEEDS = runs(100, 400)
const MAPS = 6
const END_MS = 60_000

/** A shuffle, so that there are tasks that wait for others. */
function planOf(name: string): Plan {
  const common = { cached: false, label: '' }
  const nodes: PlanNode[] = [
    { ...common, fingerprint: `${name}-0`, op: 'range', start: 0, step: 1, count: 10, partitions: MAPS },
    {
      ...common,
      fingerprint: `${name}-1`,
      op: 'shuffle',
      parent: 0,
      by: { kind: 'hash', partitions: 3 },
      combine: { kind: 'none' },
      partitions: 3,
    },
  ]
  return { version: 1, nodes, closures: [], action: { kind: 'collect' } }
}

/** One task of the first job kills every worker that runs it. */
function runTwoJobs(seed: number, mutant: JobMutant = {}) {
  const world = new JobWorld(seed, new Trace(0), mutant)
  const { requester, time } = world
  const partition = seed % MAPS
  const guilty = requester.start(planOf('guilty'), { kind: 'kills the worker', stage: 0, partition })
  const other = requester.start(planOf('other'), undefined)
  const haveEnded = time.runUntilTrue(() => requester.open().length === 0, END_MS)
  const deathsOf = (jobId: string) => world.workerDeaths.filter(death => death.jobId === jobId)
  return {
    haveEnded,
    guilty,
    other,
    guiltyDeaths: deathsOf(guilty.jobId).filter(({ id }) => id.stage === 0 && id.partition === partition),
    otherDeaths: deathsOf(other.jobId),
    // A speculative attempt starts on another peer, and kills workers there too.
    isSpeculated: world.speculated > 0,
  }
}

it('a poison task kills two workers of one peer and fails its own job, while another job succeeds', () => {
  let seen = 0
  let suspects = 0
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { haveEnded, guilty, other, guiltyDeaths, otherDeaths, isSpeculated } = runTwoJobs(seed)
    expect(haveEnded, `seed ${seed}`).toBe(true)
    expect(guilty.error?.code, `seed ${seed}`).toBe('TASK_POISON')
    expect(other.state, `seed ${seed}`).toBe('done')
    expect(other.accepted, `seed ${seed}`).toEqual(other.expected)
    suspects += otherDeaths.length
    if (isSpeculated) continue
    seen += 1
    expect(guiltyDeaths, `seed ${seed}`).toHaveLength(2)
    expect(new Set(guiltyDeaths.map(({ peer }) => peer)).size, `seed ${seed}`).toBe(1)
  }
  expect(seen).toBeGreaterThan(SEEDS / 2)
  // Workers died under the innocent job, too, and it was not blamed for that.
  expect(suspects).toBeGreaterThan(0)
})

it('catches a mutant scheduler that retries a confirmed poison task on another peer', () => {
  const mutant: JobMutant = {
    rewriteEvent: event => {
      if (event.type !== 'task-ended' || event.outcome.type !== 'worker-died') return [event]
      const error = { ...event.outcome.error, code: 'INTERNAL' } as const
      return [{ ...event, outcome: { type: 'worker-died', error } }]
    },
  }
  const most = Math.max(
    ...Array.from({ length: 50 }, (_, seed) => runTwoJobs(seed + 1, mutant))
      .filter(({ isSpeculated }) => !isSpeculated)
      .map(({ guiltyDeaths }) => guiltyDeaths.length),
  )
  expect(most).toBeGreaterThan(2)
})
