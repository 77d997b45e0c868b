import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sleep } from '../../../src/base/index.ts'
import { BenchMesh, cpuSeconds, withWorkers } from '../bench-mesh.ts'
import { median, ms, timeMs, type Figures } from '../figures.ts'
import { Follower } from './follower.ts'

const PATTERN = '/inbox/**/*.jsonl'
const CHECKPOINT = 'many'
const FILES_PER_DIRECTORY = 1_000
const CONTENT = '{"id":1}\n'
/** Until the work that the previous step has left over is done. */
const SETTLE_MS = 5_000
/** Peers scan all their blocks periodically, which slows the puts of that moment and could decide the median of a few. */
const PUTS_PER_ROUND = 10

interface ManyFilesOptions {
  only: readonly string[]
  files: number
  idleSeconds: number
  rounds: number
}

/** The costs of one new file, and of none, for a loop that has processed many. The loops have empty bodies. */
export async function manyFiles(figures: Figures, options: ManyFilesOptions): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1, http: false })
  const inbox = new Inbox(bench)
  console.log(`  stored ${options.files} files in ${ms(await timeMs(() => inbox.fill(options.files)))}`)
  const tookMs = await timeMs(async () => assert.equal(await inbox.processNew(), options.files))
  figures.add({ name: `first loop over ${options.files} files`, value: ms(tookMs) })
  if (options.only.includes('new-file')) await oneNewFile(figures, inbox, options)
  if (options.only.includes('idle')) await idleFollow(figures, bench, inbox, options)
}

class Inbox {
  readonly #bench: BenchMesh
  #files = 0

  constructor(bench: BenchMesh) {
    this.#bench = bench
  }

  /** Uploads one local folder many times. */
  async fill(files: number): Promise<void> {
    const { mesh, directory } = this.#bench
    await mesh.fs.mkdir('/inbox')
    while (this.#files < files) {
      const count = Math.min(FILES_PER_DIRECTORY, files - this.#files)
      const source = join(directory, `source-${count}`)
      const isNew = mkdirSync(source, { recursive: true }) !== undefined
      if (isNew)
        for (let file = 0; file < count; file++) writeFileSync(join(source, `${file}.jsonl`), CONTENT)
      await mesh.fs.uploadTree(source, `/inbox/day-${this.#files / FILES_PER_DIRECTORY}`)
      this.#files += count
    }
  }

  async putOne(): Promise<void> {
    await this.#bench.mesh.fs.put(`/inbox/day-0/late-${this.#files++}.jsonl`, CONTENT)
  }

  async list(): Promise<void> {
    assert.equal((await this.#bench.mesh.fs.glob(PATTERN)).length, this.#files)
  }

  /** Runs a loop without `follow`. @returns the number of files in its batches */
  async processNew(): Promise<number> {
    let files = 0
    for await (const { paths } of this.#bench.mesh.newFiles(PATTERN, { checkpoint: CHECKPOINT }))
      files += paths.length
    return files
  }

  /** Resolves when the loop has caught up and is idle. */
  async follow(): Promise<Follower> {
    const follower = new Follower(this.#bench.mesh, PATTERN, CHECKPOINT)
    await follower.process(() => this.putOne())
    await sleep(SETTLE_MS)
    return follower
  }
}

async function oneNewFile(
  figures: Figures,
  inbox: Inbox,
  { files, rounds }: ManyFilesOptions,
): Promise<void> {
  const listings: number[] = []
  const report = (how: string, turns: number[]): void => {
    const runs = {
      'first run': (times: number[]) => times[0]!,
      warm: (times: number[]) => median(times.slice(1)),
    }
    for (const [run, of] of Object.entries(runs))
      figures.add({
        name: `one new file beside ${files}, ${how}, ${run}`,
        value: ms(of(turns)),
        against: `${ms(of(listings))} for a listing`,
        score: of(turns) / of(listings),
        target: { atMost: 2 },
      })
  }
  const loops: number[] = []
  for (let round = 0; round <= rounds; round++) {
    listings.push(await timeMs(() => inbox.list()))
    await inbox.putOne()
    // This includes loading the checkpoint, and recording that the batch is done.
    loops.push(await timeMs(async () => assert.equal(await inbox.processNew(), 1)))
  }
  report('a whole new loop', loops)

  // No listing runs between the puts, because a following loop makes none.
  await using follower = await inbox.follow()
  const puts: number[] = []
  for (let put = 0; put <= rounds * PUTS_PER_ROUND; put++) {
    const tookMs = await follower.process(() => inbox.putOne())
    puts.push(tookMs)
    // The loop records the batch, which must not slow the next put.
    await sleep(tookMs + 300)
  }
  report('put to batch with follow', puts)
}

/** The baseline is measured for half the time before the loop and half after it, which cancels a drift. */
async function idleFollow(
  figures: Figures,
  bench: BenchMesh,
  inbox: Inbox,
  { files, idleSeconds }: ManyFilesOptions,
): Promise<void> {
  const baseline = async (): Promise<Usage> => {
    await sleep(SETTLE_MS)
    return await usageDuring(bench, idleSeconds / 2)
  }
  const following = async (): Promise<Usage> => {
    await using _follower = await inbox.follow()
    return await usageDuring(bench, idleSeconds)
  }
  const [before, during, after] = [await baseline(), await following(), await baseline()]
  const without = (key: keyof Usage): number => before[key] + after[key]
  const percent = (seconds: number): number => (100 * seconds) / idleSeconds
  const shown = (seconds: number): string => `${percent(seconds).toFixed(2)} %`
  const spent = during.programSeconds + Math.max(0, during.peersSeconds - without('peersSeconds'))
  figures.add({
    name: `idle follow over ${files} files, CPU`,
    value: `${shown(spent)} of a core (program ${shown(during.programSeconds)}, peers ${shown(during.peersSeconds)})`,
    against: `program ${shown(without('programSeconds'))}, peers ${shown(without('peersSeconds'))} without a loop`,
    score: percent(spent),
    target: { atMost: 1 },
  })
  figures.add({
    name: `idle follow over ${files} files, log entries in ${idleSeconds} s`,
    value: `${during.logEntries}`,
    against: `${without('logEntries')} without a loop`,
    score: during.logEntries - without('logEntries'),
    target: { atMost: 0 },
  })
}

interface Usage {
  programSeconds: number
  peersSeconds: number
  logEntries: number
}

async function usageDuring({ mesh, peers }: BenchMesh, seconds: number): Promise<Usage> {
  const read = async (): Promise<Usage> => ({
    logEntries: (await mesh.status()).appliedIndex,
    peersSeconds: peers.reduce((sum, { pid }) => sum + withWorkers(pid, cpuSeconds), 0),
    programSeconds: cpuSeconds(process.pid),
  })
  const start = await read()
  await sleep(seconds * 1_000)
  const end = await read()
  return {
    programSeconds: end.programSeconds - start.programSeconds,
    peersSeconds: end.peersSeconds - start.peersSeconds,
    logEntries: end.logEntries - start.logEntries,
  }
}
