import assert from 'node:assert/strict'
import * as fc from 'fast-check'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { resourcesFit, resourcesSum, silentLogger, type Resources } from '../../../../../src/base/index.ts'
import type { Place, RunningTask } from '../../../../../src/node/executor/pool/task-host.ts'
import { WorkerPool, type PoolOutcome } from '../../../../../src/node/executor/pool/worker-pool.ts'
import { SimulatedWorkers, type TaskEnd } from '../../../../support/node/simulated-workers.ts'

beforeEach(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
})

afterEach(() => {
  vi.useRealTimers()
})

const GRACE_MS = 100

const RESOURCES = { gpu: 2, ssd: 1 }
/** By job: the resources that every second task needs, including the last. */
const NEEDS: Record<number, Resources> = { 2: { gpu: 1 }, 3: { gpu: 2, ssd: 1 } }

type Kind = TaskEnd | Place

interface Known {
  task: RunningTask
  place: Place
  isCancelled: boolean
  isRecalled: boolean
  outcomes: PoolOutcome[]
}

/** A pool, its simulated workers, and the tasks submitted to it. */
class Scene {
  readonly tasks: Known[] = []
  readonly workers: SimulatedWorkers
  readonly pool: WorkerPool
  readonly #ends = new Map<RunningTask, TaskEnd>()
  /** Each job has a runtime environment of its own. */
  hasEnvironments = false
  #isLossy = false

  constructor(workers: number, answerAtOnce: boolean) {
    this.workers = new SimulatedWorkers({
      answerAtOnce,
      endsWhen: task => this.#ends.get(task) ?? 'done',
    })
    this.pool = new WorkerPool({
      workers,
      resources: RESOURCES,
      hosts: this.workers,
      cached: () => [],
      log: silentLogger,
    })
  }

  /** @param last The kind of the last task; the earlier ones finish normally. */
  add(job: number, count: number, last: Kind = 'done'): void {
    for (let i = 1; i <= count; i++) {
      const kind = i === count ? last : 'done'
      const id = { stage: 0, partition: this.tasks.length, attempt: 0, term: 1 }
      const task: RunningTask = {
        jobId: `s${job % 3}/${job}`,
        input: { id, root: 0, sink: { kind: 'result' }, shuffles: [], holders: {} },
      }
      if (this.hasEnvironments && job > 0)
        task.environment = { key: `${job}`, variables: {}, program: `${job}` }
      const resources = NEEDS[job]
      if (resources !== undefined && (count - i) % 2 === 0) task.resources = resources
      const place = kind === 'fresh' || kind === 'alone' ? kind : 'any'
      const outcomes: PoolOutcome[] = []
      if (kind === 'stopped' || kind === 'killed') this.#ends.set(task, kind)
      this.tasks.push({ task, place, isCancelled: false, isRecalled: false, outcomes })
      void this.pool.run(task, new Uint8Array(), [], place).then(outcome => outcomes.push(outcome))
    }
  }

