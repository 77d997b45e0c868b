/** Code paths that were once slow or quadratic. They run in this process, and are measured in its thread's processor time. */
import { createLocal } from '../../src/index.ts'
import { noMetrics } from '../../src/rdd/plan/task.ts'
import { Scheduler } from '../../src/rdd/scheduler/scheduler.machine.ts'
import { decodeRows, encodeRows } from '../../src/rows/index.ts'
import { ExecutorCrowd } from '../../test/sim/jobs/executor-crowd.ts'
import { jobOf } from '../../test/support/rdd/job-spec.ts'
import { interleaved, ms, type Figures } from './figures.ts'

/** Enough for V8's last tier of optimisation to take over before the median. */
const ROUNDS = 15
const TASKS = 20_000

export async function hotPaths(figures: Figures): Promise<void> {
  const compare = async (name: string, atMost: number, work: () => unknown, baseline: () => unknown) => {
    const { ours, base } = await interleaved(ROUNDS, {
      ours: () => processorMs(work),
      base: () => processorMs(baseline),
    })
    figures.add({ name, value: ms(ours), against: ms(base), score: ours / base, target: { atMost } })
  }
  await compare(
    'decode objects, against arrays',
    4,
    decoding(n => ({ a: n, b: n })),
    decoding(n => [n, n]),
  )
  await compare(
    'schedule one job of 20,000 tasks, against 20 of 1,000',
    6,
    () => schedule(TASKS),
    () => schedule(1_000),
  )
  await compare(
    'schedule on 1,000 executors, against 10',
    7,
    () => shuffleOn(1_000),
    () => shuffleOn(10),
  )

  await using local = createLocal()
  const tookMs = await processorMs(() => local.range(0, 10, 1, 1_000).repartition(2_001).glom().collect())
  const name = 'repartition 10 rows from 1,000 to 2,001 partitions'
  figures.add({ name, value: ms(tookMs), score: tookMs / 1_000, target: { atMost: 4 } })
}

async function processorMs(work: () => unknown): Promise<number> {
  const before = process.threadCpuUsage()
  await work()
  const { user, system } = process.threadCpuUsage(before)
  return (user + system) / 1_000
}

function decoding(makeRow: (n: number) => unknown): () => void {
  const bytes = encodeRows(Array.from({ length: 25_000 }, (_, n) => makeRow(n + 0.5)))
  return () => {
    for (let batch = 0; batch < 20; batch++) decodeRows(bytes)
  }
}

/** Runs `TASKS` tasks in jobs of the given size, on executors that answer at once. */
function schedule(tasksPerJob: number): void {
  const outcome = {
    type: 'result',
    checksum: 0,
    sizeBytes: 1,
    rows: 1,
    accepted: true,
    metrics: noMetrics(),
  } as const
  for (let tasks = 0; tasks < TASKS; tasks += tasksPerJob) {
    const scheduler = new Scheduler({ term: 1 })
    for (const peer of ['a', 'b', 'c', 'd']) scheduler.step({ type: 'executor-joined', peer, workers: 2 }, 0)
    const effects = [...scheduler.step({ type: 'job-submitted', job: jobOf({ stages: [tasksPerJob] }) }, 0)]
    for (const effect of effects) {
      if (effect.type !== 'run-tasks') continue
      const { peer, jobId } = effect
      for (const { id } of effect.tasks)
        effects.push(...scheduler.step({ type: 'task-ended', peer, jobId, id, outcome }, 0))
    }
    if (!effects.some(({ type }) => type === 'job-done')) throw new Error('the job did not finish')
  }
}

/** Runs `TASKS` tasks in shuffles with five map and five reduce tasks for each executor. The time includes the model's. */
function shuffleOn(executors: number): void {
  for (let tasks = 0; tasks < TASKS; tasks += 10 * executors)
    new ExecutorCrowd(executors).run(jobOf({ stages: [5 * executors, 5 * executors] }))
}
