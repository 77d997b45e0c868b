import { hasCode, type ErrorCode } from '../../../base/errors.ts'
import { seededRandom, shuffled } from '../../../base/random.ts'
import { encodeRows } from '../../../rows/index.ts'
import { checkWholeNumber, invalid } from '../../lineage/arguments.ts'
import { AS_KEYS, steps, VALUES } from '../../lineage/builders.ts'
import { mapPartitions } from '../../lineage/operators/elements.ts'
import { builtin, type LineageFn, type UserFunction } from '../../lineage/lineage.ts'
import { actionFn } from '../../lineage/operand.ts'
import { foldInOrder, resultPartitions, type PartialRows } from '../../lineage/requester.ts'
import { chosenSeed } from '../../lineage/operators/sampling.ts'
import { mergedAsTree } from '../../lineage/operators/trees.ts'
import { KeyedMap } from '../../../rows/values/keyed-map.ts'
import { compareValues } from '../../../rows/values/ordering.ts'
import { drawPositions, mixedSeed } from '../../../rows/values/random-draws.ts'
import { derived, type Dataset, type Pair } from '../dataset.ts'
import type { LabelledPlan } from '../job-groups.ts'
import { partialsOf, type DetachableAction } from './result-actions.ts'
import { empty, frozen, partialRows, run, sketch, type ActionOptions, type ResultAction } from '../run.ts'
import { cacheForUserCode } from '../caching/temporary-cache.ts'

/** Actions on elements of any kind. Those that can be detached, too, are in result-actions.ts. */

/** The factor by which `take` scans more partitions if the earlier ones were empty, as in PySpark. */
const TAKE_GROWTH = 4
/** Otherwise it extrapolates from the yield so far, with this margin. */
const TAKE_MARGIN = 1.5

/** A key function. Undefined means the identity. */
type Key<T> = ((element: T) => unknown) | undefined

export async function* toLocalIterator<T>(
  dataset: Dataset,
  options: ActionOptions = {},
): AsyncGenerator<T, void, undefined> {
  const plan = await frozen(dataset, { kind: 'collect' }, options)
  for await (const { rows } of orderedPartials(dataset, plan, options)) yield* rows as T[]
}

/** Yields the partitions in order, up to the first that fails. */
export async function* orderedPartials(
  dataset: Dataset,
  plan: LabelledPlan,
  options: ActionOptions,
): AsyncGenerator<PartialRows, void, undefined> {
  const name = 'toLocalIterator'
  const left = [...resultPartitions(plan)]
  using _warning = dataset.environment.runner.drops.warnAtEnd(plan.labels)
  try {
    for await (const { partition, rows } of partialRows(dataset, plan, name, options, true)) {
      yield { partition, rows }
      // No failure of the job comes between the pieces of one partition. A spooled one without rows has no pieces.
      while (left.length > 0 && left[0]! <= partition) left.shift()
    }
    return
  } catch (error) {
    // Peers compute ahead, so the loop may never reach the failed partition. Fall back to one job per partition.
    if (left.length < 2 || !FAILURES_OF_DATA.some(code => hasCode(error, code))) throw error
  }
  for (const partition of left)
    yield* partialRows(dataset, { ...plan, only: [partition] }, name, options, true)
}

/** Errors caused by the data of one partition, or by a function applied to it. */
const FAILURES_OF_DATA: readonly ErrorCode[] = [
  'TASK_FAILED',
  'VALUE_REFUSED',
  'BAD_CONTENT',
  'TASK_MEMORY',
  'TASK_TIMEOUT',
  'ZIP_LENGTHS',
]

/** Applies `fn` to these partitions, and concatenates the results in their order. @param partitions @default all */
export async function runJob<U>(
  dataset: Dataset,
  fn: UserFunction,
  partitions: readonly number[] | undefined,
  options: ActionOptions = {},
): Promise<U[]> {
  const name = 'runJob'
  const plan = await frozen(
    derived(dataset, mapPartitions(dataset, fn, false, name)),
    { kind: 'collect' },
    options,
  )
  const count = plan.nodes.at(-1)!.partitions
  const wanted = partitions ?? upTo(0, count)
  const unknown = wanted.find(
    partition => !Number.isSafeInteger(partition) || partition < 0 || partition >= count,
  )
  if (unknown !== undefined)
    throw invalid(`runJob(): there is no partition ${unknown}, for the dataset has ${count}, counted from 0`)
  const only = [...new Set(wanted)].sort((a, b) => a - b)
  const made = new Map<number, U[]>()
  if (only.length > 0)
    for await (const { partition, rows } of partialRows(dataset, { ...plan, only }, name, options))
      made.set(partition, rows as U[])
  return wanted.flatMap(partition => made.get(partition)!)
}

