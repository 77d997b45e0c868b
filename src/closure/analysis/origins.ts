import { contentOf, type Heap } from './heap.ts'
import { ANY, isIndex, type Key } from './need.ts'
import { isNullish, type Input, type Origin, type Value, type Values } from './values.ts'

/** Traces values of a finished analysis back to the function's arguments. */
export class Origins {
  readonly #heap: Heap
  readonly #inputs: readonly Input[]

  constructor(heap: Heap, inputs: readonly Input[]) {
    this.#heap = heap
    this.#inputs = inputs
  }

  /** What the part at this path of the values is, unless it is nullish. Undefined if it may be anything else. */
  of(values: Values, path: readonly Key[]): Origin[] | undefined {
    const all: Origin[] = []
    for (const value of new Set(values)) {
      const origins = this.#ofValue(value, path)
      if (origins === undefined) return undefined
      all.push(...origins)
    }
    return all
  }

  #ofValue(value: Value, path: readonly Key[]): Origin[] | undefined {
    if (isNullish(value) || value === this.#heap.addedLater) return []
    if (value.kind === 'input') return this.#ofInput(value, path)
    const [key, ...rest] = path
    // No part of a primitive is a number, but for its length.
    if (value.kind === 'primitive' && key !== undefined && !path.includes('length')) return []
    if (value.kind !== 'container' || key === undefined || value.isCaptured || value.isExposed)
      return undefined
    if (value.type === 'map' || (value.type !== 'object' && !isIndex(key))) return undefined
    const isNamed = typeof key === 'string'
    const ofFields = this.of(
      isNamed ? [...(value.fields.get(key) ?? []), ...value.others] : contentOf(value),
      rest,
    )
    const spread = isNamed && value.initial.get(key) === true ? [] : this.of([...value.spreads], path)
    return ofFields && spread && [...ofFields, ...spread]
  }

  #ofInput(input: Input, path: readonly Key[]): Origin[] | undefined {
    if (input.from !== undefined) return this.#ofInput(input.from.parent, [input.from.key, ...path])
    const argument = this.#inputs.indexOf(input)
    const isChanged = this.#heap.changedKeys.values().some(key => isIndex(key) || path.includes(key))
    return argument < 0 || isChanged || isExposed(input, path) ? undefined : [{ argument, path }]
  }
}

/** Whether unknown code has had an object on the way to this part. */
function isExposed(input: Input, [key, ...rest]: readonly Key[]): boolean {
  if (key === undefined) return false
  const mayBeNext = (childKey: Key): boolean => childKey === key || childKey === ANY || key === ANY
  return (
    input.isExposed === true ||
    input.children.entries().some(([childKey, child]) => mayBeNext(childKey) && isExposed(child, rest))
  )
}
