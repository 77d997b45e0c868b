import { ShoalError } from '../../../base/errors.ts'
import { seededRandom } from '../../../base/random.ts'
import { decodeRows } from '../../../rows/index.ts'
import { KeyedMap } from '../../../rows/values/keyed-map.ts'
import { isPromise } from '../../../rows/values/awaited.ts'
import { bucketCounts, extremesOf, type Bound } from '../../../rows/values/histogram.ts'
import { numberOf } from '../../../rows/values/number-of.ts'
import { addToSum } from '../../../rows/values/number-sum.ts'
import { StatCounter } from '../../../rows/values/stat-counter.ts'
import { keyEquals } from '../../../rows/values/key-equality.ts'
import { compareValues } from '../../../rows/values/ordering.ts'
import { callEach } from '../calls/concurrent-calls.ts'
import type { BuiltinFactory } from '../../task/stream-step.ts'

/** The result of `sampleKeys` for one partition: its number of pairs, and a sample of their keys. */
export interface KeySample {
  count: number
  keys: unknown[]
}

type Elements = Iterable<unknown>
type Pair = readonly [unknown, unknown]
type Unary = (value: unknown) => unknown
type Binary = (left: unknown, right: unknown) => unknown

/**
 * Builtins that take a whole partition, `fn(iterator, partitionIndex)`, or use other parts of the engine. Steps
 * `mapPartitions` take the iterable they return as the new partition; action `partition` takes it as its one row.
 */
export const SHARED_BUILTINS: Record<string, BuiltinFactory> = {
  glom: () => (elements: Elements) => [[...elements]],
  /** mapPartitions: the user's function takes the iterator alone. */
  elementsOnly: (fn: (elements: Elements) => unknown) => (elements: Elements) => fn(elements),
  /** mapPartitionsWithIndex: the index comes first. */
  indexFirst: (fn: (index: number, elements: Elements) => unknown) => (elements: Elements, index: number) =>
    fn(index, elements),
  /** zipPartitions: the user's function takes each side's iterator as a parameter. */
  spread: (fn: (...sides: Elements[]) => unknown) => (sides: readonly Elements[]) => fn(...sides),
  /** union of datasets with one partitioner: the partitions of the same number become one. */
  oneAfterOther: () =>
    function* (sides: readonly Elements[]) {
      for (const side of sides) yield* side
    },
  zip: () =>
    function* ([left, right]: readonly [Iterator<unknown>, Iterator<unknown>], partition: number) {
      for (let count = 0; ; count++) {
        const a = left.next()
        const b = right.next()
        if (a.done !== b.done)
          throw zipLengths(partition, a.done === true, count, a.done === true ? right : left)
        if (a.done === true) return
        yield [a.value, b.value]
      }
    },
  /** forEachPartition: the return value is ignored, but a promise is awaited. */
  forPartition: (fn: (elements: Elements) => unknown) => (elements: Elements) => after(fn(elements), null),

  /** treeAggregate, treeReduce, reduceByKeyLocally: folds one partition into one value. */
  foldPartition: (fold: Binary, encoded: Uint8Array) => (elements: Elements) => {
    let result = decodeRows(encoded)[0]
    for (const element of elements) result = fold(result, element)
    return [result]
  },
  reducePartition: (fn: Binary) => (elements: Elements) => {
    let result: unknown[] = []
    for (const element of elements) result = [result.length === 0 ? element : fn(result[0], element)]
    return result
  },
  /** Makes pairs [group, element]: `partitions` partitions form `groups` runs of neighbours. */
  inGroups: (partitions: number, groups: number) =>
    function* (elements: Elements, partition: number) {
      for (const element of elements) yield [Math.floor((partition * groups) / partitions), element]
    },
  reduceByKey: (fn: Binary) => (pairs: Iterable<Pair>) => {
    const values = new KeyedMap<unknown, { value: unknown }>()
    for (const [key, value] of pairs) {
      const known = values.get(key)
      if (known === undefined) values.set(key, { value })
      else known.value = fn(known.value, value)
    }
    return values.entries().map(([key, { value }]) => [key, value])
  },

  /** mapPartitions: calls `fn` with each element, and yields no rows. */
  doForEach: (fn: (element: unknown) => unknown) => (elements: Iterator<unknown>) =>
    after(callEach(fn, elements), []),
  doForPartition: (fn: (elements: Elements) => unknown) => (elements: Elements) => after(fn(elements), []),

  /** mapPartitions: yields one row, the number of elements. */
  countElements: () =>
    function* (elements: Elements) {
      let count = 0
      for (const _ of elements) count++
      yield count
    },

  /** histogram: counts the elements in each of the buckets between these bounds. */
  histogram: (encoded: Uint8Array) => {
    const bounds = decodeRows<Bound>(encoded)
    return (elements: Elements) => bucketCounts(bounds, elements)
  },
  extremes: () => extremesOf,

  addToSum: () => addToSum,
  /** stats: returns the summary that StatCounter merges. */
  statSummary: (operator: string) => (elements: Elements) => {
    const counter = new StatCounter()
    for (const value of elements) counter.add(typeof value === 'number' ? value : numberOf(value, operator))
    return counter.summary()
  },
  /** A stable top-k for takeOrdered (sign 1) and top (sign −1): up to `count` pairs [key, element], best first. */
  best: (key: Unary, count: number, sign: 1 | -1) => (elements: Elements) => {
    const order = (left: Pair, right: Pair): number => compareValues(left[0], right[0]) * sign
    const full = Math.max(BEST_BUFFER_MIN, 2 * count)
    let best: Pair[] = []
    let sorted = 0
    for (const element of elements) {
      const candidate: Pair = [key(element), element]
      // Once there are `count` candidates, an element must beat the last of them.
      if (sorted >= count && order(candidate, best[count - 1]!) >= 0) continue
      best.push(candidate)
      if (best.length < full) continue
      best = best.sort(order).slice(0, count)
      sorted = best.length
    }
    return best.sort(order).slice(0, count)
  },
  countValues: () => (elements: Elements) => occurrences(elements),
  countKeys: () => (pairs: Iterable<Pair>) => occurrences(keysOf(pairs)),
  /**
   * Reservoir sampling (Algorithm R) of keys for range bounds. The partition index is the seed, so it is deterministic.
   */
  sampleKeys:
    (size: number) =>
    (pairs: Iterable<Pair>, index: number): KeySample => {
      const random = seededRandom(index)
      const keys: unknown[] = []
      let count = 0
      for (const [key] of pairs) {
        count++
        if (keys.length < size) keys.push(key)
        else {
          const place = Math.floor(random.next() * count)
          if (place < size) keys[place] = key
        }
      }
      return { count, keys }
    },

  /** max (sign 1) and min (sign −1). The left element wins a tie. */
  extreme: (key: Unary, sign: 1 | -1) => (left: unknown, right: unknown) =>
    compareValues(key(right), key(left)) * sign > 0 ? right : left,
  pairKeyEquals: (encoded: Uint8Array) => {
    const key = decodeRows(encoded)[0]
    return (pair: Pair) => keyEquals(pair[0], key)
  },
  pairKeyWithin: (encoded: Uint8Array) => {
    const [lower, upper] = decodeRows(encoded)
    return (pair: Pair) => compareValues(pair[0], lower) >= 0 && compareValues(pair[0], upper) <= 0
  },
  /** aggregateByKey, foldByKey: folds a key's first value into its own copy of the zero. */
  fromZero: (fold: Binary, encoded: Uint8Array) => {
    const zero = decodeRows(encoded)[0]
    if (typeof zero !== 'object' || zero === null) return (value: unknown) => fold(zero, value)
    return (value: unknown) => fold(decodeRows(encoded)[0], value)
  },
}

