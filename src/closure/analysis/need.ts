/**
 * A *need* is the part of a value that a program reads. A string means the whole value, and names the function that
 * reads it, or is empty for the operator itself. A map holds the need of each property that is read; an empty map means
 * that only the value's type and truthiness matter.
 */
export type Need = string | ReadonlyMap<Key, Need>

/** Any property, or any element of an iteration. */
export const ANY = Symbol('any')
/** Marks an array whose elements change places, so that an index may stand for any of them. */
export const REORDERED = Symbol('reordered')
/** Marks an object that is compared by identity. */
export const COMPARED = Symbol('compared')
/** Marks an object whose fields the optimizer could prune, so that the analysis reports which function creates it. */
export const TRACED = Symbol('traced')

export type Key = string | symbol

export const WHOLE: Need = ''
export const NOTHING: Need = new Map()

/** Deeper values, and further objects, are needed whole. The needs of iterative programs would grow exponentially. */
const NEED = { depthMax: 10, objectsMax: 500 } as const

export function union(left: Need, right: Need): Need {
  if (typeof left === 'string') return left
  if (typeof right === 'string' || left.size === 0) return right
  const both = new Map(left)
  for (const [key, need] of right) both.set(key, union(both.get(key) ?? NOTHING, need))
  return both
}

/** Whether a value that satisfies `need` also satisfies `other`. */
export function covers(need: Need, other: Need): boolean {
  if (typeof need === 'string') return true
  if (typeof other === 'string') return false
  return other.entries().every(([key, part]) => need.has(key) && covers(need.get(key)!, part))
}

/** The need of a value whose property has this need. */
export function within(key: Key, need: Need): Need {
  return new Map([[key, need]])
}

/** The need of one property; undefined if nothing reads it. */
export function needAt(need: Need, key: string): Need | undefined {
  if (typeof need === 'string' || (need.has(REORDERED) && isIndex(key))) return elementNeed(need)
  const [own, any] = [need.get(key), need.get(ANY)]
  return own !== undefined && any !== undefined ? union(own, any) : (own ?? any)
}

/** The need of an element whose position is unknown. `array[key] = element` may store it under any name. */
export function elementNeed(need: Need): Need {
  return typeof need === 'string'
    ? need
    : [...need].flatMap(([key, part]) => (key === 'length' ? [] : [part])).reduce(union, NOTHING)
}

/** Whether the key may stand for an element of an array. */
export function isIndex(key: Key): boolean {
  return typeof key !== 'string' || /^\d+$/.test(key)
}

/** The sorted names of the properties that are read; undefined if any may be. */
export function fieldsOf(need: Need): string[] | undefined {
  if (typeof need === 'string' || need.has(ANY)) return undefined
  const names = [...need.keys()].filter(key => typeof key === 'string')
  // A lone surrogate would not survive in an encoded plan.
  return names.every(name => name.isWellFormed()) ? names.sort() : undefined
}

/** A marker that names a function which reads properties by computed keys. */
export function readerKey(reader: string): symbol {
  return Symbol.for(reader)
}

/** Names the reader wherever the need does not. */
export function attributed(need: Need, reader: string): Need {
  if (typeof need === 'string') return need === WHOLE ? reader : need
  const named = (key: Key): Key => (key === readerKey('') ? readerKey(reader) : key)
  return new Map(need.entries().map(([key, part]) => [named(key), attributed(part, reader)]))
}

/** Names the code that reads all fields of a value, for messages. */
export function readerOf(need: Need): string {
  if (typeof need === 'string') return need
  const readers = [...need.keys()].flatMap(key => (typeof key === 'symbol' && Symbol.keyFor(key)) || [])
  return readers[0] ?? 'an iteration over it'
}

export function bounded(need: Need, depth = 0, seen = { objects: 0 }): Need {
  if (typeof need === 'string' || need.size === 0) return need
  if (depth === NEED.depthMax || ++seen.objects > NEED.objectsMax) return WHOLE
  return new Map(need.entries().map(([key, part]) => [key, bounded(part, depth + 1, seen)]))
}
