import assert from 'node:assert/strict'
import { attach, type Mesh } from '../../../src/node/index.ts'
import { BenchMesh, residentBytes, withWorkers } from '../bench-mesh.ts'
import { ms, timeMs, type Figures } from '../figures.ts'

const MIB = 2 ** 20
const ROW_BYTES = 210
const LOOK_EVERY_MS = 50

export interface SqlMemoryOptions {
  /** Bytes of the values of the table. */
  values: number
  /** Of each peer, as `shoal up --memory` takes it. */
  memory: number
  /** Peers, and the workers of each. */
  mesh: number[]
}

/** Nine rows in ten have the key 0, so the join and the window are skewed. */
const QUERIES = {
  group: 'select count(*) as n from (select s, count(*) from big group by s)',
  sort: 'from big order by s',
  join: 'select count(*) as n, max(a.s || b.s) as s from big a join big b on a.k = b.id',
  window:
    'select max(r) as n, min(s) as s from (select s, row_number() over (partition by k order by s) as r from big)',
}

/** A group, a sort, a join and a window in SQL over a table larger than the memory of the peers, each saved and checked. */
export async function sqlMemory(figures: Figures, options: SqlMemoryOptions): Promise<void> {
  const { values, memory } = options
  const [peers = 1, workers = 1] = options.mesh
  await using bench = await BenchMesh.start({ peers, workers, memory: `${Math.round(memory / MIB)}m` })
  const largest = (): number => Math.max(...bench.peers.map(({ pid }) => withWorkers(pid, residentOrGone)))
  // Workers start with their first tasks.
  await bench.mesh
    .range(0, 4 * peers * workers, 1, 4 * peers * workers)
    .map(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_000))
    .count()
  const baseBytes = largest()
  const rows = Math.round(values / ROW_BYTES)
  const made = `select i as id, if(i % 10 = 0, i, 0) as k, repeat(md5(i::varchar), 6) as s from range(${rows}) t(i)`
  await bench.mesh.sql(made).saveAsParquet('/big', { replication: 1 })
  const { least, most } = await bench.mesh
    .sql<{ least: string; most: string }>(
      `select min(s) as least, max(s || if(k = id, s, repeat(md5('0'), 6))) as most from '/big'`,
    )
    .first()
  const answers: Record<string, object> = {
    group: { n: rows },
    join: { n: rows, s: most },
    window: { n: rows - Math.ceil(rows / 10) + 1, s: least },
  }

  for (const [name, sql] of Object.entries(QUERIES)) {
    // The exchanges of a query leave the disk with its connection.
    await using mesh = await attach({
      peers: bench.peers.flatMap(({ addresses }) => addresses),
      meshKey: await bench.meshKey(),
    })
    let peakBytes = 0
    const looking = setInterval(() => (peakBytes = Math.max(peakBytes, largest())), LOOK_EVERY_MS)
    const tookMs = await timeMs(() =>
      mesh.sql(sql, { tables: { big: '/big' } }).saveAsParquet('/result', { replication: 1 }),
    ).finally(() => clearInterval(looking))
    if (name === 'sort') await checkOrder(mesh, rows)
    else assert.deepEqual(await mesh.sql(`from '/result'`, { integers: 'number' }).collect(), [answers[name]])
    await mesh.fs.rm('/result', { recursive: true, skipTrash: true })
    figures.add({
      name: `SQL ${name} of ${(values / 1e9).toFixed(1)} GB on ${peers} × ${workers} workers: peak beside the base, of the memory`,
      value: `${Math.round(peakBytes / MIB)} MiB, ${ms(tookMs)}`,
      against: `base ${Math.round(baseBytes / MIB)} MiB + ${Math.round(memory / MIB)} MiB`,
      score: (peakBytes - baseBytes) / memory,
      target: { atMost: 1 },
    })
  }
}

/** A worker may exit between two samples. */
function residentOrGone(pid: number): number {
  try {
    return residentBytes(pid)
  } catch {
    return 0
  }
}

/** The saved rows ascend, within partitions and across them, and have the sum of all ids. */
async function checkOrder(mesh: Mesh, rows: number): Promise<void> {
  const all = await mesh.sql<{ id: bigint; s: string }>(`select id, s[:32] as s from '/result'`).aggregate(
    { first: '', last: '', rows: 0, ids: 0n, descents: 0 },
    (run, { id, s }) => ({
      first: run.first || s,
      last: s,
      rows: run.rows + 1,
      ids: run.ids + id,
      descents: run.descents + Number(s < run.last),
    }),
    (a, b) => ({
      first: a.first || b.first,
      last: b.last || a.last,
      rows: a.rows + b.rows,
      ids: a.ids + b.ids,
      descents: a.descents + b.descents + Number(b.rows > 0 && b.first < a.last),
    }),
  )
  assert.deepEqual([all.rows, all.ids, all.descents], [rows, (BigInt(rows) * BigInt(rows - 1)) / 2n, 0])
}
