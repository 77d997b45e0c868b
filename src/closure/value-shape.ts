import { isDeepStrictEqual, types } from 'node:util'
import { isTemporal } from '../base/values/temporal.ts'
import { withoutCounters } from './coverage-counters.ts'

/** Inspects values without running user code, through descriptors and brand checks instead of property reads. */

export function isObject(value: unknown): value is object {
  return (typeof value === 'object' && value !== null) || typeof value === 'function'
}

/** A function's source as tasks run it, without the counters that a coverage tool has inserted. */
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

/**
 * Whether a value is a module namespace, as `import * as lib` gives, or what a compiler or bundler puts in its place.
 * @param variable The name that holds it in the compiled code. Vite generates `__vite_ssr_import_0__`, and esbuild `import_lib`.
 */
export function isNamespace(variable: string, value: unknown): value is object {
  if (!isObject(value)) return false
  if (types.isModuleNamespaceObject(value) || /^__vi(te_ssr)?_import_/.test(variable)) return true
  const isReadOnly = (key: string): boolean => Object.getOwnPropertyDescriptor(value, key)?.writable === false
  if (types.isProxy(value)) return false
  // In CommonJS, compilers mark exports with one of these read-only properties.
  if (!['__esModule', 'default'].some(isReadOnly))
    return isBabelNamespace(value) || isMockedModule(variable, value)
  // Turbopack seals its namespaces.
  if (Object.getOwnPropertyDescriptor(value, Symbol.toStringTag)?.value === 'Module') return true
  // In a frozen object all properties are read-only, so there the mark proves nothing.
  return variable.startsWith('import_') || (typeof value === 'object' && Object.isExtensible(value))
}

/** For `import * as` of CommonJS, Babel and SWC copy the exports to an object without a prototype, and add `default`. */
function isBabelNamespace(value: object): boolean {
  const exports: unknown = Object.getOwnPropertyDescriptor(value, 'default')?.value
  if (Object.getPrototypeOf(value) !== null || !isObject(exports) || types.isProxy(exports)) return false
  const names = Object.keys(value).filter(name => name !== 'default')
  return names.length > 0 && names.every(name => Object.hasOwn(exports, name))
}

/** What the factory of `jest.mock()` returns has no mark, so only the variable's name shows it: tsc's `lib_1`, or Babel's `_lib`. */
function isMockedModule(variable: string, value: object): boolean {
  if (!('jest' in import.meta) || !/^_|_\d+$/.test(variable) || !holdsMock(value, MOCK_DEPTH_MAX))
    return false
  // A method that uses `this` may need the other members, so the object must be kept whole.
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

/** Whether a view has properties besides its items. Listing a typed array's keys is slow, so it is compared with a fresh view. */
export function isViewWithProperties(view: ArrayBufferView): boolean {
  return types.isTypedArray(view) ? !isDeepStrictEqual(view, view.subarray()) : Object.keys(view).length > 0
}

const typedArray = Object.getPrototypeOf(Uint8Array.prototype) as object
