import { builtinModules } from 'node:module'
import vm from 'node:vm'
import { hasCode } from '../base/index.ts'
import { mainGlobal } from '../base/process/realm.ts'
import type { Value } from './closure-graph.ts'
import type { VariableUse } from './syntax/free-variables.ts'
import { isPatch, isReplacement, replacedMembers } from './replaced-globals.ts'
import { isMock, isObject } from './value-shape.ts'

/** A value that every peer has under the same name. */
export type Reference = Extract<Value, { kind: 'global' | 'builtin' }>

/** Modules that are not indexed: loading them prints a warning, has side effects, or is of no use to closures. */
const SKIPPED_MODULES = /^(_|node:|sys$|punycode$|inspector|trace_events$|wasi$|cluster$|repl$|domain$)/

/** Global accessors that are safe to read. Others, such as localStorage, print a warning. */
const READ_ACCESSORS = new Set(['process', 'Buffer', 'performance', 'crypto', 'navigator'])

type Index = Map<object, Reference>

/** The standard globals of one realm, and references to their members. */
interface GlobalIndex {
  values: Map<string, object>
  index: Index
}

/** One index per global object, because each `node:vm` context has its own intrinsics. */
const globalIndexes = new WeakMap<object, GlobalIndex>()
let moduleIndex: Index | undefined
/** Node's original globals and their methods, which local tasks need after the program has replaced them. */
const originals = new Map<string, object>()

/** Returns the portable reference to a built-in object of Node or JavaScript; undefined for any other object. */
export function builtinReference(value: object, globals: Iterable<object>): Reference | undefined {
  for (const global of new Set([globalThis, mainGlobal, ...globals])) {
    const { values, index } = indexOfGlobal(global)
    const found = index.get(value)
    if (found === undefined) continue
    // Checked only on a hit, because the check calls the inspector.
    const [name = ''] = found.path
    const root = values.get(name)
    if (isReplacement(name, root) || isPatch(name, value)) continue
    if (global === globalThis && root !== undefined) originals.set(name, root)
    if (global === globalThis && typeof value === 'function') originals.set(found.path.join('.'), value)
    return found
  }
  moduleIndex ??= indexModules()
  return moduleIndex.get(value) ?? displacedGlobal(value)
}

/** Names a function of Node that the program has replaced, and that the replacement still calls. */
function displacedGlobal(value: object): Reference | undefined {
  const name = typeof value === 'function' ? ownValue(value, 'name', false) : undefined
  if (typeof name !== 'string' || !isStandardGlobal(name) || isReplacement(name, value)) return undefined
  if (!isReplacement(name, Reflect.get(globalThis, name))) return undefined
  originals.set(name, value)
  return { kind: 'global', path: [name] }
}

/** Resolves a reference in this process. @throws if it does not exist here */
export function resolveReference(reference: Reference): unknown {
  const original = reference.kind === 'global' ? originals.get(reference.path.join('.')) : undefined
  if (original !== undefined) return original
  let value: unknown = globalThis
  if (reference.kind === 'builtin') {
    value = process.getBuiltinModule(reference.module)
    if (value === undefined) throw new Error(`this peer has no module node:${reference.module}`)
  }
  for (const name of reference.path) {
    const holder = value as Record<string, unknown> | null | undefined
    if (holder === null || holder === undefined || !(name in Object(holder))) {
      throw new Error(`this peer has nothing called ${[...reference.path].join('.')}`)
    }
    value = (value === globalThis ? originals.get(name) : undefined) ?? holder[name]
  }
  return value
}

const probing = new Set<string>()

/**
 * Whether a global is resolved by name on the executor. Standard globals are, unless the program has replaced them with
 * a serializable value.
 * @param probe captures a value, or throws CLOSURE_REFUSED
 */
export function isSerializedByName(
  name: string,
  globals: object,
  probe: (value: unknown) => unknown,
  cursor: { warn(text: string): void },
): boolean {
  if (!isStandardGlobal(name)) return false
  const value: unknown = Reflect.get(globals, name)
  if (isMock(value)) cursor.warn(mockWarning(name))
  if (!isReplacement(name, value)) return true
  // A replacement may mention its own name.
  if (probing.has(name) || isSerializable(name, value, probe)) return false
  cursor.warn(
    `the program's replacement of the global ${name} cannot be copied: tasks use the peer's ${name}`,
  )
  return true
}

/**
 * A substitute for a global such as `Math` whose members the program has replaced, with the members that a function uses.
 * Undefined if there is no such member, or if the function cannot do with a copy.
 * @param probe captures a value, or throws CLOSURE_REFUSED
 */
export function patchedGlobal(
  name: string,
  globals: object,
  { members, whole, mutations }: VariableUse,
  probe: (value: unknown) => unknown,
): object | undefined {
  const replaced = replacedMembers(globals, name, members)
  if (replaced.length === 0 || whole || mutations.length > 0) return undefined
  const holder: object = Reflect.get(globals, name)
  if (!replaced.every(member => isPatch(name, Reflect.get(holder, member)))) return undefined
  const substitute = Object.fromEntries([...members].map(member => [member, Reflect.get(holder, member)]))
  return probing.has(name) || isSerializable(name, substitute, probe) ? substitute : undefined
}

