import { types } from 'node:util'
import { inspector } from '../function-inspector.ts'
import { scopeVariables } from '../packages/scope-variables.ts'
import { isObject } from '../value-shape.ts'

/** A weak collection in which a class may keep state that a copy of its instances would lack. */
export interface WeakStore {
  owner: Function
  /** Such as "the WeakMap _size". */
  name: string
  collection: WeakMap<object, unknown> | WeakSet<object>
}

const weakStores = new WeakMap<Function, WeakStore[]>()

/**
 * The weak collections that a class can see, in a variable or as a member of one, such as a required module. Compilers
 * turn `#private` members into these.
 */
export function weakStoresOf(owner: Function): WeakStore[] {
  return weakStores.getOrInsertComputed(owner, () =>
    [...scopeVariables(inspector().environment(owner).scopes)]
      .flatMap(([name, value]) => [[name, value] as const, ...dataMembers(name, value)])
      .flatMap(([variable, collection]): WeakStore | [] => {
        if (types.isWeakMap(collection)) return { owner, name: `the WeakMap ${variable}`, collection }
        return types.isWeakSet(collection) ? { owner, name: `the WeakSet ${variable}`, collection } : []
      }),
  )
}

function dataMembers(name: string, value: unknown): (readonly [path: string, value: unknown])[] {
  if (!isObject(value) || types.isProxy(value)) return []
  if (typeof value !== 'function' && Object.getPrototypeOf(value) !== Object.prototype) return []
  return Object.keys(value).map(key => [`${name}.${key}`, Object.getOwnPropertyDescriptor(value, key)?.value])
}

/**
 * Finds a store with state for an object that the instance holds, at any depth, such as the identity hash of a key. The
 * capture's own traversal would miss an object that it has reached before by another path.
 * @param seen The objects that need no check against these stores. The search adds to it.
 * @param isBuiltin Workers have their own, so its content does not matter.
 */
export function storeOfPart(
  instance: object,
  stores: readonly WeakStore[],
  seen: Set<object>,
  isBuiltin: (value: object) => boolean,
): WeakStore | undefined {
  if (stores.length === 0 || seen.has(instance)) return undefined
  seen.add(instance)
  const pending = [instance]
  for (let holder = pending.pop(); holder !== undefined; holder = pending.pop()) {
    for (const part of partsOf(holder)) {
      if (!isObject(part) || seen.has(part)) continue
      seen.add(part)
      const store = stores.find(each => hasStateOf(part, each))
      if (store !== undefined) return store
      if (!isBuiltin(part)) pending.push(part)
    }
  }
  return undefined
}

function hasStateOf(part: object, { name, collection }: WeakStore): boolean {
  if (!collection.has(part)) return false
  // A primitive may be an id by which the instance has arranged its parts, and workers would assign another.
  if ('get' in collection && !isObject(collection.get(part))) return true
  // Workers fill a cache themselves, and a package describes its functions when it loads.
  return typeof part !== 'function' && !/cache|memo(?!ry)/i.test(name)
}

function* partsOf(value: object): Iterable<unknown> {
  if (typeof value === 'function' || types.isProxy(value) || ArrayBuffer.isView(value)) return
  if (types.isModuleNamespaceObject(value)) return
  if (Array.isArray(value)) return yield* Object.values(value)
  if (types.isMap(value)) for (const entry of Map.prototype.entries.call(value)) yield* entry
  if (types.isSet(value)) yield* Set.prototype.values.call(value)
  for (const key of Reflect.ownKeys(value)) yield Object.getOwnPropertyDescriptor(value, key)?.value
}
