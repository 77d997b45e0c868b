import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { resourcesFit, resourcesSum, type Resources } from '../../../../src/base/resources.ts'
import { SCHEDULER } from '../../../../src/rdd/config.ts'
import { attemptKey } from '../../../../src/rdd/plan/task.ts'
import type {
  EndedOutcome,
  JobSpec,
  SchedulerEffect,
  SealedOutput,
} from '../../../../src/rdd/scheduler/scheduler-types.ts'
import {
  begun,
  failureOf,
  jobOf,
  mapOutputOf,
  resultOf,
  Scene,
  starts,
  taskId,
  typesOf,
  userError,
  workerDied,
  type Start,
} from './scheduler-support.ts'

const GPU = { gpu: 1 }

/** @param needs By stage. */
function needing(job: JobSpec, ...needs: (Resources | undefined)[]): JobSpec {
  const stages = job.stages.map(stage => {
    const resources = needs[stage.id]
    return resources === undefined ? stage : { ...stage, resources }
  })
  return { ...job, stages }
}

function join(scene: Scene, peer: string, workers: number, resources: Resources = GPU): SchedulerEffect[] {
  return scene.step({ type: 'executor-joined', peer, workers, resources })
}

/** The leader `a` has no labels; `g` has one GPU and four workers. */
function mesh(): Scene {
  const scene = new Scene(1, { a: 2 }, 'a')
  join(scene, 'g', 4)
  return scene
}

function tickAt(scene: Scene, nowMs: number): SchedulerEffect[] {
  scene.nowMs = nowMs
  return [...scene.step({ type: 'lease-renewed', session: 's', jobs: [], begun: 0 }), ...scene.tickAt(nowMs)]
}

describe('tasks that need a resource', () => {
  test('run one at a time on the peer with the resource, regardless of the leader and data locality', () => {
    for (const near of [{}, { preferred: { 0: { 0: ['a'] } } }, { cachedAt: { 0: { 0: ['a'] } } }]) {
      const scene = mesh()
      expect(begun(scene.submit(needing(jobOf({ stages: [3], ...near }), GPU)))).toEqual(['g: 0.0'])
      expect(begun(scene.ended('g', taskId(0, 0), resultOf()))).toEqual(['g: 0.1'])
    }
  })

  test('neither block another job nor cause its tasks to be recalled', () => {
    const scene = mesh()
    scene.submit(needing(jobOf({ stages: [5_000] }), GPU))
    scene.submit(needing(jobOf({ jobId: 's/2', stages: [5_000] }), GPU))
    const plain = starts(scene.submit(jobOf({ jobId: 's/3', stages: [100], fillsCache: true })))
    expect(plain.filter(({ peer }) => peer === 'g').length).toBeGreaterThanOrEqual(3)
    expect(typesOf(scene.wokenAt(SCHEDULER.recallBackoffMaxMs))).toEqual([])
  })

  test('do not block other stages of their job', () => {
    const chain = needing(jobOf({ stages: [5_000, 3, 1] }), GPU)
    const [left, right, last] = chain.stages
    const stages = [
      left!,
      { ...right!, parents: [], reads: [] },
      { ...last!, parents: [0, 1], reads: [1, 3] },
    ]
    const ids = starts(mesh().submit({ ...chain, stages })).map(({ id }) => id.stage)
    expect(ids.toSorted((a, b) => a - b)).toEqual([0, 1, 1, 1])
  })

  test('alternate between two jobs that compete for the resource', () => {
    const scene = mesh()
    let [running] = starts(scene.submit(needing(jobOf({ stages: [9] }), GPU)))
    scene.submit(needing(jobOf({ jobId: 's/2', stages: [9] }), GPU))
    const order = [1, 2, 3, 4].map(() => {
      running = starts(scene.ended('g', running!.id, resultOf(), running!.jobId))[0]
      return running!.jobId
    })
    expect(order).toEqual(['s/2', 's/1', 's/2', 's/1'])
  })

  test('are retried on the same peer if no other peer has the resource', () => {
    const scene = mesh()
    scene.submit(needing(jobOf({ stages: [1] }), GPU))
    expect(begun(scene.ended('g', taskId(0, 0), userError('once')))).toEqual(['g: 0.0'])
  })

  test('get a speculative attempt only on a peer where the resource is free', () => {
    const scene = mesh()
    scene.submit(needing(jobOf({ stages: [4] }), GPU))
    for (const partition of [0, 1, 2]) scene.ended('g', taskId(0, partition), resultOf())
    expect(begun(tickAt(scene, 2 * SCHEDULER.speculationMinMs))).toEqual([])
    join(scene, 'h', 1)
    expect(begun(tickAt(scene, 3 * SCHEDULER.speculationMinMs))).toEqual(['h: 0.3'])
  })

  test('are stolen only for a peer that has the resource', () => {
    const scene = new Scene(1, { a: 1 })
    join(scene, 'g', 1, { gpu: 4 })
    const job = needing(jobOf({ stages: [100] }), GPU)
    expect(starts(scene.submit(job))).toHaveLength(4)
    expect(typesOf(scene.wokenAt(SCHEDULER.idleMs))).not.toContain('recall-tasks')
    scene.finishAll(join(scene, 'h', 1), job)
    expect(typesOf(scene.wokenAt(2 * SCHEDULER.recallBackoffMaxMs))).toContain('recall-tasks')
  })
})

