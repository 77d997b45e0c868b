import { once } from 'node:events'
import { createServer } from 'node:http'
import type { RDD } from '../../src/index.ts'
import { BenchMesh } from './bench-mesh.ts'
import { interleaved, ms, timeMs, type Figures } from './figures.ts'

const ROWS = 10_000
const PEERS = 3
/** The service refuses a request if it has accepted this many within the last second. */
const LIMIT_PER_SECOND = 500
const CONCURRENCY = 16
const DELAY_MS = { usual: 10, slow: 500, slowEvery: 20 }

interface Row {
  id: number
}

/** Calls of a service on loopback for the rows of one small table, as one task and as one task for each worker. */
export async function calls(figures: Figures, { rounds }: { rounds: number }): Promise<void> {
  await using bench = await BenchMesh.start({ peers: PEERS, workers: 1, onWarning() {} })
  await bench.mesh.execute(`CREATE TABLE documents AS SELECT range::INTEGER AS id FROM range(${ROWS})`)
  const rows = bench.mesh.sql<Row>('FROM documents')
  for (const tasks of [1, PEERS]) {
    const spread = rows.repartition(tasks)
    for (let round = 0; round < rounds; round++) await atLimit(figures, spread, tasks)
    await withSlowCalls(figures, spread, tasks, rounds)
  }
}

async function atLimit(figures: Figures, rows: RDD<Row>, tasks: number): Promise<void> {
  using service = await startService({ limit: LIMIT_PER_SECOND, delayMs: () => DELAY_MS.usual })
  const ratePerSecond = 0.9 * LIMIT_PER_SECOND
  const tookMs = await timeMs(() => rows.mapAsync(service.label, { ratePerSecond, retries: 5 }).count())
  const rate = (ROWS * 1_000) / tookMs
  const name = `ratePerSecond, ${tasks} of ${PEERS} workers`
  figures.add({
    name,
    value: `${rate.toFixed(0)}/s`,
    against: `${ratePerSecond}/s`,
    score: rate / ratePerSecond,
    target: { atLeast: 0.7 },
  })
  const { refused } = service.counts
  figures.add({ name: `${name}: 429s`, value: String(refused), score: refused, target: { atMost: 0 } })
}

async function withSlowCalls(figures: Figures, rows: RDD<Row>, tasks: number, rounds: number): Promise<void> {
  const { usual, slow, slowEvery } = DELAY_MS
  using service = await startService({
    limit: Infinity,
    delayMs: id => (id % slowEvery === 0 ? slow : usual),
  })
  const pool = async (): Promise<void> => {
    const ids = Array.from({ length: ROWS }).keys()
    const work = async (): Promise<void> => {
      for (const id of ids) await service.label({ id })
    }
    await Promise.all(Array.from({ length: CONCURRENCY * tasks }, work))
  }
  const took = await interleaved(rounds, {
    mesh: () => timeMs(() => rows.mapAsync(service.label, { concurrency: CONCURRENCY }).count()),
    pool: () => timeMs(pool),
  })
  figures.add({
    name: `every ${slowEvery}th call is slow, ${tasks} of ${PEERS} workers`,
    value: ms(took.mesh),
    against: `a plain pool ${ms(took.pool)}`,
    score: took.mesh / took.pool,
    target: { atMost: 1.2 },
  })
}

interface Service extends Disposable {
  label: (row: Row) => Promise<Row & { label: string }>
  counts: { refused: number }
}

async function startService(options: { limit: number; delayMs: (id: number) => number }): Promise<Service> {
  const acceptedMs: number[] = []
  const counts = { refused: 0 }
  const server = createServer((request, response) => {
    const nowMs = performance.now()
    if (nowMs - (acceptedMs.at(-options.limit) ?? -Infinity) < 1_000) {
      counts.refused += 1
      response.writeHead(429, { 'retry-after': '1' }).end()
      return
    }
    acceptedMs.push(nowMs)
    const id = Number(request.url?.slice(1))
    setTimeout(() => response.end(`label ${id % 7}`), options.delayMs(id))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const address = server.address()
  if (address === null || typeof address === 'string') throw new Error('the service has no port')
  return {
    label: callerOf(`http://127.0.0.1:${address.port}`),
    counts,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  }
}

function callerOf(url: string): Service['label'] {
  return async ({ id }) => {
    const response = await fetch(`${url}/${id}`)
    const label = await response.text()
    if (!response.ok) throw Object.assign(new Error(`HTTP ${response.status}`), { headers: response.headers })
    return { id, label }
  }
}
