import type { RDD } from '../../../src/rdd/index.ts'
import type { createLocal } from '../../../src/sql/index.ts'

/** Loops that use their state twice. A walk that follows every path through forty iterations never ends. */

export const ITERATIONS = 40
export const KEYS = 6

export type State = RDD<readonly [number, number]>
/** One iteration: it adds one to each value. */
export type Step = (state: State) => State

export const joined: Step = x => x.join(x.mapValues(v => v + 1)).mapValues(([, next]) => next)

/** Both uses are in one task, so the state must be cached. */
export const NARROW_STEPS = {
  join: joined,
  cogroup: x => x.cogroup(x).mapValues(([, values]) => values[0]! + 1),
  zip: x => x.zip(x).map(([[key], [, v]]) => [key, v + 1] as const),
  zipPartitions: x => x.zipPartitions([x], (_, pairs) => pairs.map(([key, v]) => [key, v + 1] as const)),
  subtractByKey: x => x.subtractByKey(x.filter(([key]) => key < 0)).mapValues(v => v + 1),
  'union and reduceByKey': x => x.union(x.mapValues(v => v + 1)).reduceByKey((a, b) => Math.max(a, b), 2),
  'union and coalesce': x =>
    x
      .map(([key, v]) => [key, v + 1] as const)
      .union(x.filter(([key]) => key < 0))
      .coalesce(1),
  cartesian: x =>
    x
      .cartesian(x)
      .flatMap(([[key], [other, v]]) => (key === other ? [[key, v + 1] as const] : []))
      .coalesce(1),
} satisfies Record<string, Step>

/** A shuffle lies between the iterations, so these need no cache. */
export const SHUFFLED_STEPS = {
  join: x => x.join(x.map(([key, v]) => [key, v + 1] as const)).map(([key, [, v]]) => [key, v] as const),
  union: x => x.union(x.map(([key, v]) => [key, v + 1] as const)).reduceByKey((a, b) => Math.max(a, b), 2),
  mapAsync: x => x.join(x.mapAsync(async ([key, v]) => [key, v + 1] as const)).mapValues(([, v]) => v),
} satisfies Record<string, Step>

export function initialState(context: Pick<ReturnType<typeof createLocal>, 'range'>): State {
  return context
    .range(0, KEYS, 1, 2)
    .map(key => [key, key] as const)
    .partitionBy(2)
}

/** Runs no action. */
export function iterated(state: State, step: Step, iterations = ITERATIONS): State {
  return iterations === 0 ? state : iterated(step(state), step, iterations - 1)
}

/** Caches and counts each state, and then releases the one before. */
export async function iteratedWithActions(initial: State, step: Step): Promise<State> {
  let state = initial
  for (let i = 0; i < ITERATIONS; i++) {
    const next = step(state).cache()
    await next.count()
    state.unpersist()
    state = next
  }
  return state
}

export async function sortedPairs(state: State): Promise<(readonly [number, number])[]> {
  return (await state.collect()).sort(([a], [b]) => a - b)
}

export function expectedPairs(iterations = ITERATIONS): [number, number][] {
  return Array.from({ length: KEYS }, (_, key) => [key, key + iterations])
}

/** Each action on the last state, with its result. */
export function loopActions(
  directory: string,
): Record<string, [(state: State) => Promise<unknown>, unknown]> {
  const pairs = expectedPairs()
  const ones = new Map(pairs.map(([key]) => [key, 1]))
  const rows = (state: State) => state.map(([key, value]) => ({ key, value }))
  const saves = (save: (state: State) => Promise<unknown>): [typeof save, boolean] => [
    state => save(state).then(() => true),
    true,
  ]
  return {
    collect: [sortedPairs, pairs],
    count: [x => x.count(), KEYS],
    take: [async x => (await x.take(4)).length, 4],
    first: [x => x.map(([key, v]) => v - key).first(), ITERATIONS],
    isEmpty: [x => x.isEmpty(), false],
    any: [x => x.any(([, v]) => v === 45), true],
    all: [x => x.all(([key, v]) => v === key + 40), true],
    reduce: [x => x.values().reduce((a, b) => a + b), 255],
    fold: [x => x.values().fold(0, (a, b) => a + b), 255],
    aggregate: [
      x =>
        x.aggregate(
          0,
          (sum, [, v]) => sum + v,
          (a, b) => a + b,
        ),
      255,
    ],
    treeAggregate: [
      x =>
        x.treeAggregate(
          0,
          (sum, [, v]) => sum + v,
          (a, b) => a + b,
        ),
      255,
    ],
    treeReduce: [x => x.values().treeReduce((a, b) => a + b), 255],
    takeSample: [async x => (await x.takeSample(false, 3)).length, 3],
    min: [x => x.values().min(), 40],
    max: [x => x.values().max(), 45],
    takeOrdered: [x => x.values().takeOrdered(2), [40, 41]],
    top: [x => x.values().top(2), [45, 44]],
    countByValue: [x => x.keys().countByValue(), ones],
    countByKey: [x => x.countByKey(), ones],
    collectAsMap: [x => x.collectAsMap(), new Map(pairs)],
    reduceByKeyLocally: [x => x.reduceByKeyLocally((a, b) => a + b), new Map(pairs)],
    lookup: [x => x.lookup(3), [43]],
    forEach: [x => x.forEach(() => {}), undefined],
    forEachPartition: [x => x.forEachPartition(() => {}), undefined],
    sum: [x => x.values().sum(), 255],
    stats: [async x => (await x.values().stats()).mean, 42.5],
    histogram: [async x => (await x.values().histogram(2))[1], [3, 3]],
    countApproxDistinct: [x => x.countApproxDistinct(), KEYS],
    toLocalIterator: [async x => (await Array.fromAsync(x.toLocalIterator())).length, KEYS],
    sortByKey: [x => x.sortByKey(true, 2).collect(), pairs],
    zipWithIndex: [x => x.zipWithIndex().values().sum(), 15],
    saveAsTextFile: saves(x => x.values().saveAsTextFile(`${directory}/text`)),
    saveAsObjectFile: saves(x => x.saveAsObjectFile(`${directory}/objects`)),
    saveAsJsonLines: saves(x => rows(x).saveAsJsonLines(`${directory}/json`)),
    saveAsCsv: saves(x => rows(x).saveAsCsv(`${directory}/csv`)),
    saveAsParquet: saves(x => rows(x).saveAsParquet(`${directory}/parquet`)),
    saveAsTable: saves(x => rows(x).saveAsTable(`${directory}/table`)),
    checkpoint: [async x => sortedPairs(await x.mapValues(v => v).checkpoint()), pairs],
    localCheckpoint: [async x => sortedPairs(await x.mapValues(v => v).localCheckpoint()), pairs],
  }
}
