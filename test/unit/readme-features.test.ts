/**
 * The usual case of each feature that the README names, so that every commit tests it. The details are in slow files. PostgreSQL as
 * a source or target is missing, because it needs a server; a killed peer is in `test/e2e`.
 */
import { afterAll, describe, expect, test } from 'vitest'
import { createLocal } from '../../src/index.ts'
import { connectTo, useListener } from '../support/postgres/use-listener.ts'
import { recorder } from '../support/rdd/recorder.ts'

const mesh = createLocal({ onWarning: warning => expect.unreachable(warning) })
const idsOf = async (table: string) =>
  (await mesh.sql(`select id::int as id from ${table} order by id`).collect()).map(row => row.id)

afterAll(() => mesh[Symbol.asyncDispose]())

describe('a batch that is repeated after an interruption is loaded once', () => {
  /** Leaves the loop after its first save, as a crash would, and then runs it to its end. */
  async function loadTwice(batches, table: string, rowsOf): Promise<void> {
    for (const isInterrupted of [true, false])
      for await (const batch of batches()) {
        await rowsOf(batch).saveAsTable(table, { mode: 'append', ...batch.txn })
        if (isInterrupted) break
      }
  }

  test('from new files', async () => {
    for (const id of [1, 2]) await mesh.fs.put(`/inbox/${id}.csv`, `id\n${id}\n`, { parents: true })
    const batches = () => mesh.newFiles('/inbox', { checkpoint: 'files', maxFiles: 1 })
    await loadTwice(batches, 'from_files', batch => mesh.read.csv(batch.paths))
    expect(await idsOf('from_files')).toEqual([1, 2])
  })

  test('from the offsets of a log', async () => {
    const bounds = () => [{ key: 'topic', start: 0n, end: 5n }]
    const batches = () => mesh.newRanges('log', { checkpoint: 'ranges', bounds, maxOffsets: 2 })
    await loadTwice(batches, 'from_log', ({ ranges: [{ start, end }] }) =>
      mesh.sql(`from range(${start}, ${end}) r(id)`),
    )
    expect(await idsOf('from_log')).toEqual([0, 1, 2, 3, 4])
  })
})

test('a change of a few rows leaves the files of a table as they are', async () => {
  await mesh.execute(
    'create table large tblproperties (delta.enableDeletionVectors = true) as from range(100) r(id)',
  )
  const actionsOf = async (version: number) =>
    (await mesh.textFile(`/tables/large/_delta_log/${String(version).padStart(20, '0')}.json`).collect())
      .map(line => JSON.parse(line).add)
      .filter(Boolean)
  await mesh.execute('update large set id = 100 where id = 0')
  const [{ path }] = await actionsOf(0)
  expect(await actionsOf(1)).toContainEqual(
    expect.objectContaining({ path, deletionVector: expect.objectContaining({ cardinality: 1 }) }),
  )
  expect(await idsOf('large')).toEqual(Array.from({ length: 100 }, (_, at) => at + 1))
})

test('calls keep their rate, and a second run makes only those that are missing', async () => {
  const { events, record } = recorder()
  const call = async ({ id }) => {
    record({ id, atMs: performance.now() })
    return { id }
  }
  const source = mesh.sql('select id::int as id from range(6) r(id)')
  const startMs = performance.now()
  for (const isInterrupted of [true, false])
    for await (const { rows } of mesh.newRows(source, { key: 'id', missingIn: 'answers', maxRows: 3 })) {
      await rows.mapAsync(call, { ratePerSecond: 10 }).saveAsTable('answers', { mode: 'append' })
      if (isInterrupted) break
    }
  expect(await idsOf('answers')).toEqual([0, 1, 2, 3, 4, 5])
  expect(events).toHaveLength(6)
  // A busy machine only delays calls, so a lower bound is safe.
  expect(events[2].atMs - startMs).toBeGreaterThan(190)
})

test('a job reads only the columns that its functions use', async () => {
  await mesh
    .sql(`from (values ('ORD', 90, 'a'), ('DFW', 5, 'b')) t(origin, delay, tail)`)
    .saveAsParquet('/flights')
  const late = mesh
    .parquet<{ origin: string; delay: number }>('/flights')
    .filter(flight => flight.delay > 60)
    .map(flight => [flight.origin, 1])
    .reduceByKey((a, b) => a + b)
  expect(await late.explain()).toContain('reads only delay, origin')
  expect(await late.collect()).toEqual([['ORD', 1]])
})

describe('a dashboard', () => {
  const server = useListener({ cachesResults: true })

  test("gets PostgreSQL's answers, and sees a write at once", async () => {
    await server.peer.mesh.execute('create table orders as select 5 as qty')
    const { values } = await connectTo(server.url(), 'shoal_pg')
    const sql = 'select sum(qty) / 2 from orders'
    for (const _ of ['computed', 'cached']) expect(await values(sql)).toEqual(['2'])
    await server.peer.mesh.execute('insert into orders values (4)')
    expect(await values(sql)).toEqual(['4'])
  })
})
