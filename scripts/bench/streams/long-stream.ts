import assert from 'node:assert/strict'
import type { Mesh } from '../../../src/node/index.ts'
import { commitName, LOG_FOLDER } from '../../../src/sql/delta/log/log-files.ts'
import { checkpointPath } from '../../../src/sql/streams/checkpoint-store.ts'
import { collectGarbage } from '../../../test/support/garbage.ts'
import { BenchMesh, residentBytes, withWorkers } from '../bench-mesh.ts'
import { median, ms, timeMs, type Figures } from '../figures.ts'
import { COLUMNS, eventsOf, idSumOf, type Event } from './event-files.ts'

/** The last of these is compared with the second, because the first includes the warm-up. */
const PERIODS = 5
const SAMPLES_PER_PERIOD = 5
const QUERY_ROUNDS = 9
const WARM_UP_QUERIES = 45
/** Auto compaction runs well within this number of batches. */
const CYCLE_BATCHES_MAX = 50
const CHECKPOINT = 'load'

const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(0)} MB`
const mean = (values: number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length
const MEASURES = [
  { key: 'batchMs', name: 'time per batch', format: ms, summary: mean, atMost: 1.2 },
  { key: 'heapBytes', name: 'heap of the program', format: megabytes, summary: median, atMost: 1.2 },
  { key: 'programBytes', name: 'memory of the program', format: megabytes, summary: median, atMost: 1.2 },
  { key: 'peersBytes', name: 'memory of the peers', format: megabytes, summary: median, atMost: 1.2 },
  {
    key: 'checkpointBytes',
    name: 'largest checkpoint',
    format: (bytes: number) => `${bytes} bytes`,
    summary: (values: number[]) => Math.max(...values),
    // Its counters gain digits.
    atMost: 1.05,
  },
] as const
type Measure = (typeof MEASURES)[number]
type Sample = Record<Measure['key'], number>

/** One loop loads and archives files that arrive one by one. The table keeps its whole history, as by default. */
export async function longStream(figures: Figures, batches: number): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, http: false })
  await using loader = new Loader(bench.mesh)
  const sampleBatches = Math.ceil(batches / PERIODS / SAMPLES_PER_PERIOD)
  const periodBatches = sampleBatches * SAMPLES_PER_PERIOD
  const periods: Sample[][] = []
  while (periods.length < PERIODS) {
    const samples: Sample[] = []
    while (samples.length < SAMPLES_PER_PERIOD) samples.push(await sampleOf(bench, loader, sampleBatches))
    periods.push(samples)
    const values = MEASURES.map(measure => `${measure.name} ${measure.format(summaryOf(samples, measure))}`)
    console.log(`  batches ${loader.files - periodBatches + 1} to ${loader.files}: ${values.join(', ')}`)
  }

  for (const measure of MEASURES) {
    const { name, format, atMost } = measure
    const second = summaryOf(periods[1]!, measure)
    const last = summaryOf(periods.at(-1)!, measure)
    figures.add({
      name: `${name}, last ${periodBatches} of ${loader.files} batches`,
      value: format(last),
      against: `${format(second)} in the second ${periodBatches}`,
      score: last / second,
      target: { atMost },
    })
  }
  await compareQueries(figures, bench.mesh, loader)
  assert.ok((await bench.mesh.fs.ls('/inbox')).length <= 1, 'only the open batch is not archived')
}

/** A following loop that advances one batch at a time, so that none of its work falls between the measurements. */
class Loader implements AsyncDisposable {
  files = 0
  readonly #mesh: Mesh
  readonly #versions: AsyncGenerator<number, void>

  constructor(mesh: Mesh) {
    this.#mesh = mesh
    this.#versions = this.#loop()
  }

  /** Puts a file, finishes the previous batch, and appends the file. @returns the version of the append */
  async loadOne(): Promise<number> {
    const name = String(this.files).padStart(7, '0')
    await this.#mesh.fs.put(`/inbox/${name}.jsonl`, eventsOf(this.files++), { parents: true })
    const next = await this.#versions.next()
    if (next.done) throw new Error('the loop has ended')
    return next.value
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#versions.return()
  }

  async *#loop(): AsyncGenerator<number, void> {
    const batches = this.#mesh.newFiles('/inbox/*.jsonl', {
      checkpoint: CHECKPOINT,
      follow: true,
      cleanSource: 'archive',
      archiveDirectory: '/archive',
    })
    for await (const { paths, txn } of batches) {
      const { version } = await this.#mesh
        .jsonLines<Event>(paths)
        .saveAsTable('events', { mode: 'append', columns: COLUMNS, autoCompact: true, ...txn })
      yield version
    }
  }
}

function summaryOf(samples: Sample[], { key, summary }: Measure): number {
  return summary(samples.map(sample => sample[key]))
}

async function sampleOf({ mesh, peers }: BenchMesh, loader: Loader, batches: number): Promise<Sample> {
  let totalMs = 0
  let checkpointBytes = 0
  for (let batch = 0; batch < batches; batch++) {
    totalMs += await timeMs(() => loader.loadOne())
    // A checkpoint grows and shrinks in cycles, so occasional samples would not be comparable.
    const records = await mesh.fs.ls(checkpointPath(CHECKPOINT))
    const bytes = records.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
    checkpointBytes = Math.max(checkpointBytes, bytes)
  }
  await collectGarbage()
  const { heapUsed, rss } = process.memoryUsage()
  return {
    batchMs: totalMs / batches,
    heapBytes: heapUsed,
    programBytes: rss,
    peersBytes: peers.reduce((sum, { pid }) => sum + withWorkers(pid, residentBytes), 0),
    checkpointBytes,
  }
}

/** Measures the worst moment: it loads further batches, and takes the last query before a compaction. */
async function compareQueries(figures: Figures, mesh: Mesh, loader: Loader): Promise<void> {
  await queryMs(mesh, loader, WARM_UP_QUERIES)
  let worstMs = 0
  for (let batch = 0, isCompacted = false; !isCompacted; batch++) {
    assert.ok(batch < CYCLE_BATCHES_MAX, 'auto compaction runs')
    worstMs = await queryMs(mesh, loader, QUERY_ROUNDS)
    const version = await loader.loadOne()
    const later = await mesh.fs.ls(`/tables/events/${LOG_FOLDER}`, { startAfter: commitName(version) })
    isCompacted = later.some(({ name }) => name === commitName(version + 1))
  }
  await mesh.execute('OPTIMIZE events')
  const optimizedMs = await queryMs(mesh, loader, QUERY_ROUNDS)
  figures.add({
    name: 'query of the table, just before an auto compaction',
    value: ms(worstMs),
    against: `${ms(optimizedMs)} after OPTIMIZE`,
    score: worstMs / optimizedMs,
    target: { atMost: 2 },
  })
}

/** The median time of a query that reads and checks all rows. */
async function queryMs(mesh: Mesh, { files }: Loader, rounds: number): Promise<number> {
  const query = async (): Promise<void> => {
    const { total } = await mesh.sql('SELECT sum(id) AS total FROM events').first()
    assert.equal(Number(total), idSumOf(files))
  }
  const times: number[] = []
  while (times.length < rounds) times.push(await timeMs(query))
  return median(times)
}
