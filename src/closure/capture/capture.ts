import { types } from 'node:util'
import { hasCode, type ShoalError } from '../../base/index.ts'
import { FunctionCapturer, type CaptureGraph } from './capture-function.ts'
import { ObjectCapturer } from './capture-object.ts'
import { CaptureOrigins } from './capture-origins.ts'
import { CaptureCursor, type Position } from './capture-cursor.ts'
import type { CapturedClosure, Node, Primitive, Value } from '../closure-graph.ts'
import { closureLimits } from '../config.ts'
import { InstanceChecks } from './instance-checks.ts'
import { CaptureTrace, linkClosures } from './link-closures.ts'
import { textsOf, withInferredNames } from './environment-reads.ts'
import type { PackageReference } from '../packages/package-exports.ts'
import { capturedName, distinctDependencies, dependenciesOf } from '../packages/packages.ts'
import type { ImportedName } from '../worker-modules.ts'
import { SharedHandle } from '../shared-handle.ts'
import { symbolValue, type SymbolValue } from '../symbol-value.ts'
import { isObject, isRow, ownConstructor } from '../value-shape.ts'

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
  /** The same for the first instance whose class has private methods or is not exported. Empty if there is none. */
  instanceChain: CaptureFailure['chain']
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

/** The estimated overhead of a node or value. The size limit need not be exact. */
const OVERHEAD_BYTES = 8

/** A node that has an id but has not been visited yet. */
interface Pending {
  id: number
  value: object
  make: () => Node
  position: Position
  holder: Pending | undefined
  /** It is a package's instance or a part of one, such as a node of a tree. */
  isOfPackage: boolean
}

class Capturer {
  readonly #cursor: CaptureCursor
  readonly #origins: CaptureOrigins
  readonly #functions: FunctionCapturer
  readonly #objects: ObjectCapturer
  readonly #instances: InstanceChecks
  readonly #classes: ReadonlyMap<Function, string> | undefined
  readonly #trace = new CaptureTrace()
  readonly #ids = this.#trace.ids
  /** The object being visited. */
  #holder: Pending | undefined
  /** The value or symbol being added, in case it is refused. */
  #leaf: unknown
  readonly #nameOf: NameOf | undefined
  #firstWithInternals: Pending | undefined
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
    this.#instances = new InstanceChecks(this.#cursor, this.#origins, type => nameOf?.(type) !== undefined)
    this.#objects = new ObjectCapturer(
      {
        value: this.#value.bind(this),
        symbol: this.#symbol.bind(this),
        node: this.#node.bind(this),
        addPackages: packages => this.#functions.packages.push(...packages),
        checkInstance: this.#checkInstance.bind(this),
      },
      this.#cursor,
      this.#origins,
    )
    const graph: CaptureGraph = {
      globals: options.globals,
      files: options.runtimeEnv?.files,
      value: this.#value.bind(this),
      properties: this.#objects.properties.bind(this.#objects),
      exports: this.#objects.exports.bind(this.#objects),
      read: this.#objects.read.bind(this.#objects),
      packaged: this.#packaged.bind(this),
      probe: value => capture(value),
    }
    this.#functions = new FunctionCapturer(graph, this.#cursor, this.#origins, this.#trace)
    this.#classes = options.classes
    if (options.globals !== undefined) this.#origins.addRealm(options.globals)
  }

  capture(value: unknown): TracedClosure {
    if (typeof value !== 'function') this.#cursor.beginValue()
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
    const leaf = this.#leaf === undefined ? [] : [{ value: this.#leaf, byVariable: false }]
    const instance = this.#firstWithInternals
    return {
      error,
      chain: [...leaf, ...chainFrom(this.#holder, this.#cursor.position())],
      instanceChain: instance === undefined ? [] : chainFrom(instance, instance.position),
      isOversized: this.#cursor.isOversized,
      functions: this.#trace.functions,
    }
  }

  #checkInstance(value: object, proto: object, usual: string): void {
    const { isOfPackage, hasInternals, ownStores } = this.#instances.check(value, proto, usual)
    const type = isOfPackage ? ownConstructor(proto) : undefined
    if (type !== undefined && ownStores.every(({ kind }) => kind !== 'weak'))
      this.#trace.fieldOnlyClasses.add(type)
    if (isOfPackage && this.#holder !== undefined) this.#holder.isOfPackage = true
    if (hasInternals) this.#firstWithInternals ??= this.#holder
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
    return this.#node(value, () => this.#objects.capture(value))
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
    this.#cursor.charge(given.package.length + given.path.join('.').length)
    const name = capturedName(given, value)
    this.#functions.packages.push(...dependenciesOf(name))
    return { kind: 'package', ...name }
  }

  #primitive(value: Primitive): Value {
    if (typeof value === 'string') this.#cursor.charge(Buffer.byteLength(value) + OVERHEAD_BYTES)
    else if (typeof value === 'bigint') this.#cursor.charge(value.toString(16).length + OVERHEAD_BYTES)
    else this.#cursor.charge(OVERHEAD_BYTES)
    return { kind: 'primitive', value }
  }

  #symbol(symbol: symbol): SymbolValue {
    const value = symbolValue(symbol)
    if (value === undefined) {
      this.#leaf = symbol
      this.#cursor.refuse(`it is ${String(symbol)}, which exists only in this process; use Symbol.for(key)`)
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
    this.#cursor.charge(OVERHEAD_BYTES + (!types.isProxy(value) && Array.isArray(value) ? value.length : 0))
    const isOfPackage = this.#holder?.isOfPackage === true && typeof value !== 'function'
    this.#cursor.countNode(isOfPackage || isRow(value))
    this.#leaf = undefined
    this.#nodes.push({ kind: 'object', properties: [] })
    this.#pending.push({
      id,
      value,
      make,
      position: this.#cursor.position(),
      holder: this.#holder,
      isOfPackage,
    })
    return { kind: 'node', id }
  }
}

/** From a value up to the root. @param inner The position within that value. */
function chainFrom(last: Pending | undefined, inner: Position): CaptureFailure['chain'] {
  const chain: CaptureFailure['chain'] = []
  for (let at = last; at !== undefined; inner = at.position, at = at.holder)
    chain.push({ value: at.value, byVariable: CaptureCursor.isThroughVariable(at.position, inner) })
  return chain
}