describe('a job that needs a resource that no peer has', () => {
  test('fails before its first stage runs, with an error that lists the resources of the peers', () => {
    const effects = mesh().submit(needing(jobOf({ stages: [2, 2] }), undefined, { gpu: 2 }))
    expect(starts(effects)).toEqual([])
    expect(failureOf(effects)).toEqual({
      code: 'RESOURCE_MISSING',
      details: { stage: 1, needed: { gpu: 2 }, peers: { g: GPU } },
      message: expect.stringMatching(/stage 1 needs gpu=2, .*g has gpu=1.*--resources gpu=2/),
    })
  })

  test('fails when no single peer has all its resources, even for a resource named `constructor`', () => {
    const scene = mesh()
    join(scene, 'h', 1, { ssd: 1 })
    const needs: Resources[] = [{ gpu: 1, ssd: 1 }, { constructor: 1 }]
    for (const [at, needed] of needs.entries()) {
      const job = needing(jobOf({ jobId: `s/${at + 1}`, stages: [1] }), needed)
      expect(failureOf(scene.submit(job))?.code).toBe('RESOURCE_MISSING')
    }
  })

  test('waits until every member has reported its resources, and then runs or fails', () => {
    for (const resources of [GPU, {}]) {
      const scene = new Scene(1, { a: 2 })
      scene.step({ type: 'executors-awaited', names: ['g'] })
      expect(typesOf(scene.submit(needing(jobOf({ stages: [1, 1] }), undefined, GPU)))).toEqual([])
      const effects = [
        ...join(scene, 'g', 1, resources),
        ...scene.step({ type: 'executors-awaited', names: [] }),
      ]
      expect(typesOf(effects)).toEqual(resources === GPU ? ['run-tasks'] : ['job-failed', 'forget-job'])
    }
  })

  test('runs if the stage that needs the resource is skipped', () => {
    const scene = new Scene(1, { a: 2 })
    const job = needing(jobOf({ stages: [1, 1] }), GPU)
    scene.ended('a', taskId(0, 0), mapOutputOf(job, taskId(0, 0)))
    expect(begun(scene.submit(job))).toEqual(['a: 1.0'])
  })

  test('waits resourceWaitMs each time the last peer with the resource is lost, and then fails', () => {
    const scene = mesh()
    const { resourceWaitMs } = SCHEDULER
    scene.submit(needing(jobOf({ stages: [2] }), GPU))
    scene.step({ type: 'executor-gone', peer: 'g' })
    expect(failureOf(tickAt(scene, resourceWaitMs - 1))).toBeUndefined()
    expect(starts(join(scene, 'g', 4))).toHaveLength(1)
    scene.step({ type: 'executor-gone', peer: 'g' })
    expect(failureOf(tickAt(scene, 2 * resourceWaitMs - 2))).toBeUndefined()
    expect(failureOf(tickAt(scene, 2 * resourceWaitMs - 1))?.message).toContain(
      'no peer has had that for 60 s',
    )
    scene.scheduler.assertEmpty()
  })

  test('also waits resourceWaitMs when a new leader resumes it', () => {
    const scene = new Scene(2, { a: 2 })
    scene.step({ type: 'job-submitted', job: needing(jobOf({ stages: [2] }), GPU), isResumed: true })
    tickAt(scene, SCHEDULER.resourceWaitMs - 1)
    expect(failureOf(scene.effects)).toBeUndefined()
    expect(begun(join(scene, 'g', 4))).toEqual(['g: 0.0'])
  })
})

const PEERS: Record<string, Resources> = { a: {}, g: { gpu: 1 }, h: { gpu: 3, ssd: 1 } }

/** Models each executor as the list of its attempts, across leader changes. */
class World {
  scene = new Scene(1, {}, 'a')
  running: Start[] = []
  /** By id, the jobs that are not done. */
  readonly jobs = new Map<string, JobSpec>()
  readonly #failed = new Set()
  readonly #outputs = new Map<string, SealedOutput[]>()
  readonly #workers: number
  #term = 1
  #submitted = 0

  constructor(workers: number) {
    this.#workers = workers
    for (const peer in PEERS) this.#join(peer)
  }

  submit(stages: readonly [tasks: number, needs: Resources | undefined][]): void {
    const session = `s${++this.#submitted}`
    const shape = { jobId: `${session}/1`, session, stages: stages.map(([tasks]) => tasks) }
    const job = needing(jobOf(shape), ...stages.map(([, needs]) => needs))
    this.jobs.set(job.jobId, job)
    this.#perform(this.scene.submit(job))
  }