function isSerializable(name: string, value: unknown, probe: (value: unknown) => unknown): boolean {
  probing.add(name)
  try {
    probe(value)
    return true
  } catch (error) {
    if (!hasCode(error, 'CLOSURE_REFUSED')) throw error
    return false
  } finally {
    probing.delete(name)
  }
}

/** For a mock in place of what tasks get by name: a global, or a member of a built-in module or a package. */
export function mockWarning(name: string, substitute = 'a plain function'): string {
  return `the test has mocked ${name}, but tasks on peers use the original; capture ${substitute} instead`
}

let standardNames: Set<string> | undefined

/** Whether every peer has a global of this name. */
export function isStandardGlobal(name: string): boolean {
  standardNames ??= new Set([
    ...(vm.runInNewContext('Object.getOwnPropertyNames(globalThis)') as string[]),
    ...HOST_NAMES.split(' '),
  ])
  return standardNames.has(name)
}

const HOST_NAMES =
  'process global Buffer clearImmediate setImmediate URL URLSearchParams URLPattern DOMException AbortController ' +
  'AbortSignal Event EventTarget CustomEvent TextEncoder TextDecoder TransformStream WritableStream ReadableStream ' +
  'TextEncoderStream TextDecoderStream CompressionStream DecompressionStream clearInterval clearTimeout setInterval ' +
  'setTimeout queueMicrotask structuredClone atob btoa BroadcastChannel MessageChannel MessagePort Blob File ' +
  'Performance PerformanceObserver performance fetch FormData Headers Request Response WebSocket crypto Crypto ' +
  'CryptoKey SubtleCrypto navigator console'

function indexOfGlobal(global: object): GlobalIndex {
  const known = globalIndexes.get(global)
  if (known !== undefined) return known
  const index: Index = new Map()
  const values = new Map<string, object>()
  index.set(global, { kind: 'global', path: [] })
  for (const name of Object.getOwnPropertyNames(global)) {
    // Only what the language or Node defines: a user's own globals are captured by value.
    if (!isStandardGlobal(name)) continue
    const value = ownValue(
      global,
      name,
      (global === globalThis || global === mainGlobal) && READ_ACCESSORS.has(name),
    )
    if (!isObject(value)) continue
    // After `globalThis.escape = btoa`, that function must keep its own name.
    if (typeof value === 'function' && value.name !== name && isReplacement(name, value)) continue
    values.set(name, value)
    if (name === 'globalThis' || name === 'global') {
      // In a REPL's context this is another object than the context's own global, with the same variables.
      add(index, value, { kind: 'global', path: [] })
      continue
    }
    add(index, value, { kind: 'global', path: [name] })
    addMembers(index, value, path => ({ kind: 'global', path: [name, ...path] }))
    // Its classes and `Now` are used like globals, as in `const { compare } = Temporal.PlainDate`.
    for (const key of name === 'Temporal' ? Object.getOwnPropertyNames(value) : []) {
      const member = ownValue(value, key, false)
      if (!isObject(member)) continue
      add(index, member, { kind: 'global', path: [name, key] })
      addMembers(index, member, path => ({ kind: 'global', path: [name, key, ...path] }))
    }
  }
  // As in `process.env.HOME`: the executing peer's environment, never a copy of this one with its secrets.
  if (global === globalThis) add(index, process.env, { kind: 'global', path: ['process', 'env'] })
  globalIndexes.set(global, { values, index })
  return { values, index }
}

function indexModules(): Index {
  const index: Index = new Map()
  for (const module of builtinModules) {
    if (SKIPPED_MODULES.test(module)) continue
    const value: unknown = process.getBuiltinModule(module)
    if (!isObject(value)) continue
    add(index, value, { kind: 'builtin', module, path: [] })
    for (const name of Object.keys(value)) {
      const member = ownValue(value, name, false)
      if (!isObject(member)) continue
      add(index, member, { kind: 'builtin', module, path: [name] })
      if (typeof member === 'function') {
        addMembers(index, member, path => ({ kind: 'builtin', module, path: [name, ...path] }))
      }
    }
  }
  return index
}

/** Indexes a value's static methods, its prototype and the prototype's methods. */
function addMembers(index: Index, value: object, reference: (path: string[]) => Reference): void {
  addFunctions(index, value, name => reference([name]))
  const prototype = typeof value === 'function' ? ownValue(value, 'prototype', false) : undefined
  if (!isObject(prototype)) return
  add(index, prototype, reference(['prototype']))
  addFunctions(index, prototype, name => reference(['prototype', name]))
}

function addFunctions(index: Index, holder: object, reference: (name: string) => Reference): void {
  for (const name of Object.getOwnPropertyNames(holder)) {
    const member = ownValue(holder, name, false)
    if (typeof member === 'function') add(index, member, reference(name))
  }
}

function add(index: Index, value: object, reference: Reference): void {
  if (!index.has(value)) index.set(value, reference)
}

function ownValue(holder: object, name: string, readAccessor: boolean): unknown {
  const descriptor = Object.getOwnPropertyDescriptor(holder, name)
  if (descriptor === undefined) return undefined
  return 'value' in descriptor ? descriptor.value : readAccessor ? Reflect.get(holder, name) : undefined
}
