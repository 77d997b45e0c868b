import { types } from 'node:util'
import { hasCode, type ShoalError } from '../../base/index.ts'
import { FunctionCapturer, type CaptureGraph } from './capture-function.ts'
import { CaptureOrigins, isDefaultPrototype } from './capture-origins.ts'
import { CaptureCursor, type Position } from './capture-cursor.ts'
import type { CapturedClosure, Node, ObjectParts, Primitive, Property, Value } from '../closure-graph.ts'
import { closureLimits } from '../config.ts'
import { isCopiedByMember } from '../imported-values.ts'
import { CaptureTrace, linkClosures } from './link-closures.ts'
import { rebuildable, describeUnserializable } from '../native-objects.ts'
import { isLiveAccessor, keysOfNative, keysOfView, namedKeys, ownKeys } from './own-properties.ts'
import { textsOf, withInferredNames } from './environment-reads.ts'
import type { PackageReference } from '../packages/package-exports.ts'
import { capturedName, distinctDependencies, dependenciesOf } from '../packages/packages.ts'
import type { ImportedName } from '../worker-modules.ts'
import { SharedHandle } from '../shared-handle.ts'
import {
  isObject,
  isRow,
  ownConstructor,
  pathStep,
  shortly,
  symbolValue,
  viewName,
  type SymbolValue,
} from '../value-shape.ts'
import { packagesInBytes } from '../package-dependency.ts'

/**
 * *Capturing* converts a function to plain data: its source and, recursively, the current values of the variables that
 * it uses. `CaptureGroup` calls it for the functions of operators, and `rdd` for registered classes and shared
 * variables. The graph preserves cycles and shared objects, and what cannot be copied is refused with its path.
 */

export interface CaptureOptions {
  /** Bytes of text and values. @default 1 MiB */
  maxBytes?: number
  /** Graph nodes, rows of primitives not counted. @default 1000 */
  maxNodes?: number
  /** The operator that receives the function, for error messages. */
  operator?: string
  /** The registered classes and their ids. They are sent once, separately from closures. */
  classes?: ReadonlyMap<Function, string>
  /** The global object that has the free names, when the function's own global cannot be found (a REPL's context). */
  globals?: object
  /** The program's runtime environment options. */
  runtimeEnv?: {
    envVars: Readonly<Record<string, string | undefined>>
    modules: 'auto' | 'import'
    files?: readonly string[]
  }
}

/**
 * Captures a function or any other value, such as a broadcast.
 * Getters that depend on more than data are read once; no other user code runs.
 * @throws CLOSURE_REFUSED naming the variable, and the user's file and line
 */
export function capture(value: unknown, options: CaptureOptions = {}): CapturedClosure {
  const { trace: _trace, ...closure } = captureTraced(value, options)
  return closure
}

/** Like `capture`, and tells what was copied. */
export function captureTraced(value: unknown, options: CaptureOptions): TracedClosure {
  const closure = new Capturer(options).capture(value)
  return { ...closure, links: linkClosures([closure.trace])[0] }
}

/** Returns a reference to a value that workers create themselves, so that it is not copied. */
export type NameOf = (value: unknown) => ImportedName | PackageReference | undefined

export interface CaptureFailure {
  error: ShoalError<'CLOSURE_REFUSED'>
  isOversized: boolean
  /** From the refused value up to the root. `byVariable`: this value holds the previous one in a free variable. */
  chain: { value: unknown; byVariable: boolean }[]
  /** The user functions seen before the error. */
  functions: readonly Function[]
}

/** Captures one of several related values, or returns why it failed. `linkClosures` then finds what they share. */
export function tryCapture(
  value: unknown,
  options: CaptureOptions,
  nameOf: NameOf,
): TracedClosure | CaptureFailure {
  const capturer = new Capturer(options, nameOf)
  try {
    return capturer.capture(value)
  } catch (error) {
    if (!hasCode(error, 'CLOSURE_REFUSED')) throw error
    return capturer.refused(error)
  }
}

export interface TracedClosure extends CapturedClosure {
  trace: CaptureTrace
}

/** A partial view of a larger buffer copies only its range: the rest may be huge, or a pool of unrelated bytes. */
const SHARED_BUFFER_BYTES_MAX = 4096

/** The estimated overhead of a node or value. The size limit need not be exact. */
const OVERHEAD_BYTES = 8

/** A node that has an id but has not been visited yet. */
interface Pending {
  id: number
  value: object
  make: () => Node
  position: Position
  holder: Pending | undefined
}

