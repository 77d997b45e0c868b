import { execFileSync } from 'node:child_process'
import type { Mesh } from '../../../src/index.ts'
import { BenchMesh, CHECKOUT } from '../bench-mesh.ts'
import { median, ms, type Figures } from '../figures.ts'

/** Little more than a stage needs to be sampled, so that the profiler's start weighs most. */
const STAGE_MS = 6_000
const ROUNDS = 7
const TRIAL_ROWS = 2_000_000
const TASKS = { 'one long task': 1, '200 short tasks': 200 }

/**
 * The processor time of a worker process that samples a stage, against one that does not. It takes about three minutes.
 * Both run at once on one core, because the speed of a virtual machine's cores varies by far more than 2 %.
 */
export async function sampling(figures: Figures): Promise<void> {
  const env = { ...process.env, SHOAL_NO_SAMPLING: '1' }
  await using sampled = await BenchMesh.start({ peers: 1, workers: 1 })
  await using plain = await BenchMesh.start({ peers: 1, workers: 1, build: { ...CHECKOUT, env } })
  const meshes = [sampled.mesh, plain.mesh]
  for (const mesh of meshes) {
    await pinWorker(mesh)
    await processorMs(mesh, TRIAL_ROWS, 1)
  }
  const rows = Math.round((TRIAL_ROWS * STAGE_MS) / (await processorMs(plain.mesh, TRIAL_ROWS, 1)))
  for (const [name, tasks] of Object.entries(TASKS)) {
    const ratios: number[] = []
    for (let round = 0; round < ROUNDS; round++) {
      const [withMs, withoutMs] = await Promise.all([
        processorMs(sampled.mesh, rows, tasks),
        processorMs(plain.mesh, rows, tasks),
      ])
      ratios.push(withMs / withoutMs)
    }
    const sampledMs = await lastSampledMs(sampled.mesh)
    if (sampledMs === 0) throw new Error(`the stage of ${name} was not sampled`)
    figures.add({
      name: `processor time, ${name}`,
      value: `${ratios.map(ratio => ratio.toFixed(3)).join(', ')}; last sampled for ${ms(sampledMs)}`,
      against: 'without sampling',
      score: median(ratios),
      target: { atMost: 1.02 },
    })
  }
}

async function pinWorker(mesh: Mesh): Promise<void> {
  const pid = await mesh
    .range(0, 1, 1, 1)
    .map(() => process.pid)
    .first()
  execFileSync('taskset', ['--all-tasks', '--cpu-list', '--pid', '0', String(pid)])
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