  /** The unfinished tasks of a job. */
  #pending(job: number): Known[] {
    return this.tasks.filter(
      ({ task, outcomes }) => task.jobId === `s${job % 3}/${job}` && outcomes.length === 0,
    )
  }

  cancel(job: number): void {
    for (const known of this.#pending(job)) known.isCancelled = true
    this.pool.cancel(({ jobId }) => jobId === `s${job % 3}/${job}`, GRACE_MS)
  }

  recall(job: number): void {
    for (const known of this.#pending(job)) known.isRecalled = true
    this.pool.recall(({ jobId }) => jobId === `s${job % 3}/${job}`)
  }

  lose(at: number): void {
    const { present } = this.workers
    this.#isLossy ||= present.length > 0
    present[at % present.length]?.die()
  }

  /** Each worker takes one step, and all its events are delivered. */
  round(isAnswerFirst: boolean): void {
    for (const worker of this.workers.present) worker.work()
    for (const worker of this.workers.present) while (worker.hear(isAnswerFirst));
  }

  check(): void {
    this.pool.assertInvariants()
    const needs = this.workers.present.flatMap(({ running }) => running?.resources ?? [])
    assert(
      resourcesFit(needs.reduce(resourcesSum, {}), RESOURCES),
      'no more tasks run than the resources allow',
    )
    for (const known of this.tasks) {
      const [outcome] = known.outcomes
      assert(known.outcomes.length <= 1, 'a task ends once')
      if (outcome !== undefined) assert(this.#isRight(known, outcome), `it may not end as ${outcome.type}`)
    }
  }

  #isRight({ task, place, isCancelled, isRecalled }: Known, { type }: PoolOutcome): boolean {
    const hasBegun = this.workers.begun.has(task)
    if (hasBegun && place !== 'any' && !this.workers.firsts.has(task)) return false
    if (type === 'returned') return !hasBegun && isRecalled && place === 'any'
    if (type === 'failed') return !hasBegun && isCancelled
    if (type !== 'worker-died') return hasBegun
    // A worker that dies before it starts any task fails its first task.
    return this.workers.diedUnder.has(task) || (this.#isLossy && !hasBegun)
  }
}

/** Waits until the pool has assigned the tasks added in this tick. */
function turn(): Promise<void> {
  return new Promise(resolve => {
    process.nextTick(resolve)
  })
}

/** A batch was recalled for ever, while another program's task waited for a worker to exit. */
const ENDLESS_STEALING = [
  ['work', 10, 17],
  ['work', 9, 7],
  ['killed', 0, 17],
  ['lose', 2, 1],
  ['free', 7, 3],
  ['hear', 9, 8],
  ['add', 3, 12],
  ['hear', 4, 20],
  ['add', 0, 80],
  ['cancel', 7, 1],
  ['stopped', 1, 15],
  ['rounds', 9, 16],
  ['lose', 0, 3],
  ['hear', 3, 18],
  ['stopped', 2, 18],
  ['alone', 2, 1],
  ['wait', 14, 1],
  ['work', 0, 9],
  ['cancel', 15, 0],
  ['add', 1, 23],
  ['work', 5, 8],
  ['stopped', 2, 6],
  ['work', 14, 16],
  ['work', 0, 17],
  ['killed', 2, 15],
  ['hear', 3, 3],
  ['killed', 2, 29],
  ['hear', 2, 5],
  ['wait', 1, 1],
  ['hear', 10, 9],
  ['add', 1, 53],
  ['hear', 2, 19],
  ['hear', 0, 4],
  ['work', 15, 9],
  ['work', 4, 20],
  ['add', 2, 48],
  ['retire', 14, 3],
  ['work', 13, 9],
  ['work', 4, 15],
  ['add', 2, 75],
  ['work', 2, 11],
  ['hear', 2, 1],
  ['hear', 8, 12],
  ['work', 9, 4],
]

test('in any order of events, each task ends once, and no worker is idle while tasks wait', async () => {
  const [job, at] = [fc.nat(3), fc.nat(15)]
  const action = fc.oneof(
    { weight: 3, arbitrary: fc.tuple(fc.constant('add' as const), job, fc.integer({ min: 1, max: 80 })) },
    {
      weight: 2,
      arbitrary: fc.tuple(fc.constantFrom('alone' as const, 'fresh' as const), job, fc.constant(1)),
    },
    {
      weight: 2,
      arbitrary: fc.tuple(
        fc.constantFrom('stopped' as const, 'killed' as const),
        job,
        fc.integer({ min: 1, max: 30 }),
      ),
    },
    { weight: 12, arbitrary: fc.tuple(fc.constant('work' as const), at, fc.integer({ min: 1, max: 20 })) },
    { weight: 12, arbitrary: fc.tuple(fc.constant('hear' as const), at, fc.integer({ min: 1, max: 20 })) },
    { weight: 4, arbitrary: fc.tuple(fc.constant('rounds' as const), at, fc.integer({ min: 1, max: 20 })) },
    {
      weight: 4,
      arbitrary: fc.tuple(
        fc.constantFrom('cancel', 'recall', 'lose', 'retire', 'hold', 'free', 'wait', 'end'),
        at,
        job,
      ),
    },
  )
  const actions = fc.array(action, { maxLength: 60, size: 'max' })
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: 16 }),
      fc.boolean(),
      fc.boolean(),
      fc.boolean(),
      actions,
      async (workers, answerAtOnce, isAnswerFirst, hasEnvironments, actions) => {
        const scene = new Scene(workers, answerAtOnce)
        scene.hasEnvironments = hasEnvironments
        for (const [what, first, second] of actions) {
          const { present } = scene.workers
          const worker = present[first % present.length]
          const before = scene.workers.calls
          if (what === 'add') scene.add(first, second)
          else if (what === 'alone' || what === 'fresh' || what === 'stopped' || what === 'killed')
            scene.add(first, second, what)
          else if (what === 'work') for (let i = 0; i < second; i++) worker?.work()
          else if (what === 'hear') for (let i = 0; i < second; i++) worker?.hear(second % 2 === 0)
          else if (what === 'rounds') for (let i = 0; i < second; i++) scene.round(second % 2 === 0)
          else if (what === 'cancel') scene.cancel(second)
          else if (what === 'recall') scene.recall(second)
          else if (what === 'lose') scene.lose(first)
          else if (what === 'retire') worker?.retire()
          else if (what === 'end') scene.pool.endProgram(`${second}`)
          else if (what === 'wait') vi.advanceTimersByTime(GRACE_MS * (1 + 2 * second))
          else scene.pool.hold(what === 'hold')
          await turn()
          scene.check()
          // Bounds the calls to workers (run, take back, stop) per event.
          const happened = what === 'rounds' ? 64 * second : 1 + second
          expect(scene.workers.calls - before).toBeLessThanOrEqual(4 * workers * happened)
        }
        scene.pool.hold(false)
        // Lets the workers get far ahead of the events that the pool has received.
        for (const worker of scene.workers.present) for (let i = 0; i < 20; i++) worker.work()
        for (let job = 0; job <= 3; job++) scene.cancel(job)
        scene.add(9, 3 * workers)
        const rest = scene.tasks.length
        for (let i = 0; i < 3 * rest + 20; i++) {
          scene.round(isAnswerFirst)
          await turn()
          vi.advanceTimersByTime(GRACE_MS)
        }
        scene.check()
        expect(scene.tasks.filter(({ outcomes }) => outcomes.length === 0)).toEqual([])
        expect(scene.pool.queued).toBe(0)
      },
    ),
    { numRuns: 150, examples: [[11, true, true, true, ENDLESS_STEALING]] },
  )
})