const readsKeys = () => (pairs: Iterable<Pair>) => Array.from(pairs, ([key]) => JSON.stringify(key))
const testsKey = () => (pair: Pair) => JSON.stringify(pair[0])

/** For the optimizer (see `builtinModel`). Encoded arguments stand for their decoded values. */
export const SHARED_MODELS: Record<string, BuiltinFactory> = {
  zip: () =>
    function* ([lefts, rights]: readonly [Elements, Elements]) {
      for (const left of lefts) for (const right of rights) yield [left, right]
    },
  forPartition: (fn: Unary) => (elements: Elements) => void fn(elements),
  doForPartition: (fn: Unary) => (elements: Elements) => void fn(elements),
  doForEach: (fn: Unary) => (elements: Elements) => Array.from(elements, element => void fn(element)),
  foldPartition: (fold: Binary, zero: unknown) => (elements: Elements) => [
    [...elements].reduce((result, element) => fold(result, element), zero),
  ],
  fromZero: (fold: Binary, zero: unknown) => (value: unknown) => fold(zero, value),
  countKeys: readsKeys,
  sampleKeys: readsKeys,
  pairKeyEquals: testsKey,
  pairKeyWithin: testsKey,
}

/** Returns `result`, after waiting for `called` if that is a promise. */
function after<T>(called: unknown, result: T): T | PromiseLike<T> {
  return isPromise(called) ? called.then(() => result) : result
}

/** `best` sorts and truncates its buffer at this length, or at twice `count` if that is more. */
const BEST_BUFFER_MIN = 1024

/**
 * Makes the error for a zip whose sides differ in length. @param longer The iterator of the longer side, one past the
 * end of the shorter one.
 */
function zipLengths(
  partition: number,
  isLeftShorter: boolean,
  shorter: number,
  longer: Iterator<unknown>,
): ShoalError<'ZIP_LENGTHS'> {
  let count = shorter + 1
  while (longer.next().done !== true) count++
  const [left, right] = isLeftShorter ? [shorter, count] : [count, shorter]
  return new ShoalError(
    'ZIP_LENGTHS',
    { left, right, partition },
    `zip(): partition ${partition} has ${left} elements on the left and ${right} on the right; use zipByIndex() to pair by position whatever the partitions`,
  )
}

function occurrences(elements: Elements): Pair[] {
  const counts = new KeyedMap<unknown, number>()
  for (const element of elements) counts.update(element, 0, count => count + 1)
  return counts.entries() as Pair[]
}

function* keysOf(pairs: Iterable<Pair>): Generator<unknown, void, undefined> {
  for (const pair of pairs) yield pair[0]
}
