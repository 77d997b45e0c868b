import assert from 'node:assert/strict'
import type { TaskIsolation } from '../../src/node/control.ts'
import type { Mesh } from '../../src/index.ts'
import { BenchMesh, cpuSeconds, residentBytes, withWorkers } from './bench-mesh.ts'
import { median, ms, timeMs, type Figures } from './figures.ts'

const PLACES: readonly TaskIsolation[] = ['threads', 'processes']
const PEERS = 2
const RECORDS = 400_000

interface Work {
  name: string
  /** So often in a turn, as it is short. */
  times: number
  rounds: number
  run: (mesh: Mesh, round: number) => Promise<unknown>
  /** Of processes, in times of threads. */
  atMost: number
}

const WORKS: readonly Work[] = [
  {
    name: 'empty job of 8 partitions',
    times: 100,
    rounds: 9,
    run: mesh => mesh.range(0, 8, 1, 8).count(),
    atMost: 1.2,
  },
  {
    name: '1,000 trivial tasks',
    times: 1,
    rounds: 15,
    run: mesh => mesh.range(0, 1_000, 1, 1_000).count(),
    atMost: 1.2,
  },
  {
    name: 'sums by key of 1,000,000 numbers',
    times: 1,
    rounds: 9,
    // It captures the round: map outputs of a job like an earlier one would be used again.
    run: (mesh, round) =>
      mesh
        .range(0, 1_000_000, 1, 4)
        .map(n => [(n + round) % 10_000, n] as const)
        .reduceByKey((a, b) => a + b)
        .count(),
    atMost: 1.2,
  },
  {
    name: `sort of ${RECORDS} texts, 80 MB`,
    times: 1,
    rounds: 5,
    run: (mesh, round) =>
      mesh
        .range(0, RECORDS, 1, 8)
        .map(n => `${((n + round) * 2_654_435_761) % 4_294_967_296} `.padEnd(200, 'x'))
        .sortBy(text => text)
        .count(),
    atMost: 1.1,
  },
]

/** What it costs that tasks run in processes of their own: two meshes side by side, which take turns. */
export async function workers(figures: Figures): Promise<void> {
  await using threads = await BenchMesh.start({ peers: PEERS, workers: 1, tasks: 'threads' })
  await using processes = await BenchMesh.start({ peers: PEERS, workers: 1, tasks: 'processes' })
  const meshes = { threads, processes }
  const idle = PLACES.map(place =>
    median(meshes[place].peers.map(({ pid }) => withWorkers(pid, residentBytes))),
  )
  for (const { name, times, rounds, run, atMost } of WORKS)
    await compare(figures, meshes, { name, times, rounds, run, atMost })
  const points = Object.fromEntries(
    PLACES.map(place => [
      place,
      meshes[place].mesh
        .range(0, 1_000_000, 1, 8)
        .map(n => ({ label: n % 2, x: [n, n / 2, n / 3] }))
        .cache(),
    ]),
  )
  await compare(figures, meshes, {
    name: 'iteration over 1,000,000 cached rows',
    times: 3,
    rounds: 9,
    run: async mesh => {
      const place = mesh === threads.mesh ? 'threads' : 'processes'
      assert((await points[place]!.map(({ x }) => x[0]! + x[1]!).sum()) > 0)
    },
    atMost: 1.2,
  })
  const mib = idle.map(bytes => Math.round(bytes / 2 ** 20))
  figures.add({
    name: 'idle peer with its worker',
    value: `${mib[1]} MiB`,
    against: `${mib[0]} MiB`,
    score: mib[1]! - mib[0]!,
    target: { atMost: 60 },
  })
}

async function compare(
  figures: Figures,
  meshes: Readonly<Record<TaskIsolation, BenchMesh>>,
  { name, times, rounds, run, atMost }: Work,
): Promise<void> {
  const took: Record<TaskIsolation, number[]> = { threads: [], processes: [] }
  const spent: Record<TaskIsolation, number[]> = { threads: [], processes: [] }
  for (let round = -2; round < rounds; round++) {
    for (const place of round % 2 === 0 ? PLACES : PLACES.toReversed()) {
      const { mesh, peers } = meshes[place]
      const seconds = (): number =>
        peers.reduce((sum, { pid }) => sum + withWorkers(pid, cpuSeconds), cpuSeconds(process.pid))
      const before = seconds()
      const tookMs = await timeMs(async () => {
        for (let time = 0; time < times; time++) await run(mesh, round * times + time)
      })
      if (round < 0) continue
      took[place].push(tookMs / times)
      spent[place].push(((seconds() - before) * 1_000) / times)
    }
  }
  for (const [what, values] of [
    ['', took],
    [', processor time', spent],
  ] as const) {
    const score = median(values.processes) / median(values.threads)
    figures.add({
      name: `${name}${what}`,
      value: ms(median(values.processes)),
      against: `threads ${ms(median(values.threads))}`,
      score,
      target: { atMost },
    })
  }
}
