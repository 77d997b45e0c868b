import { types } from 'node:util'
import type { Node, ObjectParts, Property, Value } from '../closure-graph.ts'
import { isCopiedByMember } from '../imported-values.ts'
import { describeUnserializable, rebuildable } from '../native-objects.ts'
import { packagesInBytes, type PackageDependency } from '../package-dependency.ts'
import type { SymbolValue } from '../symbol-value.ts'
import { ownConstructor, viewName } from '../value-shape.ts'
import { pathStep, shortKey } from './value-path.ts'
import type { CaptureCursor } from './capture-cursor.ts'
import { isDefaultPrototype, type CaptureOrigins } from './capture-origins.ts'
import { isLiveAccessor, keysOfNative, keysOfView, namedKeys, ownKeys } from './own-properties.ts'

/** How the contents of an object get into the graph of `capture.ts`. */
interface ObjectGraph {
  value(value: unknown): Value
  symbol(symbol: symbol): SymbolValue
  /** Allocates a node, which `make` fills later. */
  node(value: object, make: () => Node): Value
  addPackages(packages: readonly PackageDependency[]): void
  /** @throws CLOSURE_REFUSED if a copy would lack some of the state of the object that is being captured */
  checkInstance(value: object, proto: object, usual: string): void
}

/** A partial view of a larger buffer copies only its range: the rest may be huge, or a pool of unrelated bytes. */
const SHARED_BUFFER_BYTES_MAX = 4096

/** Captures one object that is not a function: its built-in content, its own properties and its prototype. */
export class ObjectCapturer {
  readonly #graph: ObjectGraph
  readonly #cursor: CaptureCursor
  readonly #origins: CaptureOrigins
  readonly #prototypes = new Set<object>()

  constructor(graph: ObjectGraph, cursor: CaptureCursor, origins: CaptureOrigins) {
    this.#graph = graph
    this.#cursor = cursor
    this.#origins = origins
  }

