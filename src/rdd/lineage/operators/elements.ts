import { checkedResources, type Resources } from '../../../base/resources.ts'
import { invalid } from '../arguments.ts'
import { KEYS, keyed, origin, steps, VALUES } from '../builders.ts'
import { builtin, type Lineage, type LineageFn, type UserFunction } from '../lineage.ts'
import { operatorFn, type Operand } from '../operand.ts'

/** Operators that take one element, or one partition, at a time. */

export function map(parent: Operand, fn: UserFunction, keepsPartitioner: boolean): Lineage {
  const step = { op: 'map', fn: operatorFn(parent, fn, 'map') } as const
  return steps(parent.lineage, 'map', [step], keepsPartitioner)
}

export function filter(parent: Operand, fn: UserFunction): Lineage {
  const step = { op: 'filter', fn: operatorFn(parent, fn, 'filter') } as const
  return steps(parent.lineage, 'filter', [step], true)
}

export function flatMap(parent: Operand, fn: UserFunction, keepsPartitioner: boolean): Lineage {
  const step = { op: 'flatMap', fn: operatorFn(parent, fn, 'flatMap') } as const
  return steps(parent.lineage, 'flatMap', [step], keepsPartitioner)
}

export function mapPartitions(
  parent: Operand,
  fn: UserFunction,
  keepsPartitioner: boolean,
  label = 'mapPartitions',
): Lineage {
  const each = builtin('elementsOnly', [operatorFn(parent, fn, label)])
  return overPartitions(parent, label, each, keepsPartitioner)
}

export function mapPartitionsWithIndex(
  parent: Operand,
  fn: UserFunction,
  keepsPartitioner: boolean,
): Lineage {
  const each = builtin('indexFirst', [operatorFn(parent, fn, 'mapPartitionsWithIndex')])
  return overPartitions(parent, 'mapPartitionsWithIndex', each, keepsPartitioner)
}

export function glom(parent: Operand): Lineage {
  return overPartitions(parent, 'glom', builtin('glom'), false)
}

export function keyBy(parent: Operand, fn: UserFunction): Lineage {
  return steps(parent.lineage, 'keyBy', [keyed(operatorFn(parent, fn, 'keyBy'))])
}

export function keys(parent: Operand): Lineage {
  return steps(parent.lineage, 'keys', [KEYS])
}

export function values(parent: Operand): Lineage {
  return steps(parent.lineage, 'values', [VALUES])
}

export function mapValues(parent: Operand, fn: UserFunction): Lineage {
  const each = builtin('mapValues', [operatorFn(parent, fn, 'mapValues')])
  return steps(parent.lineage, 'mapValues', [{ op: 'map', fn: each }], true)
}

export function flatMapValues(parent: Operand, fn: UserFunction): Lineage {
  const each = builtin('flatMapValues', [operatorFn(parent, fn, 'flatMapValues')])
  return steps(parent.lineage, 'flatMapValues', [{ op: 'flatMap', fn: each }], true)
}

/** Adds a separate node, so that the parent's other children are unaffected. @throws PLAN_INVALID */
export function withResources(parent: Operand, given: Resources): Lineage {
  const resources = checkedResources(given, reason => invalid(`withResources(): ${reason}`))
  return { op: 'resources', ...origin('withResources'), parent: parent.lineage, resources }
}

function overPartitions(parent: Operand, label: string, fn: LineageFn, keepsPartitioner: boolean): Lineage {
  return steps(parent.lineage, label, [{ op: 'mapPartitions', fn }], keepsPartitioner)
}