export async function take<T>(dataset: Dataset, num: number, options: ActionOptions = {}): Promise<T[]> {
  checkCount('take', num)
  const taken: T[] = []
  if (num === 0) return taken
  const plan = await frozen(dataset, { kind: 'take', count: num }, options)
  const total = plan.nodes.at(-1)!.partitions
  using _warning = dataset.environment.runner.drops.warnAtEnd(plan.labels)
  let scanned = 0
  while (taken.length < num && scanned < total) {
    const only = upTo(scanned, Math.min(scanned + partitionsToTry(num, taken.length, scanned), total))
    const round: LabelledPlan = { ...plan, only, action: { kind: 'take', count: num - taken.length } }
    await foldInOrder(partialRows(dataset, round, 'take', options), only, rows => {
      for (const row of rows) if (taken.length < num) taken.push(row as T)
    })
    scanned += only.length
  }
  return taken
}

export async function first<T>(dataset: Dataset, options: ActionOptions = {}): Promise<T> {
  const taken = await take<T>(dataset, 1, { name: 'first', ...options })
  if (taken.length === 0) throw empty('first')
  return taken[0]!
}

export async function isEmpty(dataset: Dataset, options: ActionOptions = {}): Promise<boolean> {
  // Elements become null, so that none of their fields is read.
  const nulls = derived(dataset, steps(dataset.lineage, dataset.lineage.label, [AS_KEYS, VALUES]))
  return (await take(nulls, 1, { name: 'isEmpty', ...options })).length === 0
}

export async function any<T>(dataset: Dataset, fn: Key<T>, options: ActionOptions = {}): Promise<boolean> {
  const found = { op: 'filter', fn: keyFn(dataset, fn, 'any') } as const
  const those = derived(dataset, steps(dataset.lineage, 'any', [found]))
  return !(await isEmpty(those, { name: 'any', ...options }))
}

export async function all<T>(dataset: Dataset, fn: Key<T>, options: ActionOptions = {}): Promise<boolean> {
  const missed = { op: 'filter', fn: builtin('not', [keyFn(dataset, fn, 'all')]) } as const
  return isEmpty(derived(dataset, steps(dataset.lineage, 'all', [missed])), { name: 'all', ...options })
}

/** One job counts. A second reads only the partitions that contain drawn positions. */
export async function takeSample<T>(
  given: Dataset,
  withReplacement: boolean,
  num: number,
  seed: number | undefined,
  options: ActionOptions = {},
): Promise<T[]> {
  const name = 'takeSample'
  checkCount(name, num)
  const random = seededRandom(mixedSeed(chosenSeed(name, seed), 0))
  const counting: ResultAction<number[], number> = {
    name,
    partial: { kind: 'count' },
    start: () => [],
    merge(counts, count) {
      counts.push(count)
      return counts
    },
  }
  using cache = cacheForUserCode(given, name)
  const dataset = cache?.dataset ?? given
  const labels = dataset.environment.runner.labels(options)
  const counts = await run(dataset, counting, options, labels)
  await cache?.registered(options)
  const total = counts.reduce((sum, count) => sum + count, 0)
  const drawn = [...drawPositions(random, num, total, withReplacement)].sort(([a], [b]) => a - b)
  if (drawn.length === 0) return []
  let start = 0
  let next = 0
  const wanted = counts.map(count => {
    const places: [place: number, times: number][] = []
    for (; next < drawn.length && drawn[next]![0] < start + count; next++) {
      places.push([drawn[next]![0] - start, drawn[next]![1]])
    }
    start += count
    return places
  })
  const fn = builtin('pickAt', [], [encodeRows(wanted)])
  const plan = await frozen(dataset, { kind: 'partition', fn }, options, labels)
  const only = wanted.flatMap((places, partition) => (places.length > 0 ? [partition] : []))
  const sample: T[] = []
  await foldInOrder(partialRows(dataset, { ...plan, only }, name, options), only, ([picked]) => {
    for (const element of picked as T[]) sample.push(element)
  })
  return shuffled(random, sample)
}

