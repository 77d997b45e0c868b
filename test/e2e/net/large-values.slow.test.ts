import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { useCluster } from '../../support/cluster/use-cluster.ts'

const cluster = useCluster(3, { throughProxies: true })

const BYTES = 5e6
const ENDS = ['client', 'p1', 'p2', 'p3']

/** Numbered rows that do not compress. */
function noise(): [number, string][] {
  return Array.from({ length: 5_000 }, (_, i) => [i, randomBytes(750).toString('base64')])
}

/** What the client and each peer send meanwhile, as multiples of the data. */
async function sentDuring(act: () => Promise<void>): Promise<number[]> {
  const sent = (): number[] => ENDS.map(end => cluster().links.sentBytes(end))
  const before = sent()
  await act()
  return sent().map((bytes, i) => (bytes - before[i]!) / BYTES)
}

test('no host sends a broadcast twice', async () => {
  const mesh = await cluster().connect()
  const shared = mesh.broadcast(new Uint8Array(randomBytes(BYTES)))
  const lengths = mesh
    .range(0, 12, 1, 12)
    .mapAsync(() => new Promise<number>(resolve => void setTimeout(resolve, 100, shared.value.length)))
  const sent = await sentDuring(async () => expect(await lengths.sum()).toBe(12 * BYTES))
  expect(sent[0]).toBeGreaterThan(1)
  expect(Math.max(...sent)).toBeLessThan(1.5)
})

test('the client uploads parallelize() rows once for all actions, and no host sends them twice', async () => {
  const mesh = await cluster().connect()
  const rows = noise()
  const rdd = mesh.parallelize(rows, 6)
  const first = await sentDuring(async () => {
    const lengths = rdd.mapAsync(
      ([, text]) => new Promise<number>(resolve => void setTimeout(resolve, 2, text.length)),
    )
    expect(await lengths.sum()).toBe(BYTES)
  })
  expect(first[0]).toBeGreaterThan(1)
  expect(Math.max(...first)).toBeLessThan(1.5)
  const [later] = await sentDuring(async () => {
    expect(await rdd.collect()).toEqual(rows)
    expect(
      await rdd
        .zip(rdd)
        .mapPartitions(pairs => [[...pairs].length])
        .sum(),
    ).toBe(rows.length)
    expect(await rdd.sortBy(([n]) => -n).first()).toEqual(rows.at(-1))
  })
  expect(later).toBeLessThan(0.5)
})

test('a large parallelize() RDD works as a SQL table and as the source of a persisted RDD', async () => {
  const mesh = await cluster().connect()
  const rows = noise().map(([n, text]) => ({ n, text }))
  const table = mesh.parallelize(rows, 4)
  const query = mesh.sql('select count(distinct text)::integer as texts from t', { tables: { t: table } })
  expect(await query.collect()).toEqual([{ texts: rows.length }])
  const persisted = table.map(({ n }) => n).persist()
  for (const _ of [1, 2]) expect(await persisted.collect()).toEqual(rows.map(({ n }) => n))
})

test('a detached job stores its parallelize() rows in replicated files, and runs without its client', async () => {
  const mesh = await cluster().connect()
  // More than one block, and a slice that spans two blocks.
  const rows = noise()
  const { jobId } = await mesh.parallelize(rows, 4).detached().collect()
  const stored = await mesh.fs.ls(`/.jobs/${jobId.replace('/', '-')}`)
  await mesh.close()
  expect(stored.find(({ name }) => name === 'plan')?.sizeBytes).toBeLessThan(10_000)
  expect(stored.find(({ name }) => name === 'rows-0-0')).toMatchObject({ replication: 3 })
  const other = await cluster().connect()
  expect(await other.detachedJob(jobId).result()).toEqual(rows)
})
