import { sketchPrecision } from '../arguments.ts'
import { AS_KEYS, combined, KEYS, keyed, partitioning, steps } from '../builders.ts'
import { encodedZero, withZero, type EncodedZero, type ZeroEnvironment } from '../encoded-zero.ts'
import { builtin, type Lineage, type LineageFn, type Partitioning, type UserFunction } from '../lineage.ts'
import { operatorFn, partitionedBy, type Operand } from '../operand.ts'

/** Aggregations by key. Operators over several datasets are in joins.ts. */

/** Keeps the first occurrence of each element. */
export function distinct(parent: Operand, numPartitions: number | undefined): Lineage {
  const label = 'distinct'
  const by = partitioning(label, numPartitions)
  const first = { kind: 'reduce', fn: builtin('first') } as const
  return steps(combined(steps(parent.lineage, label, [AS_KEYS]), label, by, first), label, [KEYS])
}

export function groupBy(
  parent: Operand,
  fn: UserFunction,
  numPartitions: number | undefined,
  partitionFunc: UserFunction | undefined,
): Lineage {
  const label = 'groupBy'
  const pairs = steps(parent.lineage, label, [keyed(operatorFn(parent, fn, label))])
  return combined(pairs, label, partitionedBy(parent, label, numPartitions, partitionFunc), { kind: 'group' })
}

export function groupByKey(
  parent: Operand,
  numPartitions: number | undefined,
  partitionFunc: UserFunction | undefined,
): Lineage {
  const label = 'groupByKey'
  const by = partitionedBy(parent, label, numPartitions, partitionFunc)
  return combined(parent.lineage, label, by, { kind: 'group' })
}

export function reduceByKey(
  parent: Operand,
  fn: UserFunction,
  numPartitions: number | undefined,
  partitionFunc: UserFunction | undefined,
): Lineage {
  const label = 'reduceByKey'
  const by = partitionedBy(parent, label, numPartitions, partitionFunc)
  return combined(parent.lineage, label, by, { kind: 'reduce', fn: operatorFn(parent, fn, label) })
}

export function combineByKey(
  parent: Operand,
  combiner: Record<'create' | 'mergeValue' | 'mergeCombiners', UserFunction>,
  numPartitions: number | undefined,
  partitionFunc: UserFunction | undefined,
): Lineage {
  const label = 'combineByKey'
  const by = partitionedBy(parent, label, numPartitions, partitionFunc)
  return combined(parent.lineage, label, by, {
    kind: 'aggregate',
    create: operatorFn(parent, combiner.create, label),
    mergeValue: operatorFn(parent, combiner.mergeValue, label),
    mergeCombiners: operatorFn(parent, combiner.mergeCombiners, label),
    mapSide: true,
  })
}

/** Each key starts from its own copy of `zero`, as of now. */
export function aggregateByKey(
  parent: Operand & { environment: ZeroEnvironment },
  zero: unknown,
  seqFunc: UserFunction,
  combFunc: UserFunction,
  numPartitions: number | undefined,
  partitionFunc: UserFunction | undefined,
): Lineage {
  const label = 'aggregateByKey'
  const by = partitionedBy(parent, label, numPartitions, partitionFunc)
  const [seq, comb] = [operatorFn(parent, seqFunc, label), operatorFn(parent, combFunc, label)]
  return fromZero(
    parent,
    label,
    by,
    encodedZero(zero, label, [seqFunc, combFunc], parent.environment),
    seq,
    comb,
  )
}

export function foldByKey(
  parent: Operand & { environment: ZeroEnvironment },
  zero: unknown,
  fn: UserFunction,
  numPartitions: number | undefined,
  partitionFunc: UserFunction | undefined,
): Lineage {
  const label = 'foldByKey'
  const by = partitionedBy(parent, label, numPartitions, partitionFunc)
  const fold = operatorFn(parent, fn, label)
  return fromZero(parent, label, by, encodedZero(zero, label, [fn], parent.environment), fold, fold)
}

function fromZero(
  { lineage }: Operand,
  label: string,
  by: Partitioning,
  zero: EncodedZero,
  mergeValue: LineageFn,
  mergeCombiners: LineageFn,
): Lineage {
  const create = builtin('fromZero', [withZero(mergeValue, zero)], [zero.bytes])
  return combined(lineage, label, by, {
    kind: 'aggregate',
    create,
    mergeValue,
    mergeCombiners,
    mapSide: true,
  })
}

/** Pairs [key, estimated number of distinct values]. */
export function countApproxDistinctByKey(
  parent: Operand,
  relativeSD: number,
  numPartitions: number | undefined,
  partitionFunc: UserFunction | undefined,
): Lineage {
  const label = 'countApproxDistinctByKey'
  const precision = sketchPrecision(label, relativeSD)
  const by = partitionedBy(parent, label, numPartitions, partitionFunc)
  const sketches = combined(parent.lineage, label, by, {
    kind: 'aggregate',
    create: builtin('sketchOf', [], [precision]),
    mergeValue: builtin('sketchAdd', [], [precision]),
    mergeCombiners: builtin('sketchMerge'),
    mapSide: true,
  })
  return steps(sketches, label, [{ op: 'map', fn: builtin('mapValues', [builtin('sketchEstimate')]) }], true)
}
