import { text as textOf } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { sleep } from '../../../src/base/index.ts'
import { LocalCluster } from '../../support/cluster/local-cluster.ts'
import { waitFor } from '../../support/wait-for.ts'

const LARGE = 'line\n'.repeat(40_000)

let cluster: LocalCluster
beforeAll(async () => {
  cluster = await LocalCluster.start(3)
})
afterAll(() => cluster[Symbol.asyncDispose]())

test('a rolling restart under load fails no client, and applies each write once', async () => {
  const clients = await cluster.clients(3)
  const first = clients[0]!
  await first.fs.put('/input', LARGE, { partitionBytes: 50_000 })
  await first.execute('create table t (n integer)')
  const errors: unknown[] = []
  const over = new AbortController()
  const loops: { done: number; ended?: Promise<void> }[] = []
  const repeat = (step: (n: number) => Promise<unknown>): { done: number } => {
    const loop: (typeof loops)[number] = { done: 0 }
    loop.ended = (async () => {
      for (; !over.signal.aborted; loop.done++) {
        await step(loop.done).catch((error: unknown) => errors.push(error))
        await sleep(50)
      }
    })()
    loops.push(loop)
    return loop
  }
  const writers = []
  for (const [k, mesh] of clients.entries()) {
    const { fs } = mesh
    await fs.put(`/${k}/log`, '', { parents: true })
    const appends = repeat(n => fs.append(`/${k}/log`, `${n}\n`))
    const puts = repeat(async n => {
      const content = n % 4 === 0 ? LARGE : `${n}`
      await fs.put(`/${k}/new`, content)
      await fs.rename(`/${k}/new`, `/${k}/${n}`)
      expect(await textOf(fs.get(`/${k}/${n}`))).toBe(content)
    })
    repeat(async () => expect(await mesh.textFile('/input').repartition(2).count()).toBe(40_000))
    writers.push({ appends, puts })
  }
  const inserts = repeat(n => first.execute(`insert into t values (${n})`))

  try {
    for (const peer of cluster.peers) {
      const before = loops.map(({ done }) => done)
      await waitFor('all loops to advance', () => loops.every(({ done }, at) => done > before[at]!), 60_000)
      expect(await peer.stop()).toBe(0)
      await cluster.heal()
    }
  } finally {
    over.abort()
    for (const { ended } of loops) await ended
  }

  expect(errors).toEqual([])
  for (const [k, { appends, puts }] of writers.entries()) {
    const lines = Array.from({ length: appends.done }, (_, n) => `${n}\n`)
    expect(await textOf(first.fs.get(`/${k}/log`))).toBe(lines.join(''))
    expect(await first.fs.ls(`/${k}`)).toHaveLength(puts.done + 1)
  }
  expect(await first.sql('select n from t order by n').collect()).toEqual(
    Array.from({ length: inserts.done }, (_, n) => ({ n })),
  )
}, 240_000)

test('a client fails over from a peer with a full disk, and an append cut off by a stop releases its lease', async () => {
  const [full, healthy] = await cluster.followers()
  const other = await cluster.connect(healthy)
  await other.fs.put('/seven', '7')
  full!.fillDisk()
  await waitFor('the log to be blocked', async () => {
    await other.fs.touch('/touched')
    return (await full!.status()).space === 'full'
  })
  const [reader, writer] = await Promise.all([cluster.connect(full), cluster.connect(full)])
  expect(await textOf(reader.fs.get('/seven'))).toBe('7')
  await writer.fs.append('/seven', '8')
  await writer.execute('create table u as select 7 as n')
  await writer.range(0, 12, 1, 12).saveAsTextFile('/saved')
  const staying = await cluster.connectWith({ waitMs: 0 }, full)
  await expect(staying.fs.stat('/seven')).rejects.toMatchObject({ code: 'DISK_FULL' })
  await full!.kill()
  await cluster.heal()

  async function* endless(): AsyncGenerator<string> {
    yield 'lost'
    await new Promise(() => {})
  }
  const failure = other.fs.append('/seven', endless()).catch(String)
  await waitFor('the lease', async () => (await other.fs.openWrites('/seven')).length === 1)
  await healthy!.stop()
  expect(await failure).toContain(`peer ${healthy!.name} is stopping`)
  await other.fs.append('/seven', '9')
  expect(await textOf(other.fs.get('/seven'))).toBe('789')
}, 240_000)
