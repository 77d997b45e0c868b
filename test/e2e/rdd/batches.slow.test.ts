import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { createLocal } from '../../../src/index.ts'
import { callsIn } from '../../support/rdd/counted-calls.ts'
import { registry, settings } from '../../support/closure/model-registry.ts'
import { useUniquePaths } from '../../support/unique-path.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

const own = useUniquePaths()
const cluster = useCluster(3, { workers: 1, tasks: 'processes' })

/** A setup function that records its process id. */
function loader(file: string): () => { pid: number } {
  return () => {
    appendFileSync(file, `${process.pid}\n`)
    return { pid: process.pid }
  }
}

function loadsIn(file: string): number[] {
  return readFileSync(file, 'utf8').trim().split('\n').map(Number)
}

test('three actions load a model once in each worker, and another program loads its own', async () => {
  const file = join(cluster().directory, 'loads')
  const setup = loader(file)
  const [mesh, other] = [await cluster().connect(), await cluster().connect()]
  const workersOf = (program: typeof mesh): Promise<number[]> =>
    program
      .range(0, 12, 1, 12)
      .mapBatches(async (_, model) => [await sleep(20, model.pid)], { setup })
      .collect()
  const workers = new Set([
    ...(await workersOf(mesh)),
    ...(await workersOf(mesh)),
    ...(await workersOf(mesh)),
  ])
  expect(loadsIn(file).toSorted((a, b) => a - b)).toEqual([...workers].toSorted((a, b) => a - b))
  expect(workers.size).toBeLessThanOrEqual(3)
  expect((await workersOf(other)).filter(pid => workers.has(pid))).toEqual([])
})

test('setup runs again when a variable of a module that runs on workers changes', async () => {
  await using local = createLocal({ onWarning() {} })
  const mesh = await cluster().connectWith({ onWarning() {} })
  for (const program of [local, mesh]) {
    const rows = program.range(0, 6, 1, 6)
    const loads = program.accumulator(0)
    const scaled = rows.mapBatches((_, factor) => [factor], {
      setup: () => (loads.add(1), registry.factor()),
    })
    for (const factor of [2, 2, 3]) {
      settings.factor = factor
      expect(await scaled.sum()).toBe(6 * factor)
    }
    if (program === local) expect(loads.value).toBe(2)
  }
  const words = mesh
    .range(0, 6, 1, 6)
    .mapBatches(() => [registry.wordOf(0)], { setup: () => registry.loadWords() })
  for (let action = 0; action < 2; action++) expect(await words.collect()).toEqual(Array(6).fill('zero'))
})

describe('a detached save of vectors', () => {
  test('survives failed calls and a killed peer', async () => {
    const [victim] = await cluster().followers()
    const mesh = await cluster().connect(await cluster().leader())
    const [calls, gate] = [join(cluster().directory, 'calls'), join(cluster().directory, 'gate')]
    const vectors = mesh.range(0, 600, 1, 6).mapBatches(
      async (ids, failed) => {
        appendFileSync(calls, '.')
        while (!existsSync(gate)) await sleep(20)
        if (failed.size < failed.add(ids[0]!).size) throw new Error('HTTP 503')
        return ids.map(id => ({ id, vector: Float32Array.of(id, 0.5) }))
      },
      { batchSize: 50, setup: () => new Set<number>(), retries: 1 },
    )
    const job = await vectors
      .detached()
      .saveAsParquet(own('/vectors'), { columns: { id: 'INT32', vector: 'FLOAT[]' } })
    await waitFor('each worker to be in a call', () => callsIn(calls) >= 3)
    await victim!.kill()
    appendFileSync(gate, '')
    await job.wait()
    const expected = Array.from({ length: 600 }, (_, id) => ({ id, vector: [id, 0.5] }))
    expect(await mesh.parquet(own('/vectors')).collect()).toEqual(expected)
    expect(await mesh.sql(`select sum(vector[2]) as sum from '${own('/vectors')}'`).collect()).toEqual([
      { sum: 300 },
    ])
  })
})
