import { FUNCTIONS, GLOBALS, METHODS, REFLECTION } from './built-ins.ts'
import type { Heap } from './heap.ts'
import { ANY } from './need.ts'
import {
  isList,
  LEVELS,
  PRIMITIVE,
  type Builtin,
  type Call,
  type Container,
  type Handle,
  type Value,
  type Values,
} from './values.ts'

/**
 * Models JavaScript's standard library for the `Interpreter`: what each built-in reads, changes and returns. A
 * function that is neither here nor in `built-ins.ts` counts as unknown code, and such a method as
 * reading and changing its whole receiver.
 */

type Invoke = (callee: Values, call: Call) => Values

/** The methods of arrays that compare strictly. */
const SEARCHES = new Set(['includes', 'indexOf', 'lastIndexOf'])

export class Library {
  readonly #heap: Heap
  readonly #invoke: Invoke
  readonly #builtins = new Map<string, Builtin>()

  /** @param invoke Calls a callback. */
  constructor(heap: Heap, invoke: Invoke) {
    this.#heap = heap
    this.#invoke = invoke
  }

  /** The value of a global such as `['Math', 'PI']`. */
  global(path: readonly string[]): Values {
    if (path.length > 2 || !GLOBALS.has(path[0] ?? '')) return this.#heap.expose([])
    const value = path.reduce<unknown>((holder, key) => Reflect.get(Object(holder), key), globalThis)
    if (typeof value === 'number' || value === undefined) return [this.#heap.constant(value)]
    const name = path.join('.')
    return [this.#builtins.getOrInsertComputed(name, (): Builtin => ({ kind: 'builtin', name }))]
  }

  /** @param name As in 'Math.max' or 'new Map'. */
  call(name: string, call: Call): Values {
    const heap = this.#heap
    const { site, args, spread } = call
    const [first = [], second = [heap.missing], third = []] = args
    const all = argumentsOf(call)
    if (name.startsWith('Number.is')) heap.integers.testType(all)
    if (FUNCTIONS.get(name) === 'inspects') return this.#inspect(all)
    if (spread !== undefined) return heap.expose(all)
    switch (name) {
      case 'Boolean':
      case 'Array.isArray':
        return [PRIMITIVE]
      case 'new Date':
        // Without arguments it reads the clock.
        return args.length === 0 ? heap.expose([]) : [...this.#inspect(all), heap.data]
      case 'JSON.parse':
        return [...this.#inspect(all), heap.parsed]
      case 'Object.hasOwn':
        return first.flatMap(value => this.#hasOwn(value, second))
      case 'Object.assign':
        return first.flatMap(target => this.#assign(target, args.slice(1).flat()))
      case 'Object.defineProperty':
        // tsx names functions this way.
        if (first.every(({ kind }) => kind === 'closure') && heap.keys(second).every(key => key === 'name'))
          return first
        break
      case 'Array.of':
      case 'new Array':
        return [heap.container(site, 'array', name === 'Array.of' ? all : [...all, heap.missing])]
      case 'Array.from': {
        const elements = first.flatMap(value =>
          value.kind === 'container' && value.type === 'object'
            ? heap.read(value, ANY)
            : heap.elements(value),
        )
        const mapped = this.#invoke(second, { site, receiver: third, args: [elements, [PRIMITIVE]] })
        return [
          heap.container(site, 'array', second.includes(heap.missing) ? [...elements, ...mapped] : mapped),
        ]
      }
      case 'new Map':
        if (args.length === 0) return [heap.container(site, 'map')]
    }
    return FUNCTIONS.has(name) ? heap.release(all) : heap.expose(all)
  }

  /** Calls an inherited method. */
  method(receiver: Value, name: string, call: Call): Values {
    const heap = this.#heap
    const all = [receiver, ...argumentsOf(call)]
    if (receiver.kind === 'accumulator' && name === 'add') return this.#accumulate(receiver, call)
    if (!heap.isPlain(receiver) || REFLECTION.has(name)) return heap.expose(all)
    const isSearched =
      receiver.kind === 'input' || isList(receiver)
        ? SEARCHES.has(name)
        : name === 'has' && receiver.kind === 'container' && receiver.type === 'set'
    if (isSearched) heap.integers.compare(call.site, call.args[0] ?? [], heap.elements(receiver))
    if (name === 'hasOwnProperty' && call.spread === undefined)
      return this.#hasOwn(receiver, call.args[0] ?? [])
    const known =
      receiver.kind === 'container' && receiver.type === 'map'
        ? this.#mapMethod(receiver, name, call)
        : (receiver.kind === 'input' || isList(receiver)) && this.#listMethod(receiver, name, call)
    if (known) return known
    if (METHODS.get(name) === 'inspects') return this.#inspect(all)
    if (!METHODS.has(name) && (receiver.kind === 'input' || receiver.kind === 'container'))
      heap.mutate(receiver)
    return heap.levelOf(all) === LEVELS.unknown ? heap.expose(all) : heap.release(all)
  }

  #accumulate({ custom }: Handle & { kind: 'accumulator' }, call: Call): Values {
    const heap = this.#heap
    const { site } = call
    const terms = argumentsOf(call)
    heap.accumulates = true
    heap.consume(terms)
    if (custom === undefined) return [heap.missing]
    const invoke = (fn: Values, ...args: Values[]): Values => this.#invoke(fn, { site, receiver: [], args })
    const zero = custom.zero === undefined ? [heap.data] : invoke(custom.zero)
    // Other calls add to the same total, which `data` stands for.
    heap.release([...zero, ...invoke(custom.add, [heap.data], [...terms, heap.missing])])
    return [heap.missing]
  }

  /** The methods of arrays and iterators. On an input of another type, they read no more than this, or throw. */
  #listMethod(list: Value, name: string, call: Call): Values | undefined {
    const heap = this.#heap
    const { site, args } = call
    const [callback = [], second] = args
    const elements = (): Values => heap.elements(list)
    const array = (values: Values): Values => [heap.container(site, 'array', values)]
    const invoke = (...given: Values[]): Values =>
      this.#invoke(callback, { site, receiver: second ?? [], args: given })
    const visit = (): Values => invoke(elements(), [PRIMITIVE], [list])
    const flattened = (values: Values): Values => values.flatMap(value => this.#flattened(value))
    if (name === 'push' || name === 'unshift') {
      if (name === 'unshift') heap.reorder(list)
      heap.write(list, ANY, argumentsOf(call))
      return [PRIMITIVE]
    }
    if (call.spread !== undefined) return undefined
    switch (name) {
      case 'map':
        return array(visit())
      case 'flatMap':
        return array(flattened(visit()))
      case 'filter':
        visit()
        return array(elements())
      case 'find':
      case 'findLast':
        visit()
        return [...elements(), heap.missing]
      case 'findIndex':
      case 'findLastIndex':
      case 'some':
      case 'every':
      case 'forEach':
        visit()
        return [PRIMITIVE]
      case 'reduce':
      case 'reduceRight': {
        const { others: results } = heap.container(site, 'array', second ?? elements(), 'results')
        heap.add(results, invoke([...results], elements(), [PRIMITIVE], [list]))
        return [...results]
      }
      case 'sort':
      case 'toSorted': {
        // Without a comparator, elements are compared as text.
        const isComparator = callback.length > 0 && callback.every(({ kind }) => kind === 'closure')
        heap.consume([...invoke(elements(), elements()), ...(isComparator ? [] : elements())])
        if (name === 'toSorted') return array(elements())
        heap.reorder(list)
        return [list]
      }
      case 'reverse':
      case 'pop':
      case 'shift':
        heap.reorder(list)
        return name === 'reverse' ? [list] : [...elements(), heap.missing]
      case 'at':
        heap.consume(args.flat())
        return [...elements(), heap.missing]
      case 'slice':
      case 'toReversed':
      case 'toArray':
      case 'values':
      case 'take':
      case 'drop':
        heap.consume(args.flat())
        return array(elements())
      case 'concat':
        return array([...elements(), ...flattened(args.flat())])
      case 'flat':
        return args.length === 0 ? array(flattened(elements())) : undefined
      case 'entries': {
        const entry = heap.container(site, 'array', [], 'entry')
        heap.initialize(entry, '0', [heap.data])
        heap.initialize(entry, '1', elements())
        return array([entry])
      }
      default:
        return undefined
    }
  }

  #flattened(value: Value): Values {
    if (value.kind !== 'input' && value.kind !== 'container') return [value]
    if (value.kind === 'container' && value.type === 'object' && !value.isExposed) return [value]
    const isArray = value.kind === 'container' && value.type === 'array'
    return [...this.#heap.elements(value), ...(isArray ? [] : [value])]
  }

  #mapMethod(map: Container, name: string, { site, args, spread }: Call): Values | undefined {
    const heap = this.#heap
    const [key = [], value = []] = args
    if (spread !== undefined || !/^(?:get|has|set|values)$/.test(name)) return undefined
    if (name === 'values') return [heap.container(site, 'iterator', [...map.others])]
    if (name === 'set') {
      heap.mutate(map)
      heap.release(key)
      heap.add(map.others, map.isCaptured ? heap.expose(value) : value)
      return [map]
    }
    heap.consume(key)
    return name === 'has' ? [PRIMITIVE] : [...map.others, heap.missing]
  }

  /** `Object.assign`. */
  #assign(target: Value, sources: Values): Values {
    const heap = this.#heap
    if (target.kind !== 'container' || target.type !== 'object' || target.isCaptured) {
      heap.write(target, ANY, sources)
      return [target]
    }
    heap.mutates = true
    for (const [key, replacesSpreads] of target.initial) {
      if (replacesSpreads) heap.hasChanged = true
      target.initial.set(key, false)
    }
    for (const source of sources) heap.copy(target, source)
    return [target]
  }

  #hasOwn(value: Value, keys: Values): Values {
    for (const key of this.#heap.keys(keys)) this.#heap.read(value, key)
    return [PRIMITIVE]
  }

  #inspect(values: Values): Values {
    this.#heap.consume(values)
    return this.#heap.levelOf(values) === LEVELS.unknown ? this.#heap.expose([]) : [PRIMITIVE]
  }
}

export function argumentsOf({ args, spread = [] }: Call): Values {
  return [...args.flat(), ...spread]
}
