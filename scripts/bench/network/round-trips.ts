import { bytesOf } from '../../../test/support/file-bytes.ts'
import { LocalCluster } from '../../../test/support/cluster/local-cluster.ts'
import { median, ms, timeMs, type Figures } from '../figures.ts'

const ROUND_TRIP_MS = 150
const RUNS = 7

/**
 * Three peers and a client that is attached to a follower, behind proxies that delay every pair alike. The time of an
 * operation is given in round trips, its computing included.
 */
export async function roundTrips(figures: Figures): Promise<void> {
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
  const operations: [string, number, () => Promise<unknown>][] = [
    ['small put', 5, () => mesh.fs.put('/small.csv', bytesOf(`a,b\n${++run},2\n`), { overwrite: true })],
    ['small query', 6, () => mesh.sql(`select sum(a) + ${++run} from '/small.csv'`).collect()],
    ['three stages', 12, () => threeStages(++run)],
  ]
  const ends = ['client', ...cluster.peers.map(({ name }) => name)]
  cluster.links.between(ends, ends, { delayMs: ROUND_TRIP_MS / 2 })
  for (const [name, atMost, operation] of operations) {
    const times = []
    for (let count = 0; count < RUNS; count++) times.push(await timeMs(operation))
    figures.add({
      name: `round trips, ${name}`,
      value: ms(median(times)),
      against: `${ROUND_TRIP_MS} ms each`,
      score: median(times) / ROUND_TRIP_MS,
      target: { atMost },
    })
  }
}
