import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeEach, describe, expect, test } from 'vitest'
import type { DetachedJob, Mesh, RDD } from '../../../src/index.ts'
import { shoal } from '../../support/cli/cli-process.ts'
import { useUniquePaths } from '../../support/unique-path.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

const own = useUniquePaths()
const cluster = useCluster(3)
beforeEach(async () => await cluster().heal())

/**
 * Submits a save whose last partition waits, and resolves when all other parts are finished. Each partition writes its number
 * into `calls` when it is computed.
 */
async function heldSave<T>(rows: RDD<T>, name: string, ttlMs = 600_000) {
  const last = (await rows.getNumPartitions()) - 1
  const calls = join(cluster().directory, own(`/${name}.calls`))
  const order = `${calls}.order`
  writeFileSync(calls, '')
  const path = own(`/${name}`)
  const job = await rows
    .mapPartitionsWithIndex((part, elements) => Array.from(elements, element => ({ part, element })))
    .mapAsync(async ({ part, element }) => {
      if (part === last) while (!existsSync(order)) await sleep(20)
      if (part === last && readFileSync(order, 'utf8') !== 'pass') throw new Error('HTTP 503')
      appendFileSync(calls, `${part}\n`)
      return element
    })
    .detached({ ttlMs, speculation: false })
    .saveAsJsonLines(path)
  return { job, path, last, calls: () => readFileSync(calls, 'utf8').trim().split('\n').map(Number), order }
}

/** A save of which all parts but the last are finished. The last one succeeds when it runs again. */
async function failedSave<T>(rows: RDD<T>, name: string, ttlMs?: number) {
  const save = await heldSave(rows, name, ttlMs)
  await partsAre(save.job, save.last)
  writeFileSync(save.order, 'fail')
  const error: unknown = await save.job.wait().catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ code: 'TASK_FAILED' })
  writeFileSync(save.order, 'pass')
  return { ...save, error }
}

async function partsAre(job: DetachedJob<void>, done: number): Promise<void> {
  await waitFor(`${done} finished parts`, async () => (await job.status()).parts.done === done, 90_000)
}

async function isRemoved(mesh: Mesh, { jobId }: DetachedJob<void>): Promise<void> {
  await waitFor('the directory of the job to be removed', async () =>
    (await mesh.fs.ls('/.jobs')).every(({ name }) => name !== jobId.replace('/', '-')),
  )
}

async function restartAll(): Promise<Mesh> {
  await Promise.all(cluster().peers.map(peer => peer.kill()))
  await cluster().heal()
  return await cluster().connect()
}

const refused = (text: string) => ({
  code: 'RESUME_REFUSED',
  message: expect.stringContaining(text) as string,
})
const counted = (mesh: Mesh) =>
  mesh
    .range(0, 60, 1, 2)
    .map(n => [n % 12, 1] as const)
    .reduceByKey((a, b) => a + b, 2)
const random = (mesh: Mesh) =>
  mesh
    .range(0, 200, 1, 2)
    .map(n => [Math.random(), n] as const)
    .partitionBy(2)

test('a failed save keeps its parts, and resuming computes only the rest, once', async () => {
  const mesh = await cluster().connect()
  const { job, path, calls, error } = await failedSave(mesh.range(0, 3, 1, 3), 'out')
  const advice = expect.stringMatching(
    `2 of 3 parts are finished and stay until .*shoal job resume ${job.jobId}`,
  ) as string
  expect(error).toMatchObject({ message: advice })
  expect(await job.status()).toMatchObject({ status: 'failed', parts: { done: 2, of: 3 }, advice })
  await Promise.all([job.resume(), mesh.detachedJob(job.jobId).resume()])
  const events = await Array.fromAsync(mesh.jobEvents(job.jobId, { follow: true }))
  await job.wait()
  expect(await mesh.jsonLines(path).collect()).toEqual([0, 1, 2])
  expect(calls().toSorted((a, b) => a - b)).toEqual([0, 1, 2])
  expect(events.flatMap(event => (event.type === 'job-ended' ? event.status : []))).toEqual([
    'failed',
    'done',
  ])
  expect(events.map(({ seq }) => seq)).toEqual([...events.keys()])
  await expect(job.resume()).rejects.toMatchObject(refused('it is done'))
  await isRemoved(mesh, job)
})

