import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { BenchMesh } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import { processorSeconds } from '../support/processor-time.ts'

const FILES = 3_000
const ROWS = 100

/** The cost for each CSV file of 3 KB, as their number grows tenfold: to store it, fetch it, and read it in a job and a query. */
export async function smallFilesGrowth(figures: Figures, { part }: { part: number }): Promise<void> {
  const count = Math.ceil(FILES * part)
  const few = await costsOf(count)
  const many = await costsOf(10 * count)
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

async function costsOf(count: number): Promise<Record<string, number>> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1 })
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
