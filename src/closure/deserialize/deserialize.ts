import { hasCode } from '../../base/index.ts'
import { declaredPrototype } from '../../rows/index.ts'
import { buildFunction, withCells, type Assign, type Cell } from './build-function.ts'
import { resolveReference } from '../builtin-references.ts'
import { badClosure, decodeClosure } from '../closure-codec.ts'
import type {
  Capture,
  CapturedState,
  ClosureLinks,
  FunctionNode,
  Node,
  ObjectParts,
  Property,
  Value,
} from '../closure-graph.ts'
import { recordCaptured } from './captured-objects.ts'
import { importedValue } from '../imported-values.ts'
import { rebuildable } from '../native-objects.ts'
import { threadPackages } from '../packages/packages.ts'
import { withQuickParsing } from './parsing-calls.ts'
import type { SharedPort } from '../shared-handle.ts'
import { symbolOf } from '../symbol-value.ts'
import { isObject } from '../value-shape.ts'

/**
 * Rebuilds a function from the output of `encodeClosure`; a worker's task runner calls it for the closures of a plan.
 * The function runs in strict mode on copies of the captured values, with their cycles and sharing preserved. Defining
 * a class evaluates its `extends`, computed keys and static #private fields.
 * @throws PACKAGE_MISSING
 * @throws BAD_MESSAGE for malformed input, or a reference that this peer cannot resolve
 */
export function deserializeClosure(bytes: Uint8Array, context: DeserializeContext = {}): Function {
  const built = deserializeValue(bytes, context)
  if (typeof built !== 'function') throw badClosure(new TypeError('their root is not a function'))
  return built
}

export interface DeserializeContext {
  /** Resolves broadcasts and accumulators. @default there are none */
  shared?: SharedPort
  /** The state shared with other closures. @default only that shared among its own functions */
  links?: ClosureLinks | undefined
  /** The shared values built so far. This closure adds its own. @default nothing is shared */
  state?: CapturedState
  /**
   * Functions with the same name here share their compiled code. It also enables `withQuickParsing`, so set it only if no
   * user code sees the function.
   */
  step?: string
}

/** Rebuilds a value that `capture` captured. @throws BAD_MESSAGE */
export function deserializeValue(bytes: Uint8Array, context: DeserializeContext = {}): unknown {
  const { root, nodes, links } = decodeClosure(bytes)
  try {
    return new Deserializer(nodes, root, { ...context, links: context.links ?? links }).deserialize()
  } catch (error) {
    if (hasCode(error, 'PACKAGE_MISSING')) throw error
    throw badClosure(error)
  }
}

class Deserializer {
  readonly #nodes: readonly Node[]
  readonly #root: Value
  readonly #context: DeserializeContext
  /** Values by node id. An object is added before it is filled, and a function once it is compiled. */
  readonly #built = new Map<number, unknown>()
  readonly #inProgress = new Set<number>()
  /** Functions that were needed during their own construction, for example by a subclass or a bound copy. */
  readonly #forced = new Set<number>()
  /** The variables that wait for a value, by the node that is missing. */
  readonly #waiting = new Map<number, Assign[]>()
  /** Deferred steps that fill objects. Recursion could overflow the stack on deeply nested data. */
  readonly #fills: (() => void)[] = []

  /** The variables that several functions share. */
  readonly #cells = new Map<Capture, Cell>()

  constructor(nodes: readonly Node[], root: Value, context: DeserializeContext) {
    this.#nodes = nodes
    this.#root = root
    this.#context = context
  }

