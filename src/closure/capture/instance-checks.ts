import { hasRenamedMethods, privateMembersOf } from './private-members.ts'
import { inspector, isNodeScript } from '../function-inspector.ts'
import { symbolValue } from '../symbol-value.ts'
import { ownConstructor, textOf } from '../value-shape.ts'
import type { CaptureCursor } from './capture-cursor.ts'
import { isDefaultPrototype, packageOf, type CaptureOrigins } from './capture-origins.ts'
import { identityStoresOf, storeOfPart, type IdentityStore } from './identity-stores.ts'

/** What the classes in a prototype chain mean for their instances. */
export interface InstanceKind {
  /** One of the classes belongs to a package. */
  isOfPackage: boolean
  /** One of them has private methods, or is not exported by its package. */
  hasInternals: boolean
  /** The places where those that are not copied may keep the state of an instance. */
  stores: IdentityStore[]
  /** Those that are checked for the instance itself. */
  ownStores: IdentityStore[]
  /** The instances, and the objects and symbols inside them, that have been checked against `stores`. */
  checked: Set<object | symbol>
}

const REMAKE = 'send the values it is made from, and make it in the task'

/** The field in which wasm-bindgen keeps an object's address. */
const WASM_POINTER = '__wbg_ptr'

/**
 * Refuses instances whose state a copy of their properties would lack: Node's internals, `#private` members, a package's
 * hidden properties, entries of weak collections, and memory of WebAssembly.
 */
export class InstanceChecks {
  readonly #cursor: CaptureCursor
  readonly #origins: CaptureOrigins
  readonly #isNamed: (type: Function) => boolean
  readonly #kinds = new Map<object, InstanceKind>()

  /** @param isNamed Whether workers take a class of the program from its module instead of getting a copy. */
  constructor(cursor: CaptureCursor, origins: CaptureOrigins, isNamed: (type: Function) => boolean) {
    this.#cursor = cursor
    this.#origins = origins
    this.#isNamed = isNamed
  }

  /** @param usual The built-in kind of the value, such as "Object" or "Map". @throws CLOSURE_REFUSED */
  check(value: object, proto: object, usual: string): InstanceKind {
    const kind = this.#kinds.getOrInsertComputed(proto, () => this.#checkClasses(value, proto, usual))
    for (const store of kind.ownStores)
      if (store.entryOf(value) !== undefined)
        this.#refuse(store.owner, `whose state in ${store.name} cannot be copied`)
    if (!kind.isOfPackage) return kind
    if (Object.hasOwn(value, WASM_POINTER))
      this.#refuse(ownConstructor(proto), 'whose state in the memory of WebAssembly cannot be copied')
    const isBuiltin = (part: object): boolean => this.#origins.reference(part) !== undefined
    const store = storeOfPart(value, kind.stores, kind.checked, isBuiltin)
    if (store !== undefined)
      this.#refuse(
        store.owner,
        `which holds a value, such as a key, whose state in ${store.name} cannot be copied`,
      )
    return kind
  }

  #checkClasses(value: object, proto: object, usual: string): InstanceKind {
    const kind: InstanceKind = {
      isOfPackage: false,
      hasInternals: false,
      stores: [],
      ownStores: [],
      checked: new Set(),
    }
    const packaged: [type: Function, url: string][] = []
    // The base classes of a class that workers find by name come with it.
    let isCopied = true
    for (let at: object | null = proto; at !== null; at = Object.getPrototypeOf(at)) {
      const builtin = this.#origins.builtinPrototype(at)
      if (builtin !== undefined && !isCopyable(builtin, usual)) this.#origins.refuseInstance(value)
      const type = builtin === undefined ? ownConstructor(at) : undefined
      if (type === undefined) continue
      const url = inspector().locate(type)?.url ?? ''
      if (isNodeScript(url)) this.#origins.refuseInstance(value)
      const from = packageOf(url)?.name
      if (from !== undefined && usual === 'Object') this.#refuseHidden(value, from)
      if (from !== undefined) packaged.push([type, url])
      isCopied &&= from === undefined && !this.#isNamed(type)
      this.#refusePrivate(type, isCopied, ownConstructor(proto))
      kind.hasInternals ||= privateMembersOf(type).methods.length > 0
      if (!isCopied) kind.stores = kind.stores.concat(identityStoresOf(type))
    }
    // Last, because the search for a class costs the most.
    if (packaged[0] !== undefined) this.#origins.nameClassOfInstance(...packaged[0])
    kind.isOfPackage = packaged.length > 0
    kind.ownStores = kind.stores.filter(
      store => store.kind === 'weak' || (store.kind === 'symbol' && kind.isOfPackage),
    )
    kind.hasInternals ||= packaged.some(([type, url]) => !this.#origins.isExported(type, url))
    return kind
  }

  /** @param own The class of the instance, which users know better than its base classes. */
  #refusePrivate(type: Function, isCopied: boolean, own: Function | undefined): void {
    const text = textOf(type)
    // It refuses a class that does not parse. A constructor function has no #private members, and need not be strict.
    if (text.startsWith('class')) this.#origins.parse(type, text)
    const { fields, neededMethod } = privateMembersOf(type)
    const shown = own?.name ? own : type
    const owner = shown === type ? '' : ` of ${type.name || 'a base class'}`
    if (fields.length > 0)
      this.#refuse(shown, `whose #private state cannot be copied (${fields.join(', ')}${owner})`)
    if (neededMethod !== undefined && !(isCopied && hasRenamedMethods(type)))
      this.#refuse(
        shown,
        `whose code needs the private method ${neededMethod}${owner}, which a copy would lack`,
      )
  }

  /** Non-enumerable properties in a package's object indicate internal state. */
  #refuseHidden(value: object, from: string): void {
    for (const key of Reflect.ownKeys(value)) {
      if (Object.prototype.propertyIsEnumerable.call(value, key)) continue
      if (typeof key === 'symbol' && symbolValue(key) !== undefined) continue
      this.#cursor.refuse(
        `it was made by the package "${from}", which has a hidden property in it (${String(key)}) that cannot be copied; ` +
          'make it inside the function, as in mapPartitions()',
      )
    }
  }

  #refuse(type: Function | undefined, reason: string): never {
    return this.#cursor.refuse(`it is an instance of ${type?.name || 'a class'}, ${reason}; ${REMAKE}`)
  }
}

function isCopyable(builtin: string, usual: string): boolean {
  return (
    builtin === 'Object' ||
    isDefaultPrototype(builtin, usual) ||
    (usual === 'Error' && builtin.endsWith('Error'))
  )
}
