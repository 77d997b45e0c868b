import assert from 'node:assert/strict'
import { BenchMesh, CHECKOUT, peakResidentBytes, type Build } from '../bench-mesh.ts'
import type { Figures } from '../figures.ts'
import { treeSeconds } from '../peers/engine.ts'
import { BenchText } from '../support/bench-text.ts'
import { mainThreadSeconds } from '../support/processor-time.ts'
import { onRelease, PREVIOUS_RELEASE } from '../releases/previous-release.ts'
import { NOISE } from '../peers/peers.ts'

const TEXT_BYTES = 256 * 2 ** 20

interface Work {
  /** How often each byte crosses the network. A client's connection counts half, since only one end is a peer. */
  crossings: number
  run(bench: BenchMesh, text: BenchText, path: string): Promise<unknown>
}

const WORKS = {
  put: { crossings: 2.5, run: ({ mesh }, text, path) => mesh.fs.upload(text.path, path) },
  get: {
    crossings: 0.5,
    async run({ mesh }, text, path) {
      let bytes = 0
      for await (const chunk of mesh.fs.get(path)) bytes += chunk.byteLength
      assert.equal(bytes, text.sizeBytes)
    },
  },
  copy: { crossings: 2, run: ({ mesh }, _, path) => mesh.textFile(path).saveAsTextFile(`${path}-copy`) },
  repartition: { crossings: 2 / 3, run: ({ mesh }, _, path) => mesh.textFile(path).repartition(12).count() },
} satisfies Record<string, Work>

/** What the main threads of three warm peers spend on moving bytes, and how many cores one peer can thus keep busy. */
export async function mainThread(
  figures: Figures,
  { part, baseline }: { part: number; baseline: boolean },
): Promise<void> {
  using text = await BenchText.write(TEXT_BYTES * part)
  if (baseline) await onRelease(build => compare(figures, text, [CHECKOUT, build]))
  else await compare(figures, text, [CHECKOUT])
}

/** The builds do each work at the same time, so that they meet the same load and neither falls idle. */
async function compare(figures: Figures, text: BenchText, builds: Build[]): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const benches: BenchMesh[] = []
  for (const build of builds)
    benches.push(stack.use(await BenchMesh.start({ peers: 3, workers: 1, http: false, build })))
  for (const work of [WORKS.put, WORKS.copy])
    await Promise.all(benches.map(bench => work.run(bench, text, '/warm-up')))
  const report = (name: string, unit: string, [ours = 0, theirs]: number[], atMost?: number): void =>
    figures.add({
      name,
      value: `${ours.toPrecision(3)} ${unit}`,
      ...(theirs !== undefined && {
        against: `${theirs.toPrecision(3)} in ${PREVIOUS_RELEASE.version}`,
        score: ours / theirs,
      }),
      ...(atMost !== undefined && { target: { atMost } }),
    })
  for (const [name, work] of Object.entries<Work>(WORKS)) {
    const costs = await Promise.all(
      benches.map(async bench => {
        const before = secondsOf(bench)
        await work.run(bench, text, '/text')
        const after = secondsOf(bench)
        return { main: after.main - before.main, all: after.all - before.all }
      }),
    )
    const gib = (work.crossings * text.sizeBytes) / 2 ** 30
    report(
      `${name}: main threads`,
      's/GiB',
      costs.map(({ main }) => main / gib),
      NOISE,
    )
    report(
      `${name}: peers and workers`,
      's/GiB',
      costs.map(({ all }) => all / gib),
    )
    report(
      `${name}: one peer keeps busy`,
      'cores',
      costs.map(({ main, all }) => all / main),
    )
  }
  const peaks = benches.map(({ peers }) => Math.max(...peers.map(({ pid }) => peakResidentBytes(pid))) / 1e6)
  report('peak memory of a peer', 'MB', peaks)
}

interface Seconds {
  main: number
  all: number
}

function secondsOf({ peers }: BenchMesh): Seconds {
  return {
    main: peers.reduce((sum, { pid }) => sum + mainThreadSeconds(pid), 0),
    all: peers.reduce((sum, { pid }) => sum + treeSeconds(pid), 0),
  }
}
