import { isDeepStrictEqual, types } from 'node:util'
import { truncateToFit } from '../base/printable.ts'
import { isTemporal } from '../base/values/temporal.ts'
import { withoutCounters } from './coverage-counters.ts'

/** Inspects values without running user code, through descriptors and brand checks instead of property reads. */

export function isObject(value: unknown): value is object {
  return (typeof value === 'object' && value !== null) || typeof value === 'function'
}

/** A function's source, as tasks run it. */
export function textOf(fn: Function): string {
  return withoutCounters(Function.prototype.toString.call(fn))
}

export function isNativeText(text: string): boolean {
  return /\{\s*\[native code\]\s*\}\s*$/.test(text)
}

/** Whether this is a mock or a spy of Jest or Vitest. */
export function isMock(value: unknown): boolean {
  return typeof value === 'function' && !types.isProxy(value) && Object.hasOwn(value, '_isMockFunction')
}

/** Returns the function whose `prototype` this is; undefined for any other object. */
export function ownConstructor(value: object): Function | undefined {
  if (types.isProxy(value)) return undefined
  const constructor: unknown = Object.getOwnPropertyDescriptor(value, 'constructor')?.value
  if (typeof constructor !== 'function' || types.isProxy(constructor)) return undefined
  const own: unknown = Object.getOwnPropertyDescriptor(constructor, 'prototype')?.value
  return own === value ? constructor : undefined
}

/** Whether this is a built-in prototype without a constructor, such as an iterator's. */
export function isEnginePrototype(proto: object): boolean {
  return Object.values(Object.getOwnPropertyDescriptors(proto)).some(
    ({ value, enumerable }) =>
      enumerable !== true && typeof value === 'function' && isNativeText(textOf(value)),
  )
}

/** Whether a value is flat: bytes, a date, a `Temporal` value, or a plain object or array of primitives. */
export function isRow(value: object): boolean {
  if (typeof value === 'function' || types.isProxy(value)) return false
  if (Array.isArray(value)) return !value.some(isObject)
  if (ArrayBuffer.isView(value) || types.isAnyArrayBuffer(value) || types.isDate(value)) return true
  const proto: unknown = Object.getPrototypeOf(value)
  if (proto !== Object.prototype && proto !== null) return isTemporal(value)
  return !Object.values(Object.getOwnPropertyDescriptors(value)).some(({ value }) => isObject(value))
}

/** Whether a value is a module namespace, or what a compiler or bundler puts in its place. */
export function isNamespace(variable: string, value: unknown): value is object {
  if (!isObject(value)) return false
  if (types.isModuleNamespaceObject(value) || /^__vi(te_ssr)?_import_/.test(variable)) return true
  // In CommonJS, compilers mark exports with one of these. A frozen object only looks like that.
  const isFixed = (key: string): boolean => Object.getOwnPropertyDescriptor(value, key)?.writable === false
  if (types.isProxy(value)) return false
  if (!['__esModule', 'default'].some(isFixed))
    return isBabelNamespace(value) || isMockedModule(variable, value)
  // Turbopack seals its namespaces.
  if (Object.getOwnPropertyDescriptor(value, Symbol.toStringTag)?.value === 'Module') return true
  return variable.startsWith('import_') || (typeof value === 'object' && Object.isExtensible(value))
}

/** For `import * as` of CommonJS, Babel and SWC copy the exports to an object without a prototype, and add `default`. */
function isBabelNamespace(value: object): boolean {
  const exports: unknown = Object.getOwnPropertyDescriptor(value, 'default')?.value
  if (Object.getPrototypeOf(value) !== null || !isObject(exports) || types.isProxy(exports)) return false
  const names = Object.keys(value).filter(name => name !== 'default')
  return names.length > 0 && names.every(name => Object.hasOwn(exports, name))
}

/** What the factory of `jest.mock()` returns has no mark, so only the names that tsc and Babel give an import show it. */
function isMockedModule(variable: string, value: object): boolean {
  if (!('jest' in import.meta) || !/^_|_\d+$/.test(variable) || !holdsMock(value, MOCK_DEPTH_MAX))
    return false
  // A method may need the other members.
  return !plainValuesOf(value).some(
    each => typeof each === 'function' && !isMock(each) && /^(?!class\b).*\bthis\b/s.test(textOf(each)),
  )
}

const MOCK_DEPTH_MAX = 3

function holdsMock(value: unknown, depth: number): boolean {
  return isMock(value) || (depth > 0 && plainValuesOf(value).some(each => holdsMock(each, depth - 1)))
}

/** Empty for anything but a plain object. */
function plainValuesOf(value: unknown): unknown[] {
  if (!isObject(value) || types.isProxy(value) || Object.getPrototypeOf(value) !== Object.prototype) return []
  return Object.values(Object.getOwnPropertyDescriptors(value)).map(each => each.value)
}

/** Returns a view's built-in type name, such as "Float64Array", even for a subclass. */
export function viewName(view: ArrayBufferView): string {
  return types.isDataView(view) ? 'DataView' : String(Reflect.get(typedArray, Symbol.toStringTag, view))
}

/** Avoids enumerating the indexes, which is slow. */
export function isViewWithProperties(view: ArrayBufferView): boolean {
  return types.isTypedArray(view) ? !isDeepStrictEqual(view, view.subarray()) : Object.keys(view).length > 0
}

const typedArray = Object.getPrototypeOf(Uint8Array.prototype) as object

export interface SymbolValue {
  kind: 'symbol'
  key: string
  wellKnown: boolean
}

/** Serializes a registered or well-known symbol; undefined for a unique one. */
export function symbolValue(symbol: symbol): SymbolValue | undefined {
  const key = Symbol.keyFor(symbol)
  if (key !== undefined) return { kind: 'symbol', key, wellKnown: false }
  const name = symbol === Reflect.get(Symbol, 'metadata') ? 'metadata' : wellKnownSymbols.get(symbol)
  return name === undefined ? undefined : { kind: 'symbol', key: name, wellKnown: true }
}

/** Finds the symbol of a name. @throws RangeError for a well-known name that this engine does not have */
export function symbolOf({ key, wellKnown }: SymbolValue): symbol {
  if (!wellKnown) return Symbol.for(key)
  // A polyfill may define it after this file has loaded.
  const late: unknown = key === 'metadata' && Reflect.get(Symbol, key)
  if (typeof late === 'symbol') return late
  for (const [symbol, name] of wellKnownSymbols) if (name === key) return symbol
  throw new RangeError(`no symbol Symbol.${key}`)
}

const wellKnownSymbols = new Map<symbol, string>()
for (const name of Object.getOwnPropertyNames(Symbol)) {
  const value: unknown = Reflect.get(Symbol, name)
  if (typeof value === 'symbol') wellKnownSymbols.set(value, name)
}

/** Formats one path segment: ".name", "[0]", "["odd key"]". */
export function pathStep(key: string | symbol): string {
  if (typeof key === 'symbol') return `[${String(key)}]`
  return /^[\p{ID_Start}$_][\p{ID_Continue}$]*$/u.test(key) ? `.${key}` : `[${shortly(key)}]`
}

/** Formats a map key, truncated for a message. */
export function shortly(key: unknown): string {
  const text = typeof key === 'string' ? JSON.stringify(key) : isObject(key) ? '…' : String(key)
  return truncateToFit(text, 40)
}

/** Joins path segments, with " > " before each variable of a nested function. */
export function joinPath(steps: readonly string[]): string {
  return steps.map((step, i) => (i === 0 || /^[.[]/.test(step) ? step : ` > ${step}`)).join('')
}
