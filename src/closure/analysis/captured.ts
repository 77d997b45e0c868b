import { basename } from 'node:path'
import {
  referencesIn,
  type ClosureLinks,
  type FunctionNode,
  type Node,
  type Value as GraphValue,
} from '../closure-graph.ts'
import { PLAIN_VALUE } from '../shared-handle.ts'
import { positionsIn } from '../source-maps.ts'
import { functionSyntax } from '../syntax/function-syntax.ts'
import { analysisOf } from '../traits/closure-analysis.ts'
import type { Interpreter } from './interpreter.ts'
import {
  LEVELS,
  newContainer,
  PRIMITIVE,
  UNKNOWN,
  Unsupported,
  type Closure,
  type Code,
  type Container,
  type Handle,
  type Value,
  type Values,
} from './values.ts'

/** In a larger collection of primitives or flat records, one abstract value stands for all items. */
const ITEMS_MAX = 256

/** The analysis knows nothing of the global object, so this function passes its arguments to unknown code. */
export const UNKNOWN_FUNCTION = 'function (...parts) { return globalThis(this, parts) }'

export interface SerializedFunction {
  bytes: Uint8Array
  links: ClosureLinks | undefined
  /** The nodes of the functions that are declared pure. `root` stands for the function itself. */
  pure: readonly (number | 'root')[]
}

/**
 * Converts a serialized closure, with its captured helpers and data, to the abstract values of `values.ts`, on which
 * `analyze` starts the interpreter. What it cannot model, such as a class instance, becomes UNKNOWN, and every object
 * that such a value refers to is assumed to change.
 */
export class CapturedValues {
  readonly #root: GraphValue
  readonly #interpreter: Interpreter
  readonly #nodes: readonly Node[]
  readonly #isConstant: boolean
  /** The nodes that other functions of the job can reach. */
  readonly #sharedNodes: ReadonlySet<number>
  /** The variables that some function assigns, as "node capture". */
  readonly #assigned: ReadonlySet<string>
  readonly #pureNodes: ReadonlySet<number>
  /** What unknown code can reach, by whether a pure function has captured it. */
  readonly #exposed = new Map<boolean, Value[]>()
  readonly #values = new Map<number, Value>()

  /** @param isConstant No function of the job changes a captured object. */
  constructor({ bytes, links, pure }: SerializedFunction, isConstant: boolean, interpreter: Interpreter) {
    const { root, nodes, links: own } = analysisOf(bytes)
    this.#interpreter = interpreter
    this.#nodes = nodes
    this.#isConstant = isConstant
    this.#sharedNodes = new Set(isConstant ? [] : links?.objects.map(([node]) => node))
    const variables = [...(links?.variables ?? []), ...(own?.variables ?? [])]
    this.#assigned = new Set(variables.map(([node, capture]) => `${node} ${capture}`))
    this.#root = root
    const rootIds = root.kind === 'node' ? [root.id] : []
    this.#pureNodes = new Set(pure.flatMap(node => (node === 'root' ? rootIds : node)))
  }

  /** Call it in each pass, because an object in a cycle may have been exposed before it was complete. */
  root(): Values {
    for (const isInPure of this.#exposed.keys()) this.#expose([], isInPure)
    return this.#convert(this.#root)
  }

  #expose(values: Values, isInPure = this.#interpreter.heap.isInPure): void {
    const { heap } = this.#interpreter
    const exposed = this.#exposed.getOrInsertComputed(isInPure, () => [])
    for (const value of values) exposed.push(value)
    const wasInPure = heap.isInPure
    heap.isInPure = isInPure
    heap.expose(exposed.slice())
    heap.isInPure = wasInPure
  }

