import { invariant } from '../../base/index.ts'
import type { Primitive } from '../closure-graph.ts'
import { IntegerUses } from './integer-uses.ts'
import { ANY, isIndex, readerKey, REORDERED, wholeFor, type Key } from './need.ts'
import {
  higher,
  isList,
  isNullish,
  LEVELS,
  newContainer,
  PRIMITIVE,
  UNKNOWN,
  Unsupported,
  type Cell,
  type Closure,
  type Constant,
  type Container,
  type Input,
  type Level,
  type Site,
  type Value,
  type Values,
} from './values.ts'

/** Bounds the time of one analysis to some tens of milliseconds. */
const STEPS_MAX = 80_000
/** Reading or writing these changes what an object inherits, or makes it a promise. */
const SPECIAL_KEYS = new Set<Key>(['__proto__', 'constructor', 'then'])

/**
 * The abstract memory of one analysis, through which `Interpreter` and `Library` read and write values. An *input* is
 * an argument of the analysed function, or a part of one. Each input is either tracked through every object that holds
 * it or marked as read whole, so no read goes unrecorded.
 */
export class Heap {
  /** Plain data that holds no part of an input, unless that part is needed whole. */
  readonly data: Input = { kind: 'input', children: new Map(), isUntracked: true }
  /** Like `data`, but created by `JSON.parse`. */
  readonly parsed: Input = { ...this.data }
  /** Like `data`, but stored into the function's result by a later operator. */
  readonly addedLater: Input = { ...this.data }
  /** Like `data`, but part of a broadcast, so it outlives the task. */
  readonly broadcast: Input = { ...this.data }
  /** What unknown code returns in a function that is declared pure. It is plain data once that function has returned it. */
  readonly foreign: Input = { ...this.data }
  /** The value `undefined`. */
  readonly missing: Constant = { kind: 'constant', value: undefined }
  /** What inputs and `data` may contain; see `LEVELS`. */
  level: Level
  /** A second run could give another result, or would repeat a side effect. */
  hasEffects = false
  /** The function adds to an accumulator. That is no side effect, because a repeated shuffle does not count again. */
  accumulates = false
  /** The running function is declared pure, so nothing counts as a side effect. Reads are recorded as always. */
  isInPure = false
  /** The function changes an input or an object's field, so replacing an object with a copy could be observed. */
  mutates = false
  /** The keys that it changes in some input. An index or ANY stands for all. */
  readonly changedKeys = new Set<Key>()
  readonly integers = new IntegerUses()
  /** Whether the current pass has learned anything. */
  hasChanged = false
  /** The label of the running function. */
  reader: string | undefined
  /** Runs a local function as unknown code might, and returns its results. */
  callFromOutside: (closure: Closure) => Values = () => []
  readonly #constants = new Map<Primitive, Constant>([[undefined, this.missing]])
  readonly #exposed = new Set<Container>()
  #steps = 0

  constructor(level: Level) {
    this.level = level
  }