  deserialize(): unknown {
    const { links = NO_LINKS, state = new Map<number, unknown>() } = this.#context
    for (const [id, key] of links.objects) if (state.has(key)) this.#built.set(id, state.get(key))
    const made = this.#makeCells(links, state)
    const value = this.#value(this.#root)
    this.#fill()
    // Building may add entries, which the Map iterator also visits.
    for (const [id, assigns] of this.#waiting) {
      const late = this.#node(id)
      for (const assign of assigns) assign(late)
    }
    this.#fill()
    // Published last, so that other closures never see half-built values.
    for (const [id, key] of links.objects) if (this.#built.has(id)) made.set(key, this.#built.get(id))
    for (const [key, each] of made) state.set(key, each)
    this.#recordCaptures()
    return value
  }

  #recordCaptures(): void {
    for (const node of this.#nodes) {
      if (node.kind !== 'function') continue
      for (const { value } of node.captures)
        if (value.kind === 'node') recordCaptured(this.#built.get(value.id))
    }
  }

  /** Returns the cells of the closure's shared variables, by key. */
  #makeCells({ variables }: ClosureLinks, state: CapturedState): CapturedState {
    const made: CapturedState = new Map()
    for (const [id, index, key] of variables) {
      const node = this.#nodes[id]
      const capture = node?.kind === 'function' ? node.captures[index] : undefined
      if (capture === undefined) throw new TypeError('a link to no variable')
      const known = state.get(key) ?? made.get(key) ?? this.#cells.get(capture)
      const cell = isCell(known) ? known : { $: undefined }
      if (cell !== known) this.#fills.push(() => (cell.$ = this.#value(capture.value)))
      this.#cells.set(capture, cell)
      made.set(key, cell)
    }
    return made
  }

  #fill(): void {
    for (let fill = this.#fills.pop(); fill !== undefined; fill = this.#fills.pop()) fill()
  }

