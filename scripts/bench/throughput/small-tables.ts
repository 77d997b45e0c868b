import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Duck } from '../../../test/support/sql/duckdb.ts'
import { BenchMesh, type Build } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import { againstRelease, processorSeconds, type ThroughputOptions } from './against-release.ts'

const FILES = 3_000
/** The number of distinct ones. */
const DISTINCT = 50
/** Rows that make a file of about 3 KB. */
const ROWS = { csv: 100, json: 55, parquet: 220 } as const
const TARGET = 0.35

/** The first query of a new mesh: sums by group over a folder of small files, in each format. */
export async function smallTables(figures: Figures, options: ThroughputOptions): Promise<void> {
  const count = Math.ceil(FILES * options.part)
  await using duck = await Duck.open()
  for (const [format, rows] of Object.entries(ROWS)) {
    const folder = duck.newPath('')
    mkdirSync(folder)
    const pathOf = (file: number): string => join(folder, `${String(file).padStart(6, '0')}.${format}`)
    for (let file = 0; file < count; file++) {
      const items = `${10_000_000 + file * rows} + i id, 'shop-' || rpad(((${file} + i) % 97)::text, 8, 'x') shop, 100000 + i amount`
      if (file < DISTINCT)
        await duck.query(`copy (select ${items} from range(${rows}) t(i)) to '${pathOf(file)}'`)
      else writeFileSync(pathOf(file), readFileSync(pathOf(file % DISTINCT)))
    }
    const query = (path: string): string =>
      `select shop, count(*)::int n, sum(amount)::double total, max(id)::int top from '${path}/*.${format}' group by 1 order by 1`
    const expected = await duck.query(query(folder))
    const name = `SQL over ${count} files, ${format}`
    await againstRelease(figures, options, { [name]: TARGET }, async build => ({
      [name]: await costOf(build, folder, query('/small'), expected),
    }))
  }
}

async function costOf(build: Build, folder: string, sql: string, expected: unknown): Promise<number> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, build })
  await bench.command('fs', 'put', folder, '/small')
  return await processorSeconds(bench, async () => {
    assert.deepEqual(await bench.mesh.sql(sql).collect(), expected)
  })
}
