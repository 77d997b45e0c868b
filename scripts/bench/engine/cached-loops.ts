import type { DatasetContext, RDD } from '../../../src/rdd/index.ts'

/** Loads and caches the data. The function that it returns runs one iteration, and gives a number that depends on all rows. */
type CachedLoop = (context: DatasetContext) => Promise<() => Promise<number>>

const PARTITIONS = 6
const DIMENSIONS = 16
const CLUSTERS = 8

/** Connected components: each iteration joins, unites, reduces, caches and sums. */
const edges: CachedLoop = async context => {
  const vertices = 220_000
  const links = context
    .range(0, 4 * vertices, 1, PARTITIONS)
    .map(n => [n % vertices, (n * 7_919 + Math.floor(n / vertices)) % vertices] as const)
    .partitionBy(PARTITIONS)
    .cache()
  await links.count()
  return smallestLabels(
    links,
    context.range(0, vertices, 1, PARTITIONS).map(n => [n, n] as const),
  )
}

/** The same on a thousand rows, so that an iteration costs only what every job costs. */
const long: CachedLoop = async context => {
  const ring = context
    .range(0, 1_000, 1, PARTITIONS)
    .map(n => [n, (n + 1) % 1_000] as const)
    .partitionBy(PARTITIONS)
    .cache()
  await ring.count()
  return smallestLabels(
    ring,
    ring.mapValues(n => n),
  )
}

type Pairs = RDD<readonly [number, number]>

function smallestLabels(links: Pairs, initial: Pairs): () => Promise<number> {
  let labels = initial.cache()
  return async () => {
    const next = labels
      .union(links.join(labels).values())
      .reduceByKey((a, b) => Math.min(a, b), PARTITIONS)
      .cache()
    const sum = await next.values().sum()
    labels.unpersist()
    labels = next
    return sum
  }
}

function vectorOf(n: number): number[] {
  return Array.from({ length: DIMENSIONS }, (_, i) => Math.sin(n * (i + 1)) + (n % CLUSTERS))
}

function added(a: readonly number[], b: readonly number[]): number[] {
  return a.map((x, i) => x + b[i]!)
}

function nearest(point: readonly number[], centres: readonly number[][]): number {
  let best = 0
  let least = Infinity
  for (let c = 0; c < centres.length; c++) {
    const centre = centres[c]!
    let distance = 0
    for (let i = 0; i < point.length; i++) distance += (point[i]! - centre[i]!) ** 2
    if (distance >= least) continue
    least = distance
    best = c
  }
  return best
}

/** k-means: each iteration captures a few arrays, and reduces by a small key. */
const vectors: CachedLoop = async context => {
  const points = context.range(0, 600_000, 1, PARTITIONS).map(vectorOf).cache()
  await points.count()
  let latest = Array.from({ length: CLUSTERS }, (_, n) => vectorOf(n))
  return async () => {
    const centres = latest
    const sums = await points
      .map(point => [nearest(point, centres), { sum: point, count: 1 }] as const)
      .reduceByKey<number, { sum: number[]; count: number }>((a, b) => ({
        sum: added(a.sum, b.sum),
        count: a.count + b.count,
      }))
      .collect()
    latest = sums.map(([, { sum, count }]) => sum.map(x => x / count))
    return latest.flat().reduce((a, b) => a + b)
  }
}

/** Logistic regression: each iteration captures one array, and reduces. */
const objects: CachedLoop = async context => {
  const count = 750_000
  const samples = context
    .range(0, count, 1, PARTITIONS)
    .map(n => ({ label: n % CLUSTERS < 4 ? -1 : 1, features: vectorOf(n) }))
    .cache()
  await samples.count()
  let latest = vectorOf(0)
  return async () => {
    const weights = latest
    const gradient = await samples
      .map(({ label, features }) => {
        const margin = features.reduce((sum, x, i) => sum + x * weights[i]!, 0)
        const factor = (1 / (1 + Math.exp(-label * margin)) - 1) * label
        return features.map(x => x * factor)
      })
      .reduce(added)
    latest = weights.map((weight, i) => weight - (0.01 * gradient[i]!) / count)
    return latest.reduce((a, b) => a + b)
  }
}

export const LOOPS = { edges, vectors, objects, long }
export type LoopName = keyof typeof LOOPS
