import assert from 'node:assert/strict'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { MESH_DIRECTORY } from '../../../src/node/index.ts'
import { BenchMesh } from '../bench-mesh.ts'
import { median, timeMs, type Figures } from '../figures.ts'

const LINE_BYTES = 100
const FIRST_LINES = 200_000
const COUNTED_APPENDS = 1_000
const READ_APPENDS = 10_000
const WRITTEN_KB_MAX = 30
const READ_RATIO_MAX = 1.5
/** Far less than the time for which a merged block stays on the disk. */
const APPENDS_PER_LOOK = 100
const READS = 41

const line = (number: number): string => `${String(number).padStart(LINE_BYTES - 1, '0')}\n`
const lines = (count: number): string => Array.from({ length: count }, (_, number) => line(number)).join('')

/** What small appends write, and how fast their file is read. Three peers, three replicas. */
export async function appends(figures: Figures, { part }: { part: number }): Promise<void> {
  await using bench = await BenchMesh.start({ peers: 3, workers: 1 })
  await written(figures, bench, Math.ceil(COUNTED_APPENDS * Math.min(1, part * 10)))
  await read(figures, bench, Math.ceil(READ_APPENDS * part))
}

async function written(figures: Figures, bench: BenchMesh, count: number): Promise<void> {
  const { fs } = bench.mesh
  await fs.put('/app.log', lines(FIRST_LINES))
  const disk = new DiskGrowth(join(bench.directory, MESH_DIRECTORY))
  const before = kernelBytes(bench)
  const ms: number[] = []
  for (let number = 0; number < count; number++) {
    ms.push(await timeMs(() => fs.append('/app.log', line(number))))
    if (number % APPENDS_PER_LOOK === 0) disk.look()
  }
  disk.look()
  const after = kernelBytes(bench)
  assert.equal((await fs.stat('/app.log')).sizeBytes, (FIRST_LINES + count) * LINE_BYTES)

  const what = `each of ${count} appends of ${LINE_BYTES} bytes to 20 MB`
  const kb = (bytes: number): number => bytes / count / 1_000
  const shown = (bytes: number): string => `${kb(bytes).toFixed(1)} KB`
  const target = { atMost: WRITTEN_KB_MAX }
  figures.add({ name: `${what}: bytes in files`, value: shown(disk.bytes), score: kb(disk.bytes), target })
  figures.add({ name: `${what}: write calls, sockets too`, value: shown(after.calls - before.calls) })
  figures.add({ name: `${what}: whole pages sent to the disk`, value: shown(after.pages - before.pages) })
  figures.add({ name: `${what}: median time`, value: `${median(ms).toFixed(1)} ms` })
}

async function read(figures: Figures, { mesh }: BenchMesh, count: number): Promise<void> {
  const { fs } = mesh
  await fs.put('/whole.log', lines(count))
  await fs.put('/grown.log', '')
  for (let number = 0; number < count; number++) await fs.append('/grown.log', line(number))
  assert.equal((await buffer(fs.get('/grown.log'))).toString(), lines(count))
  const { partitions } = await fs.locate('/grown.log')

  const readers: Record<string, (path: string) => Promise<void>> = {
    get: async path => assert.equal((await buffer(fs.get(path))).length, count * LINE_BYTES),
    'a job': async path => assert.equal(await mesh.textFile(path).count(), count),
    SQL: async path => {
      const rows = await mesh.sql(`select count(*)::int n from read_csv('${path}', header = false)`).collect()
      assert.deepEqual(rows, [{ n: count }])
    },
  }
  for (const [name, reader] of Object.entries(readers)) {
    const [grown, whole]: [number[], number[]] = [[], []]
    for (let run = 0; run < READS; run++) {
      grown.push(await timeMs(() => reader('/grown.log')))
      whole.push(await timeMs(() => reader('/whole.log')))
    }
    figures.add({
      name: `${name} of a file of ${count} appends, in ${partitions.length} blocks`,
      value: `${median(grown).toFixed(1)} ms`,
      against: `${median(whole).toFixed(1)} ms, put at once`,
      score: median(grown) / median(whole),
      target: { atMost: READ_RATIO_MAX },
    })
  }
}

/** Counts as `du -sb` does, but does not subtract what is deleted between two samples. */
class DiskGrowth {
  bytes = 0
  readonly #directory: string
  readonly #sizes = new Map<string, number>()

  constructor(directory: string) {
    this.#directory = directory
    this.look()
    this.bytes = 0
  }

  look(): void {
    for (const name of readdirSync(this.#directory, { recursive: true, encoding: 'utf8' })) {
      const size = statSync(join(this.#directory, name), { throwIfNoEntry: false })?.size ?? 0
      this.bytes += Math.max(0, size - (this.#sizes.get(name) ?? 0))
      this.#sizes.set(name, size)
    }
  }
}

/** The kernel's counts for all peers: `wchar` and `write_bytes`. */
function kernelBytes({ peers }: BenchMesh): { calls: number; pages: number } {
  const texts = peers.map(({ pid }) => readFileSync(`/proc/${pid}/io`, 'utf8'))
  const sum = (field: RegExp): number => texts.reduce((all, text) => all + Number(field.exec(text)?.[1]), 0)
  return { calls: sum(/^wchar: (\d+)/m), pages: sum(/^write_bytes: (\d+)/m) }
}
