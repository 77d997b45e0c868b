import { dirname, isAbsolute } from 'node:path'
import { types } from 'node:util'
import { isForOlderReaders } from '../codec/index.ts'
import { builtinReference, isStandardGlobal, travelsByName } from './builtin-references.ts'
import { CaptureOrigins, isUsual } from './capture-origins.ts'
import { CaptureTrail, type Position } from './capture-trail.ts'
import type {
  Capture,
  CapturedClosure,
  FunctionNode,
  Node,
  ObjectParts,
  Primitive,
  Property,
  SymbolValue,
  Value,
} from './closure-graph.ts'
import { closureLimits } from './config.ts'
import type { VariableUse } from './free-variables.ts'
import { inspectFunction, type InspectedFunction } from './function-inspector.ts'
import { locationOf, sourceLocation } from './function-location.ts'
import type { FunctionSource } from './function-source.ts'
import { CaptureTrace, linkClosures } from './link-closures.ts'
import { changesCopy } from './mutations.ts'
import { rebuildable, unshippable } from './native-objects.ts'
import {
  addedKeys,
  assignsVariables,
  deletedMember,
  isLiveAccessor,
  keysOfNative,
  keysOfView,
  namedKeys,
  ownKeys,
} from './own-properties.ts'
import { findPackage, packageName } from './package-files.ts'
import type { PackageNeed } from './packages.ts'
import { obstacleReasons } from './refusal.ts'
import { replacedMembers } from './replaced-globals.ts'
import { SharedHandle } from './shared-handle.ts'
import {
  isNamespace,
  isNativeText,
  isObject,
  isRow,
  ownConstructor,
  pathStep,
  shortly,
  symbolValue,
  textOf,
  viewName,
} from './value-shape.ts'

export interface CaptureOptions {
  /** Bytes of text and values. @default 1 MiB */
  maxBytes?: number
  /** Graph nodes, rows of primitives not counted. @default 1000 */
  maxNodes?: number
  /** The operator that the function is for. Refusals name it. */
  operator?: string
  /** The classes that the user has declared, with their ids. They travel apart from closures, once. */
  classes?: ReadonlyMap<Function, string>
  /** The global object that has the free names, when the function's own global cannot be found (a REPL's context). */
  globals?: object
}

/**
 * Takes a function, and all that it refers to, as plain data: its text, the values of its captured variables, and in
 * the same way the functions and classes among those. Values are copied as they are now. Getters that use more than
 * data are read once; no other code of the user's runs.
 * @throws CLOSURE_REFUSED naming the variable, and the user's file and line
 */
export function capture(fn: Function, options: CaptureOptions = {}): CapturedClosure {
  return captureValue(fn, options)
}

/** Takes any value in the same way: that of a broadcast. */
export function captureValue(value: unknown, options: CaptureOptions): CapturedClosure {
  const { trace, ...closure } = captureTraced(value, options)
  const [links] = linkClosures([trace])
  return { ...closure, links }
}

/** Takes one of several values that belong together. `linkClosures` then finds what they share. */
export function captureTraced(value: unknown, options: CaptureOptions): TracedClosure {
  return new Capturer(options).capture(value)
}

export interface TracedClosure extends CapturedClosure {
  trace: CaptureTrace
}

/** A view of a part of a larger buffer gets a copy of its part: the rest may be huge, or a pool of other bytes. */
const SHARED_BUFFER_BYTES_MAX = 4096

/** The order in which functions were first captured, which is that of the calls of their operators. */
const orders = new WeakMap<Function, number>()
let functionsSeen = 0

/** What a node or value takes besides its content, rounded up. The limit need not be exact. */
const OVERHEAD_BYTES = 8

/** A node that has its number, but whose content the capture has still to look at. */
interface Pending {
  id: number
  value: object
  make: () => Node
  position: Position
}

class Capturer {
  readonly #trail: CaptureTrail
  readonly #origins: CaptureOrigins
  readonly #globals: object | undefined
  readonly #classes: ReadonlyMap<Function, string> | undefined
  readonly #trace = new CaptureTrace()
  readonly #ids = this.#trace.ids
  /** The object whose content is being taken. */
  #holder: object | undefined
  readonly #nodes: Node[] = []
  readonly #shared = new Set<SharedHandle>()
  /** The version of each package here, by its name. */
  readonly #packages = new Map<string, string | undefined>()
  /**
   * The nodes to look at. They stand in a list, because recursion over deep data of the user's could overflow the
   * stack.
   */
  readonly #pending: Pending[] = []

