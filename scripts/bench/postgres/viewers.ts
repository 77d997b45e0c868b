import { setTimeout as sleep } from 'node:timers/promises'
import { BenchMesh } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import { measured, type Turn } from '../peers/engine.ts'
import { connect, urlOf } from './connection.ts'
import { createTables, pageOf, salesOf } from './dashboard.ts'

const VIEWERS = 20
const STREAM = { day: 30, rows: 100, intervalMs: 1_000 } as const

/** The processor time of twenty more viewers of a page, against that of its first viewer. */
export async function viewers(figures: Figures): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, postgres: true })
  await createTables(bench.mesh)
  const url = await urlOf(bench)
  const pids = bench.peers.map(({ pid }) => pid)
  const view = async (page: number): Promise<number> => {
    await using connection = await connect(url)
    let rows = 0
    for (const sql of pageOf(page)) rows += await connection.count(sql)
    return rows
  }
  const open = (page: number, count: number): Promise<Turn> =>
    measured(pids, () => Promise.all(Array.from({ length: count }, () => view(page))))

  // The start of a query process would flatter the ratio.
  figures.add({ name: 'the first page after a start', value: shown(await open(0, 1)) })
  const first = await open(1, 1)
  const compared = (turn: Turn): { value: string; against: string; score: number } => ({
    value: shown(turn),
    against: shown(first),
    score: turn.processorSeconds / first.processorSeconds,
  })
  figures.add({ name: `${VIEWERS} more viewers`, ...compared(await open(1, VIEWERS)), target: { atMost: 2 } })

  const append = (): Promise<unknown> =>
    bench.mesh.execute(`insert into sales ${salesOf(STREAM.day, STREAM.rows)}`)
  for (const round of ['first', 'again']) {
    await append()
    const viewing = open(1, VIEWERS)
    const [turn] = await Promise.all([viewing, repeatUntil(viewing, append)])
    figures.add({ name: `with a commit each second, which counts too: ${round}`, ...compared(turn) })
  }
}

async function repeatUntil(end: Promise<object>, work: () => Promise<unknown>): Promise<void> {
  let tick = sleep(STREAM.intervalMs)
  while ((await Promise.race([end, tick])) === undefined) {
    tick = sleep(STREAM.intervalMs)
    await work()
  }
}

function shown({ processorSeconds, wallSeconds }: Turn): string {
  return `${processorSeconds.toFixed(2)} s of processor in ${wallSeconds.toFixed(2)} s`
}