test('resume is refused with the name of a changed input file, and cancelling removes the parts', async () => {
  const mesh = await cluster().connect()
  const input = own('/in,put')
  await mesh.fs.put(`${input}/empty`, Buffer.from(''), { parents: true })
  for (const name of ['a', 'b']) await mesh.fs.put(`${input}/${name}`, Buffer.from(`${name}\n`))
  const { job } = await failedSave(mesh.textFile([input]), 'out')
  await mesh.fs.put(`${input}/c`, Buffer.from('c\n'))
  await expect(job.resume()).rejects.toMatchObject(refused(`${input}/c was added`))
  await mesh.fs.append(`${input}/b`, Buffer.from('more\n'))
  await expect(job.resume()).rejects.toMatchObject(refused(`${input}/b was appended to`))
  await mesh.fs.put(`${input}/a`, Buffer.from('A\n'), { overwrite: true })
  await expect(job.resume()).rejects.toMatchObject(refused(`${input}/a was replaced`))
  await mesh.fs.rm(input, { recursive: true })
  await expect(job.resume()).rejects.toMatchObject(refused(`${input}/a was removed`))
  await job.cancel()
  await isRemoved(mesh, job)
  await expect(job.resume()).rejects.toMatchObject(refused('expired or were removed'))
})

test('a recomputed shuffle must match the finished parts, also after all peers were killed', async () => {
  const before = await cluster().connect()
  const same = await failedSave(counted(before).repartition(2), 'same')
  const other = await failedSave(random(before), 'other')
  const running = await heldSave(random(before), 'running')
  await partsAre(running.job, 1)
  await Promise.all(cluster().peers.map(peer => peer.kill()))
  writeFileSync(running.order, 'pass')
  const mesh = await restartAll()
  for (const { job } of [same, other]) await mesh.detachedJob(job.jobId).resume()
  await mesh.detachedJob(same.job.jobId).wait()
  const pairs = (await mesh.jsonLines(same.path).collect()).map(String).toSorted()
  expect(pairs).toEqual(Array.from({ length: 12 }, (_, key) => `${key},5`).toSorted())
  expect(same.calls()).toHaveLength(12)
  for (const { job, path } of [other, running]) {
    await expect(mesh.detachedJob(job.jobId).wait()).rejects.toMatchObject({
      code: 'TASK_NONDETERMINISTIC',
      message: expect.stringContaining('no longer fits the finished parts') as string,
    })
    await expect(mesh.fs.stat(path)).rejects.toMatchObject({ code: 'NOT_FOUND' })
  }
  // Without finished parts, the shuffle has nothing to match.
  await mesh.fs.rm(`/.jobs/${other.job.jobId.replace('/', '-')}/out/part-00000.jsonl`)
  await mesh.detachedJob(other.job.jobId).resume()
  await mesh.detachedJob(other.job.jobId).wait()
  const numbers = await mesh
    .jsonLines<[number, number]>(other.path)
    .map(([, n]) => n)
    .collect()
  expect(numbers.toSorted((a, b) => a - b)).toEqual(Array.from({ length: 200 }, (_, n) => n))
})