test('tasks that need all of a resource share one of eight workers, and do not block other tasks', async () => {
  const scene = new Scene(8, false)
  const used = new Set<unknown>()
  for (let batch = 0; batch < 10; batch++) {
    scene.add(3, 9)
    scene.add(0, 30)
    for (let i = 0; i < 20; i++) {
      await turn()
      scene.round(i % 2 === 0)
      for (const worker of scene.workers.present)
        if (worker.running?.resources !== undefined) used.add(worker)
    }
  }
  scene.check()
  expect(used.size).toBe(1)
  scene.add(3, 1, 'stopped')
  scene.add(3, 1)
  scene.add(0, 30)
  for (let i = 0; i < 100; i++) {
    await turn()
    scene.round(true)
  }
  expect(scene.tasks.filter(({ outcomes }) => outcomes.length === 0).map(({ task }) => task.jobId)).toEqual([
    's0/3',
    's0/3',
  ])
})

test('a task with resources takes the first slot that another task frees', async () => {
  const scene = new Scene(1, false)
  scene.add(0, 30)
  for (let i = 0; i < 12; i++) {
    if (i === 3) scene.add(2, 1)
    await turn()
    scene.round(true)
  }
  expect(scene.tasks.at(-1)!.outcomes).toHaveLength(1)
})

test('a task that needs more resources than the peer has fails with RESOURCE_MISSING', async () => {
  const { pool } = new Scene(1, false)
  const id = { stage: 0, partition: 0, attempt: 0, term: 1 }
  const task: RunningTask = {
    jobId: 's/1',
    input: { id, root: 0, sink: { kind: 'result' }, shuffles: [], holders: {} },
    resources: { gpu: 3 },
  }
  expect(await pool.run(task, new Uint8Array())).toMatchObject({ error: { code: 'RESOURCE_MISSING' } })
})

test("a worker's first task gets a longer cancellation grace period if it must load packages", async () => {
  const scene = new Scene(1, true)
  scene.add(1, 1, 'killed')
  scene.tasks[0].task.environment = { key: '', variables: {}, program: undefined, root: '/bundle' }
  const wait = async ms => {
    vi.advanceTimersByTime(ms)
    for (let i = 0; i < 5; i++) await turn().then(() => scene.round(true))
  }
  await wait(0)
  scene.cancel(1)
  await wait(0)
  await wait(10 * GRACE_MS)
  expect(scene.tasks[0].outcomes).toEqual([])
  await wait(30_000)
  expect(scene.tasks[0].outcomes).toMatchObject([{ type: 'worker-died' }])
})

