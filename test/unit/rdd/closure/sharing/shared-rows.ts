import { captureValue, encodeClosure, reviveValue } from '../../../../../src/rdd/closure/index.ts'
import type { Treatment } from '../../../../../src/rdd/closure/index.ts'
import type { Capture, Node, Value } from '../../../../../src/rdd/closure/closure-graph.ts'
import { functionSource } from '../../../../../src/rdd/closure/syntax/function-source.ts'

export type TreatmentOf = (closure: Uint8Array, given: readonly boolean[]) => Treatment

export const ROW = {
  v: 2,
  k: 'b',
  x: [3, 1, 2],
  in: [
    { y: 2, z: [2, 1], o: { n: 1 } },
    { y: 1, z: [4, 3], o: { n: 2 } },
  ],
  o: { n: 1, p: { q: 1, y: 5 }, x: [1.5, 0.5] },
}

interface Spoilt {
  v: number
}

function spoil(value: Spoilt): void {
  value.v = 9
}

class Tool {
  same(value: unknown): unknown {
    return value
  }
  spoil(value: Spoilt): void {
    value.v = 9
  }
}

/** What generated functions may have captured, by the names that they use. */
const captured = (() => {
  const state: Record<string, unknown> = { n: 1, sum: [0, 0], list: [], last: undefined, none: undefined }
  const same = (value: unknown): unknown => value
  const values = {
    state,
    kept: [],
    store: undefined,
    same,
    spoil,
    weights: [1, 2, 3],
    seen: new Set(['b']),
    table: new Map([['b', { n: 1 }]]),
    firstOf: ([first]: unknown[]) => first,
    wrapped: (value: unknown) => ({ a: value }),
    norm: (x: number[]) => Math.sqrt(x.reduce((sum, v) => sum + v * v, 0)),
    spoilAll: (values: Spoilt[]) => values.forEach(value => spoil(value)),
    keep: (value: unknown) => {
      state['last'] = value
    },
    spoilKept: () => spoil(state['last'] as Spoilt),
    spoilThis(this: { a: Spoilt }) {
      this.a.v = 9
      return ''
    },
    spoilEach(key: string, value: Spoilt) {
      if (key === '') value.v = 9
      return value
    },
    lib: { same, spoil },
    spoiler: {
      get: spoil,
      at: spoil,
      [Symbol.hasInstance]: spoil,
      map: (give: () => Spoilt) => spoil(give()),
    },
    tool: new Tool(),
  }
  const { root, nodes } = captureValue(values, {})
  return { root: nodes[root.kind === 'node' ? root.id : 0]!, nodes }
})()

/** The closure of a function as capture() would take it, made by hand: asking V8 for its variables takes too long. */
function closureOf(source: string): { fn: Value; nodes: Node[] } {
  const { uses } = functionSource(source).free
  const captures: Capture[] = []
  if (captured.root.kind !== 'object') throw new Error('the captured values are one object')
  for (const { key, value } of captured.root.properties) {
    if (typeof key !== 'string') continue
    const use = uses.get(key)
    if (use !== undefined) captures.push({ name: key, value, assigned: use.assigned, early: false })
  }
  const fn: Node = {
    kind: 'function',
    source,
    form: 'expression',
    name: 'fn',
    captures,
    properties: [],
    prototype: undefined,
    location: undefined,
  }
  return { fn: { kind: 'node', id: captured.nodes.length }, nodes: [...captured.nodes, fn] }
}

/** The closure of one function, for a plan. */
export function encodedFunction(source: string): Uint8Array {
  const { fn, nodes } = closureOf(source)
  return encodeClosure({ root: fn, nodes })
}

/** What was said of a function, and what it did to rows that others go on using; undefined when it did no harm. */
export interface Finding {
  treatment: Treatment
  harm: string | undefined
}

/**
 * Runs a function over rows unless it is said to be unsafe, and looks for what it has changed, kept or returned against that.
 * @param given Which of its two arguments are rows; another one is an object of the function's own.
 */
export function tried(source: string, treatmentOf: TreatmentOf, given: readonly boolean[]): Finding {
  const { fn, nodes } = closureOf(source)
  const treatment = treatmentOf(encodeClosure({ root: fn, nodes }), given)
  if (treatment === 'unsafe') return { treatment, harm: undefined }
  // The function, and the captured values beside it: the same ones that it has.
  const all: Node = { kind: 'array', items: [fn, { kind: 'node', id: 0 }], properties: [] }
  const closure = encodeClosure({ root: { kind: 'node', id: nodes.length }, nodes: [...nodes, all] })
  const [run, values] = reviveValue(closure) as [(...args: unknown[]) => unknown, unknown]
  const rows = [structuredClone(ROW), structuredClone(ROW), structuredClone(ROW)]
  const before = pictureOf(rows)
  const parts = new Set(before.filter(each => typeof each === 'object' && each !== null))
  const has = (value: unknown): boolean => reached(value).some(each => parts.has(each))
  let own: unknown = { ...structuredClone(ROW), n: 0 }
  let harm: string | undefined
  for (const [call, row] of rows.entries()) {
    try {
      const result = given[0] === true ? run(row, rows[(call + 1) % rows.length]) : run(own, row)
      // Whatever is lazy goes on, and whatever waits fails unseen.
      const settled: unknown = result instanceof Iterator ? [...result.take(20)] : result
      if (settled instanceof Promise) settled.catch(() => {})
      if (treatment === 'apart' && has(settled)) harm ??= 'returned a part of a row'
      if (given[0] !== true && treatment === 'apart') own = settled ?? own
    } catch (error) {
      if (has(error)) harm ??= 'threw a part of a row'
    }
  }
  if (has(values)) harm ??= 'kept a part of a row'
  if (given[0] !== true && has(own)) harm ??= 'put a part of a row into what is its own'
  const after = pictureOf(rows)
  if (after.length !== before.length || after.some((each, i) => !Object.is(each, before[i])))
    harm ??= 'changed a row'
  return { treatment, harm }
}

/** All that can be seen of a value: each object, its prototype, whether it can grow, its keys and their descriptors, in order. */
function pictureOf(root: unknown): unknown[] {
  const picture: unknown[] = []
  for (const value of reached(root)) {
    picture.push(value, Reflect.getPrototypeOf(value), Object.isExtensible(value))
    for (const key of Reflect.ownKeys(value)) {
      picture.push(key, ...Object.values(Object.getOwnPropertyDescriptor(value, key)!))
    }
  }
  return picture
}

/** All objects that one gets to from a value. */
function reached(root: unknown): object[] {
  const found = new Set<object>()
  const pending = [root]
  for (let value = pending.pop(); pending.length > 0 || value !== undefined; value = pending.pop()) {
    if (typeof value !== 'object' || value === null || found.has(value)) continue
    found.add(value)
    if (value instanceof Map) for (const entry of value) pending.push(...entry)
    if (value instanceof Set) pending.push(...value)
    for (const key of Reflect.ownKeys(value)) {
      const property = Object.getOwnPropertyDescriptor(value, key)
      if (property !== undefined && 'value' in property) pending.push(property.value)
    }
  }
  return [...found]
}
