import { sketchPrecision } from '../../lineage/arguments.ts'
import { builtin, type LineageAction } from '../../lineage/lineage.ts'
import { resultPartitions } from '../../lineage/requester.ts'
import {
  estimateDistinct,
  mergeSketches,
  newSketch,
  type DistinctSketch,
} from '../../../rows/values/distinct-sketch.ts'
import { KeyedMap } from '../../../rows/values/keyed-map.ts'
import { StatCounter, type Stats, type StatSummary } from '../../../rows/values/stat-counter.ts'
import {
  boundedCount,
  boundedMean,
  boundedSum,
  checkApproximation,
  type BoundedNumber,
  type Coverage,
} from './approximate.ts'
import type { Dataset } from '../dataset.ts'
import { frozen, partialRows, run, type ActionOptions, type ResultAction } from '../run.ts'

/**
 * Approximate actions. They extrapolate from the partitions that finish within `timeoutMs`, with a confidence interval,
 * and cancel the rest. Distinct counts use HyperLogLog sketches.
 */

export async function countApprox(
  dataset: Dataset,
  timeoutMs: number,
  confidence: number,
  options: ActionOptions = {},
): Promise<BoundedNumber> {
  const request = { name: 'countApprox', timeoutMs, confidence, options }
  const { rows, seen } = await within<number>(dataset, { kind: 'count' }, request)
  return boundedCount(
    rows.reduce((sum, count) => sum + count, 0),
    seen,
  )
}

export async function sumApprox(
  dataset: Dataset,
  timeoutMs: number,
  confidence: number,
  options: ActionOptions = {},
): Promise<BoundedNumber> {
  const { stats, seen } = await statsWithin(dataset, { name: 'sumApprox', timeoutMs, confidence, options })
  return boundedSum(stats, seen)
}

export async function meanApprox(
  dataset: Dataset,
  timeoutMs: number,
  confidence: number,
  options: ActionOptions = {},
): Promise<BoundedNumber> {
  const { stats, seen } = await statsWithin(dataset, { name: 'meanApprox', timeoutMs, confidence, options })
  return boundedMean(stats, seen)
}

/** How often each element, or the key of each pair, occurs. */
export async function occurrences<K>(
  dataset: Dataset,
  name: 'countByValueApprox' | 'countByKeyApprox',
  timeoutMs: number,
  confidence: number,
  options: ActionOptions = {},
): Promise<Map<K, BoundedNumber>> {
  const fn = builtin(name === 'countByKeyApprox' ? 'countKeys' : 'countValues')
  const request = { name, timeoutMs, confidence, options }
  const { rows, seen } = await within<[K, number][]>(dataset, { kind: 'partition', fn }, request)
  const counts = new KeyedMap<K, number>()
  for (const [key, count] of rows.flat()) counts.update(key, 0, sum => sum + count)
  return new Map(counts.entries().map(([key, count]) => [key, boundedCount(count, seen)]))
}

export async function countApproxDistinct(
  dataset: Dataset,
  relativeSD: number,
  options: ActionOptions = {},
): Promise<number> {
  const name = 'countApproxDistinct'
  const precision = sketchPrecision(name, relativeSD)
  const action: ResultAction<DistinctSketch> = {
    name,
    partial: { kind: 'partition', fn: builtin('sketchAll', [], [precision]) },
    start: () => newSketch(precision),
    merge: mergeSketches,
  }
  return estimateDistinct(await run(dataset, action, options))
}

interface Request {
  name: string
  timeoutMs: number
  confidence: number
  options: ActionOptions
}

async function statsWithin(dataset: Dataset, request: Request): Promise<{ stats: Stats; seen: Coverage }> {
  const action: LineageAction = { kind: 'partition', fn: builtin('statSummary', [], [request.name]) }
  const { rows, seen } = await within<StatSummary>(dataset, action, request)
  const counter = new StatCounter()
  for (const summary of rows) counter.merge(summary)
  return { stats: counter.stats(), seen }
}

/** The limit of Node's timers. */
const TIMEOUT_MAX_MS = 2 ** 31 - 1

/** One row for each partition that finished in time, in partition order. */
async function within<Part>(
  dataset: Dataset,
  action: LineageAction,
  { name, timeoutMs, confidence, options }: Request,
): Promise<{ rows: Part[]; seen: Coverage }> {
  checkApproximation(name, timeoutMs, confidence)
  const { signal } = options
  const timeUp = AbortSignal.timeout(Math.min(timeoutMs, TIMEOUT_MAX_MS))
  const stop = signal === undefined ? timeUp : AbortSignal.any([signal, timeUp])
  const rows: { partition: number; row: Part }[] = []
  let of = Number.POSITIVE_INFINITY
  try {
    const plan = await frozen(dataset, action, { ...options, signal: stop })
    of = resultPartitions(plan).length
    const results = partialRows(dataset, plan, name, { ...options, signal: stop })
    for await (const { partition, rows: some } of results) rows.push({ partition, row: some[0] as Part })
  } catch (error) {
    signal?.throwIfAborted()
    if (!timeUp.aborted) throw error
  }
  rows.sort((left, right) => left.partition - right.partition)
  return { rows: rows.map(({ row }) => row), seen: { partitions: rows.length, of, confidence } }
}