  constructor(options: CaptureOptions) {
    this.#trail = new CaptureTrail(
      options.operator,
      options.maxBytes ?? closureLimits.maxBytes,
      options.maxNodes ?? closureLimits.maxNodes,
    )
    this.#origins = new CaptureOrigins(this.#trail)
    this.#globals = options.globals
    this.#classes = options.classes
    if (options.globals !== undefined) this.#origins.addRealm(options.globals)
  }

  capture(value: unknown): TracedClosure {
    const root = this.#value(value, true)
    for (let next = this.#pending.pop(); next !== undefined; next = this.#pending.pop()) {
      const before = this.#pending.length
      this.#trail.return(next.position)
      this.#holder = next.value
      this.#nodes[next.id] = next.make()
      // Depth first, and first things first: refusals name the first variable that is at fault.
      this.#pending.push(...this.#pending.splice(before).reverse())
    }
    this.#trail.warnOfSize()
    const { warnings, sizeBytes } = this.#trail
    const packages = Array.from(this.#packages, ([name, version]): PackageNeed =>
      version === undefined ? { name } : { name, version },
    )
    return {
      root,
      nodes: this.#nodes,
      packages,
      warnings,
      sizeBytes,
      shared: [...this.#shared],
      trace: this.#trace,
    }
  }

  /** @param isOnlyCalled Nobody looks at the value itself, if it is a function. */
  #value(value: unknown, isOnlyCalled = false): Value {
    if (typeof value === 'symbol') return this.#symbol(value)
    if (!isObject(value)) return this.#primitive(value as Primitive)
    if (!types.isProxy(value) && value instanceof SharedHandle) return this.#handle(value)
    const reference = this.#origins.reference(value)
    if (reference !== undefined) return reference
    this.#trace.reach(value, this.#holder)
    if (typeof value !== 'function' || !isOnlyCalled) this.#trace.stateful.add(value)
    const known = this.#ids.get(value)
    if (known !== undefined) return { kind: 'node', id: known }
    if (typeof value === 'function') {
      const declared = this.#classes?.get(value)
      return this.#node(value, () =>
        declared === undefined ? this.#function(value) : { kind: 'declared', id: declared },
      )
    }
    return this.#node(value, () => this.#object(value))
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
      this.#refuse(`it is ${String(symbol)}, which exists only in this process; use Symbol.for(key)`)
    }
    return value
  }

  #handle(handle: SharedHandle): Value {
    const known = this.#ids.get(handle)
    if (known !== undefined) return { kind: 'node', id: known }
    this.#shared.add(handle)
    return this.#node(handle, () => {
      const { what, of } = handle.shipped()
      return { kind: 'shared', what, id: handle.id, of: this.#value(of) }
    })
  }

  /** Gives a value its node. The node gets its number before the capture looks inside, so that cycles end. */
  #node(value: object, make: () => Node): Value {
    const id = this.#nodes.length
    this.#ids.set(value, id)
    // Before any loop over it: the length of a sparse array costs nothing to its owner.
    this.#charge(OVERHEAD_BYTES + (!types.isProxy(value) && Array.isArray(value) ? value.length : 0))
    this.#trail.countNode(isRow(value))
    this.#nodes.push({ kind: 'object', properties: [] })
    this.#pending.push({ id, value, make, position: this.#trail.position() })
    return { kind: 'node', id }
  }

  #object(value: object): Node {
    const bad = unshippable(value)
    if (bad !== undefined) this.#refuse(`it is ${bad.what}; ${bad.advice}`)
    if (types.isModuleNamespaceObject(value)) return this.#namespace(value, undefined)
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
    if (isView && types.isSharedArrayBuffer(value.buffer)) {
      this.#refuse('it is shared memory; peers share none; copy it into an ordinary array first')
    }
    const view = Buffer.isBuffer(value) ? 'Buffer' : isView ? viewName(value) : 'ArrayBuffer'
    const proto = this.#origins.builtinPrototype(Object.getPrototypeOf(value) as object)
    if (proto !== view) this.#refuse(`it is of a subclass of ${view}, of which only the bytes can be copied`)
    if (isView && !isForOlderReaders()) {
      const { byteOffset, byteLength } = value
      const properties = this.#properties(value, keysOfView(value))
      const isWhole = byteLength === value.buffer.byteLength
      if (isWhole || value.buffer.byteLength <= SHARED_BUFFER_BYTES_MAX)
        return { kind: 'view', view, buffer: this.#value(value.buffer), byteOffset, byteLength, properties }
      const part = value.buffer.slice(byteOffset, byteOffset + byteLength)
      return { kind: 'view', view, buffer: this.#value(part), byteOffset: 0, byteLength, properties }
    }
    this.#charge(value.byteLength)
    const bytes = isView
      ? new Uint8Array(value.buffer, value.byteOffset, value.byteLength)
      : new Uint8Array(value)
    return { kind: 'bytes', view, bytes: bytes.slice() }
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

  /** Takes own properties of a value, and its prototype where that is not the usual one of that kind of object. */
  #parts(value: object, usual: string, keys = ownKeys(value)): ObjectParts {
    const proto = this.#proto(value, usual)
    const properties = this.#properties(value, keys)
    return proto === undefined ? { properties } : { proto, properties }
  }

  /** @param isPrototype Its getters are for other objects, so they cannot be read here. */
  #properties(holder: object, keys: readonly (string | symbol)[], isPrototype = false): Property[] {
    const properties: Property[] = []
    for (const key of keys) {
      const { enumerable, get, set } = { ...Object.getOwnPropertyDescriptor(holder, key) }
      if (!enumerable && isForOlderReaders()) continue
      this.#within(pathStep(key), () => {
        if (typeof key === 'string') this.#charge(key.length)
        const named = {
          key: typeof key === 'symbol' ? this.#symbol(key) : key,
          ...(!enumerable && { hidden: true as const }),
        }
        const isLive =
          !isForOlderReaders() && (isPrototype ? (get ?? set) !== undefined : isLiveAccessor(get, set))
        if (!isLive && (set !== undefined || (get !== undefined && assignsVariables(get))))
          this.#trail.warn(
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
    if (name !== undefined && isUsual(name, usual)) return undefined
    // An error's own kind (TypeError) travels by name; other objects of Node or the engine have hidden state.
    if (name !== undefined) {
      if (usual !== 'Error' || !name.endsWith('Error')) this.#origins.refuseInstance(value)
      return this.#origins.reference(proto) ?? { kind: 'global', path: [name, 'prototype'] }
    }
    if (!this.#ids.has(proto)) this.#origins.checkClasses(value, proto, usual)
    return this.#within('.__proto__', () => this.#value(proto))
  }

  #namespace(namespace: object, members: ReadonlySet<string> | undefined): Node {
    const properties: Property[] = []
    for (const key of members ?? Object.keys(namespace)) {
      if (!(key in namespace)) continue
      properties.push(
        this.#within(`.${key}`, () => ({ key, value: this.#value(this.#read(namespace, key)) })),
      )
    }
    return { kind: 'object', properties }
  }

  #function(fn: Function): Node {
    const text = textOf(fn)
    const inspected = inspectFunction(fn)
    const { bound, location } = inspected
    if (this.#trail.atStart) this.#trail.begin(locationOf(fn, location))
    if (bound !== undefined) {
      const [added] = addedKeys(fn, undefined)
      if (added !== undefined)
        this.#refuse(`it is a bound function with the property ${String(added)}; use an arrow function`)
      return {
        kind: 'bound',
        target: this.#within('.<bound function>', () => this.#value(bound.target)),
        thisArg: this.#within('.<bound this>', () => this.#value(bound.thisArg)),
        args: bound.args.map((arg, i) => this.#within(`.<bound argument ${i}>`, () => this.#value(arg))),
      }
    }
    if (types.isProxy(fn)) this.#refuse('it is a Proxy; capture the function behind it')
    if (isNativeText(text)) {
      this.#refuse(
        `it is the native function ${fn.name || '(anonymous)'}, which has no name that other peers know`,
      )
    }
    const url = location?.url ?? ''
    const packaged = this.#origins.packaged(fn, url)
    if (packaged !== undefined) {
      this.#charge(packaged.package.length + packaged.path.join('.').length)
      this.#need(packaged.package, packaged.version)
      return { kind: 'package', ...packaged }
    }
    const source = this.#origins.parse(fn, text)
    const place = location === undefined || url === '' ? undefined : sourceLocation(location, source)
    if (!this.#trail.atStart) this.#trail.place = place
    return { ...this.#functionNode(fn, source, inspected), location: place }
  }

  #functionNode(fn: Function, source: FunctionSource, { scopes, location }: InspectedFunction): FunctionNode {
    const { obstacle, uses } = source.free
    if (obstacle !== undefined) this.#refuse(obstacleReasons[obstacle])
    this.#charge(source.text.length + (this.#trail.place?.file.length ?? 0))
    for (const { specifier } of source.free.dynamicImports) this.#import(specifier)
    const deleted = deletedMember(fn, source)
    if (deleted !== undefined)
      this.#refuse(`its member ${deleted} was deleted, and its text would bring that back`)
    if (source.privateStatics)
      this.#trail.warn(`static #private state of ${fn.name} starts again on the executing peer`)
    const realm = scopes.find(scope => scope.type === 'Global')?.variables
    if (realm !== undefined && realm !== globalThis) this.#origins.addRealm(realm)
    if (!orders.has(fn)) orders.set(fn, ++functionsSeen)
    const holder = this.#trace.holders.get(fn)
    const node = this.#ids.get(fn) ?? 0
    const user = {
      fn,
      node,
      location,
      order: orders.get(fn) ?? 0,
      holder: typeof holder === 'function' ? undefined : holder,
    }
    const captures: Capture[] = []
    for (const [name, use] of uses) {
      this.#within(name, () => {
        const at = scopes.findIndex(({ type, variables }) => type !== 'Global' && name in variables)
        const variables = scopes[at]?.variables ?? this.#globalsWith(name, use, realm)
        if (variables === undefined) return
        const value = this.#readVariable(variables, name)
        const site = {
          ...user,
          capture: captures.length,
          scopes: at < 0 ? [] : scopes.slice(at),
          refuse: this.#trail.refusalHere(),
        }
        if (isNamespace(name, value)) {
          for (const member of use.members)
            this.#trace.variables.push({
              ...site,
              name: member,
              value: this.#read(value, member),
              assigned: false,
              isMember: true,
            })
        } else if (!use.early)
          this.#trace.variables.push({ ...site, name, value, assigned: use.assigned, isMember: false })
        captures.push(this.#captured(name, use, value))
      })
    }
    this.#superclass(fn, source, captures)
    const properties = this.#properties(fn, addedKeys(fn, source))
    const prototype = this.#prototypeOf(fn, source)
    const hasState =
      properties.length > 0 || prototype !== undefined || captures.some(({ assigned }) => assigned)
    if (hasState || source.type === 'class' || source.free.usesItself) this.#trace.stateful.add(fn)
    return {
      kind: 'function',
      source: source.text,
      form: source.form,
      name: source.named || typeof fn.name !== 'string' || fn.name === '' ? undefined : fn.name,
      captures,
      properties,
      prototype,
      location: undefined,
    }
  }

  /**
   * Checks what an `import()` in the text names. The executing peer finds packages; a file of the user's own exists
   * only here.
   */
  #import(specifier: string | undefined): void {
    if (specifier === undefined || /^(\/|file:)/.test(specifier)) {
      this.#trail.warn('import() of a name that is computed, or of a path, is resolved on the executing peer')
    } else if (/^\.{0,2}\/|^\.{1,2}$|^#/.test(specifier)) {
      this.#refuse(
        `it calls import('${specifier}'), which names a file beside this one; ` +
          'import it at the top of the file, and what the function uses of it travels along',
      )
    } else if (!/^(node|data):/.test(specifier) && process.getBuiltinModule(specifier) === undefined) {
      const name =
        packageName(specifier) ?? this.#refuse(`it calls import('${specifier}'), which names no package`)
      const file = this.#trail.place?.file
      const directory = file === undefined || !isAbsolute(file) ? process.cwd() : dirname(file)
      this.#need(name, findPackage(name, directory)?.manifest.version)
    }
  }

  #need(name: string, version: string | undefined): void {
    if (version !== undefined || !this.#packages.has(name)) this.#packages.set(name, version)
  }

  #superclass(fn: Function, { superclass }: FunctionSource, captures: Capture[]): void {
    if (superclass === undefined) return
    const captured = captures.find(({ name }) => name === superclass)
    if (captured !== undefined) captured.early = true
    else {
      const parent: unknown = Object.getPrototypeOf(fn)
      const value = this.#within(superclass, () => this.#value(parent))
      captures.push({ name: superclass, value, assigned: false, early: true })
    }
  }

  /** Finds the global object that has a variable of the user's; undefined when the executing peer has its own. */
  #globalsWith(name: string, use: VariableUse, realm: object | undefined): object | undefined {
    for (const globals of [realm, this.#globals, globalThis]) {
      if (globals === undefined || !(name in globals)) continue
      if (!travelsByName(name, globals, value => captureValue(value, {}), this.#trail)) return globals
      for (const member of replacedMembers(globals, name, use.members))
        this.#trail.warn(
          `the program has replaced ${name}.${member}, but tasks on peers use the original; capture the replacement`,
        )
      return undefined
    }
    if (use.typeofOnly || isStandardGlobal(name)) return undefined
    return this.#refuse(
      use.early
        ? 'it is used only while the class is defined, so the engine kept no trace of it; use it in a method, too'
        : 'no variable of that name can be seen from the function; declare or import it',
    )
  }

  #readVariable(variables: object, name: string): unknown {
    try {
      return Reflect.get(variables, name)
    } catch (error) {
      return this.#refuse('it has no value yet; call the operator after its declaration', error)
    }
  }

  #captured(name: string, use: VariableUse, value: unknown): Capture {
    const isCopied = (part: object): boolean =>
      !types.isProxy(part) && !(part instanceof SharedHandle) && this.#origins.reference(part) === undefined
    if (use.assigned || use.mutations.some(mutation => changesCopy(value, mutation, isCopied))) {
      this.#trail.warn(
        `${use.assigned ? 'assigning' : 'modifying'} ${name} changes a copy: changes stay on the executing peer; use reduce() or an accumulator`,
      )
    }
    const shipped = isNamespace(name, value) ? this.#module(value, use) : this.#value(value, use.onlyCalled)
    return { name, value: shipped, assigned: use.assigned, early: use.early }
  }

  /** Takes those exports of a module that the function uses by name. Others may be what cannot be shipped. */
  #module(namespace: object, use: VariableUse): Value {
    const module = types.isProxy(namespace) ? undefined : this.#builtinModule(namespace)
    if (module !== undefined || use.whole) return module ?? this.#value(namespace)
    // A table of its own for each function: another one may use other members.
    return this.#node({}, () => this.#namespace(namespace, use.members))
  }

  /** `import * as fs from 'node:fs'`: the namespace object's default is the module itself. */
  #builtinModule(namespace: object): Value | undefined {
    if (!('default' in namespace)) return undefined
    const module: unknown = this.#read(namespace, 'default')
    if (!isObject(module) || types.isProxy(module)) return undefined
    const reference = builtinReference(module, [])
    return reference?.kind === 'builtin' && reference.path.length === 0 ? reference : undefined
  }

  /**
   * Takes methods that were put on `F.prototype` or replaced there, and inheritance that was set up by hand. What a class's own text
   * defines is in the text.
   */
  #prototypeOf(fn: Function, source: FunctionSource): FunctionNode['prototype'] {
    if (source.type !== 'function' && source.type !== 'class') return undefined
    const prototype: unknown = Object.getOwnPropertyDescriptor(fn, 'prototype')?.value
    if (!isObject(prototype)) return undefined
    return this.#within('.prototype', () => {
      if (ownConstructor(prototype) !== fn) return { kind: 'replaced', value: this.#value(prototype) }
      const properties = this.#properties(prototype, addedKeys(prototype, source), true)
      const parent = Object.getPrototypeOf(prototype) as object | null
      const base: unknown = source.superclass === undefined ? undefined : Object.getPrototypeOf(fn).prototype
      const inherits =
        base === undefined
          ? parent === null || this.#origins.builtinPrototype(parent) !== 'Object'
          : parent !== base
      if (!inherits) return properties.length === 0 ? undefined : { kind: 'extended', parts: { properties } }
      return { kind: 'extended', parts: { proto: this.#value(parent), properties } }
    })
  }

  #charge(bytes: number): void {
    this.#trail.charge(bytes)
  }

  #within<T>(part: string, act: () => T): T {
    return this.#trail.within(part, act)
  }

  #refuse(reason: string, cause?: unknown): never {
    return this.#trail.refuse(reason, cause)
  }
}
