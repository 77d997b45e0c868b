import { decodeRows } from '../../../rows/index.ts'
import { checkFunction } from '../../lineage/arguments.ts'
import { steps } from '../../lineage/builders.ts'
import { encodedZero, withZero } from '../../lineage/encoded-zero.ts'
import { builtin, type Lineage, type LineageFn, type UserFunction } from '../../lineage/lineage.ts'
import { actionFn } from '../../lineage/operand.ts'
import type { DetachedFold } from '../../plan/detached-job.ts'
import type { Dataset } from '../dataset.ts'
import type { ResultAction } from '../run.ts'

/** Actions that also work detached: `run` waits for their result, and `detached()` leaves it in the mesh. */

export interface DetachableAction<R, Part = R> extends ResultAction<R, Part> {
  /** For mapPartitions: gives the same rows as `partial`, as elements that can be stored. @default the elements are these rows */
  rows?: LineageFn
  /** How the stored rows become the result; for `row` peers have merged them before. */
  fold: DetachedFold
}

/** The partial results of an action, as a lineage. */
export function partialsOf(
  lineage: Lineage,
  { name, rows }: Pick<DetachableAction<never>, 'name' | 'rows'>,
): Lineage {
  return rows === undefined ? lineage : steps(lineage, name, [{ op: 'mapPartitions', fn: rows }])
}

export function collect<T>(): DetachableAction<T[], T> {
  return {
    name: 'collect',
    partial: { kind: 'collect' },
    start: () => [],
    merge(all, element) {
      all.push(element)
      return all
    },
    fold: 'rows',
  }
}

export function count(): DetachableAction<number> {
  return {
    name: 'count',
    partial: { kind: 'count' },
    start: () => 0,
    merge: (sum, count) => sum + count,
    rows: builtin('countElements'),
    fold: 'sum',
  }
}

export function forEach(dataset: Dataset, fn: UserFunction): DetachableAction<void> {
  const name = 'forEach'
  const each = actionFn(dataset, fn, name)
  return { name, partial: { kind: 'forEach', fn: each }, rows: builtin('doForEach', [each]), ...NO_RESULT }
}

export function forEachPartition(dataset: Dataset, fn: UserFunction): DetachableAction<void> {
  const name = 'forEachPartition'
  const each = actionFn(dataset, fn, name)
  const partial = { kind: 'partition', fn: builtin('forPartition', [each]) } as const
  return { name, partial, rows: builtin('doForPartition', [each]), ...NO_RESULT }
}

const NO_RESULT = { start() {}, merge() {}, fold: 'none' } as const

export function reduce<V>(
  dataset: Dataset,
  fn: (left: V, right: V) => V,
  name = 'reduce',
): DetachableAction<V> {
  const shipped = actionFn(dataset, fn, name)
  const rows = builtin('reducePartition', [shipped])
  return { name, partial: { kind: 'reduce', fn: shipped }, merge: fn, rows, fold: 'row' }
}

/** `zero` is copied, as it is now, for each partition and once for the result. */
export function aggregate<U>(
  dataset: Dataset,
  zero: U,
  seqOp: UserFunction,
  combOp: (left: U, right: U) => U,
  name = 'aggregate',
): DetachableAction<U> {
  checkFunction(combOp, name, ' that merges the results of partitions')
  checkFunction(seqOp, name)
  const start = encodedZero(zero, name, [seqOp, combOp], dataset.environment)
  const fn = withZero(actionFn(dataset, seqOp, name), start)
  const encoded = start.bytes
  return {
    name,
    partial: { kind: 'fold', zero: encoded, fn },
    start: () => decodeRows<U>(encoded)[0]!,
    merge: combOp,
    rows: builtin('foldPartition', [fn], [encoded]),
    fold: 'row',
  }
}
