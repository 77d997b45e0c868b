import { encodeRows } from '../../../rows/index.ts'
import { invalid } from '../../lineage/arguments.ts'
import { builtin } from '../../lineage/lineage.ts'
import type { JobLabels } from '../../plan/ports/job-runner.ts'
import { isNumber, mergeExtremes, type Bound, type Extremes } from '../../../rows/values/histogram.ts'
import { numberOf } from '../../../rows/values/number-of.ts'
import { mergeSums, sumAsNumber, type NumberSum } from '../../../rows/values/number-sum.ts'
import { compareValues } from '../../../rows/values/ordering.ts'
import { StatCounter, type Stats, type StatSummary } from '../../../rows/values/stat-counter.ts'
import type { Dataset } from '../dataset.ts'
import { empty, run, type ActionOptions, type ResultAction } from '../run.ts'
import { cacheForUserCode } from '../caching/temporary-cache.ts'

/** Actions on numbers. */

export async function sum(dataset: Dataset, options: ActionOptions = {}): Promise<number> {
  const action: ResultAction<NumberSum> = {
    name: 'sum',
    partial: { kind: 'fold', zero: encodeRows([0]), fn: builtin('add', [builtin('addToSum')]) },
    start: () => 0,
    merge: mergeSums,
  }
  return sumAsNumber(await run(dataset, action, options))
}

/** @param name The calling action. */
export async function stats(dataset: Dataset, name: string, options: ActionOptions = {}): Promise<Stats> {
  const action: ResultAction<StatCounter, StatSummary> = {
    name,
    partial: { kind: 'partition', fn: builtin('statSummary', [], [name]) },
    start: () => new StatCounter(),
    merge(counter, summary) {
      counter.merge(summary)
      return counter
    },
  }
  return (await run(dataset, action, options)).stats()
}

export async function histogram<B extends Bound>(
  given: Dataset,
  buckets: number | readonly B[],
  options: ActionOptions = {},
): Promise<[bounds: B[], counts: number[]]> {
  using cache = typeof buckets === 'number' ? cacheForUserCode(given, 'histogram') : undefined
  const dataset = cache?.dataset ?? given
  const labels = dataset.environment.runner.labels(options)
  const bounds =
    typeof buckets === 'number' ? await evenBounds(dataset, buckets, options, labels) : [...buckets]
  await cache?.registered(options)
  if (bounds.length < 2 || bounds.some((bound, i) => i > 0 && !(compareValues(bound, bounds[i - 1]) > 0))) {
    // If all values are equal, there is a single bucket of zero width.
    if (!(typeof buckets === 'number' && bounds.length === 2)) {
      throw invalid(`histogram() needs two or more ascending bounds, not ${bounds.map(String).join(', ')}`)
    }
  }
  const action: ResultAction<number[]> = {
    name: 'histogram',
    partial: { kind: 'partition', fn: builtin('histogram', [], [encodeRows(bounds)]) },
    start: () => bounds.slice(1).map(() => 0),
    merge: (left, right) => left.map((count, i) => count + right[i]!),
  }
  return [bounds as B[], await run(dataset, action, options, labels)]
}

/** A job finds the extremes. */
async function evenBounds(
  dataset: Dataset,
  buckets: number,
  options: ActionOptions,
  labels: JobLabels,
): Promise<Bound[]> {
  if (!Number.isSafeInteger(buckets) || buckets < 1) {
    throw invalid(`histogram() needs a whole number of buckets from 1 on, not ${buckets}`)
  }
  const action: ResultAction<Extremes> = {
    name: 'histogram',
    partial: { kind: 'partition', fn: builtin('extremes') },
    start: () => ({ count: 0 }),
    merge: mergeExtremes,
  }
  const { least, most } = await run(dataset, action, options, labels)
  if (least === undefined || most === undefined) throw empty('histogram')
  if (!isNumber(least) || !isNumber(most)) {
    if (buckets === 1) return [least, most]
    throw invalid(
      `histogram(${buckets}) makes even buckets of numbers only: of values of type ${typeof least} name the bounds`,
    )
  }
  const [min, max] = [numberOf(least, 'histogram'), numberOf(most, 'histogram')]
  if (!Number.isFinite(min) || !Number.isFinite(max))
    throw invalid('histogram() of infinite numbers needs bounds, not a number of buckets')
  if (min === max) return [min, max]
  const width = (max - min) / buckets
  return Array.from({ length: buckets + 1 }, (_, i) => (i === buckets ? max : min + i * width))
}
