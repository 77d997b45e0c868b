import { createReadStream } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Duck } from '../../../test/support/sql/duckdb.ts'
import { releasedBuild } from '../../../test/support/releases/released-build.ts'
import { BenchMesh, cpuSeconds, withWorkers } from '../bench-mesh.ts'
import { median, type Figures } from '../figures.ts'
import { RELEASE } from '../peers/released-engine.ts'

/** What checking values costs a scan: processor time of client, peer and workers against the last release. */

const ROWS = 2_000_000
const ORDERS = `SELECT range + 1 AS id, 10000 + hash(range) % 89999 AS zip, hash(range, 1) % 20 AS pieces,
  hash(range, 2) % 1000000 / 100 AS price, DATE '2020-01-01' + (hash(range, 3) % 2000)::INTEGER AS day,
  TIMESTAMP '2020-01-01' + to_seconds(hash(range, 4) % 100000000) AS seen, hash(range, 5) % 2 = 0 AS paid,
  'customer ' || hash(range, 6) % 100000 AS name`
const NESTED = `SELECT id, day, seen, paid, name, {price: price, pieces: pieces, zips: [zip, zip + 1]} AS item FROM (${ORDERS} FROM rows)`
const SIX = [0, 1, 2, 3, 4, 5]
const INTEGERS = `SELECT ${SIX.map(n => `hash(range, ${n}) % ${10 ** (n + 2)} AS c${n}`).join(', ')}`
const FRACTIONS = `SELECT ${SIX.map(n => `hash(range, ${n}) % ${10 ** (n + 2)} / 100 AS c${n}`).join(', ')}`
const TWO = 'SELECT day, max(price) FROM t GROUP BY day ORDER BY day'
const ALL = 'SELECT max(COLUMNS(*)) FROM t'

const SCANS = [
  { name: 'CSV, 2 of 8 columns', ending: 'csv', rows: `${ORDERS} FROM rows`, sql: TWO },
  { name: 'CSV, all 8 columns', ending: 'csv', rows: `${ORDERS} FROM rows`, sql: ALL },
  { name: 'CSV, 6 columns of integers', ending: 'csv', rows: `${INTEGERS} FROM rows`, sql: ALL },
  { name: 'CSV, 6 columns of fractions', ending: 'csv', rows: `${FRACTIONS} FROM rows`, sql: ALL },
  { name: 'JSON, 2 of 8 columns', ending: 'json', rows: `${ORDERS} FROM rows`, sql: TWO },
  { name: 'JSON, all 8 columns', ending: 'json', rows: `${ORDERS} FROM rows`, sql: ALL },
  { name: 'JSON, a nested field', ending: 'json', rows: NESTED, sql: 'SELECT max(item.price) FROM t' },
  { name: 'Parquet, all 8 columns', ending: 'parquet', rows: `${ORDERS} FROM rows`, sql: ALL },
] as const

export async function scans(
  figures: Figures,
  { rounds, part }: { rounds: number; part: number },
): Promise<void> {
  await using duck = await Duck.open()
  await releasedBuild(duck.folder, RELEASE.commit)
  const url = pathToFileURL(join(duck.folder, 'scripts/bench/bench-mesh.ts'))
  const released: { BenchMesh: typeof BenchMesh } = await import(url.href)
  await using ours = await BenchMesh.start({ peers: 1, workers: 2 })
  await using theirs = await released.BenchMesh.start({ peers: 1, workers: 2 })
  await duck.query(`CREATE VIEW rows AS FROM range(${Math.round(ROWS * part)})`)
  for (const { name, ending, rows, sql } of SCANS) {
    const file = duck.newPath(`.${ending}`)
    await duck.query(`COPY (${rows}) TO '${file}'`)
    const turns: [Turn, Turn][] = []
    for (let round = 0; round <= rounds; round++) {
      const pair: [Turn, Turn] = [
        await turn(ours, file, `/t.${ending}`, sql),
        await turn(theirs, file, `/t.${ending}`, sql),
      ]
      if (pair[0].answer !== pair[1].answer) throw new Error(`${name}: the answers differ`)
      // The first round loads DuckDB.
      if (round > 0) turns.push(pair)
    }
    for (const run of ['first', 'warm'] as const) {
      const score = median(turns.map(([now, then]) => now[run] / then[run]))
      figures.add({
        name: `${name}, ${run} run`,
        value: `${median(turns.map(([now]) => now[run])).toFixed(2)} s`,
        against: `${RELEASE.version} ${median(turns.map(([, then]) => then[run])).toFixed(2)} s`,
        score,
        // A Parquet scan does the same work, so its limit is the noise.
        target: { atMost: ending === 'parquet' ? 1.05 : 1.25 },
      })
    }
  }
}

/** Seconds of processor time. The first run of a file also infers its types. */
interface Turn {
  first: number
  warm: number
  answer: string
}

async function turn({ mesh, peers }: BenchMesh, file: string, path: string, sql: string): Promise<Turn> {
  await mesh.fs.put(path, createReadStream(file))
  const spent = (): number =>
    peers.reduce((sum, { pid }) => sum + withWorkers(pid, cpuSeconds), cpuSeconds(process.pid))
  let answer = ''
  const run = async (): Promise<number> => {
    const before = spent()
    answer = JSON.stringify(
      await mesh.sql(sql, { tables: { t: path }, asText: true, tuning: { reuse: false } }).collect(),
    )
    return spent() - before
  }
  const [first, warm] = [await run(), await run()]
  await mesh.fs.rm(path, { skipTrash: true })
  return { first, warm, answer }
}
