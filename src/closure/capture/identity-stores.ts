import { types } from 'node:util'
import { inspector } from '../function-inspector.ts'
import { scopeVariables } from '../packages/scope-variables.ts'
import { symbolValue } from '../symbol-value.ts'
import { isObject } from '../value-shape.ts'
import { packageOf } from './capture-origins.ts'

/** A place where a class may keep state by the identity of an object or a symbol. A copy of its instances would lack that state. */
export interface IdentityStore {
  owner: Function
  /** A weak collection, an ordinary table with symbols as keys, or a unique symbol that names hidden properties. */
  kind: 'weak' | 'table' | 'symbol'
  /** Such as "the WeakMap _size". */
  name: string
  /** Undefined if it has no entry for the key. */
  entryOf(key: object | symbol): { value: unknown } | undefined
}

const identityStores = new WeakMap<Function, IdentityStore[]>()

/**
 * The stores that a class can see, in a variable or as a member of one, such as a required module. Compilers turn
 * `#private` members into weak collections.
 */
export function identityStoresOf(owner: Function): IdentityStore[] {
  return identityStores.getOrInsertComputed(owner, () =>
    [...scopeVariables(inspector().environment(owner).scopes)]
      .flatMap(([name, value]) => [[name, value] as const, ...dataMembers(name, value)])
      .flatMap(([variable, value]) => storeIn(owner, variable, value) ?? []),
  )
}

function storeIn(owner: Function, variable: string, held: unknown): IdentityStore | undefined {
  const store = (
    kind: IdentityStore['kind'],
    name: string,
    entryOf: IdentityStore['entryOf'],
  ): IdentityStore => ({ owner, kind, name, entryOf })
  const table = `the table ${variable}`
  if (types.isWeakMap(held)) return store('weak', `the WeakMap ${variable}`, key => entryIn(held, key))
  if (types.isWeakSet(held)) return store('weak', `the WeakSet ${variable}`, key => entryIn(held, key))
  if (types.isMap(held)) return store('table', table, key => entryIn(held, key))
  if (isPlainObject(held))
    return store('table', table, key => (typeof key === 'symbol' ? propertyOf(held, key) : undefined))
  if (typeof held !== 'symbol' || symbolValue(held) !== undefined) return undefined
  return store('symbol', `the hidden property ${String(held)}`, key =>
    typeof key === 'symbol' || types.isProxy(key) ? undefined : hiddenPropertyOf(key, held),
  )
}

function entryIn(
  collection: { has(key: WeakKey): boolean; get?(key: WeakKey): unknown },
  key: WeakKey,
): { value: unknown } | undefined {
  return collection.has(key) ? { value: collection.get?.(key) ?? collection } : undefined
}

function propertyOf(holder: object, key: symbol): { value: unknown } | undefined {
  const descriptor = Object.getOwnPropertyDescriptor(holder, key)
  return descriptor && { value: descriptor.value }
}

/** The capture refuses an enumerable one, unless workers can import the symbol. */
function hiddenPropertyOf(holder: object, key: symbol): { value: unknown } | undefined {
  return Object.prototype.propertyIsEnumerable.call(holder, key) ? undefined : propertyOf(holder, key)
}

function isPlainObject(value: unknown): value is object {
  if (!isObject(value) || types.isProxy(value) || types.isModuleNamespaceObject(value)) return false
  return [Object.prototype, null].includes(Object.getPrototypeOf(value))
}

function dataMembers(name: string, value: unknown): (readonly [path: string, value: unknown])[] {
  if (!isObject(value) || types.isProxy(value)) return []
  if (typeof value !== 'function' && Object.getPrototypeOf(value) !== Object.prototype) return []
  return Object.keys(value).map(key => [`${name}.${key}`, Object.getOwnPropertyDescriptor(value, key)?.value])
}

/**
 * Finds a store with state for an object or a symbol that the instance holds, at any depth, such as the identity hash of
 * a key. The capture's own traversal would miss an object that it has reached before by another path.
 * @param seen What needs no check against these stores. The search adds to it.
 * @param isBuiltin Workers have their own, so its content does not matter.
 */
export function storeOfPart(
  instance: object,
  stores: readonly IdentityStore[],
  seen: Set<object | symbol>,
  isBuiltin: (value: object) => boolean,
): IdentityStore | undefined {
  if (stores.length === 0 || seen.has(instance)) return undefined
  seen.add(instance)
  const ofObjects = stores.filter(({ kind }) => kind !== 'table')
  const pending = [instance]
  for (let holder = pending.pop(); holder !== undefined; holder = pending.pop()) {
    for (const part of partsOf(holder)) {
      if ((typeof part !== 'symbol' && !isObject(part)) || seen.has(part)) continue
      seen.add(part)
      const store = (isObject(part) ? ofObjects : stores).find(each => hasStateOf(part, each))
      if (store !== undefined) return store
      if (isObject(part) && !isBuiltin(part)) pending.push(part)
    }
  }
  return undefined
}

/** An entry may be a mere cache, but nothing tells that from an id by which the instance has arranged its parts. */
function hasStateOf(part: object | symbol, store: IdentityStore): boolean {
  const entry = store.entryOf(part)
  if (entry === undefined) return false
  // A method, such as that for `Symbol.iterator`, is the same on workers.
  if (typeof part === 'symbol') return typeof entry.value !== 'function'
  // So is the description that a package gives its own function while it loads.
  return typeof part !== 'function' || !isObject(entry.value) || rootOf(part) !== rootOf(store.owner)
}

function rootOf(fn: Function): string | undefined {
  return packageOf(inspector().locate(fn)?.url ?? '')?.root
}

function* partsOf(value: object): Iterable<unknown> {
  if (typeof value === 'function' || types.isProxy(value) || ArrayBuffer.isView(value)) return
  if (types.isModuleNamespaceObject(value)) return
  if (Array.isArray(value)) return yield* Object.values(value)
  if (types.isMap(value)) for (const entry of Map.prototype.entries.call(value)) yield* entry
  if (types.isSet(value)) yield* Set.prototype.values.call(value)
  for (const key of Reflect.ownKeys(value)) yield Object.getOwnPropertyDescriptor(value, key)?.value
}
