import { AS_KEYS, cogrouped, KEYS, partitioning, steps } from '../builders.ts'
import { builtin, type Lineage, type LineageStep } from '../lineage.ts'
import type { Operand } from '../operand.ts'

/** Operators that bring several datasets together by key, or by element. */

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

/** Pairs whose key the other has. */
export function intersectByKey(left: Operand, right: Operand, numPartitions: number | undefined): Lineage {
  const label = 'intersectByKey'
  return steps(cogroup(label, [left, right], numPartitions), label, [leftWhere(true)], true)
}

/** Pairs whose key the other has not. */
export function subtractByKey(left: Operand, right: Operand, numPartitions: number | undefined): Lineage {
  const label = 'subtractByKey'
  return steps(cogroup(label, [left, right], numPartitions), label, [leftWhere(false)], true)
}

/** Elements of the left that the right has not; each as often as the left has it. */
export function subtract(left: Operand, right: Operand, numPartitions: number | undefined): Lineage {
  const label = 'subtract'
  return steps(elementGroups(label, left, right, numPartitions), label, [leftWhere(false), KEYS])
}

/** Elements that both have, each once. */
export function intersection(left: Operand, right: Operand, numPartitions: number | undefined): Lineage {
  const label = 'intersection'
  const both = { op: 'filter', fn: builtin('inAllGroups') } as const
  return steps(elementGroups(label, left, right, numPartitions), label, [both, KEYS])
}

/** The values of each key in each of them, an empty array where it has none. */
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

/** Pairs of the left side whose key the right one has, or has not. */
function leftWhere(rightHasIt: boolean): LineageStep {
  return { op: 'flatMap', fn: builtin('leftOfGrouped', [], [rightHasIt]) }
}
