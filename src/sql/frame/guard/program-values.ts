import { types } from 'node:util'
import { orUndefined } from '../../../base/fallbacks.ts'
import { functionSyntax, inspector, isNamespace, isObject, textOf } from '../../../closure/index.ts'
import type { FunctionEnvironment, FunctionSyntax } from '../../../closure/index.ts'
import { COLUMN, COMPUTED, contentOf, PLAIN, store, tupleOf, union, UNKNOWN, VALUES_MAX } from './values.ts'
import type { Captured, Closure, Container, Scope, Value, Values } from './values.ts'

/** Recognizes Shoal's expressions and the functions that build them. Undefined for any other object. */
export type Recognize = (value: object) => Value | undefined

/** Stands for what cannot be read without running the program's code, such as a getter. */
const UNREADABLE = Symbol('unreadable')

/** The free variables of each source text that need not be read again, so that a loop of steps avoids the inspector. */
const settledVariables = new WeakMap<FunctionSyntax, Map<string, unknown>>()

export function captured(value: unknown): Captured {
  return { kind: 'captured', read: () => value }
}

/** Looks inside values for the interpreter: at members, at items, and at the source and variables of functions. */
export class ProgramValues {
  readonly #recognize: Recognize
  readonly #environments = new Map<Function, FunctionEnvironment>()

  constructor(recognize: Recognize) {
    this.#recognize = recognize
  }

  /** Reads the captured values. Only the program's own objects and functions remain `captured`. */
  resolve(values: Values): Values {
    return union(values.map(value => (value.kind === 'captured' ? this.#classify(value.read()) : value)))
  }

  /** @param key Gives undefined if the key is not known. It is called only if the key matters. */
  member(owners: Values, key: () => string | undefined): Values {
    return union(owners.flatMap(owner => this.#member(owner, key)))
  }

  /** The items of arrays and sets, and the values of maps and objects. */
  items(owners: Values): Values {
    const items = this.resolve(owners).map(owner => {
      if (owner.kind === 'container') return contentOf(owner)
      if (owner.kind === 'captured') return this.resolve(readItems(owner.read()).map(captured))
      return [owner === PLAIN ? PLAIN : UNKNOWN]
    })
    return union(...items)
  }

  /** What `for…of` and spreading give: the items, or the entries of a map. */
  iterated(owners: Values): Values {
    const isMap = owners.some(owner => owner.kind === 'captured' && types.isMap(owner.read()))
    return isMap ? [tupleOf([[PLAIN], this.items(owners)])] : this.items(owners)
  }

  /** Does what `{ ...source }` does. */
  copyFields(sources: Values, target: Container): void {
    for (const source of sources) {
      if (source.kind === 'container') for (const [key, values] of source.fields) store(target, key, values)
      store(target, undefined, source.kind === 'container' ? source.others : this.items([source]))
    }
  }

  /** Undefined for a class, and for a source that is not valid in strict mode. */
  closureOf(fn: Function): Closure | undefined {
    const code = orUndefined(() => functionSyntax(textOf(fn)))
    if (code === undefined) return undefined
    const outer: Scope = {
      code,
      node: code.syntax,
      locals: new Map(),
      outer: undefined,
      freeVariable: name => ({ kind: 'captured', read: () => this.#readVariable(fn, code, name) }),
      // The inspector does not show the `this` of an arrow function.
      receiver: [UNKNOWN],
      args: [],
      returned: [],
    }
    return { kind: 'closure', node: code.syntax, outer }
  }

  environmentOf(fn: Function): FunctionEnvironment {
    return this.#environments.getOrInsertComputed(fn, () => inspector().environment(fn))
  }

  #classify(value: unknown): Value {
    if (value === UNREADABLE || types.isProxy(value)) return UNKNOWN
    return isObject(value) ? (this.#recognize(value) ?? captured(value)) : PLAIN
  }

  #member(owner: Value, key: () => string | undefined): Values {
    if (owner.kind === 'columns') return [COLUMN]
    // `e.name.length` is meant as an expression, but a helper may probe its argument for a property.
    if (owner.kind === 'expression') return [owner.origin === 'written' ? COMPUTED : PLAIN]
    if (owner.kind === 'plain') return [PLAIN]
    if (owner.kind !== 'captured' && owner.kind !== 'container') return [UNKNOWN]
    const name = key()
    if (name === undefined) return [...this.items([owner]), PLAIN]
    if (owner.kind === 'captured') return [{ kind: 'captured', read: () => readProperty(owner.read(), name) }]
    const field = owner.fields.get(name) ?? [PLAIN]
    return name === 'length' || name === 'size' ? field : [...field, ...owner.others]
  }

  #readVariable(fn: Function, code: FunctionSyntax, name: string): unknown {
    const settled = settledVariables.getOrInsertComputed(code, () => new Map())
    if (settled.has(name)) return settled.get(name)
    const scope = this.environmentOf(fn).scopes.find(({ variables }) => name in variables)
    if (scope === undefined) return UNREADABLE
    // A variable throws until its declaration has run.
    const value: unknown = orUndefined(() => Reflect.get(scope.variables, name))
    if (this.#isSettled(name, value)) settled.set(name, value)
    return value
  }

  /** Flags, built-ins and imports from Shoal are settled. A helper is not: `e => rule(e)` may call another each time. */
  #isSettled(name: string, value: unknown): boolean {
    const isBuilder = (each: unknown): boolean => this.#classify(each).kind === 'builder'
    if (typeof value === 'boolean') return true
    if (isBuilder(value)) return readProperty(value, 'name') === name
    if (isNamespace(name, value)) return isBuilder(readProperty(value, 'lit'))
    const global = Object.getOwnPropertyDescriptor(globalThis, name)
    return global?.enumerable === false && global.value === value
  }
}

function readProperty(owner: unknown, key: string): unknown {
  const isPrivate = key.startsWith('#')
  if (owner === UNREADABLE || isPrivate) return UNREADABLE
  for (let holder = owner; isObject(holder); holder = Object.getPrototypeOf(holder)) {
    if (types.isProxy(holder)) return UNREADABLE
    const property = orUndefined(() => Object.getOwnPropertyDescriptor(holder, key))
    if (property === undefined) continue
    if ('value' in property) return property.value
    // Compilers turn exports into getters, which have no effects.
    return isModule(holder) ? orUndefined(() => property.get?.call(owner)) : UNREADABLE
  }
  return undefined
}

function isModule(value: object): boolean {
  return (
    Object.getOwnPropertyDescriptor(value, Symbol.toStringTag)?.value === 'Module' || isNamespace('', value)
  )
}

function readItems(owner: unknown): unknown[] {
  if (!isObject(owner) || ArrayBuffer.isView(owner)) return [undefined]
  // With one item too many, `union` marks the rest as unknown.
  const limit = VALUES_MAX + 1
  if (Array.isArray(owner) || types.isMap(owner) || types.isSet(owner))
    return Iterator.from(owner.values()).take(limit).toArray()
  if (Symbol.iterator in owner) return [UNREADABLE]
  return Object.keys(owner)
    .slice(0, limit)
    .map(key => readProperty(owner, key))
}
