import assert from 'node:assert/strict'
import { humanBytes } from '../../../src/base/units.ts'
import { BenchMesh, residentBytes } from '../bench-mesh.ts'
import { median, type Figures } from '../figures.ts'
import { treeSeconds } from '../peers/engine.ts'
import { connect } from './connection.ts'

const SALES = `create table sales as select i as id, 'shop ' || i % 50 as shop, (i % 9999 / 100)::decimal(9, 2) as price,
  i / 7 as ratio, i % 3 = 0 as paid, date '2025-01-01' + (i % 365)::int as day from range(1000000) r(i)`
const CASES = [
  { name: 'a small query', sql: 'select * from sales where id = 7', values: [], rows: 1, repeats: 30 },
  { name: 'with a parameter', sql: 'select * from sales where id = $1', values: [7], rows: 1, repeats: 30 },
  { name: 'a million rows', sql: 'select * from sales', values: [], rows: 1e6, repeats: 1 },
]
const DASHBOARDS = { count: 20, charts: 4 } as const

/** Compares the PostgreSQL listener with SQL over HTTP, by the processor time of the peers and their child processes. */
export async function protocols(figures: Figures, { rounds }: { rounds: number }): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, postgres: true, resultCache: false })
  await bench.mesh.execute(SALES)
  const peers = await bench.localPeers()
  const { name: peer, http, pid } = peers[0]!
  const { url, password } = JSON.parse(
    await bench.command('postgres', 'url', '--dialect', 'shoal', '--json', '--peer', peer),
  )
  const spent = (): number => peers.reduce((sum, each) => sum + treeSeconds(each.pid), 0)
  await using connection = await connect(url)
  for (const { name, sql, values, rows, repeats } of CASES) {
    const seconds = async (count: () => Promise<number>): Promise<number> => {
      const before = spent()
      for (let repeat = 0; repeat < repeats; repeat++) assert.equal(await count(), rows)
      return (spent() - before) / repeats
    }
    const ours: number[] = []
    const theirs: number[] = []
    for (let round = 0; round <= rounds; round++) {
      ours.push(await seconds(() => connection.count(sql, values)))
      theirs.push(await seconds(() => countOverHttp(`${http}api/v1/sql`, password, { sql, values })))
    }
    const shown = (all: number[]): string =>
      `${(1000 * all[0]!).toFixed(0)} / ${(1000 * median(all.slice(1))).toFixed(0)} ms`
    const score = median(ours.slice(1)) / median(theirs.slice(1))
    figures.add({
      name: `${name}, against HTTP: first / warm`,
      value: shown(ours),
      against: shown(theirs),
      score,
      target: { atMost: 1.3 },
    })
  }
  await dashboards(figures, url)
  const small = await peakDuring(pid, connection.count('from sales'))
  const large = await peakDuring(pid, connection.count('from sales, range(10)'))
  const name = "the peer's memory for ten million rows, against one million"
  figures.add({
    name,
    value: humanBytes(large),
    against: humanBytes(small),
    score: large / small,
    target: { atMost: 1.5 },
  })
}

async function dashboards(figures: Figures, url: string): Promise<void> {
  const startMs = performance.now()
  const load = async (shop: number): Promise<void> => {
    await using connection = await connect(url)
    const sql = `select date_trunc('month', day), sum(price) from sales where shop = $1 and id > $2 group by 1`
    for (let chart = 0; chart < DASHBOARDS.charts; chart++)
      assert.equal(await connection.count(sql, [`shop ${shop}`, chart]), 12)
  }
  await Promise.all(Array.from({ length: DASHBOARDS.count }, (_, shop) => load(shop)))
  const value = `all answered in ${((performance.now() - startMs) / 1000).toFixed(1)} s`
  figures.add({ name: `${DASHBOARDS.count} dashboards of ${DASHBOARDS.charts} charts at once`, value })
}

/** JSON is the default format. It has a line for each row, and two around them. */
async function countOverHttp(url: string, token: string, request: object): Promise<number> {
  const response = await fetch(url, {
    method: 'POST',
    headers: { authorization: `Bearer ${token}` },
    body: JSON.stringify(request),
  })
  return (await response.text()).trimEnd().split('\n').length - 2
}

async function peakDuring(pid: number, work: Promise<unknown>): Promise<number> {
  let peak = 0
  using _timer = setInterval(() => (peak = Math.max(peak, residentBytes(pid))), 50)
  await work
  return peak
}
