import { mkdtempSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { collect } from '../../../../src/base/index.ts'
import {
  encodePlan,
  partitionInputs,
  programBlockHolders,
  ROWS,
  type Plan,
} from '../../../../src/rdd/index.ts'
import { waitFor } from '../../../support/wait-for.ts'
import { SESSION, TestMesh, type TestPeer } from './test-mesh.ts'

const LARGE = 3.5 * ROWS.pieceBytes

let directory: string
let mesh: TestMesh

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'shoal-rows-'))
  mesh = new TestMesh(directory)
})

afterEach(async () => {
  await mesh.close()
  await rm(directory, { recursive: true, force: true })
})

function slice(sizeBytes: number, partition: number): Uint8Array {
  return new Uint8Array(Buffer.alloc(sizeBytes, `partition ${partition}.`))
}

function planOf(sizes: readonly number[]): Plan {
  const slices = sizes.map(slice)
  const node = { partitions: slices.length, fingerprint: 'f', cached: false, label: 'parallelize' }
  return {
    version: 2,
    nodes: [{ ...node, op: 'parallelize', slices }],
    closures: [],
    action: { kind: 'count' },
  }
}

/** What the leader sends with the task of a partition. */
function holdersOf(plan: Plan, partition: number): Record<string, string[]> {
  const holders = programBlockHolders(plan)
  return Object.fromEntries(partitionInputs(plan, 0, partition).blocks.map(id => [id, holders.get(id)!]))
}

async function expectRead(peer: TestPeer, plan: Plan, partition: number, sizeBytes = LARGE): Promise<void> {
  const [blockId, holders] = Object.entries(holdersOf(plan, partition))[0]!
  const bytes = await collect(
    peer.broadcasts.rows.read(blockId, holders, new AbortController().signal),
    Infinity,
  )
  expect(Buffer.compare(bytes, slice(sizeBytes, partition))).toBe(0)
}

test('small inputs stay inline in the plan, as do slices smaller than a reference', () => {
  const few = planOf([30_000, 30_000])
  expect(mesh.shared.rows.offer(few).plan).toEqual(few)
  const some = planOf([100_000])
  expect(mesh.shared.rows.offer(some, true).plan).toEqual(some)
  expect(mesh.shared.rows.offer(some, false).plan).not.toEqual(some)
  const { plan } = mesh.shared.rows.offer(planOf([LARGE, 10, 0]))
  expect(encodePlan(plan).byteLength).toBeLessThan(500)
  expect([0, 1, 2].map(partition => Object.keys(holdersOf(plan, partition)).length)).toEqual([1, 0, 0])
})

test('a partition is uploaded once, stored only by peers that read it, and reused by later jobs', async () => {
  const [first, second, third] = mesh.peers(3)
  const source = planOf([LARGE, LARGE])
  {
    using job = mesh.shared.rows.offer(source)
    await Promise.all([expectRead(second!, job.plan, 0), expectRead(second!, job.plan, 0)])
  }
  using job = mesh.shared.rows.offer(source)
  expect(Object.values(holdersOf(job.plan, 0))).toEqual([['p2']])
  await expectRead(second!, job.plan, 0)
  await expectRead(third!, job.plan, 0)
  expect([mesh.sentBytes('client'), mesh.sentBytes('p2')]).toEqual([LARGE, LARGE])
  expect(first!.broadcasts.store.memoryBytes).toBe(0)
})

test('the client resends rows whose holder died, through another peer if its relay dies too', async () => {
  const [, second, third] = mesh.peers(4)
  const source = planOf([LARGE])
  await expectRead(second!, mesh.shared.rows.offer(source).plan, 0)
  mesh.kill('p2')
  const resume = mesh.holdUploadAt(LARGE + 1_000)
  const reading = expectRead(third!, mesh.shared.rows.offer(source).plan, 0)
  await waitFor('the upload to begin', () => third!.receivedBytes > 0)
  mesh.kill('p1')
  mesh.attachTo('p4')
  resume()
  await reading
})

test('a partition larger than the memory budget is delivered, and read from disk the next time', async () => {
  const [peer] = mesh.peers(1, ROWS.pieceBytes)
  const { plan } = mesh.shared.rows.offer(planOf([LARGE]))
  await expectRead(peer!, plan, 0)
  await expectRead(peer!, plan, 0)
  expect(peer!.broadcasts.store.memoryBytes).toBeLessThanOrEqual(ROWS.pieceBytes)
  expect(mesh.sentBytes('client')).toBe(LARGE)
})

test('small partitions are read ahead up to a bound, but not for tasks whose input is cached', async () => {
  const [peer] = mesh.peers(1)
  const sizeBytes = ROWS.readAheadBytes / 4
  const { plan } = mesh.shared.rows.offer(planOf(Array.from({ length: 8 }, () => sizeBytes)))
  const tasks = Array.from({ length: 8 }, (_, partition) => ({ holders: holdersOf(plan, partition) }))
  tasks[0]!.holders['kept/g/0'] = ['p1']
  peer!.broadcasts.rows.readAhead(tasks)
  for (const partition of [4, 1]) await expectRead(peer!, plan, partition, sizeBytes)
  expect(mesh.sentBytes('client')).toBe(ROWS.readAheadBytes)
})

test('peers drop the rows when the RDD is garbage collected or the session ends', async () => {
  const [peer] = mesh.peers(1)
  const { store } = peer!.broadcasts
  const run = async (): Promise<void> => {
    using job = mesh.shared.rows.offer(planOf([LARGE]))
    await expectRead(peer!, job.plan, 0)
    expect(store.memoryBytes).toBe(LARGE)
  }
  await run()
  setFlagsFromString('--expose-gc')
  await waitFor('the rows to be dropped', () => {
    runInNewContext('gc()')
    return store.memoryBytes === 0
  })
  await run()
  await peer!.broadcasts.dropSession(SESSION)
  expect(store.memoryBytes).toBe(0)
})
