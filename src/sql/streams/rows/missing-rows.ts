import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { DatasetEnvironment } from '../../../rdd/dataset/environment.ts'
import { run } from '../../../rdd/dataset/run.ts'
import { invalid } from '../../../rdd/lineage/arguments.ts'
import { AS_KEYS, combined, KEYS, origin, steps, VALUES } from '../../../rdd/lineage/builders.ts'
import { builtin, type Lineage } from '../../../rdd/lineage/lineage.ts'
import { subtractByKey } from '../../../rdd/lineage/operators/joins.ts'
import type { Store } from '../../query/computed-source.ts'
import type { StoredKeys } from './stored-keys.ts'

/** The jobs of `newRows`. They use RDDs, so that the rows of any source arrive with the values that they had. */

const LABEL = 'newRows'
/** Each batch is a file, and a task of the job that writes them. */
const BATCHES_MAX = 10_000
const EXAMPLES_MAX = 3

/** A stored result is removed once it is unreachable, so each batch retains the one that it is a part of. */
const wholeOfBatch = new WeakMap<Lineage['marks'], Lineage>()

export interface JobContext extends AbortOptions {
  environment: DatasetEnvironment
  store: Store
}

export interface StoredBatch {
  /** One partition of pairs [key, row]. */
  pairs: Lineage
  rowCount: number
}

/**
 * Computes the anti join, and stores it with a file for each batch, so that a batch reads only its own rows.
 * @throws PLAN_INVALID for an invalid or duplicate key, and for too many batches
 */
export async function missingRows(
  { environment, store, signal }: JobContext,
  source: Lineage,
  stored: StoredKeys,
  maxRows: number,
): Promise<StoredBatch[]> {
  const options = { signal, name: LABEL }
  const action = { runsJobs: true, options: { signal, labels: environment.runner.labels(options) } }
  const refusal = { kind: 'reduce', fn: builtin('refuseDuplicate', [], [stored.columns]) } as const
  const unique = combined(keyed(source, stored), LABEL, { kind: 'default' }, refusal)
  // Once stored, the rows have a fixed order. A repeated task therefore gives them the same batches.
  const missing = await store(without(environment, unique, stored), action)
  const starts: number[] = []
  const count = await run<number, number>(
    { environment, lineage: missing },
    {
      name: LABEL,
      partial: { kind: 'count' },
      start: () => 0,
      merge(sum, rows) {
        starts.push(sum)
        return sum + rows
      },
    },
    options,
  )
  if (count === 0) return []
  const partitions = Math.ceil(count / maxRows)
  if (partitions > BATCHES_MAX)
    throw invalid(
      `newRows(): ${count} rows are new, and a loop takes at most ${BATCHES_MAX} batches: pass maxRows: ${Math.ceil(count / BATCHES_MAX)} or more`,
    )
  const indexed = steps(missing, LABEL, [{ op: 'mapPartitions', fn: builtin('placesFirst', [], [starts]) }])
  const byBatch = { kind: 'custom', partitions, fn: builtin('batchOfIndex', [], [maxRows]) } as const
  const whole = await store(
    steps(combined(indexed, LABEL, byBatch, { kind: 'none' }), LABEL, [VALUES]),
    action,
  )
  return whole.marks.files!.map((file, index) => {
    const pairs = { ...whole, ...origin(LABEL) }
    pairs.marks.files = [file]
    wholeOfBatch.set(pairs.marks, whole)
    return { pairs, rowCount: Math.min(maxRows, count - index * maxRows) }
  })
}

/** Counts the keys of a batch that are not stored. @throws PLAN_INVALID if the table has them with another type */
export async function unstoredKeys(
  { environment, signal }: JobContext,
  { pairs }: StoredBatch,
  stored: StoredKeys,
): Promise<{ count: number; examples: string[] }> {
  // The table may be new, so the keys are checked against its types again.
  const keys = steps(keyed(steps(pairs, LABEL, [VALUES]), stored), LABEL, [KEYS, AS_KEYS])
  return await run<{ count: number; examples: string[] }, string>(
    { environment, lineage: steps(without(environment, keys, stored, 1), LABEL, [KEYS]) },
    {
      name: `${LABEL}: check the keys`,
      partial: { kind: 'collect' },
      start: () => ({ count: 0, examples: [] }),
      merge: ({ count, examples }, key) => ({
        count: count + 1,
        examples: count < EXAMPLES_MAX ? [...examples, key] : examples,
      }),
    },
    { signal },
  )
}

function keyed(rows: Lineage, { columns }: StoredKeys): Lineage {
  return steps(rows, LABEL, [{ op: 'map', fn: builtin('bySourceKey', [], [columns]) }])
}

function without(
  environment: DatasetEnvironment,
  pairs: Lineage,
  stored: StoredKeys,
  partitions?: number,
): Lineage {
  return subtractByKey({ environment, lineage: pairs }, { environment, lineage: stored.pairs }, partitions)
}
