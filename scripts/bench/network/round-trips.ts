import { bytesOf } from '../../../test/support/file-bytes.ts'
import { LocalCluster } from '../../../test/support/cluster/local-cluster.ts'
import { median, ms, timeMs, type Figures } from '../figures.ts'

const ROUND_TRIP_MS = 150
const MESHES = 4
const RUNS = 7
/** The most round trips that each operation may take. */
const TARGETS = { 'small put': 5, 'small query': 6, 'three stages': 12 }

/**
 * Three peers and a client that is attached to a follower, behind proxies that delay every pair alike. The time of an
 * operation is given in round trips, its computing included. The mesh with the longest median counts.
 */
export async function roundTrips(figures: Figures): Promise<void> {
  const meshes = []
  for (let count = 0; count < MESHES; count++) meshes.push(await mediansOfOneMesh())
  for (const [name, atMost] of Object.entries(TARGETS)) {
    const medians = meshes.map(mesh => mesh.get(name)!)
    figures.add({
      name: `round trips, ${name}`,
      value: medians.map(ms).join(', '),
      against: `${ROUND_TRIP_MS} ms each`,
      score: Math.max(...medians) / ROUND_TRIP_MS,
      target: { atMost },
    })
  }
}

/** The delay begins after all have connected, so the mesh must also notice that its links have become slower. */
async function mediansOfOneMesh(): Promise<Map<string, number>> {
  await using cluster = await LocalCluster.start(3, { throughProxies: true })
  const mesh = await cluster.connect((await cluster.followers())[0])
  const lines = Array.from({ length: 1_000 }, (_, at) => `${at} ${'x'.repeat(990)}\n`).join('')
  await mesh.fs.put('/lines', bytesOf(lines), { partitionBytes: Math.ceil(lines.length / 6) })
  // Each run differs from the others, so that no result is reused.
  let run = 0
  const threeStages = (value: number): Promise<unknown> =>
    mesh
      .textFile('/lines')
      .map((line): [number, number] => [Number.parseInt(line) % 50, value])
      .reduceByKey((a, b) => Math.max(a, b))
      .map(([key]): [number, number] => [key % 5, 1])
      .reduceByKey((a, b) => a + b)
      .collect()
  const operations: Record<keyof typeof TARGETS, () => Promise<unknown>> = {
    'small put': () => mesh.fs.put('/small.csv', bytesOf(`a,b\n${++run},2\n`), { overwrite: true }),
    'small query': () => mesh.sql(`select sum(a) + ${++run} from '/small.csv'`).collect(),
    'three stages': () => threeStages(++run),
  }
  const ends = ['client', ...cluster.peers.map(({ name }) => name)]
  cluster.links.between(ends, ends, { delayMs: ROUND_TRIP_MS / 2 })
  const medians = new Map<string, number>()
  for (const [name, operation] of Object.entries(operations)) {
    const times = []
    for (let count = 0; count < RUNS; count++) times.push(await timeMs(operation))
    medians.set(name, median(times))
  }
  return medians
}