  #convert(value: GraphValue): Values {
    const { heap, library } = this.#interpreter
    if (value.kind === 'primitive') return [heap.constant(value.value)]
    if (value.kind === 'global') return library.global(value.path)
    if (value.kind !== 'node') return [UNKNOWN]
    const known = this.#values.get(value.id)
    if (known !== undefined) return [known]
    const node = this.#nodes[value.id]!
    if (node.kind === 'shared') return [this.#handle(node, value.id)]
    const converted = node.kind === 'function' ? this.#function(node, value.id) : emptyCopy(node)
    if (converted === UNKNOWN && this.#pureNodes.has(value.id)) return [this.#opaqueFunction(node, value.id)]
    this.#values.set(value.id, converted)
    if (converted.kind === 'container') this.#fill(converted, node)
    // Its methods may change whatever it refers to.
    if (converted === UNKNOWN) this.#expose(this.#referenced(node))
    if (this.#sharedNodes.has(value.id))
      this.#expose([converted], heap.isInPure || this.#pureNodes.has(value.id))
    return [converted]
  }

  #referenced(node: Node): Values {
    return referencesIn(node).flatMap(id => this.#convert({ kind: 'node', id }))
  }

  /** A pure function whose source is unknown, such as one of a package. */
  #opaqueFunction(node: Node, id: number): Closure {
    const referenced = (): Values => this.#referenced(node)
    // Its only free name stands for the unknown code.
    const free = (): Values => this.#interpreter.heap.expose(referenced())
    const closure = {
      ...ownFunction(UNKNOWN_FUNCTION, this.#interpreter),
      isPure: true,
      captures: referenced,
      free,
    }
    this.#values.set(id, closure)
    return closure
  }

  #handle({ what, of }: Node & { kind: 'shared' }, id: number): Value {
    if (what === 'broadcast')
      return isPlainValue(of) ? this.#values.getOrInsertComputed(id, () => ({ kind: what })) : UNKNOWN
    const handle: Handle = { kind: what }
    this.#values.set(id, handle)
    const custom = of.kind === 'node' ? this.#nodes[of.id] : undefined
    if (custom?.kind !== 'object') return handle
    const parts = new Map(custom.properties.map(({ key, value }) => [key, value]))
    const add = this.#convert(parts.get('add')!)
    handle.custom = isPlainValue(parts.get('zeroKind'))
      ? { add }
      : { add, zero: this.#convert(parts.get('zero')!) }
    return handle
  }

  #fill(container: Container, node: Node): void {
    const { heap } = this.#interpreter
    if (node.kind === 'native' && node.constructor === 'Date') container.time = Number(node.args[0])
    const [keys, items] = contentOf(node)
    if (items.length > ITEMS_MAX && [...keys, ...items].every(each => this.#isFlat(each)))
      return heap.add(container.others, this.#summary([...keys, ...items]))
    for (const [i, item] of items.entries()) {
      const key = keys[i]
      const values = this.#convert(item)
      if (container.type === 'array') heap.initialize(container, String(i), values)
      else if (container.type === 'object' && key?.kind === 'primitive')
        heap.initialize(container, String(key.value), values)
      else heap.add(container.others, [...values, ...(key?.kind === 'node' ? this.#convert(key) : [])])
    }
  }

  /** Whether it is a primitive, or a record of primitives. */
  #isFlat(value: GraphValue): boolean {
    if (value.kind !== 'node') return value.kind === 'primitive'
    const node = this.#nodes[value.id]!
    return (
      emptyCopy(node) !== UNKNOWN &&
      contentOf(node)
        .flat()
        .every(({ kind }) => kind === 'primitive')
    )
  }

  /** One value that stands for many flat ones. */
  #summary(values: readonly GraphValue[]): Values {
    const { heap } = this.#interpreter
    const records = values.filter(value => value.kind === 'node')
    if (records.length === 0) return [PRIMITIVE]
    if (this.#isConstant) {
      heap.raise(LEVELS.shared)
      return [heap.data]
    }
    // A record may also be captured by itself, and be changed through the collection.
    this.#expose([...new Set(records.map(({ id }) => this.#values.getOrInsertComputed(id, () => UNKNOWN)))])
    return [UNKNOWN]
  }

  #function(node: FunctionNode, id: number): Value {
    const { source, captures, properties, prototype } = node
    if (source.startsWith('class') || properties.length > 0 || prototype !== undefined) return UNKNOWN
    const { heap, library } = this.#interpreter
    return {
      kind: 'closure',
      code: () => codeOf(source),
      label: labelOf(node),
      isPure: this.#pureNodes.has(id),
      captures: () => captures.flatMap(({ value }) => this.#convert(value)),
      free: name => {
        const at = captures.findIndex(capture => capture.name === name)
        const capture = captures[at]
        if (capture === undefined) return library.global([name])
        const values = this.#convert(capture.value)
        return capture.assigned || this.#assigned.has(`${id} ${at}`) ? heap.expose(values) : values
      },
    }
  }
}

/** A function of Shoal's own, which refers only to its parameters and to globals. */
export function ownFunction(source: string, { library }: Interpreter): Closure {
  const free = (name: string): Values => library.global([name])
  return {
    kind: 'closure',
    code: () => codeOf(source),
    label: undefined,
    isPure: false,
    captures: () => [],
    free,
  }
}

function isPlainValue(mark: GraphValue | undefined): boolean {
  return mark?.kind === 'primitive' && mark.value === PLAIN_VALUE
}

function codeOf(source: string): Code {
  const code = functionSyntax(source)
  if (code === undefined) throw new Unsupported()
  return code
}

/** An empty container for plain data, else UNKNOWN. */
function emptyCopy(node: Node): Value {
  if (!('properties' in node) || ('proto' in node && node.proto !== undefined)) return UNKNOWN
  const { kind, properties } = node
  const isData =
    kind === 'object'
      ? properties.every(
          property => typeof property.key === 'string' && !('setter' in property) && !property.hidden,
        )
      : properties.length === 0
  // A global or sticky pattern remembers where it has matched.
  const isStateless =
    kind !== 'native' ||
    node.constructor === 'Date' ||
    (node.constructor === 'RegExp' && !/[gy]/.test(String(node.args[1])))
  if (!isData || !isStateless || kind === 'function' || kind === 'error' || kind === 'view') return UNKNOWN
  return { ...newContainer(kind), isCaptured: true }
}

function contentOf(node: Node): [keys: GraphValue[], items: GraphValue[]] {
  if (node.kind === 'array' || node.kind === 'set') return [[], node.items]
  if (node.kind === 'map') return [node.entries.map(([key]) => key), node.entries.map(([, item]) => item)]
  if (node.kind !== 'object') return [[], []]
  const keys = node.properties.map(({ key }): GraphValue =>
    typeof key === 'string' ? { kind: 'primitive', value: key } : key,
  )
  return [keys, node.properties.map(({ value }) => value)]
}

function labelOf({ name, source, location, sourceMap }: FunctionNode): string | undefined {
  const known = name ?? /^(?:async\s+)?function[\s*]*([\w$]+)/.exec(source)?.[1]
  if (known === undefined || location === undefined) return known
  const { file, line } =
    sourceMap === undefined ? location : positionsIn(sourceMap)(location.line, location.column)
  return `${known} (${basename(file)}:${line})`
}