export async function min<T>(dataset: Dataset, key: Key<T>, options: ActionOptions = {}): Promise<T> {
  return run(dataset, extreme(dataset, 'min', -1, key), options)
}

export async function max<T>(dataset: Dataset, key: Key<T>, options: ActionOptions = {}): Promise<T> {
  return run(dataset, extreme(dataset, 'max', 1, key), options)
}

function extreme<T>(dataset: Dataset, name: string, sign: 1 | -1, key: Key<T>): ResultAction<T> {
  const valueOf = key ?? identity
  const fn = builtin('extreme', [keyFn(dataset, key, name)], [sign])
  return {
    name,
    partial: { kind: 'reduce', fn },
    merge: (left, right) => (compareValues(valueOf(right), valueOf(left)) * sign > 0 ? right : left),
  }
}

/** The `num` smallest elements for `takeOrdered`, or the largest for `top`. */
export async function best<T>(
  dataset: Dataset,
  name: 'takeOrdered' | 'top',
  num: number,
  key: Key<T>,
  options: ActionOptions = {},
): Promise<T[]> {
  checkCount(name, num)
  if (num === 0) return []
  const sign = name === 'top' ? -1 : 1
  const fn = builtin('best', [keyFn(dataset, key, name)], [num, sign])
  const action: ResultAction<Pair<unknown, T>[]> = {
    name,
    partial: { kind: 'partition', fn },
    start: () => [],
    merge: (left, right) => [...left, ...right].sort(([a], [b]) => compareValues(a, b) * sign).slice(0, num),
  }
  return (await run(dataset, action, options)).map(([, element]) => element)
}

/** How often each element, or the key of each pair, occurs. @param counting The builtin that counts in one partition. */
export async function occurrences<K>(
  dataset: Dataset,
  name: string,
  counting: 'countValues' | 'countKeys',
  options: ActionOptions = {},
): Promise<Map<K, number>> {
  const action: ResultAction<KeyedMap<K, number>, Pair<K, number>[]> = {
    name,
    partial: { kind: 'partition', fn: builtin(counting) },
    start: () => new KeyedMap(),
    merge(counts, some) {
      for (const [key, count] of some) counts.update(key, 0, sum => sum + count)
      return counts
    },
  }
  return (await run(dataset, action, options)).toMap()
}

/** Merges partial results on the peers, in about `depth` levels, and the remainder here. */
export async function runAsTree<R>(
  dataset: Dataset,
  action: DetachableAction<R>,
  depth: number,
  options: ActionOptions = {},
): Promise<R> {
  const { name, merge, start } = action
  checkWholeNumber(name, 'the depth', depth, 1)
  const fn = actionFn(dataset, merge, name)
  const { partitions } = (await sketch(dataset, options)).nodes.at(-1)!
  const tree = mergedAsTree(partialsOf(dataset.lineage, action), name, fn, partitions, depth)
  // The zero is in the row of each partition already.
  const first = partitions === 0 ? start : undefined
  return run(derived(dataset, tree), { name, partial: { kind: 'collect' }, start: first, merge }, options)
}

function keyFn<T>(dataset: Dataset, key: Key<T>, action: string): LineageFn {
  return key === undefined ? builtin('identity') : actionFn(dataset, key, action)
}

const identity = (element: unknown): unknown => element

function partitionsToTry(num: number, taken: number, scanned: number): number {
  if (scanned === 0) return 1
  if (taken === 0) return scanned * TAKE_GROWTH
  const suggested = Math.floor((TAKE_MARGIN * num * scanned) / taken) - scanned
  return Math.min(Math.max(suggested, 1), scanned * TAKE_GROWTH)
}

function upTo(start: number, end: number): number[] {
  return Array.from({ length: end - start }, (_, i) => start + i)
}

function checkCount(action: string, num: number): void {
  if (!Number.isSafeInteger(num) || num < 0)
    throw invalid(`${action}(): needs a whole number from 0 on, not ${num}`)
}