describe('resuming a failed save', () => {
  test('the CLI shows and resumes a save whose commit failed, after a leader change', async () => {
    const mesh = await cluster().connect()
    const { job, path, order } = await heldSave(mesh.range(0, 2, 1, 2), 'out')
    await mesh.fs.mkdir(path)
    writeFileSync(order, 'pass')
    await expect(job.wait()).rejects.toMatchObject({ code: 'ALREADY_EXISTS' })
    await mesh.fs.rm(path, { recursive: true })
    await (await cluster().leader()).kill()
    const peer = await cluster().leader()
    const run = async (...args: string[]): Promise<string> => {
      const place = ['--peer', peer.addresses[0]!, '--key', join(peer.dataDirectory, 'mesh.key')]
      const ran = await shoal(['job', ...args, job.jobId, ...place], { cwd: cluster().directory })
      return ran.stdout + ran.stderr
    }
    expect(await run()).toMatch(/failed[^]*ALREADY_EXISTS[^]*2 of 2 parts are finished and stay until/)
    expect(await run('resume')).toContain('is resumed: 2 of 2 parts are finished')
    expect(await run('result')).toContain(`saved in ${path}`)
    expect(await run('resume')).toContain('cannot be resumed: it is done')
  })

  test('a resumed save keeps its variables and query, and is refused if its table has new files', async () => {
    const mesh = await cluster().connectWith({ runtimeEnv: { envVars: { RATE: '19' } } })
    const table = own('/table')
    await mesh
      .range(0, 400, 1, 2)
      .map(id => ({ id, key: id % 20 }))
      .saveAsParquet(table)
    const sums = mesh.sql(`select key, count(*)::int n from '${table}/*.parquet' group by key`, {
      tuning: { wholeBytes: 0, parts: 2 },
    })
    const { job, path } = await failedSave(
      sums.map(row => Number(row['n']) * Number(process.env['RATE'])).repartition(2),
      'out',
    )
    const other = await cluster().connect()
    const again = other.detachedJob(job.jobId)
    await other.fs.cp(`${table}/part-00000.parquet`, `${table}/late.parquet`)
    await expect(again.resume()).rejects.toMatchObject(refused('late.parquet was added'))
    await other.fs.rm(`${table}/late.parquet`)
    await again.resume()
    await again.wait()
    expect(await other.jsonLines(path).collect()).toEqual(Array.from({ length: 20 }, () => 20 * 19))
  })

  test('the files that are sent with a job outlive its program, a failure and a restart', async () => {
    const program = await cluster().connectWith({ runtimeEnv: { files: ['LICENSE'] } })
    const rows = program
      .range(0, 2, 1, 2)
      .map(() => ({ cwd: process.cwd(), text: readFileSync('LICENSE', 'utf8') }))
    const { job, path } = await failedSave(rows, 'out')
    await program.close()
    const mesh = await restartAll()
    await mesh.detachedJob(job.jobId).resume()
    await mesh.detachedJob(job.jobId).wait()
    const row = {
      cwd: expect.stringContaining(cluster().directory) as string,
      text: readFileSync('LICENSE', 'utf8'),
    }
    expect(await mesh.jsonLines(path).collect()).toEqual([row, row])
  })

  test('a resumed append with partitionBy adds each row once', async () => {
    const mesh = await cluster().connect()
    const path = own('/table')
    const repaired = join(cluster().directory, own('/repaired'))
    const rows = mesh.range(0, 12, 1, 3).map(id => ({ id, key: id % 2 }))
    const options = { mode: 'append', partitionBy: ['key'] } as const
    await rows.saveAsJsonLines(path, options)
    const job = await rows
      .map(row => {
        if (row.id === 11 && !existsSync(repaired)) throw new Error('HTTP 503')
        return row
      })
      .detached()
      .saveAsJsonLines(path, options)
    await expect(job.wait()).rejects.toThrow(/of 3 parts are finished/)
    expect(await mesh.jsonLines(path).count()).toBe(12)
    writeFileSync(repaired, '')
    await job.resume()
    await job.wait()
    const counts = await mesh
      .jsonLines<{ id: number }>(path)
      .map(({ id }) => id)
      .countByValue()
    expect([...counts.values()]).toEqual(Array.from({ length: 12 }, () => 2))
  })

  test('the parts of a failed save expire', async () => {
    const mesh = await cluster().connect()
    const { job } = await failedSave(mesh.range(0, 2, 1, 2), 'out', 1_000)
    await isRemoved(mesh, job)
    await expect(job.resume()).rejects.toMatchObject(refused('expired'))
  })
})