class Capturer {
  readonly #cursor: CaptureCursor
  readonly #origins: CaptureOrigins
  readonly #functions: FunctionCapturer
  readonly #classes: ReadonlyMap<Function, string> | undefined
  readonly #trace = new CaptureTrace()
  readonly #ids = this.#trace.ids
  /** The object being visited. */
  #holder: Pending | undefined
  /** The value or symbol being added, in case it is refused. */
  #leaf: unknown
  readonly #nameOf: NameOf | undefined
  readonly #prototypes = new Set<object>()
  readonly #nodes: Node[] = []
  readonly #shared = new Set<SharedHandle>()
  /** An explicit stack, because recursion could overflow on deeply nested data. */
  readonly #pending: Pending[] = []

  constructor(options: CaptureOptions, nameOf?: NameOf) {
    this.#nameOf = nameOf
    this.#cursor = new CaptureCursor(
      options.operator,
      options.maxBytes ?? closureLimits.maxBytes,
      options.maxNodes ?? closureLimits.maxNodes,
    )
    this.#origins = new CaptureOrigins(this.#cursor, this.#trace.functions)
    const graph: CaptureGraph = {
      globals: options.globals,
      files: options.runtimeEnv?.files,
      value: this.#value.bind(this),
      properties: this.#properties.bind(this),
      exports: this.#exports.bind(this),
      read: this.#read.bind(this),
      packaged: this.#packaged.bind(this),
      probe: value => capture(value),
    }
    this.#functions = new FunctionCapturer(graph, this.#cursor, this.#origins, this.#trace)
    this.#classes = options.classes
    if (options.globals !== undefined) this.#origins.addRealm(options.globals)
  }

  capture(value: unknown): TracedClosure {
    const root = this.#value(value, true)
    for (let next = this.#pending.pop(); next !== undefined; next = this.#pending.pop()) {
      const before = this.#pending.length
      this.#cursor.restore(next.position)
      this.#holder = next
      this.#nodes[next.id] = next.make()
      // Depth first and in source order, so that an error names the first offending variable.
      for (const each of this.#pending.splice(before).reverse()) this.#pending.push(each)
    }
    this.#cursor.warnOfSize()
    const { warnings, sizeBytes } = this.#cursor
    const packages = distinctDependencies(this.#functions.packages)
    return {
      root,
      nodes: this.#nodes,
      packages,
      warnings,
      environment: withInferredNames(this.#functions.environment, () => textsOf(this.#nodes)),
      sizeBytes,
      shared: [...this.#shared],
      trace: this.#trace,
    }
  }

  refused(error: CaptureFailure['error']): CaptureFailure {
    const chain: CaptureFailure['chain'] =
      this.#leaf === undefined ? [] : [{ value: this.#leaf, byVariable: false }]
    let inner = this.#cursor.position()
    for (let at = this.#holder; at !== undefined; inner = at.position, at = at.holder)
      chain.push({ value: at.value, byVariable: CaptureCursor.isThroughVariable(at.position, inner) })
    return { error, chain, isOversized: this.#cursor.isOversized, functions: this.#trace.functions }
  }

  /** @param isOnlyCalled If the value is a function, its identity and properties are never observed. */
  #value(value: unknown, isOnlyCalled = false): Value {
    if (typeof value === 'symbol') return this.#named(value, {}) ?? this.#symbol(value)
    if (!isObject(value)) return this.#primitive(value as Primitive)
    if (!types.isProxy(value) && value instanceof SharedHandle) return this.#handle(value)
    const reference = this.#origins.reference(value)
    if (reference !== undefined) return reference
    const named = this.#named(value, value)
    if (named !== undefined) return named
    this.#trace.reach(value, this.#holder?.value)
    if (typeof value !== 'function' || !isOnlyCalled) this.#trace.stateful.add(value)
    const known = this.#ids.get(value)
    if (known !== undefined) return { kind: 'node', id: known }
    if (typeof value === 'function') {
      const declared = this.#classes?.get(value)
      return this.#node(value, () =>
        declared === undefined ? this.#functions.capture(value) : { kind: 'declared', id: declared },
      )
    }
    return this.#node(value, () => this.#object(value))
  }

  /** @param key Identifies the value in the node table. */
  #named(value: unknown, key: object): Value | undefined {
    const name = this.#nameOf?.(value)
    if (name === undefined || (typeof value === 'function' && this.#classes?.has(value))) return undefined
    const id = this.#ids.getOrInsertComputed(key, () => this.#nodes.length)
    this.#nodes[id] ??= 'from' in name ? { kind: 'imported', ...name } : this.#packaged(name, value)
    return { kind: 'node', id }
  }

  #packaged(given: PackageReference, value: unknown): Node {
    this.#charge(given.package.length + given.path.join('.').length)
    const name = capturedName(given, value)
    this.#functions.packages.push(...dependenciesOf(name))
    return { kind: 'package', ...name }
  }

  #primitive(value: Primitive): Value {
    if (typeof value === 'string') this.#charge(Buffer.byteLength(value) + OVERHEAD_BYTES)
    else if (typeof value === 'bigint') this.#charge(value.toString(16).length + OVERHEAD_BYTES)
    else this.#charge(OVERHEAD_BYTES)
    return { kind: 'primitive', value }
  }

  #symbol(symbol: symbol): SymbolValue {
    const value = symbolValue(symbol)
    if (value === undefined) {
      this.#leaf = symbol
      this.#refuse(`it is ${String(symbol)}, which exists only in this process; use Symbol.for(key)`)
    }
    return value
  }

  #handle(handle: SharedHandle): Value {
    const known = this.#ids.get(handle)
    if (known !== undefined) return { kind: 'node', id: known }
    this.#shared.add(handle)
    this.#functions.packages.push(...handle.packages)
    return this.#node(handle, () => {
      const { what, of } = handle.shipped()
      return { kind: 'shared', what, id: handle.id, of: this.#value(of) }
    })
  }

  /** Allocates a node. The id is assigned before the contents are visited, so that cycles terminate. */
  #node(value: object, make: () => Node): Value {
    const id = this.#nodes.length
    this.#ids.set(value, id)
    this.#leaf = value
    // Charged before iterating, because a sparse array can have a huge length.
    this.#charge(OVERHEAD_BYTES + (!types.isProxy(value) && Array.isArray(value) ? value.length : 0))
    this.#cursor.countNode(isRow(value))
    this.#leaf = undefined
    this.#nodes.push({ kind: 'object', properties: [] })
    this.#pending.push({ id, value, make, position: this.#cursor.position(), holder: this.#holder })
    return { kind: 'node', id }
  }

  #object(value: object): Node {
    const bad = describeUnserializable(value)
    if (bad !== undefined) this.#refuse(`it is ${bad.what}; ${bad.advice}`)
    if (types.isModuleNamespaceObject(value)) return this.#namespace(value)
    const constructor = ownConstructor(value)
    if (constructor !== undefined) {
      return {
        kind: 'prototype-of',
        constructor: this.#within('.constructor', () => this.#value(constructor)),
      }
    }
    if (ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value)) return this.#bytes(value)
    if (Array.isArray(value)) return this.#array(value)
    if (types.isMap(value)) {
      const entries: [Value, Value][] = []
      for (const [key, item] of Map.prototype.entries.call(value)) {
        entries.push([
          this.#within('.keys()', () => this.#value(key)),
          this.#within(`.get(${shortly(key)})`, () => this.#value(item)),
        ])
      }
      return { kind: 'map', entries, ...this.#parts(value, 'Map') }
    }
    if (types.isSet(value)) {
      const items: Value[] = []
      for (const item of Set.prototype.values.call(value))
        items.push(this.#within('.values()', () => this.#value(item)))
      return { kind: 'set', items, ...this.#parts(value, 'Set') }
    }
    if (types.isNativeError(value)) return this.#error(value)
    for (const [name, rebuild] of rebuildable) {
      if (!rebuild.matches(value)) continue
      const args = rebuild.describe(value)
      for (const arg of args) this.#primitive(arg)
      return { kind: 'native', constructor: name, args, ...this.#parts(value, name, keysOfNative(value)) }
    }
    return { kind: 'object', ...this.#parts(value, 'Object') }
  }

  #array(value: unknown[]): Node {
    const items: Value[] = []
    for (let i = 0; i < value.length; i++) {
      items.push(i in value ? this.#within(`[${i}]`, () => this.#value(value[i])) : { kind: 'hole' })
    }
    return { kind: 'array', items, ...this.#parts(value, 'Array', namedKeys(value)) }
  }

  #bytes(value: ArrayBufferView | ArrayBufferLike): Node {
    const isView = ArrayBuffer.isView(value)
    this.#functions.packages.push(...(packagesInBytes.get(value) ?? []))
    if (isView && types.isSharedArrayBuffer(value.buffer)) {
      this.#refuse('it is shared memory; peers share none; copy it into an ordinary array first')
    }
    const view = Buffer.isBuffer(value) ? 'Buffer' : isView ? viewName(value) : 'ArrayBuffer'
    const proto = this.#origins.builtinPrototype(Object.getPrototypeOf(value) as object)
    if (proto !== view) this.#refuse(`it is of a subclass of ${view}, of which only the bytes can be copied`)
    if (isView) {
      const { byteOffset, byteLength } = value
      const properties = this.#properties(value, keysOfView(value))
      const isWhole = byteLength === value.buffer.byteLength
      if (isWhole || value.buffer.byteLength <= SHARED_BUFFER_BYTES_MAX)
        return { kind: 'view', view, buffer: this.#value(value.buffer), byteOffset, byteLength, properties }
      const part = value.buffer.slice(byteOffset, byteOffset + byteLength)
      return { kind: 'view', view, buffer: this.#value(part), byteOffset: 0, byteLength, properties }
    }
    this.#charge(value.byteLength)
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
        value: this.#within(`.${key}`, () => this.#value(Reflect.get(value, key))),
      })
    }
    return { kind: 'error', ...parts }
  }

  /** Captures own properties, and the prototype unless it is the default for this kind of object. */
  #parts(value: object, usual: string, keys = ownKeys(value)): ObjectParts {
    const proto = this.#proto(value, usual)
    const properties = this.#properties(value, keys, this.#prototypes.has(value))
    return proto === undefined ? { properties } : { proto, properties }
  }

  /** @param isPrototype Its getters expect an instance, so they cannot be read here. */
  #properties(holder: object, keys: readonly (string | symbol)[], isPrototype = false): Property[] {
    const properties: Property[] = []
    for (const key of keys) {
      const { enumerable, get, set } = { ...Object.getOwnPropertyDescriptor(holder, key) }
      this.#within(pathStep(key), () => {
        if (typeof key === 'string') this.#charge(key.length)
        const named = {
          key: typeof key === 'symbol' ? this.#symbol(key) : key,
          ...(!enumerable && { hidden: true as const }),
        }
        const isLive = isPrototype ? (get ?? set) !== undefined : isLiveAccessor(get, set)
        if (!isLive && set !== undefined)
          this.#cursor.warn(
            `the accessor ${String(key)} is read once, and tasks get a plain property; use methods`,
          )
        const content = isLive
          ? { value: this.#value(get), setter: this.#value(set) }
          : { value: this.#value(this.#read(holder, key)) }
        properties.push({ ...named, ...content })
      })
    }
    return properties
  }

  #read(holder: object, key: string | symbol): unknown {
    try {
      return Reflect.get(holder, key)
    } catch (error) {
      return this.#refuse(`reading it threw ${String(error)}`, error)
    }
  }

  #proto(value: object, usual: string): Value | undefined {
    const proto = Object.getPrototypeOf(value) as object | null
    if (proto === null) return this.#primitive(null)
    const name = this.#origins.builtinPrototype(proto)
    if (name !== undefined && isDefaultPrototype(name, usual)) return undefined
    // Built-in error classes (TypeError) are serialized by name. Other built-in objects have hidden state.
    if (name !== undefined) {
      if (usual !== 'Error' || !name.endsWith('Error')) this.#origins.refuseInstance(value)
      return this.#origins.reference(proto) ?? { kind: 'global', path: [name, 'prototype'] }
    }
    if (!this.#ids.has(proto)) this.#origins.checkClasses(value, proto, usual)
    this.#prototypes.add(proto)
    return this.#within('.__proto__', () => this.#value(proto))
  }

  #exports(namespace: object, paths: readonly string[][]): Value {
    return this.#node({}, () => this.#namespace(namespace, paths))
  }

  #namespace(namespace: object, paths: readonly string[][] = Object.keys(namespace).map(key => [key])): Node {
    const properties: Property[] = []
    for (const [key, ofKey] of Map.groupBy(paths, path => path[0]!)) {
      if (!(key in namespace)) continue
      this.#within(`.${key}`, () => {
        const member = this.#read(namespace, key)
        const rest = ofKey.map(path => path.slice(1))
        // In CommonJS and in bundles, an imported namespace is itself a member: `z.string()` becomes `zod_1.z.string()`.
        const isNested =
          isCopiedByMember('', member) &&
          (types.isModuleNamespaceObject(member) || Object.hasOwn(member, '__esModule')) &&
          rest.every(path => path.length > 0)
        properties.push({ key, value: isNested ? this.#exports(member, rest) : this.#value(member) })
      })
    }
    return { kind: 'object', properties }
  }

  #charge(bytes: number): void {
    this.#cursor.charge(bytes)
  }

  #within<T>(part: string, act: () => T): T {
    return this.#cursor.within(part, act)
  }

  #refuse(reason: string, cause?: unknown): never {
    return this.#cursor.refuse(reason, cause)
  }
}