  end(at: number, how?: EndedOutcome): void {
    const [start] = this.running.splice(at % this.running.length, 1)
    if (start === undefined) return
    const { peer, jobId, id, stage } = start
    const job = this.jobs.get(jobId)!
    // A task fails at most once, so no job does. A new leader counts attempts from zero again.
    const task = `${jobId}/${id.stage}/${id.partition}`
    const fails = how !== undefined && id.attempt === 0 && !this.#failed.has(task)
    if (fails) this.#failed.add(task)
    const good = stage.sink.kind === 'result' ? resultOf() : mapOutputOf(job, id)
    const outcome = fails ? how : good
    if (outcome.type === 'result') job.accepted.push(id.partition)
    if (outcome.type === 'map-output') {
      const shuffle = { key: outcome.shuffle, map: id.partition }
      this.#outputs.get(peer)!.push({ jobId, id, shuffle, checksum: outcome.checksum, sizeBytes: 10 })
    }
    this.#perform(this.scene.ended(peer, id, outcome, jobId))
  }

  restart(peer: string): void {
    this.running = this.running.filter(start => start.peer !== peer)
    this.#outputs.delete(peer)
    this.#perform(this.scene.step({ type: 'executor-gone', peer }))
    this.#join(peer)
  }

  elect(): void {
    this.scene = new Scene(++this.#term, {}, 'a')
    for (const peer in PEERS) this.#join(peer)
    // All at once: else a job could be given resources that a later one still uses, which only the executor notices.
    const events = Array.from(
      this.jobs.values(),
      job => ({ type: 'job-submitted', job, isResumed: true }) as const,
    )
    this.#perform(this.scene.scheduler.stepAll(events, 0))
  }

  pass(ms: number): void {
    this.scene.nowMs += ms
    for (const { session, jobId } of this.jobs.values())
      this.#perform(this.scene.step({ type: 'lease-renewed', session, jobs: [jobId], begun: 1 }))
    this.#perform(this.scene.step({ type: 'woken' }))
    this.#perform(this.scene.step({ type: 'tick' }))
  }

  #join(peer: string): void {
    const running = this.running.filter(start => start.peer === peer)
    const outputs = this.#outputs.get(peer) ?? []
    this.#outputs.set(peer, outputs)
    this.#perform(join(this.scene, peer, this.#workers, PEERS[peer]))
    this.#perform(this.scene.step({ type: 'inventory-received', peer, running, outputs }))
  }

  #perform(effects: readonly SchedulerEffect[]): void {
    expect(failureOf(effects)).toBeUndefined()
    for (const effect of effects) {
      this.running.push(...starts([effect]))
      if (effect.type === 'job-done') this.jobs.delete(effect.jobId)
      if (effect.type !== 'cancel-tasks') continue
      const keys = effect.ids.map(attemptKey)
      this.running = this.running.filter(
        ({ jobId, id }) => jobId !== effect.jobId || !keys.includes(attemptKey(id)),
      )
    }
    for (const [name, has] of Object.entries(PEERS)) {
      const needs = this.running.flatMap(({ peer, stage }) => (peer === name ? (stage.resources ?? []) : []))
      expect(resourcesFit(needs.reduce(resourcesSum, {}), has), `${name} has enough`).toBe(true)
    }
  }
}

test('under random failures and elections, no peer exceeds its resources and every job finishes', async () => {
  const needs = fc.constantFrom<Resources | undefined>(
    undefined,
    GPU,
    { gpu: 2 },
    { ssd: 1 },
    { gpu: 1, ssd: 1 },
  )
  const stages = fc.array(fc.tuple(fc.integer({ min: 1, max: 8 }), needs), { minLength: 1, maxLength: 3 })
  const failure = fc.constantFrom<EndedOutcome>(userError('once'), workerDied(), { type: 'returned' })
  const act = fc.oneof(
    { weight: 3, arbitrary: stages.map(each => (world: World) => world.submit(each)) },
    { weight: 20, arbitrary: fc.nat().map(at => (world: World) => world.end(at)) },
    {
      weight: 4,
      arbitrary: fc.tuple(fc.nat(), failure).map(
        ([at, how]) =>
          (world: World) =>
            world.end(at, how),
      ),
    },
    { weight: 4, arbitrary: fc.constantFrom(20, 2_000).map(ms => (world: World) => world.pass(ms)) },
    {
      weight: 1,
      arbitrary: fc.constantFrom('a', 'g', 'h').map(peer => (world: World) => world.restart(peer)),
    },
    { weight: 1, arbitrary: fc.constant((world: World) => world.elect()) },
  )
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 4 }),
      fc.array(act, { minLength: 30, maxLength: 100 }),
      (workers, acts) => {
        const world = new World(workers)
        for (const each of acts) each(world)
        while (world.running.length > 0) world.end(0)
        expect([...world.jobs.keys()]).toEqual([])
      },
    ),
    { numRuns: 50 },
  )
})
