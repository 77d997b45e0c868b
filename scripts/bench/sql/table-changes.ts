import type { Mesh } from '../../../src/node/index.ts'
import { commitName, LOG_FOLDER } from '../../../src/sql/delta/log/log-files.ts'
import { bytesOf } from '../../../test/support/file-bytes.ts'
import { commitOf, metaData, PROTOCOL } from '../../../test/support/sql/delta-logs.ts'
import { BenchMesh } from '../bench-mesh.ts'
import { interleaved, median, ms, timeMs, type Figures } from '../figures.ts'

/** The costs of keeping a table for a long time, and of correcting one row. */

const INSERTS = 5_000
const MAINTENANCE_EVERY = 250
/** The first and the last of this many maintenance runs are compared. */
const COMPARED_RUNS = 4
const PLANS = 9
const FILES = 200
const FILE_ROWS = 100_000

interface Sample {
  names: number
  bytes: number
  planMs: number
}

/** Names, bytes and planning time at their peaks, just before maintenance, early and late in a table's life. */
export async function tableMaintenance(figures: Figures): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, http: false })
  const { mesh } = bench
  // Without a retention period, the run stands for one that lasts much longer than that period.
  const configuration = {
    'delta.logRetentionDuration': 'interval 0 seconds',
    'delta.deletedFileRetentionDuration': 'interval 0 seconds',
  }
  const log = `/tables/events/${LOG_FOLDER}`
  const creation = commitOf([PROTOCOL, metaData({ id: 'long', shop: 'string' }, { configuration })])
  await mesh.fs.mkdir(log, { parents: true })
  await mesh.fs.put(`${log}/${commitName(0)}`, bytesOf(creation))
  const samples: Sample[] = []
  const maintenanceMs: number[] = []
  for (let id = 1; id <= INSERTS; id++) {
    await mesh.execute('INSERT INTO events VALUES ($1, $2)', { values: [id, `shop ${id % 7}`] })
    if (id % MAINTENANCE_EVERY !== 0) continue
    samples.push(await sampleOf(mesh))
    maintenanceMs.push(await timeMs(() => mesh.execute('OPTIMIZE events; VACUUM events')))
  }
  await expectValue(mesh, 'SELECT sum(id) FROM events', (INSERTS * (INSERTS + 1)) / 2)
  const units = { names: 'names', bytes: 'bytes', planMs: 'ms to plan' }
  for (const key of ['names', 'bytes', 'planMs'] as const) {
    const peak = (some: Sample[]): number => Math.max(...some.map(sample => sample[key]))
    const [early, late] = [peak(samples.slice(0, COMPARED_RUNS)), peak(samples.slice(-COMPARED_RUNS))]
    figures.add({
      name: `${units[key]}, up to ${INSERTS} inserts`,
      value: late.toFixed(0),
      against: `${early.toFixed(0)} up to ${COMPARED_RUNS * MAINTENANCE_EVERY}`,
      score: late / early,
      target: { atMost: 1.5 },
    })
  }
  figures.add({
    name: `OPTIMIZE and VACUUM after ${MAINTENANCE_EVERY} inserts`,
    value: ms(median(maintenanceMs)),
  })
}

async function sampleOf(mesh: Mesh): Promise<Sample> {
  const stored = { names: 0, bytes: 0 }
  for await (const { type, sizeBytes } of mesh.fs.walk('/tables/events')) {
    stored.names++
    if (type === 'file') stored.bytes += sizeBytes
  }
  const times: number[] = []
  while (times.length < PLANS)
    times.push(await timeMs(() => mesh.sql('SELECT shop, count(*) FROM events GROUP BY ALL').explain()))
  return { ...stored, planMs: median(times) }
}

/** An UPDATE of one row, against the same change by a rewrite of the whole table. */
export async function rowChange(figures: Figures, { rounds }: { rounds: number }): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, http: false })
  const { mesh } = bench
  await mesh.execute('CREATE TABLE orders (id BIGINT, customer VARCHAR, amount BIGINT)')
  const insert = 'INSERT INTO orders SELECT id, md5(id::VARCHAR), 0 FROM range($1::BIGINT, $2::BIGINT) t(id)'
  for (let file = 0; file < FILES; file++)
    await mesh.execute(insert, { values: [file * FILE_ROWS, (file + 1) * FILE_ROWS], tuning: { parts: 1 } })
  await expectValue(mesh, `SELECT count(DISTINCT f) FROM delta_scan('/tables/orders', filename = 'f')`, FILES)
  const change = (text: string) => (round: number) =>
    timeMs(() => mesh.execute(text, { values: [round * FILE_ROWS + 7] }))
  const { update, rewrite } = await interleaved(rounds, {
    update: change('UPDATE orders SET amount = amount + 1 WHERE id = $1'),
    // It writes to another table, so that the first keeps its files.
    rewrite: change(
      'CREATE OR REPLACE TABLE rewritten AS SELECT * REPLACE (amount + (id = $1)::INT AS amount) FROM orders',
    ),
  })
  await expectValue(mesh, 'SELECT sum(amount) FROM orders', rounds + 1)
  const { table } = await mesh.execute<{ operationMetrics: Record<string, string> }>(
    'DESCRIBE HISTORY orders LIMIT 1',
  )
  const removed = Number((await table!.first()).operationMetrics['numRemovedFiles'])
  figures.add({
    name: `files of ${FILES} that an UPDATE of one row rewrites`,
    value: `${removed}`,
    score: removed,
    target: { atMost: 1 },
  })
  figures.add({
    name: 'UPDATE of one row',
    value: ms(update),
    against: `${ms(rewrite)} for a full rewrite`,
    score: update / rewrite,
    target: { atMost: 0.2 },
  })
}

async function expectValue(mesh: Mesh, query: string, expected: number): Promise<void> {
  const [value] = Object.values(await mesh.sql(query).first())
  if (Number(value) !== expected) throw new Error(`${query} gave ${String(value)}, not ${expected}`)
}
