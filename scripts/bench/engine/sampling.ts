import type { Mesh } from '../../../src/index.ts'
import { BenchMesh, CHECKOUT } from '../bench-mesh.ts'
import { interleaved, ms, type Figures } from '../figures.ts'

/** Little more than a stage needs to be sampled, so that the profiler's start weighs most. */
const STAGE_MS = 6_000
const ROUNDS = 4
const TRIAL_ROWS = 2_000_000
const TASKS = { 'one long task': 1, '200 short tasks': 200 }

/** The processor time of a worker process that samples a stage, against one that does not. It takes about two minutes. */
export async function sampling(figures: Figures): Promise<void> {
  const env = { ...process.env, SHOAL_NO_SAMPLING: '1' }
  await using sampled = await BenchMesh.start({ peers: 1, workers: 1 })
  await using plain = await BenchMesh.start({ peers: 1, workers: 1, build: { ...CHECKOUT, env } })
  await processorMs(plain.mesh, TRIAL_ROWS, 1)
  const rows = Math.round((TRIAL_ROWS * STAGE_MS) / (await processorMs(plain.mesh, TRIAL_ROWS, 1)))
  for (const [name, tasks] of Object.entries(TASKS)) {
    const run = (mesh: Mesh) => (round: number) => processorMs(mesh, round === 0 ? TRIAL_ROWS : rows, tasks)
    const took = await interleaved(ROUNDS, { sampled: run(sampled.mesh), plain: run(plain.mesh) })
    const sampledMs = await lastSampledMs(sampled.mesh)
    if (sampledMs === 0) throw new Error(`the stage of ${name} was not sampled`)
    figures.add({
      name: `processor time, ${name}`,
      value: `${ms(took.sampled)}, sampled for ${ms(sampledMs)}`,
      against: `without sampling ${ms(took.plain)}`,
      score: took.sampled / took.plain,
      target: { atMost: 1.02 },
    })
  }
}

/** Counts all threads of the worker, and so the profiler's too. */
async function processorMs(mesh: Mesh, rows: number, tasks: number): Promise<number> {
  const usedMs = (): Promise<number> =>
    mesh
      .range(0, 1, 1, 1)
      .map(() => (process.cpuUsage().user + process.cpuUsage().system) / 1_000)
      .sum()
  const beforeMs = await usedMs()
  await mesh
    .range(0, rows, 1, tasks)
    .map(id => JSON.stringify({ id, tags: [id % 7, id % 11], name: `user ${id % 1_000}` }))
    .map(text => Object.keys(JSON.parse(text)).length)
    .sum({ name: 'sampled', speculation: false })
  return (await usedMs()) - beforeMs
}

async function lastSampledMs(mesh: Mesh): Promise<number> {
  const last = (await mesh.jobs()).findLast(({ name }) => name === 'sampled')
  const events = last === undefined ? [] : await Array.fromAsync(mesh.jobEvents(last.jobId))
  return events.findLast(event => event.type === 'stage-ended')?.samples?.sampledMs ?? 0
}
