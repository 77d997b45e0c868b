import { encodeRows } from '../../rows/index.ts'
import type { KeySample } from '../engine/builtins/shared-builtins.ts'
import { compareValues } from '../../rows/values/ordering.ts'
import type { JobRunner, RunOptions } from '../plan/ports/job-runner.ts'
import type { Action, Plan } from '../plan/plan.ts'
import { partials } from './requester.ts'
import { sampledText } from '../plan/inputs/sampled-text.ts'

/**
 * Computes range bounds for even partitions with a small sampling job (Spark's RangePartitioner). Text that is only
 * mapped and filtered is read in part; any other parent is computed in full. The sample is deterministic, so a lineage
 * always gets the same bounds.
 */

/** Sampled keys per output partition, in all: Spark's figure; 20 keep the largest partition within about 1.5 times the mean. */
const SAMPLE_PER_PARTITION = 20
/** Input partitions differ in size, so each is oversampled by this factor and weighted by its size. */
const OVERSAMPLING = 3
/** Keys sampled at most, for any number of partitions: they are sorted by the requester. */
const SAMPLE_MAX = 1_000_000
/** Text windows read per output partition. In sorted text, a bound is then off by at most a tenth of a partition. */
const WINDOWS_PER_PARTITION = 10

/**
 * @param seal Makes a plan of the parent with an action.
 * @returns Encoded rows, ascending, distinct, at most partitions − 1.
 */
export async function sampleBounds(
  seal: (action: Action) => Plan,
  { partitions, inputs }: { partitions: number; inputs: number },
  runner: JobRunner,
  options: Omit<RunOptions, 'ordered'>,
): Promise<Uint8Array> {
  if (partitions <= 1 || inputs === 0) return encodeRows([])
  const wanted = Math.min(SAMPLE_PER_PARTITION * partitions, SAMPLE_MAX)
  const size = Math.ceil((OVERSAMPLING * wanted) / inputs)
  const whole = seal({ kind: 'partition', fn: { kind: 'builtin', name: 'sampleKeys', args: [size] } })
  for (let windows = WINDOWS_PER_PARTITION * partitions; ;) {
    const plan = sampledText(whole, windows) ?? whole
    const samples: KeySample[] = []
    for await (const { partition, rows } of partials(runner, plan, { ...options, ordered: false })) {
      samples[partition] = rows[0] as KeySample
    }
    const found = samples.reduce((sum, { count }) => sum + count, 0)
    if (plan === whole || found >= wanted) return encodeRows(bounds(samples, partitions))
    // Filters are selective or lines are long. Scale up in proportion, with a margin.
    windows *= (2 * wanted) / found
  }
}

/** Cuts the sampled keys into `partitions` runs of equal weight; a key stands for count ÷ sampled pairs of its input. */
export function bounds(samples: readonly KeySample[], partitions: number): unknown[] {
  const candidates = samples.flatMap(({ count, keys }) =>
    keys.map(key => ({ key, weight: count / keys.length })),
  )
  candidates.sort((left, right) => compareValues(left.key, right.key))
  const step = candidates.reduce((sum, { weight }) => sum + weight, 0) / partitions
  const out: unknown[] = []
  let passed = 0
  let target = step
  for (const { key, weight } of candidates) {
    if (out.length === partitions - 1) break
    passed += weight
    if (passed < target || (out.length > 0 && compareValues(key, out.at(-1)) <= 0)) continue
    out.push(key)
    target += step
  }
  return out
}
