import { sleep } from '../../src/base/index.ts'
import { KernelClient } from '../lecture/kernel-client.ts'
import { localEnvironment } from '../lecture/run-notebook.ts'
import { BenchMesh, cpuSeconds, residentBytes } from './bench-mesh.ts'
import { median, ms, timeMs, type Figures } from './figures.ts'

/** Until an idle kernel has given back what it can. */
const SETTLE_MS = 8_000
const CELLS = 50
const JOB = 'await mesh.range(100).map(x => x * x).sum()'

/** How soon a Jupyter kernel answers, and what it takes while nobody types. */
export async function notebook(figures: Figures): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 1, workers: 1 })
  const options = { cwd: bench.directory, env: localEnvironment() }
  {
    // The first start after an install fills the cache of compiled code.
    await using first = await KernelClient.start(options)
    await run(first, JOB)
  }
  const startMs = performance.now()
  await using kernel = await KernelClient.start(options)
  const { pid = 0 } = kernel.process
  await run(kernel, '(await mesh.status()).name')
  const firstMs = performance.now() - startMs
  figures.add({
    name: 'kernel, from its start to the first answer',
    value: `${ms(firstMs)} (processor: ${ms(cpuSeconds(pid) * 1_000)})`,
    score: firstMs / 1_000,
    target: { atMost: 2 },
  })
  const weigh = async (name: string): Promise<void> => {
    await sleep(SETTLE_MS)
    const megabytes = residentBytes(pid) / 1e6
    figures.add({ name, value: `${megabytes.toFixed(0)} MB`, score: megabytes, target: { atMost: 120 } })
  }
  await weigh('idle kernel, memory')
  await run(kernel, JOB)
  await weigh('idle kernel after a job, memory')
  await run(kernel, 'const typed: number = 1')
  await weigh('idle kernel after a cell with types, memory')
  const times: number[] = []
  for (let i = 0; i < CELLS; i++) times.push(await timeMs(() => run(kernel, `${i} + 1`)))
  figures.add({ name: 'a small cell, median', value: ms(median(times)) })
}

async function run(kernel: KernelClient, code: string): Promise<void> {
  const { reply } = await kernel.run(code)
  if (reply['status'] !== 'ok') throw new Error(`the cell failed: ${JSON.stringify(reply)}`)
}
