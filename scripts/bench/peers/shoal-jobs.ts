import type { Mesh } from '../../../src/index.ts'
import { assign, emptyClusters, meansOf } from './k-means.ts'
import {
  CENTRES,
  DIMENSIONS,
  ITERATIONS,
  KEY_CHARACTERS,
  RATE,
  TOKENISERS,
  type JobName,
  type Order,
} from './workloads.ts'

type Job = (mesh: Mesh, order: Order) => Promise<number[]>

/** The jobs as a user writes them. */
export const SHOAL_JOBS: Record<JobName, Job> = {
  words: wordCount(TOKENISERS.words),
  'words-split': wordCount(TOKENISERS['words-split']),
  'words-unrecognised': wordCount(TOKENISERS['words-unrecognised']),

  sums: async (mesh, { inputs, partitions }) => [
    await mesh
      .textFile(inputs, partitions)
      .map(pair)
      .reduceByKey((a, b) => a + b)
      .map(([, sum]) => sum % 1_000)
      .sum(),
  ],

  join: async (mesh, { inputs, partitions }) => [
    await mesh
      .textFile(inputs[0]!, partitions)
      .map(pair)
      .join(mesh.textFile(inputs[1]!, partitions).map(pair))
      .map(([, [a, b]]) => (a * b) % 1_000)
      .sum(),
  ],

  async sort(mesh, { inputs, partitions, output }) {
    await mesh
      .textFile(inputs, partitions)
      .sortBy(line => line.slice(0, KEY_CHARACTERS))
      .saveAsTextFile(output, { replication: 1 })
    return []
  },

  squares: async (mesh, { size }) => [
    await mesh
      .range(size)
      .map(x => x * x)
      .filter(x => x % 2 === 1)
      .sum(),
  ],

  async ranks(mesh, { inputs, partitions }) {
    const links = mesh.textFile(inputs, partitions).map(link).groupByKey().cache()
    let ranks = links.mapValues(() => 1)
    for (let iteration = 0; iteration < ITERATIONS; iteration++) {
      ranks = links
        .join(ranks)
        .flatMap(([, [targets, rank]]) => targets.map(target => [target, rank / targets.length] as const))
        .reduceByKey((a, b) => a + b)
        .mapValues(share => 0.15 + 0.85 * share)
    }
    const digest = await ranks.map(([page, rank]) => page * rank).sum()
    links.unpersist()
    return [digest]
  },

  async logistic(mesh, { inputs, partitions, size }) {
    const points = mesh
      .textFile(inputs, partitions)
      .map(line => {
        const [label, ...x] = line.split(',').map(Number)
        return { label: label!, x }
      })
      .cache()
    const zeros = Array.from({ length: DIMENSIONS }, () => 0)
    let weights = zeros
    for (let iteration = 0; iteration < ITERATIONS; iteration++) {
      const gradient = await points.aggregate(
        zeros,
        (sum, { label, x }) => {
          let dot = 0
          for (let i = 0; i < x.length; i++) dot += weights[i]! * x[i]!
          const scale = (1 / (1 + Math.exp(-label * dot)) - 1) * label
          for (let i = 0; i < x.length; i++) sum[i]! += scale * x[i]!
          return sum
        },
        (left, right) => left.map((value, i) => value + right[i]!),
      )
      weights = weights.map((weight, i) => weight - (RATE * gradient[i]!) / size)
    }
    points.unpersist()
    return weights
  },

  async 'k-means'(mesh, { inputs, partitions }) {
    const points = mesh
      .textFile(inputs, partitions)
      .map(line => line.split(',').map(Number).slice(1))
      .cache()
    let centres = CENTRES
    for (let iteration = 0; iteration < ITERATIONS; iteration++) {
      const clusters = await points.aggregate(
        emptyClusters(centres),
        (found, x) => assign(found, centres, x),
        (left, right) =>
          left.map(({ count, sum }, c) => ({
            count: count + right[c]!.count,
            sum: sum.map((value, i) => value + right[c]!.sum[i]!),
          })),
      )
      centres = meansOf(clusters, centres)
    }
    points.unpersist()
    return centres.flat()
  },
}

function wordCount(tokeniser: (line: string) => string[]): Job {
  return async (mesh, { inputs, partitions }) => [
    await mesh
      .textFile(inputs, partitions)
      .flatMap(tokeniser)
      .map((word): [string, number] => [word, 1])
      .reduceByKey((a, b) => a + b)
      .map(([word, count]) => word.length * (count % 1_000) ** 2)
      .sum(),
  ]
}

function pair(line: string): [string, number] {
  const comma = line.indexOf(',')
  return [line.slice(0, comma), Number(line.slice(comma + 1))]
}

function link(line: string): [number, number] {
  const comma = line.indexOf(',')
  return [Number(line.slice(0, comma)), Number(line.slice(comma + 1))]
}
