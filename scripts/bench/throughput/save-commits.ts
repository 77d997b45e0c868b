import assert from 'node:assert/strict'
import type { Mesh } from '../../../src/index.ts'
import { LocalCluster } from '../../../test/support/cluster/local-cluster.ts'
import { BenchMesh } from '../bench-mesh.ts'
import { median, ms, timeMs, type Figures } from '../figures.ts'

const LINE_BYTES = 100
const ROUND_TRIP_MS = 100
const SLOW_LINK_RUNS = 5

interface Output {
  name: string
  parts: number
  linesPerPart: number
  runs: number
}

const SMALL: Output = { name: 'one part of 1 KB', parts: 1, linesPerPart: 10, runs: 31 }
const LARGE: Output = { name: 'one part of 2 MB', parts: 1, linesPerPart: 20_000, runs: 15 }
const MANY: Output = { name: '1,000 parts of 1 KB', parts: 1_000, linesPerPart: 10, runs: 1 }

/** A plain save has one file for each partition. The tasks of an append name their files. */
const KINDS = ['plain', 'append', 'detached'] as const

/** What it costs to commit a save: time and log entries, on three peers with three replicas. */
export async function saveCommits(figures: Figures): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1 })
  await measure(bench.mesh, 'plain', { ...MANY, parts: 100 })
  for (const output of [SMALL, LARGE, MANY]) {
    for (const kind of KINDS) {
      const { tookMs, entries } = await measure(bench.mesh, kind, output)
      figures.add({ name: `${kind} save, ${output.name}`, value: `${ms(tookMs)}, ${entries} log entries` })
    }
  }
}

/** The same behind proxies that delay every pair alike. The client is attached to a follower. */
export async function saveRoundTrips(figures: Figures): Promise<void> {
  await using cluster = await LocalCluster.start(3, { throughProxies: true })
  const mesh = await cluster.connect((await cluster.followers())[0])
  await measure(mesh, 'plain', { ...SMALL, parts: 12, runs: 1 })
  const ends = ['client', ...cluster.peers.map(({ name }) => name)]
  cluster.links.between(ends, ends, { delayMs: ROUND_TRIP_MS / 2 })
  for (const output of [SMALL, LARGE]) {
    for (const kind of KINDS) {
      const { tookMs } = await measure(mesh, kind, { ...output, runs: SLOW_LINK_RUNS })
      figures.add({
        name: `round trips, ${kind} save, ${output.name}`,
        value: ms(tookMs),
        against: `${ROUND_TRIP_MS} ms each`,
        score: tookMs / ROUND_TRIP_MS,
      })
    }
  }
}

let saved = 0

/** @returns the median time of a save, and its mean number of log entries, those of its job included */
async function measure(
  mesh: Mesh,
  kind: (typeof KINDS)[number],
  { parts, linesPerPart, runs }: Output,
): Promise<{ tookMs: number; entries: number }> {
  const lines = mesh.range(0, parts * linesPerPart, 1, parts).map(n => String(n).padEnd(LINE_BYTES - 1))
  const save = async (path: string): Promise<void> => {
    if (kind === 'detached') await (await lines.detached().saveAsTextFile(path)).wait()
    else await lines.saveAsTextFile(path, kind === 'append' ? { mode: 'append' } : {})
  }
  const before = await mesh.status()
  const times: number[] = []
  for (let run = 0; run < runs; run++) times.push(await timeMs(() => save(`/saved/${++saved}`)))
  const files = await mesh.fs.ls(`/saved/${saved}`, { limit: parts + 1 })
  assert.equal(
    files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    parts * linesPerPart * LINE_BYTES,
  )
  const after = await mesh.status()
  return { tookMs: median(times), entries: Math.round((after.appliedIndex - before.appliedIndex) / runs) }
}