  step(count = 1): void {
    if ((this.#steps += count) > STEPS_MAX) throw new Unsupported()
  }

  /** Lifts the limit on steps, for questions to a finished analysis. */
  finish(): void {
    this.#steps = -Infinity
  }

  recordEffect(): void {
    if (!this.isInPure) this.hasEffects = true
  }

  /** A value that comes from unknown code. */
  get unknown(): Value {
    return this.isInPure ? this.foreign : UNKNOWN
  }

  /** Whether the value's methods are those of the standard library. */
  isPlain(value: Value): boolean {
    if (value === this.foreign && this.isInPure) return false
    if (value.kind === 'input') return this.level !== LEVELS.unknown && !value.isExposed
    if (value.kind === 'container') return !value.isExposed
    return value.kind === 'primitive' || value.kind === 'constant'
  }

  raise(level: Level): void {
    if (level <= this.level) return
    this.level = level
    this.hasChanged = true
  }

  constant(value: Primitive): Constant {
    return this.#constants.getOrInsertComputed(value, () => ({ kind: 'constant', value }))
  }

  add(cell: Cell, values: Iterable<Value>): void {
    const { size } = cell
    for (const value of values) cell.add(value)
    if (cell.size > size) this.hasChanged = true
  }

  /** @param name Distinguishes several containers of one site. */
  container(site: Site, type: Container['type'], elements: Values = [], name: string = type): Container {
    const container = site.containers.getOrInsertComputed(name, () => newContainer(type))
    this.add(container.others, elements)
    return container
  }

  /** Sets a field that the container has from its creation on. */
  initialize(container: Container, key: string, values: Values, replacesSpreads = false): void {
    if (!container.initial.has(key)) container.initial.set(key, replacesSpreads)
    this.put(container, key, values)
  }

  /** The property keys that these values are converted to. */
  keys(values: Values): Key[] {
    this.consume(values)
    return [...new Set(values.map(each => (each.kind === 'constant' ? String(each.value) : ANY)))]
  }

  read(value: Value, key: Key): Values {
    this.step()
    if (isNullish(value)) return []
    if (key === '__proto__' || key === 'constructor') return this.expose([value])
    if (value.kind === 'constant' || value.kind === 'primitive') return [PRIMITIVE]
    if (value.kind === 'input' && key === ANY) this.#child(value, readerKey(this.reader))
    if (value.kind === 'input') return [this.#child(value, key)]
    if (value.kind === 'broadcast' && key === 'value') return [this.broadcast]
    if (value.kind !== 'container') return this.expose([value])
    const { type, fields, others, spreads, initial } = value
    // PRIMITIVE also stands for an inherited method: calling it counts as unknown code.
    if (type !== 'object' && !isIndex(key))
      return key === 'length' || key === 'size' ? [PRIMITIVE] : [PRIMITIVE, ...others]
    const name = typeof key === 'string' ? key : undefined
    if (name !== undefined) value.isReadByKey = true
    const found = name === undefined ? contentOf(value) : [...(fields.get(name) ?? []), ...others]
    if (name === undefined || initial.get(name) !== true)
      for (const spread of spreads) found.push(...this.read(spread, key))
    if (name === undefined || !initial.has(name))
      found.push(key in Object.prototype ? PRIMITIVE : this.missing)
    return found
  }

  /** The values that iterating yields. */
  elements(value: Value): Values {
    if (value.kind === 'input') return [this.#child(value, ANY)]
    if (value.kind === 'constant' || value.kind === 'primitive') return [PRIMITIVE]
    const isCollection = isList(value) || (value.kind === 'container' && value.type === 'set')
    return isCollection ? contentOf(value) : this.release([value])
  }

  write(target: Value, key: Key, values: Values): void {
    this.mutate(target, key)
    if (target.kind === 'container' && !target.isCaptured) return this.put(target, key, values)
    if (target.kind === 'input' || target.kind === 'primitive' || target.kind === 'constant') {
      // Another input may be the same object, so the values cannot be followed.
      if (typeof key === 'string' && SPECIAL_KEYS.has(key)) this.expose([target])
      this.release(values)
    } else this.expose([target, ...values])
  }

  /** Stores into a container that the analysed code has created. */
  put(container: Container, key: Key, values: Values): void {
    const { type, fields, others } = container
    const isPlain = type === 'object' || (type === 'array' && isIndex(key))
    this.add(
      isPlain && typeof key === 'string' ? fields.getOrInsertComputed(key, () => new Set()) : others,
      values,
    )
    // An unknown key may be `__proto__`, or a symbol that makes the container iterable.
    if (key === ANY && type === 'object') this.release(values)
    const mayBeMethod =
      key === ANY &&
      values.some(value => value.kind === 'closure' || value.kind === 'unknown' || value === this.unknown)
    if (mayBeMethod || SPECIAL_KEYS.has(key) || (!isPlain && key !== 'length')) this.expose([container])
    if (!isPlain) this.add(others, [this.missing])
  }

  /** Copies all properties of a value, as a spread does. */
  copy(target: Container, source: Value): void {
    if (source.kind === 'input') this.add(target.spreads, [source])
    else if (source.kind === 'container') {
      for (const [key, cell] of source.fields) this.put(target, key, [...cell])
      this.add(target.others, source.others)
      this.add(target.spreads, source.spreads)
    } else if (source.kind !== 'constant' || typeof source.value === 'string')
      this.add(target.others, this.read(source, ANY))
  }

  /** Records a change of an object. That is a side effect if the object may outlive the task. */
  mutate(target: Value, key: Key = ANY): void {
    if (target.kind === 'input') this.changedKeys.add(key)
    const isShared = target.kind === 'container' ? target.isCaptured : this.level !== LEVELS.own
    if (isShared || target === this.broadcast) this.recordEffect()
    if (target.kind !== 'container' || target.type === 'object') this.mutates = true
  }

  /** Records that the elements of an array change places. */
  reorder(target: Value): void {
    this.mutate(target)
    if (target.kind === 'input') this.#child(target, REORDERED)
    if (target.kind === 'container') this.add(target.others, [...contentOf(target), this.missing])
  }

  /** For operations that read values whole, and retain nothing of them. */
  consume(values: Values): void {
    if (this.levelOf(values) === LEVELS.unknown) this.expose(values)
    for (const value of this.reachable(values)) if (value.kind === 'input') this.#readWhole(value)
  }

  /** For operations without side effects whose result may contain the values. Returns that result. */
  release(values: Values): Values {
    const level = this.levelOf(values)
    if (level === LEVELS.unknown && this.isInPure) return this.expose(values)
    this.raise(level)
    if (this.level === LEVELS.unknown) return this.expose(values)
    for (const value of this.reachable(values)) {
      if (value.kind === 'input') this.#readWhole(value)
      if (value.kind === 'container') this.add(value.others, [this.data])
    }
    return [this.data]
  }

  /** Hands values to unknown code, which may read, retain, change or call them. Returns its result. */
  expose(values: Values, seen = new Set<Value>()): Values {
    this.recordEffect()
    for (const value of this.reachable(values)) {
      if (seen.has(value)) continue
      seen.add(value)
      if (value.kind === 'closure')
        this.expose(value.parent === undefined ? value.captures() : this.callFromOutside(value), seen)
      if (value.kind === 'accumulator') this.accumulates = true
      if (value.kind === 'input') this.#exposeInput(value)
      if (value.kind === 'container') {
        this.add(value.others, [this.unknown])
        this.#exposed.add(value)
        this.#markExposed(value)
      }
    }
    return [this.unknown]
  }

  /** The values, and all that their containers hold. */
  reachable(values: Values): Set<Value> {
    const all = new Set(values)
    for (const value of all)
      if (value.kind === 'container')
        for (const part of [...contentOf(value), ...value.spreads]) all.add(part)
    this.step(all.size)
    return all
  }

  levelOf(values: Values): Level {
    let level: Level = LEVELS.own
    for (const value of this.reachable(values)) {
      if (value === this.foreign && this.isInPure) return LEVELS.unknown
      if (value === this.broadcast) level = higher(level, LEVELS.shared)
      if (value.kind === 'input') level = higher(level, this.level)
      else if (value.kind === 'container')
        level = higher(level, value.isCaptured ? LEVELS.shared : LEVELS.own)
      else if (value.kind !== 'constant' && value.kind !== 'primitive') return LEVELS.unknown
    }
    return level
  }

  /** For a finished analysis of a function with these arguments. */
  assertInvariants(inputs: readonly Input[]): void {
    invariant(!this.isInPure, 'every call of a pure function has ended')
    invariant(this.data.children.size === 0, 'reads of untracked data are not recorded')
    for (const value of this.reachable([...this.#exposed])) {
      const isPruned = value.kind === 'input' && value.whole === undefined
      invariant(!isPruned, 'every input that unknown code can reach is needed whole')
    }
    const all = [...inputs]
    for (const input of all) {
      invariant(!input.isExposed || this.hasEffects, 'unknown code that may change an input is a side effect')
      for (const [key, child] of input.children) {
        invariant(child.from?.parent === input && child.from.key === key, 'inputs form a tree')
        all.push(child)
      }
    }
  }

  #exposeInput(input: Input): void {
    this.#readWhole(input)
    // A pure function leaves its arguments unchanged.
    if (!input.isUntracked && !this.isInPure) this.#markExposed(input)
  }

  #markExposed(value: Input | Container): void {
    if (!value.isExposed) this.hasChanged = true
    value.isExposed = true
  }

  #readWhole(input: Input): void {
    input.whole ??= wholeFor(this.reader)
  }

  #child(parent: Input, key: Key): Input {
    if (parent.isUntracked) return parent
    // Ends walks such as `node = node.next`. Nested pairs and groups repeat an index several times.
    let repeats = 0
    for (let { from } = parent; from !== undefined; from = from.parent.from) if (from.key === key) repeats++
    if (repeats >= (isIndex(key) ? 5 : 1)) {
      this.#readWhole(parent)
      return this.data
    }
    return parent.children.getOrInsertComputed(key, () => ({
      kind: 'input',
      from: { parent, key },
      children: new Map(),
    }))
  }
}

/** The values of a container's own fields and elements. */
export function contentOf({ fields, others }: Container): Value[] {
  return [...fields.values().flatMap(cell => cell), ...others]
}
