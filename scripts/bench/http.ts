import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { sleep } from '../../src/base/index.ts'
import { accessToken } from '../../src/web/access-token.ts'
import { BenchMesh, cpuSeconds, residentBytes } from './bench-mesh.ts'
import { BenchText } from './support/bench-text.ts'
import { interleaved, mbPerSecond, median, ms, timeMs, type Figures } from './figures.ts'
import { ProcessorTime } from './support/processor-time.ts'

const SHOAL = join(import.meta.dirname, '../../bin/shoal.js')
const ROUNDS = 3
/** V8 gives the memory of the start back in this time. */
const SETTLE_MS = 30_000
const SAMPLE_MS = 20_000

/** The cost of an unused HTTP server to a peer: at start-up, and when idle. */
export async function http(figures: Figures): Promise<void> {
  await using meshes = new AsyncDisposableStack()
  const pids: Record<'open' | 'shut', number[]> = { open: [], shut: [] }
  const start = (kind: keyof typeof pids) => async (): Promise<number> => {
    const bench = meshes.use(await BenchMesh.start({ peers: 1, workers: 1, http: kind === 'open' }))
    await bench.mesh.close()
    pids[kind].push(bench.peers[0]!.pid)
    return bench.formedMs
  }
  const { open, shut } = await interleaved(ROUNDS, { open: start('open'), shut: start('shut') })
  figures.add({
    name: 'shoal up of one peer with its HTTP server',
    value: ms(open),
    against: `without ${ms(shut)}`,
    score: open / shut,
  })

  await sleep(SETTLE_MS)
  const before = new Map([...pids.open, ...pids.shut].map(pid => [pid, cpuSeconds(pid)]))
  await sleep(SAMPLE_MS)
  const compare = (name: string, unit: string, atMost: number, measure: (pid: number) => number): void => {
    const [withHttp, without] = [median(pids.open.map(measure)), median(pids.shut.map(measure))]
    figures.add({
      name,
      value: `${withHttp.toFixed(2)} ${unit}`,
      against: `without ${without.toFixed(2)} ${unit}`,
      score: withHttp - without,
      target: { atMost },
    })
  }
  compare('idle peer with its HTTP server, memory', 'MB', 16, pid => residentBytes(pid) / 1e6)
  compare(
    'idle peer with its HTTP server, CPU',
    '% of a core',
    0.1,
    pid => (100_000 * (cpuSeconds(pid) - before.get(pid)!)) / SAMPLE_MS,
  )
}

/** curl moves 500 MB in and out over WebHDFS, against `shoal fs put` and `get` at the same peer. */
export async function webHdfs(figures: Figures): Promise<void> {
  using text = await BenchText.write(500_000_000)
  await using bench = await BenchMesh.start({ peers: 3, workers: 1 })
  const [peer] = await bench.localPeers()
  assert(peer?.http !== undefined, 'the first peer serves HTTP')
  const address = `${peer.http}webhdfs/v1/text?delegation=${accessToken(await bench.meshKey())}`
  const copy = join(bench.directory, 'copy')
  const run = (program: string, ...args: string[]): Promise<number> =>
    timeMs(() => promisify(execFile)(program, args, { cwd: bench.directory }))
  const shoal = (...args: string[]): Promise<number> =>
    run(process.execPath, SHOAL, 'fs', ...args, '--peer', peer.name)
  const beforeBytes = residentBytes(peer.pid)
  let peakBytes = 0
  const curl = async (...args: string[]): Promise<number> => {
    using _watch = setInterval(() => (peakBytes = Math.max(peakBytes, residentBytes(peer.pid))), 50)
    return await run('curl', '-fsSL', ...args)
  }
  const spent = new ProcessorTime(bench, ['put', 'get', 'CREATE', 'OPEN'])
  const times = await interleaved(
    ROUNDS,
    spent.of({
      put: () => shoal('put', '--overwrite', text.path, '/text'),
      get: () => rm(copy, { force: true }).then(() => shoal('get', '/text', copy)),
      CREATE: () => curl('-T', text.path, `${address}&op=CREATE&overwrite=true`),
      OPEN: () => rm(copy).then(() => curl('-o', copy, `${address}&op=OPEN`)),
    }),
  )
  await run('cmp', text.path, copy)
  for (const [op, command] of [
    ['CREATE', 'put'],
    ['OPEN', 'get'],
  ] as const) {
    figures.add({
      name: `WebHDFS ${op} of 500 MB`,
      value: mbPerSecond(text.sizeBytes, times[op]),
      against: `shoal fs ${command} ${mbPerSecond(text.sizeBytes, times[command])}`,
      score: times[command] / times[op],
      target: { atLeast: 0.7 },
    })
  }
  spent.report(figures, 'WebHDFS', 'put')
  figures.add({
    name: 'memory of that peer, at most',
    value: `${(peakBytes / 1e6).toFixed(0)} MB`,
    against: `before ${(beforeBytes / 1e6).toFixed(0)} MB`,
  })
}
