import { types } from 'node:util'
import { classOf } from '../declared-classes.ts'
import { extraNames } from '../extra-properties.ts'
import { isRecord } from '../record-value.ts'

/** Decides which objects of a cyclic row are written in full, and which as back-references. */
export class CycleWriter {
  readonly #components: ReadonlyMap<object, number>
  /** The number of objects started so far. The decoder counts in the same way. */
  #begun = 0
  /** For each object being written: its strongly connected component, and the ids assigned within that component. */
  readonly #scopes: { part: number | undefined; numbers: Map<object, number> }[] = []

  constructor(row: object) {
    this.#components = cyclicComponents(row)
  }

  /**
   * Returns the id of an object already written during this visit to its component; otherwise starts it. An object
   * reached from outside its component is written again, because such sharing may differ between attempts.
   */
  enter(value: object): number | undefined {
    const part = this.#components.get(value)
    const outer = this.#scopes.at(-1)
    const scope =
      part !== undefined && outer?.part === part ? outer : { part, numbers: new Map<object, number>() }
    const known = scope.numbers.get(value)
    if (known !== undefined) return known
    scope.numbers.set(value, this.#begun)
    this.#begun += 1
    this.#scopes.push(scope)
    return undefined
  }

  leave(): void {
    this.#scopes.pop()
  }
}

/** Like `CycleWriter`, but every repeated object becomes a back-reference. */
export class SharingWriter {
  readonly #numbers = new Map<object, number>()

  enter(value: object): number | undefined {
    const known = this.#numbers.get(value)
    if (known === undefined) this.#numbers.set(value, this.#numbers.size)
    return known
  }

  leave(): void {}
}

/**
 * Finds the strongly connected components of a row with Tarjan's algorithm. Unlike the sharing of acyclic objects, they
 * do not depend on how the row was built.
 * @returns The component of each object on a cycle.
 */
function cyclicComponents(row: object): Map<object, number> {
  const order = new Map<object, number>()
  const open: object[] = []
  const isOpen = new Set<object>()
  const components = new Map<object, number>()

  const visit = (value: object): number => {
    const index = order.size
    order.set(value, index)
    open.push(value)
    isOpen.add(value)
    let low = index
    let isCycle = false
    for (const next of [...childrenOf(value), ...extrasOf(value)]) {
      if (typeof next !== 'object' || next === null) continue
      if (next === value) isCycle = true
      if (!order.has(next)) low = Math.min(low, visit(next))
      else if (isOpen.has(next)) low = Math.min(low, order.get(next)!)
    }
    if (low < index) return low
    const members = open.splice(open.lastIndexOf(value))
    for (const member of members) {
      isOpen.delete(member)
      if (isCycle || members.length > 1) components.set(member, index)
    }
    return low
  }
  visit(row)
  return components
}

function extrasOf(value: object): unknown[] {
  return extraNames(value, isRecord(value) || classOf(value) !== undefined).map(name =>
    Reflect.get(value, name),
  )
}

function childrenOf(value: object): Iterable<unknown> {
  if (Array.isArray(value)) return value
  if (types.isMap(value)) return [...value].flat()
  if (types.isSet(value)) return value
  if (types.isNativeError(value)) return [value.cause]
  return isRecord(value) || classOf(value) !== undefined ? Object.values(value) : []
}
