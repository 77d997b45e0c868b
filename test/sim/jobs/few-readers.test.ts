import { expect, test } from 'vitest'
import { SCHEDULER } from '../../../src/rdd/config.ts'
import type { TaskId } from '../../../src/rdd/plan/task.ts'
import type { JobSpec } from '../../../src/rdd/scheduler/scheduler-types.ts'
import { jobOf, mapOutputOf, Scene, starts, userError } from '../../unit/rdd/scheduler/scheduler-support.ts'
import { ExecutorCrowd, type CrowdOptions } from './executor-crowd.ts'

/** The shuffle of `npm run bench -- scale`. */
const SMALL = jobOf({ stages: [200, 200] })

/** Runs a job of two stages. Map outputs have 250 KB, unless the options say otherwise. */
function shuffled(
  executors: number,
  job: JobSpec,
  reduceMs: (id: TaskId, peer: string) => number,
  options: CrowdOptions = {},
): ExecutorCrowd {
  const taskMs = (id: TaskId, peer: string): number => (id.stage === 0 ? 100 : reduceMs(id, peer))
  const crowd = new ExecutorCrowd(executors, { outputBytes: 250_000, taskMs, ...options })
  crowd.run(job)
  crowd.scheduler.assertEmpty()
  return crowd
}

function stageMs({ lastStage }: ExecutorCrowd): number {
  return lastStage.endMs - lastStage.startMs
}

test.for([
  { outputBytes: 1_000, readers: 2 },
  { outputBytes: 1e6, readers: 4 },
  { outputBytes: 1e7, readers: 39 },
])('on 1,000 peers, map outputs of $outputBytes bytes get $readers readers', ({ outputBytes, readers }) => {
  const crowd = shuffled(1_000, jobOf({ stages: [1_000, 1_000] }), () => 10, { outputBytes, handshakeMs: 8 })
  expect(crowd.holdersRead.size).toBe(readers)
  expect(crowd.pairs).toBeLessThanOrEqual((1_000 * outputBytes) / SCHEDULER.pairBytes + 2 * 1_000)
})

test('slow handshakes do not pass for costly tasks, and the next job meets the same readers', () => {
  const crowd = shuffled(64, SMALL, () => 10, { handshakeMs: 60 })
  expect(crowd.pairs).toBe(3 * 63)
  expect(crowd.fetches).toBeLessThanOrEqual(3 * crowd.pairs)
  crowd.run(jobOf({ stages: [200, 200], jobId: 't/1', session: 't' }))
  expect(crowd.pairs).toBe(3 * 63)
})

test.for([300, 2_000, 20_000])('tasks of %i ms use every peer, and start less than 2 s late', taskMs => {
  const crowd = shuffled(64, SMALL, () => taskMs)
  expect(crowd.holdersRead.size).toBe(64)
  const unlimited = shuffled(64, { ...SMALL, fillsCache: true }, () => taskMs)
  expect(crowd.fetches).toBeLessThan(1.5 * unlimited.fetches)
  // The random durations differ between the two.
  expect(stageMs(crowd)).toBeLessThan(stageMs(unlimited) + 2_000 + taskMs / 2)
})

test('tasks of 50 ms get further readers, but not all peers', () => {
  const crowd = shuffled(64, SMALL, () => 50)
  expect(crowd.holdersRead.size).toBeGreaterThan(5)
  expect(crowd.holdersRead.size).toBeLessThan(20)
  expect(stageMs(crowd)).toBeLessThan(2_500)
})

test('costly tasks after cheap ones use every peer', () => {
  const crowd = shuffled(32, SMALL, ({ partition }) => (partition < 100 ? 1 : 5_000))
  expect(crowd.holdersRead.size).toBe(32)
})

test('a pause of each worker, as to compile, adds no reader', () => {
  const crowd = shuffled(64, SMALL, ({ partition }) => (partition >= 3 && partition < 6 ? 150 : 8))
  expect(crowd.holdersRead.size).toBe(3)
})

test.for([
  ['slow', 300],
  ['hung', 500_000],
] as const)('the others take the tasks of a %s reader', ([, slowMs]) => {
  const crowd = shuffled(64, SMALL, (_, peer) => (peer === 'p0' ? slowMs : 10))
  expect(stageMs(crowd)).toBeLessThan(4_000)
})

test('the loss of a reader does not open the stage to all peers', () => {
  let isKilled = false
  const crowd: ExecutorCrowd = new ExecutorCrowd(64, {
    outputBytes: 250_000,
    taskMs({ stage, partition }) {
      if (stage === 1 && partition > 20 && !isKilled) crowd.time.after(0, () => crowd.kill('p1'))
      isKilled ||= stage === 1 && partition > 20
      return 10
    },
  })
  crowd.run(SMALL)
  expect(crowd.holdersRead.has('p1')).toBe(true)
  expect(crowd.holdersRead.size).toBeLessThan(10)
})

test('a task that fails on each reader is retried on another peer at once', () => {
  const scene = new Scene(1, Object.fromEntries(Array.from({ length: 64 }, (_, at) => [`p${at}`, 1])))
  const job = jobOf({ stages: [64, 4] })
  const maps = starts(scene.submit(job))
  let [attempt] = maps.flatMap(({ peer, id }) => starts(scene.ended(peer, id, mapOutputOf(job, id))))
  expect(
    new Set(
      starts(scene.effects)
        .slice(64)
        .map(({ peer }) => peer),
    ).size,
  ).toBe(2)
  const peers = new Set([attempt!.peer])
  for (let failures = 1; failures < SCHEDULER.userFailuresMax; failures++) {
    ;[attempt] = starts(scene.ended(attempt!.peer, attempt!.id, userError(`failure ${failures}`)))
    peers.add(attempt!.peer)
  }
  expect(peers.size).toBe(SCHEDULER.userFailuresMax)
})

test('the stage starts although another program has filled the mesh', () => {
  const scene = new Scene(1, Object.fromEntries(Array.from({ length: 64 }, (_, at) => [`p${at}`, 1])))
  const job = jobOf({ stages: [64, 4] })
  const maps = starts(scene.submit(job))
  scene.submit(jobOf({ stages: [2_000], jobId: 't/1', session: 't' }))
  const begun = maps.flatMap(({ peer, id }) => starts(scene.ended(peer, id, mapOutputOf(job, id))))
  expect(begun.filter(({ jobId }) => jobId === job.jobId)).not.toHaveLength(0)
})

test.for<[string, number, Partial<JobSpec>, CrowdOptions?]>([
  ['in a mesh of ten', 10, {}],
  ['of a large shuffle', 32, {}, { outputBytes: 2e6 }],
  ['that fill a cache', 32, { fillsCache: true }],
  ['with side effects', 32, { runsOnce: [1] }],
  ['of a query', 32, { queryId: 'q' }],
])('quick tasks %s use every peer', ([, executors, spec, options]) => {
  expect(shuffled(executors, { ...SMALL, ...spec }, () => 1, options).holdersRead.size).toBe(executors)
})
