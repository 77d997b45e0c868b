import { AS_KEYS, cogrouped, KEYS, partitioning, steps } from '../builders.ts'
import { builtin, type Lineage, type LineageStep } from '../lineage.ts'
import type { Operand } from '../operand.ts'

/** Joins and set operations. */

type JoinKind = 'join' | 'leftOuterJoin' | 'rightOuterJoin' | 'fullOuterJoin'

/** Every left value of a key with every right one. An outer join has `null` where the other side has no such key. */
export function join(
  kind: JoinKind,
  left: Operand,
  right: Operand,
  numPartitions: number | undefined,
): Lineage {
  const keepsLeft = kind === 'leftOuterJoin' || kind === 'fullOuterJoin'
  const keepsRight = kind === 'rightOuterJoin' || kind === 'fullOuterJoin'
  const fn = builtin('joinGrouped', [], [keepsLeft, keepsRight])
  const groups = cogroup(kind, [left, right], numPartitions)
  return steps(groups, kind, [{ op: 'flatMap', fn }], true)
}

/** A semi join. */
export function intersectByKey(left: Operand, right: Operand, numPartitions: number | undefined): Lineage {
  const label = 'intersectByKey'
  return steps(cogroup(label, [left, right], numPartitions), label, [leftWhere(true)], true)
}

/** An anti join. */
export function subtractByKey(left: Operand, right: Operand, numPartitions: number | undefined): Lineage {
  const label = 'subtractByKey'
  return steps(cogroup(label, [left, right], numPartitions), label, [leftWhere(false)], true)
}

/** Left elements that are absent on the right, with their duplicates. */
export function subtract(left: Operand, right: Operand, numPartitions: number | undefined): Lineage {
  const label = 'subtract'
  return steps(elementGroups(label, left, right, numPartitions), label, [leftWhere(false), KEYS])
}

/** The distinct elements that are on both sides. */
export function intersection(left: Operand, right: Operand, numPartitions: number | undefined): Lineage {
  const label = 'intersection'
  const both = { op: 'filter', fn: builtin('inAllGroups') } as const
  return steps(elementGroups(label, left, right, numPartitions), label, [both, KEYS])
}

/** Each key with one array of values per side, which may be empty. */
export function cogroup(label: string, sides: readonly Operand[], numPartitions?: number): Lineage {
  const parents = sides.map(({ lineage }) => lineage)
  return cogrouped(parents, label, partitioning(label, numPartitions))
}

function elementGroups(
  label: string,
  left: Operand,
  right: Operand,
  numPartitions: number | undefined,
): Lineage {
  const asKeys = [left, right].map(({ lineage }) => steps(lineage, label, [AS_KEYS]))
  return cogrouped(asKeys, label, partitioning(label, numPartitions))
}

/** Selects left pairs by whether their key is present on the right. */
function leftWhere(rightHasIt: boolean): LineageStep {
  return { op: 'flatMap', fn: builtin('leftOfGrouped', [], [rightHasIt]) }
}
