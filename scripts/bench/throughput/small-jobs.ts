import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Mesh } from '../../../src/node/index.ts'
import { BenchMesh, type Build } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import { againstRelease, processorSeconds, type Costs, type ThroughputOptions } from './against-release.ts'

const FILES = 3_000
const ROWS = 100
const TARGET = 0.35

/** Each source, and its rows for one file. Every job names the folder again, so that none reuses an earlier listing. */
const SOURCES: Record<string, { rows: number; count: (mesh: Mesh) => Promise<number> }> = {
  textFile: { rows: ROWS, count: mesh => mesh.textFile('/small').count() },
  jsonLines: { rows: ROWS, count: mesh => mesh.jsonLines('/small/').count() },
  csv: { rows: ROWS - 1, count: mesh => mesh.csv('/small/*', { header: true }).count() },
  wholeTextFiles: { rows: 1, count: mesh => mesh.wholeTextFiles('/small/day*').count() },
  binaryFiles: { rows: 1, count: mesh => mesh.binaryFiles('/small/*.txt').count() },
}

/** A job of each kind of source over a folder of files of 3 KB, on workers that have run a job before. */
export async function smallJobs(figures: Figures, options: ThroughputOptions): Promise<void> {
  const targets = Object.fromEntries(Object.keys(SOURCES).map(name => [name, TARGET]))
  await againstRelease(figures, options, targets, build => costsOf(build, Math.ceil(FILES * options.part)))
}

async function costsOf(build: Build, files: number): Promise<Costs> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, build })
  const source = join(bench.directory, 'source')
  mkdirSync(source)
  for (let file = 0; file < files; file++) writeFileSync(join(source, `day-${file}.txt`), textOf(file))
  await bench.command('fs', 'put', source, '/small')
  await bench.mesh.textFile('/small/day-?.txt').count()
  const costs: Costs = {}
  for (const [name, { rows, count }] of Object.entries(SOURCES))
    costs[name] = await processorSeconds(bench, async () =>
      assert.equal(await count(bench.mesh), files * rows),
    )
  return costs
}

/** Each line is both a JSON value and a CSV record. */
function textOf(file: number): string {
  const lineOf = (row: number): string =>
    `[${10_000_000 + file * ROWS + row},${1_000_000_000 + file + row},${100_000 + row}]\n`
  return Array.from({ length: ROWS }, (_, row) => lineOf(row)).join('')
}