/** Runs the workers in virtual time. Tasks take 1 ms, unless `taskMs` has their job. */
function timed(
  scene: Scene,
  taskMs: Record<string, number> = { 's0/0': 200 },
): (ms: number) => Promise<void> {
  const endsMs = new Map<RunningTask, number>()
  return async ms => {
    for (let passed = 0; passed < ms; passed++) {
      await turn()
      for (const worker of scene.workers.present) {
        if (worker.running !== undefined && endsMs.get(worker.running)! <= performance.now()) worker.work()
        if (worker.running === undefined) worker.work()
        const { running } = worker
        if (running !== undefined && !endsMs.has(running))
          endsMs.set(running, performance.now() + (taskMs[running.jobId] ?? 1))
        while (worker.hear(true));
      }
      vi.advanceTimersByTime(1)
    }
  }
}

test.each([1, 4])(
  'with %i workers, each stage of a small job waits for one task of another program',
  async workers => {
    const scene = new Scene(workers, false)
    const pass = timed(scene)
    scene.add(0, 40 * workers)
    await pass(50)
    for (let stage = 0; stage < 3; stage++) {
      scene.add(1, 12)
      await pass(240)
      expect(scene.tasks.slice(-12).filter(({ outcomes }) => outcomes.length === 0)).toEqual([])
    }
    scene.check()
  },
)

test('programs with long and short tasks get equal time', async () => {
  const scene = new Scene(1, false)
  scene.add(1, 1_500)
  scene.add(0, 20)
  await timed(scene)(2_000)
  const long = scene.tasks.slice(-20).filter(({ outcomes }) => outcomes.length > 0)
  expect(Math.abs(long.length - 5)).toBeLessThanOrEqual(1)
})

const unfinished = (scene: Scene, jobId: string) =>
  scene.tasks.filter(({ task, outcomes }) => task.jobId === jobId && outcomes.length === 0).length
const running = (scene: Scene) => scene.workers.present.flatMap(worker => worker.running?.jobId ?? [])

test.each([
  [1, false],
  [1, true],
  [4, false],
])(
  'with %i workers on long tasks, a small job of another program runs beside them (own packages: %s)',
  async (workers, hasEnvironments) => {
    const scene = new Scene(workers, false)
    scene.hasEnvironments = hasEnvironments
    const pass = timed(scene, { 's0/0': 15_000 })
    scene.add(0, 10 * workers)
    await pass(50)
    // Only the first stage waits to see whether the tasks are long. Job 5 is of a third program.
    for (const [job, ms] of [
      [1, 300],
      [1, 30],
      [5, 40],
    ]) {
      scene.add(job, 12)
      await pass(ms)
      expect(unfinished(scene, `s${job % 3}/${job}`)).toBe(0)
    }
    expect(running(scene)).toEqual(Array(workers).fill('s0/0'))
    scene.check()
  },
)

test('one program never runs more tasks than there are workers', async () => {
  const scene = new Scene(1, false)
  scene.add(0, 2)
  scene.add(6, 2)
  await timed(scene, { 's0/0': 15_000, 's0/6': 15_000 })(600)
  expect(running(scene)).toEqual(['s0/0'])
})

test('a job whose task was long leaves the extra worker to small jobs', async () => {
  const scene = new Scene(1, false)
  const pass = timed(scene, { 's0/0': 15_000, 's1/1': 2_100 })
  scene.add(0, 5)
  scene.add(1, 5)
  await pass(2_700)
  expect([unfinished(scene, 's1/1'), running(scene)]).toEqual([4, ['s0/0']])
  scene.add(4, 3)
  await pass(20)
  expect(unfinished(scene, 's1/4')).toBe(0)
})

test('no extra worker runs while memory is short', async () => {
  const scene = new Scene(1, false)
  const pass = timed(scene, { 's0/0': 15_000 })
  scene.add(0, 5)
  await pass(10)
  scene.workers.isMemoryShort = true
  scene.add(1, 1)
  await pass(600)
  expect(unfinished(scene, 's1/1')).toBe(1)
  scene.workers.isMemoryShort = false
  await pass(300)
  expect(unfinished(scene, 's1/1')).toBe(0)
})
