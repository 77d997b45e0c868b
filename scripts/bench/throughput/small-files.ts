import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BenchMesh, CHECKOUT, type Build } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import { againstRelease, processorSeconds, type Costs, type ThroughputOptions } from './against-release.ts'

const FILES = 3_000
const ROWS = 100
const TARGETS = { put: 0.25, get: 0.35, job: 0.35, SQL: 0.35 }

/** A folder of CSV files of 3 KB: stored with three replicas, fetched, and read by a job and by a query. */
export async function smallFiles(figures: Figures, options: ThroughputOptions): Promise<void> {
  const count = Math.ceil(FILES * options.part)
  await againstRelease(figures, options, TARGETS, build => costsOf(build, count))
}

/** The cost for each file with ten times as many. */
export async function smallFilesGrowth(figures: Figures, { part }: ThroughputOptions): Promise<void> {
  const count = Math.ceil(FILES * part)
  const few = await costsOf(CHECKOUT, count)
  const many = await costsOf(CHECKOUT, 10 * count)
  for (const [name, seconds] of Object.entries(many)) {
    const each = (1_000 * seconds) / (10 * count)
    const base = (1_000 * (few[name] ?? Number.NaN)) / count
    figures.add({
      name: `${name}, each of ${10 * count} files`,
      value: `${each.toFixed(2)} ms`,
      against: `${base.toFixed(2)} ms of ${count}`,
      score: each / base,
      target: { atMost: 1 },
    })
  }
}

async function costsOf(build: Build, count: number): Promise<Costs> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, build })
  const { mesh } = bench
  const [source, fetched] = [join(bench.directory, 'source'), join(bench.directory, 'fetched')]
  mkdirSync(source)
  for (let file = 0; file < count; file++) writeFileSync(join(source, nameOf(file)), textOf(file))
  const put = await processorSeconds(bench, () => bench.command('fs', 'put', source, '/small'))
  const get = await processorSeconds(bench, () => bench.command('fs', 'get', '/small', fetched))
  assert.equal(readdirSync(fetched).length, count)
  for (let file = 0; file < count; file++)
    assert.equal(readFileSync(join(fetched, nameOf(file)), 'utf8'), textOf(file))
  const job = await processorSeconds(bench, async () => {
    assert.equal(await mesh.textFile('/small').count(), count * (ROWS + 1))
  })
  const SQL = await processorSeconds(bench, async () => {
    const rows = await mesh.sql("select count(*)::int n, max(amount)::int top from '/small/*.csv'").collect()
    assert.deepEqual(rows, [{ n: count * ROWS, top: 100_000 + ROWS - 1 }])
  })
  return { put, get, job, SQL }
}

function nameOf(file: number): string {
  return `day-${String(file).padStart(6, '0')}.csv`
}

function textOf(file: number): string {
  const rows = Array.from(
    { length: ROWS },
    (_, row) =>
      `${10_000_000 + file * ROWS + row},shop-${String((file + row) % 97).padEnd(8, 'x')},${100_000 + row}\n`,
  )
  return `id,shop,amount\n${rows.join('')}`
}