  #value(value: Value): unknown {
    switch (value.kind) {
      case 'primitive':
        return value.value
      case 'node':
        return this.#node(value.id)
      case 'global':
      case 'builtin':
        return resolveReference(value)
      case 'symbol':
        return symbolOf(value)
      case 'hole':
        break
    }
    throw new TypeError('a hole outside of an array')
  }

  #node(id: number): unknown {
    if (this.#built.has(id)) return this.#built.get(id)
    const node = this.#nodes[id]!
    switch (node.kind) {
      case 'function':
        return this.#function(id, node)
      case 'declared': {
        const prototype = declaredPrototype(node.id)
        if (prototype === undefined) throw new TypeError(`the class ${node.id} was not declared`)
        return this.#register(id, Reflect.get(prototype, 'constructor'))
      }
      case 'package':
        return this.#register(id, threadPackages().named(node))
      case 'imported':
        return this.#register(id, importedValue(node))
      case 'bytes':
        return this.#register(id, viewOf(node.view, Uint8Array.from(node.bytes).buffer, 0, node.bytes.length))
      case 'view': {
        const buffer = this.#kind(node.buffer) === 'bytes' ? this.#value(node.buffer) : undefined
        if (!(buffer instanceof ArrayBuffer)) throw new TypeError('a view of no buffer')
        const view = viewOf(node.view, buffer, node.byteOffset, node.byteLength)
        return this.#register(id, view, () => this.#fillParts(view, node))
      }
      case 'shared': {
        if (this.#context.shared === undefined) throw new TypeError('a shared variable outside of a task')
        const of = this.#value(node.of)
        // The metadata must be complete, because an accumulator calls functions in it.
        this.#fill()
        return this.#register(id, this.#context.shared.handle(node.what, node.id, of))
      }
      case 'prototype-of': {
        const constructor = this.#callable(node.constructor)
        const prototype: unknown = constructor.prototype
        if (!isObject(prototype)) throw new TypeError('a prototype of no class')
        return this.#register(id, prototype)
      }
      case 'bound': {
        const target = this.#callable(node.target)
        const bound: unknown = bind(
          target,
          this.#value(node.thisArg),
          node.args.map(arg => this.#value(arg)),
        )
        return this.#register(id, bound)
      }
      case 'native': {
        const rebuild = rebuildable.get(node.constructor)
        if (rebuild === undefined) throw new TypeError(`${node.constructor} cannot be made by name`)
        const object = rebuild.build(node.args)
        return this.#register(id, object, () => this.#fillParts(object, node))
      }
      case 'array':
        return this.#array(id, node)
      case 'map': {
        const map = new Map<unknown, unknown>()
        return this.#register(id, map, () => {
          for (const [key, item] of node.entries) map.set(this.#value(key), this.#value(item))
          this.#fillParts(map, node)
        })
      }
      case 'set': {
        const set = new Set<unknown>()
        return this.#register(id, set, () => {
          for (const item of node.items) set.add(this.#value(item))
          this.#fillParts(set, node)
        })
      }
      case 'error': {
        const error = new Error()
        return this.#register(id, error, () => {
          this.#fillParts(error, node)
          for (const key of ['message', 'stack', 'cause', 'errors']) {
            if (Object.hasOwn(error, key)) Object.defineProperty(error, key, { enumerable: false })
          }
        })
      }
      case 'object':
        break
    }
    const object = {}
    return this.#register(id, object, () => this.#fillParts(object, node))
  }

  /**
   * Each kind of array has its own allocation site. V8 uses the most general elements kind seen at a site, and user
   * loops over holey or boxed arrays take twice as long.
   */
  #array(id: number, node: Extract<Node, { kind: 'array' }>): unknown[] {
    const { items } = node
    const numbers = numbersOf(items)
    if (numbers !== undefined) return this.#register(id, numbers, () => this.#fillParts(numbers, node))
    if (items.some(item => item.kind === 'hole')) {
      const array = new Array<unknown>(items.length)
      return this.#register(id, array, () => {
        for (const [i, item] of items.entries()) if (item.kind !== 'hole') array[i] = this.#value(item)
        this.#fillParts(array, node)
      })
    }
    const array: unknown[] = []
    return this.#register(id, array, () => {
      for (const item of items) array.push(this.#value(item))
      this.#fillParts(array, node)
    })
  }

  #register<T>(id: number, value: T, fill?: () => void): T {
    this.#built.set(id, value)
    if (fill !== undefined) this.#fills.push(fill)
    return value
  }

  #callable(value: Value): Function {
    const callable = this.#value(value)
    if (typeof callable !== 'function') throw new TypeError('something else in the place of a function')
    return callable
  }

  #accessor(value: Value): Function | undefined {
    return value.kind === 'primitive' ? undefined : this.#callable(value)
  }

  #fillParts(object: object, parts: ObjectParts): void {
    if (parts.proto !== undefined) {
      const proto = this.#value(parts.proto)
      if (proto !== null && !isObject(proto)) throw new TypeError('a prototype that is not an object')
      Object.setPrototypeOf(object, proto)
    }
    for (const property of parts.properties) this.#define(object, property)
  }

  /** Defines a property. An assignment would call setters, and `__proto__` would be one. */
  #define(object: object, { key, value, hidden, setter }: Property): void {
    const name = typeof key === 'string' ? key : symbolOf(key)
    const descriptor: PropertyDescriptor = { enumerable: !hidden, configurable: true }
    if (setter === undefined) Object.assign(descriptor, { value: this.#value(value), writable: true })
    else Object.assign(descriptor, { get: this.#accessor(value), set: this.#accessor(setter) })
    if (!Reflect.defineProperty(object, name, descriptor))
      throw new TypeError(`${String(name)} cannot be defined`)
  }

  #function(id: number, node: FunctionNode): unknown {
    const forced = this.#inProgress.has(id)
    if (forced) {
      if (this.#forced.has(id)) throw new TypeError('classes that need each other to be defined')
      this.#forced.add(id)
    }
    this.#inProgress.add(id)
    const values = new Map<Capture, unknown>()
    for (const capture of node.captures) {
      const cell = this.#cells.get(capture)
      if (cell !== undefined) values.set(capture, cell)
      else if (!this.#canDefer(id, capture, forced)) values.set(capture, this.#value(capture.value))
    }
    // A computed key may be a member of a captured object, which must be whole before the class is defined.
    if (node.captures.some(({ early, value }) => early && this.#kind(value) === 'object')) this.#fill()
    this.#inProgress.delete(id)
    // A captured value may have forced this function to be built already.
    if (this.#built.has(id)) return this.#built.get(id)
    const { made, assigns } = buildFunction(this.#rewritten(id, node), id, values, this.#context.step)
    this.#register(id, made, () => this.#fillFunction(made, node))
    for (const [capture, assign] of assigns) this.#await(capture, assign)
    for (const assign of this.#waiting.get(id) ?? []) assign(made)
    this.#waiting.delete(id)
    return made
  }

  #rewritten(id: number, node: FunctionNode): Parameters<typeof buildFunction>[0] {
    const cells = node.captures.filter(capture => this.#cells.has(capture)).map(({ name }) => name)
    if (cells.length > 0) return { ...node, source: withCells(node.source, cells) }
    const { step } = this.#context
    const isStep = step !== undefined && this.#root.kind === 'node' && this.#root.id === id
    return isStep ? { ...node, ...withQuickParsing(node, step) } : node
  }

  /**
   * Whether a captured variable can be set later. This breaks cycles: the function that closes one becomes a `let` that
   * is assigned afterwards. A forced function defers all functions and prototypes that are not built yet.
   */
  #canDefer(id: number, { value, early }: Capture, forced: boolean): boolean {
    if (value.kind !== 'node') return false
    if (value.id === id) return true
    if (early || this.#built.has(value.id)) return false
    if (this.#inProgress.has(value.id)) return true
    const kind = this.#kind(value)
    return forced && (kind === 'function' || kind === 'bound' || kind === 'prototype-of')
  }

  #kind(value: Value): Node['kind'] | undefined {
    return value.kind === 'node' ? this.#nodes[value.id]?.kind : undefined
  }

  #await({ value }: Capture, assign: Assign): void {
    if (value.kind !== 'node') return
    if (this.#built.has(value.id)) {
      assign(this.#built.get(value.id))
      return
    }
    this.#waiting.getOrInsertComputed(value.id, () => []).push(assign)
  }

  #fillFunction(made: Function, node: FunctionNode): void {
    for (const property of node.properties) this.#define(made, property)
    if (node.prototype?.kind === 'replaced') made.prototype = this.#value(node.prototype.value)
    if (node.prototype?.kind === 'extended') {
      const prototype: unknown = made.prototype
      if (!isObject(prototype)) throw new TypeError('methods for a function that has no prototype')
      this.#fillParts(prototype, node.prototype.parts)
    }
  }
}

/** Undefined unless all items are numbers. */
function numbersOf(items: readonly Value[]): number[] | undefined {
  if (items.length === 0) return undefined
  const numbers: number[] = []
  for (const item of items) {
    if (item.kind !== 'primitive' || typeof item.value !== 'number') return undefined
    numbers.push(item.value)
  }
  // V8 may have generalized the literal's allocation site. A mapped copy has none, so its own elements decide its kind.
  return Array.from(numbers, value => value)
}

function bind(target: Function, thisArg: unknown, args: readonly unknown[]): unknown {
  return Function.prototype.bind.call(target, thisArg, ...args)
}

const NO_LINKS: ClosureLinks = { objects: [], variables: [] }

function isCell(value: unknown): value is Cell {
  return isObject(value) && '$' in value
}

const TYPED_ARRAYS = [
  Int8Array,
  Uint8Array,
  Uint8ClampedArray,
  Int16Array,
  Uint16Array,
  Int32Array,
  Uint32Array,
  Float16Array,
  Float32Array,
  Float64Array,
  BigInt64Array,
  BigUint64Array,
]

function viewOf(view: string, buffer: ArrayBuffer, byteOffset: number, byteLength: number): object {
  if (view === 'ArrayBuffer') return buffer
  if (view === 'Buffer') return Buffer.from(buffer, byteOffset, byteLength)
  if (view === 'DataView') return new DataView(buffer, byteOffset, byteLength)
  const type = TYPED_ARRAYS.find(({ name }) => name === view)
  if (type === undefined || byteLength % type.BYTES_PER_ELEMENT !== 0)
    throw new TypeError(`${byteLength} bytes of the kind ${view}`)
  return new type(buffer, byteOffset, byteLength / type.BYTES_PER_ELEMENT)
}
