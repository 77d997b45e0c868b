import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { createPeer, type Mesh, type PeerStatus } from '../../../src/node/index.ts'
import type { RDD } from '../../../src/rdd/index.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import type { PeerProcess } from '../../support/cluster/peer-process.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

const GPU = { gpu: 1 }

describe('on three peers, of which one has a GPU and four workers', () => {
  const cluster = useCluster(2, { tasks: 'processes' })
  let gpuPeer: PeerProcess
  let mesh: Mesh
  let file: string
  let tests = 0

  beforeAll(async () => {
    gpuPeer = await cluster().add({ workers: 4, resources: GPU })
  })

  beforeEach(async () => {
    await cluster().heal()
    mesh = await cluster().connect()
    file = join(cluster().directory, `tasks-${++tests}`)
  })

  /** Each task records its start and its end, with its peer and its worker. It ends once the gate is open. */
  function noted(tasks: number, isGated = false): RDD<number> {
    const path = file
    const task = async (n: number): Promise<number> => {
      appendFileSync(path, `start ${process.ppid} ${process.pid}\n`)
      for (let isShut = true; isShut; isShut = isGated && !existsSync(`${path}.open`)) await sleep(20)
      appendFileSync(path, `end ${process.ppid} ${process.pid}\n`)
      return n
    }
    return mesh.range(0, tasks, 1, tasks).mapAsync(task).withResources(GPU)
  }

  async function expectOneAtATime(tasks: number): Promise<void> {
    const lines = readFileSync(file, 'utf8').trimEnd().split('\n')
    const place = `${(await gpuPeer.status()).pid} ${lines[0]!.split(' ')[2]}`
    expect(lines).toEqual(Array.from({ length: tasks }, () => [`start ${place}`, `end ${place}`]).flat())
  }

  test('GPU tasks of all jobs run on that peer one at a time in one worker, alongside other jobs', async () => {
    const detached = await noted(4).detached().count()
    const counts = [noted(6).repartition(2).count(), noted(5).count(), mesh.range(0, 60, 1, 60).count()]
    expect(await Promise.all([...counts, detached.result()])).toEqual([6, 5, 60, 4])
    await expectOneAtATime(15)
  })

  test('the stages before and after rows that are stored for two readers keep their resources', async () => {
    const peerOf = async (): Promise<number> => process.ppid
    const before = mesh.range(0, 6, 1, 6).mapAsync(peerOf)
    const after = noted(6)
      .zipWithIndex()
      .map(() => process.ppid)
    const peers = [...(await before.union(before).withResources(GPU).collect()), ...(await after.collect())]
    expect(peers).toEqual(Array(18).fill((await gpuPeer.status()).pid))
    await expectOneAtATime(6)
  })

  test('a model is loaded once for three actions and a query', async () => {
    const path = file
    const setup = (): number => (appendFileSync(path, '.'), 2)
    const rows = mesh
      .range(0, 12, 1, 12)
      .mapBatches((ids, factor) => ids.map(id => ({ n: id * factor })), { setup })
      .withResources(GPU)
    const query = mesh.sql('select max(n) as most from t', { tables: { t: rows } })
    const sorted = rows.sortBy(row => -row.n)
    const results = await Promise.all([rows.count(), rows.first(), sorted.first(), query.collect()])
    expect(results).toEqual([12, { n: 0 }, { n: 22 }, [{ most: 22 }]])
    expect(readFileSync(path, 'utf8')).toBe('.')
  })

  test('status shows the resource and its use, and other jobs overtake those that wait for it', async () => {
    const gated = noted(50, true).take(1)
    await waitFor('a task to start', () => existsSync(file))
    const { status, peers } = await mesh.report()
    expect(status.members.flatMap(({ name, resources }) => (resources ? [[name, resources]] : []))).toEqual([
      ['p3', GPU],
    ])
    expect(peers.find(({ name }) => name === 'p3')?.vitals).toMatchObject({
      resources: GPU,
      resourcesInUse: GPU,
    })
    const waiting = noted(3).count()
    expect(await mesh.range(0, 40, 1, 40).count()).toBe(40)
    writeFileSync(`${file}.open`, '')
    expect(await Promise.all([gated, waiting])).toEqual([[0], 3])
    await expectOneAtATime(4)
  })

  test('a job that needs more than any peer has fails before its first stage runs', async () => {
    const rdd = noted(2).repartition(2).withResources({ gpu: 2 })
    const error = {
      code: 'RESOURCE_MISSING',
      message: expect.stringMatching(/p3 has gpu=1.*--resources gpu=2/),
    }
    await expect(rdd.count()).rejects.toMatchObject(error)
    await expect((await rdd.detached().count()).result()).rejects.toMatchObject(error)
    expect(existsSync(file)).toBe(false)
  })

  test('createPeer rejects a resource amount of 0', async () => {
    const starting = createPeer({ dataDirectory: file, resources: { gpu: 0 } })
    await expect(starting).rejects.toMatchObject({ code: 'CONFIG_INVALID', details: { option: 'resources' } })
  })

  test('a GPU job waits for the killed GPU peer to return', async () => {
    const sum = noted(3, true).sum()
    await waitFor(
      'the job to run',
      async () => existsSync(file) && (await mesh.jobs()).at(-1)?.status === 'running',
    )
    await gpuPeer.kill()
    writeFileSync(`${file}.open`, '')
    await gpuPeer.start()
    expect(await sum).toBe(3)
  })

  test('a new leader accounts for the GPU held by a task that is still running', async () => {
    if ((await cluster().leader()) === gpuPeer) {
      await gpuPeer.stop()
      await cluster().leader()
      await cluster().heal()
    }
    const first = noted(3, true).count()
    await waitFor('a task to start', () => existsSync(file))
    await (await cluster().leader()).kill()
    await cluster().leader()
    const second = noted(2).count()
    expect(await mesh.range(0, 8, 1, 8).count()).toBe(8)
    writeFileSync(`${file}.open`, '')
    expect(await Promise.all([first, second])).toEqual([3, 2])
    await expectOneAtATime(5)
  })
})

describe('the command line', () => {
  let local: CliMesh

  beforeAll(() => {
    local = new CliMesh('resources')
  })

  afterAll(() => local[Symbol.asyncDispose]())

  test('starts peers with --resources, shows the resources, and keeps them across a restart', async () => {
    await expect(local.up('--resources', 'gpu')).rejects.toThrow('ended with 2')
    expect(
      await local.up('--peers', '1', '--no-http', '--resources', 'gpu=1', '--resources', 'ssd=2'),
    ).toContain('gpu=1,ssd=2')
    await local.run('stop', 'p1')
    await local.run('start', 'p1')
    expect((await local.json<PeerStatus>('status')).resources).toEqual({ gpu: 1, ssd: 2 })
    expect((await local.run('status')).stdout).toMatch(/RESOURCES.*\n.*gpu=0\/1,ssd=0\/2/)
    expect((await local.run('report')).stdout).toMatch(/resources +gpu=0\/1,ssd=0\/2 in use/)
  })
})
