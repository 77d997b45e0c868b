import { types } from 'node:util'
import { classOf } from '../declared-classes.ts'
import { extraNames } from '../extra-properties.ts'
import { isRecord } from '../record-value.ts'

/**
 * Finds the strongly connected components of a row with Tarjan's algorithm. Unlike the sharing of acyclic objects, they
 * do not depend on how the row was built.
 * @returns The component of each object on a cycle.
 */
export function cyclicParts(row: object): Map<object, number> {
  const order = new Map<object, number>()
  const open: object[] = []
  const isOpen = new Set<object>()
  const parts = new Map<object, number>()

  const visit = (value: object): number => {
    const index = order.size
    order.set(value, index)
    open.push(value)
    isOpen.add(value)
    let low = index
    let isCycle = false
    for (const next of [...partsOf(value), ...extrasOf(value)]) {
      if (typeof next !== 'object' || next === null) continue
      if (next === value) isCycle = true
      if (!order.has(next)) low = Math.min(low, visit(next))
      else if (isOpen.has(next)) low = Math.min(low, order.get(next)!)
    }
    if (low < index) return low
    const members = open.splice(open.lastIndexOf(value))
    for (const member of members) {
      isOpen.delete(member)
      if (isCycle || members.length > 1) parts.set(member, index)
    }
    return low
  }
  visit(row)
  return parts
}

function extrasOf(value: object): unknown[] {
  return extraNames(value, isRecord(value) || classOf(value) !== undefined).map(name =>
    Reflect.get(value, name),
  )
}

function partsOf(value: object): Iterable<unknown> {
  if (Array.isArray(value)) return value
  if (types.isMap(value)) return [...value].flat()
  if (types.isSet(value)) return value
  if (types.isNativeError(value)) return [value.cause]
  return isRecord(value) || classOf(value) !== undefined ? Object.values(value) : []
}