  capture(value: object): Node {
    const bad = describeUnserializable(value)
    if (bad !== undefined) this.#cursor.refuse(`it is ${bad.what}; ${bad.advice}`)
    if (types.isModuleNamespaceObject(value)) return this.#namespace(value)
    const constructor = ownConstructor(value)
    if (constructor !== undefined) {
      return {
        kind: 'prototype-of',
        constructor: this.#cursor.within('.constructor', () => this.#graph.value(constructor)),
      }
    }
    if (ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value)) return this.#bytes(value)
    if (Array.isArray(value)) return this.#array(value)
    if (types.isMap(value)) {
      const entries: [Value, Value][] = []
      for (const [key, item] of Map.prototype.entries.call(value)) {
        entries.push([
          this.#cursor.within('.keys()', () => this.#graph.value(key)),
          this.#cursor.within(`.get(${shortKey(key)})`, () => this.#graph.value(item)),
        ])
      }
      return { kind: 'map', entries, ...this.#parts(value, 'Map') }
    }
    if (types.isSet(value)) {
      const items: Value[] = []
      for (const item of Set.prototype.values.call(value))
        items.push(this.#cursor.within('.values()', () => this.#graph.value(item)))
      return { kind: 'set', items, ...this.#parts(value, 'Set') }
    }
    if (types.isNativeError(value)) return this.#error(value)
    for (const [name, rebuild] of rebuildable) {
      if (!rebuild.matches(value)) continue
      const args = rebuild.describe(value)
      for (const arg of args) this.#graph.value(arg)
      return { kind: 'native', constructor: name, args, ...this.#parts(value, name, keysOfNative(value)) }
    }
    return { kind: 'object', ...this.#parts(value, 'Object') }
  }

  #array(value: unknown[]): Node {
    const items: Value[] = []
    for (let i = 0; i < value.length; i++) {
      items.push(
        i in value ? this.#cursor.within(`[${i}]`, () => this.#graph.value(value[i])) : { kind: 'hole' },
      )
    }
    return { kind: 'array', items, ...this.#parts(value, 'Array', namedKeys(value)) }
  }

  #bytes(value: ArrayBufferView | ArrayBufferLike): Node {
    const isView = ArrayBuffer.isView(value)
    this.#graph.addPackages(packagesInBytes.get(value) ?? [])
    if (isView && types.isSharedArrayBuffer(value.buffer)) {
      this.#cursor.refuse('it is shared memory; peers share none; copy it into an ordinary array first')
    }
    const view = Buffer.isBuffer(value) ? 'Buffer' : isView ? viewName(value) : 'ArrayBuffer'
    const proto = this.#origins.builtinPrototype(Object.getPrototypeOf(value) as object)
    if (proto !== view)
      this.#cursor.refuse(`it is of a subclass of ${view}, of which only the bytes can be copied`)
    if (isView) {
      const { byteOffset, byteLength } = value
      const properties = this.properties(value, keysOfView(value))
      const isWhole = byteLength === value.buffer.byteLength
      if (isWhole || value.buffer.byteLength <= SHARED_BUFFER_BYTES_MAX)
        return {
          kind: 'view',
          view,
          buffer: this.#graph.value(value.buffer),
          byteOffset,
          byteLength,
          properties,
        }
      const part = value.buffer.slice(byteOffset, byteOffset + byteLength)
      return { kind: 'view', view, buffer: this.#graph.value(part), byteOffset: 0, byteLength, properties }
    }
    this.#cursor.charge(value.byteLength)
    return { kind: 'bytes', view, bytes: new Uint8Array(value).slice() }
  }

  #error(value: Error): Node {
    const standard = ['message', 'stack', 'cause', 'errors'].filter(
      key => Object.hasOwn(value, key) && !Object.prototype.propertyIsEnumerable.call(value, key),
    )
    const parts = this.#parts(
      value,
      'Error',
      ownKeys(value).filter(key => !standard.some(each => each === key)),
    )
    for (const key of standard) {
      parts.properties.push({
        key,
        value: this.#cursor.within(`.${key}`, () => this.#graph.value(Reflect.get(value, key))),
      })
    }
    return { kind: 'error', ...parts }
  }

  /** Captures own properties, and the prototype unless it is the default for this kind of object. */
  #parts(value: object, usual: string, keys = ownKeys(value)): ObjectParts {
    const proto = this.#proto(value, usual)
    const properties = this.properties(value, keys, this.#prototypes.has(value))
    return proto === undefined ? { properties } : { proto, properties }
  }

  /** @param isPrototype Its getters expect an instance, so they cannot be read here. */
  properties(holder: object, keys: readonly (string | symbol)[], isPrototype = false): Property[] {
    const properties: Property[] = []
    for (const key of keys) {
      const { enumerable, get, set } = { ...Object.getOwnPropertyDescriptor(holder, key) }
      this.#cursor.within(pathStep(key), () => {
        if (typeof key === 'string') this.#cursor.charge(key.length)
        const named = {
          key: typeof key === 'symbol' ? this.#graph.symbol(key) : key,
          ...(!enumerable && { hidden: true as const }),
        }
        const isLive = isPrototype ? (get ?? set) !== undefined : isLiveAccessor(get, set)
        if (!isLive && set !== undefined)
          this.#cursor.warn(
            `the accessor ${String(key)} is read once, and tasks get a plain property; use methods`,
          )
        const content = isLive
          ? { value: this.#graph.value(get), setter: this.#graph.value(set) }
          : { value: this.#graph.value(this.read(holder, key)) }
        properties.push({ ...named, ...content })
      })
    }
    return properties
  }

  /** Reads a property, which may run a getter. */
  read(holder: object, key: string | symbol): unknown {
    try {
      return Reflect.get(holder, key)
    } catch (error) {
      return this.#cursor.refuse(`reading it threw ${String(error)}`, error)
    }
  }

  #proto(value: object, usual: string): Value | undefined {
    const proto = Object.getPrototypeOf(value) as object | null
    if (proto === null) return this.#graph.value(null)
    const name = this.#origins.builtinPrototype(proto)
    if (name !== undefined && isDefaultPrototype(name, usual)) return undefined
    // Built-in error classes (TypeError) are serialized by name. Other built-in objects have hidden state.
    if (name !== undefined) {
      if (usual !== 'Error' || !name.endsWith('Error')) this.#origins.refuseInstance(value)
      return this.#origins.reference(proto) ?? { kind: 'global', path: [name, 'prototype'] }
    }
    this.#graph.checkInstance(value, proto, usual)
    this.#prototypes.add(proto)
    return this.#cursor.within('.__proto__', () => this.#graph.value(proto))
  }

  /** Captures the exports at these paths as a plain object. */
  exports(namespace: object, paths: readonly string[][]): Value {
    return this.#graph.node({}, () => this.#namespace(namespace, paths))
  }

  #namespace(namespace: object, paths: readonly string[][] = Object.keys(namespace).map(key => [key])): Node {
    const properties: Property[] = []
    for (const [key, ofKey] of Map.groupBy(paths, path => path[0]!)) {
      if (!(key in namespace)) continue
      this.#cursor.within(`.${key}`, () => {
        const member = this.read(namespace, key)
        const rest = ofKey.map(path => path.slice(1))
        // In CommonJS and in bundles, an imported namespace is itself a member: `z.string()` becomes `zod_1.z.string()`.
        const isNested =
          isCopiedByMember('', member) &&
          (types.isModuleNamespaceObject(member) || Object.hasOwn(member, '__esModule')) &&
          rest.every(path => path.length > 0)
        properties.push({ key, value: isNested ? this.exports(member, rest) : this.#graph.value(member) })
      })
    }
    return { kind: 'object', properties }
  }
}
