import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { udf } from '../../../src/index.ts'
import { shoal } from '../../support/cli/cli-process.ts'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { readAttempts, recordAttempt } from '../../support/rdd/attempt-log.ts'
import { sleepSync } from '../../support/sleep-sync.ts'
import { WAYS } from '../../support/sql/ways.ts'
import { waitFor } from '../../support/wait-for.ts'

const cluster = useCluster(3)
const TASKS = 12
/** A peer that did not wait would leave within a quarter of this. */
const STAYS_MS = 2_000

/** A temporary peer with half of the workers, a client, and files through which tasks report and are released. */
async function withTemporaryPeer(name: string) {
  const mesh = await cluster().connect(cluster().peers[0])
  const peer = await cluster().add({ temporary: true, workers: 3 })
  const [log, gate] = ['log', 'gate'].map(file => join(cluster().directory, `${name}-${file}`))
  await waitFor('the new peer to get tasks', async () => {
    const warmUp = `${log}-warm-up`
    await mesh.range(0, TASKS, 1, TASKS).foreach(n => (recordAttempt(warmUp, 'warm-up', n), sleepSync(100)))
    return readAttempts(warmUp).some(({ pid }) => pid === peer.pid)
  })
  const attempts = stage => readAttempts(log).filter(each => each.stage === stage)
  return { mesh, peer, log, gate, attempts }
}

/** The second stage waits at the gate, with half of its tasks still to start. */
function gatedShuffle(mesh, log: string, gate: string): Promise<number> {
  return mesh
    .range(0, TASKS, 1, TASKS)
    .flatMap(n => {
      recordAttempt(log, 'map', n)
      sleepSync(200)
      return Array.from({ length: 100 }, (_, key) => [key, n])
    })
    .reduceByKey((a, b) => a + b, TASKS)
    .mapPartitionsWithIndex((index, pairs) => {
      recordAttempt(log, 'reduce', index)
      while (!existsSync(gate)) sleepSync(20)
      return pairs
    })
    .values()
    .sum({ speculation: false })
}
const SUM = 50 * TASKS * (TASKS - 1)

test('a draining peer stays until its job has ended, and no task runs twice', async () => {
  const { mesh, peer, log, gate, attempts } = await withTemporaryPeer('waits')
  const sum = gatedShuffle(mesh, log, gate)
  await waitFor('the second stage', () => attempts('reduce').length >= 6)
  expect(attempts('map').map(({ pid }) => pid)).toContain(peer.pid)
  expect(await mesh.drain(peer.id)).toMatchObject({ jobs: 1, blocks: 0, done: false })
  await wait(STAYS_MS)
  expect(await mesh.drainStatus(peer.id)).toMatchObject({ state: 'up', jobs: 1 })
  writeFileSync(gate, '')
  expect(await sum).toBe(SUM)
  await peer.drained(30_000)
  expect([attempts('map').length, attempts('reduce').length]).toEqual([TASKS, TASKS])
})

test('shoal drain --notice limits the wait, and the job then repeats the lost tasks', async () => {
  const { mesh, peer, log, gate, attempts } = await withTemporaryPeer('notice')
  const sum = gatedShuffle(mesh, log, gate)
  await waitFor('the second stage', () => attempts('reduce').length >= 6)
  const [first] = cluster().peers
  const target = ['--peer', first.addresses[0], '--key', join(first.dataDirectory, 'mesh.key')]
  const { code, stdout, stderr } = await shoal(['drain', peer.name, '--notice', '3s', ...target], {
    cwd: cluster().directory,
  })
  expect([code, stdout]).toEqual([0, expect.stringContaining('has left')])
  expect(stderr).toContain('it waits for 1 running job until its notice is over')
  await peer.drained(30_000)
  writeFileSync(gate, '')
  expect(await sum).toBe(SUM)
  expect(attempts('map').length).toBeGreaterThan(TASKS)
})

test('a draining peer stays for the later steps of a query, which are jobs of their own', async () => {
  const { mesh, peer, log, gate, attempts } = await withTemporaryPeer('query')
  for (let file = 0; file < TASKS; file++)
    await mesh.fs.put(`/rows/${file}.csv`, `n\n${file}\n`, { parents: true })
  const functions = {
    scanned: udf('INTEGER', n => (recordAttempt(log, 'scan', Number(n)), sleepSync(500), Number(n))),
    gated: udf('INTEGER', n => {
      recordAttempt(log, 'last', Number(n))
      while (!existsSync(gate)) sleepSync(20)
      return Number(n)
    }),
  }
  const sql =
    "select gated(sum(m)::int) as total from (select n, scanned(n) as m from '/rows/*.csv') group by n"
  const rows = mesh.sql(sql, { functions, tuning: { ...WAYS['by key'], parts: TASKS } }).collect()
  await waitFor('the first step to run on the peer', () =>
    attempts('scan').some(({ pid }) => pid === peer.pid),
  )
  await mesh.drain(peer.id)
  await waitFor('the last step', () => attempts('last').length > 0)
  const scans = attempts('scan').length
  await wait(STAYS_MS)
  expect(await mesh.drainStatus(peer.id)).toMatchObject({ state: 'up', jobs: 1 })
  writeFileSync(gate, '')
  expect(await rows).toHaveLength(TASKS)
  await peer.drained(30_000)
  expect(attempts('scan')).toHaveLength(scans)
})

test('a draining peer does not wait for a job that began without it', async () => {
  const mesh = await cluster().connect(cluster().peers[0])
  const [log, gate] = ['log', 'gate'].map(file => join(cluster().directory, `other-${file}`))
  const running = mesh.range(1, 2, 1, 1).foreach(n => {
    recordAttempt(log, 'other', n)
    while (!existsSync(gate)) sleepSync(20)
  })
  await waitFor('its only task to start', () => existsSync(log))
  const peer = await cluster().add({ temporary: true })
  await waitFor('the peer to be a member', () => mesh.drain(peer.id).catch(() => undefined))
  await peer.drained(30_000)
  writeFileSync(gate, '')
  await running
  await expect(mesh.drain('p3', { noticeMs: -1 })).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
})

test('a draining peer stays between the two jobs of a save, so that no call is made twice', async () => {
  const { mesh, peer, log, gate, attempts } = await withTemporaryPeer('save')
  const saved = mesh
    .range(0, TASKS, 1, TASKS)
    .mapAsync(async n => {
      recordAttempt(log, 'call', n)
      while (!existsSync(gate)) await new Promise(resolve => setTimeout(resolve, 20))
      return { n }
    })
    .saveAsTable('called')
  await waitFor('a call on the peer', () => attempts('call').some(({ pid }) => pid === peer.pid))
  await mesh.drain(peer.id)
  writeFileSync(gate, '')
  await saved
  await peer.drained(60_000)
  expect(attempts('call')).toHaveLength(TASKS)
})

test('a draining peer stays for the next action of a program that has cached partitions on it', async () => {
  const { mesh, peer, log, gate, attempts } = await withTemporaryPeer('cache')
  const cached = mesh
    .range(0, TASKS, 1, TASKS)
    .map(n => {
      recordAttempt(log, 'call', n)
      while (!existsSync(gate)) sleepSync(20)
      return n
    })
    .cache()
  const counted = cached.count({ speculation: false })
  await waitFor('a call on the peer', () => attempts('call').some(({ pid }) => pid === peer.pid))
  await mesh.drain(peer.id)
  writeFileSync(gate, '')
  await counted
  await wait(STAYS_MS)
  expect(await cached.collect()).toHaveLength(TASKS)
  expect(attempts('call')).toHaveLength(TASKS)
  await peer.drained(60_000)
})
