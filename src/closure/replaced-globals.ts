import { types } from 'node:util'
import { inspector, isNodeScript } from './function-inspector.ts'
import { isNativeText, isObject, ownConstructor, textOf } from './value-shape.ts'

/** Tasks print through the console of their peer. The others cannot be replaced, or are the global object. */
const NEVER_REPLACED = /^(console|globalThis|global|undefined|NaN|Infinity)$/
const DATA_CLASSES = /^(Object|Array|Map|Set|Date|RegExp|\w+Array)$/
const PATCHED_GLOBALS = /^(Math|Date|JSON|Number|Object|Array|String)$/

type Origin = 'node' | 'package' | 'user'

const origins = new WeakMap<Function, Origin>()

/**
 * Whether the program has replaced a standard global with this value. Only the value can show that, because it may have
 * happened before Shoal loaded. Polyfills and instrumentation from packages count as the standard global.
 */
export function isReplacement(name: string, value: unknown): boolean {
  if (NEVER_REPLACED.test(name) || value === undefined || types.isProxy(value)) return false
  if (!isObject(value)) return true
  if (typeof value === 'function') {
    const origin = originOf(value)
    return origin === 'user' || (origin === 'node' && value.name !== name)
  }
  // Namespaces such as Math are plain objects with a tag.
  if (Object.hasOwn(value, Symbol.toStringTag)) return false
  const prototype: unknown = Object.getPrototypeOf(value)
  const constructor = isObject(prototype) ? ownConstructor(prototype) : undefined
  return constructor === undefined || DATA_CLASSES.test(constructor.name) || originOf(constructor) === 'user'
}

/** Returns the `members` of `Math`, `Date` and the like that the program has monkey-patched. */
export function replacedMembers(globals: object, name: string, members: ReadonlySet<string>): string[] {
  const holder: unknown = PATCHED_GLOBALS.test(name) && Reflect.get(globals, name)
  if (!isObject(holder)) return []
  return [...members].filter(member => {
    const value: unknown = Object.getOwnPropertyDescriptor(holder, member)?.value
    return typeof value === 'function' && !isNativeText(textOf(value))
  })
}

/** Whether a member of `Math`, `Date` and the like is a function of the program, and so has no name on a peer. */
export function isPatch(name: string, member: unknown): boolean {
  return PATCHED_GLOBALS.test(name) && typeof member === 'function' && originOf(member) === 'user'
}

function originOf(fn: Function): Origin {
  let origin = origins.get(fn)
  if (origin === undefined) {
    const url = isNativeText(textOf(fn)) ? undefined : inspector().locate(fn)?.url
    if (url === undefined || isNodeScript(url)) origin = 'node'
    else origin = url.includes('/node_modules/') ? 'package' : 'user'
    origins.set(fn, origin)
  }
  return origin
}
