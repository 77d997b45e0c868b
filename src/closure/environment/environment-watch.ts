import { AsyncLocalStorage } from 'node:async_hooks'
import { inspect, types } from 'node:util'
import { RecentValues } from './recent-values.ts'

/**
 * Observes how a task uses `process.env`. In the task's asynchronous context, `process.env` is a proxy that forwards
 * everything to the real object. All other code of the process, such as the program around a local task, gets the
 * real one.
 */

/** The proxy's traps call `onRead` and `onTest` directly, so that the reader is at a fixed depth of the stack. */
export interface EnvironmentObserver {
  onRead(name: string): void
  /** The code has asked only whether the variable exists. */
  onTest(name: string): void
  onAssigned(name: string): void
  onListed(names: readonly string[]): void
}

const scope = new AsyncLocalStorage<{ observer: EnvironmentObserver | undefined } | undefined>()
const views = new WeakMap<object, object>()
const originals = new WeakMap<object, object>()
const recent = new RecentValues()
let watches = 0
let restores: (() => void)[] = []

/** Runs a task, and reports its uses of `process.env` until it settles. */
export async function watchEnvironment<T>(observer: EnvironmentObserver, task: () => Promise<T>): Promise<T> {
  const watch: { observer: EnvironmentObserver | undefined } = { observer }
  recent.forget()
  if (watches++ === 0)
    restores = [
      intercept(process, 'env', viewOf),
      intercept(globalThis, 'structuredClone', cloningViews),
      // A new `Worker` sends its `workerData` through this too.
      intercept(MessagePort.prototype, 'postMessage', cloningViews),
    ]
  try {
    return await scope.run(watch, task)
  } finally {
    // Timers and sockets that the task has created keep its context.
    watch.observer = undefined
    if (--watches === 0) for (const restore of restores) restore()
  }
}

/** Runs code that Shoal calls for itself within a task, such as a client whose settings come with the plan. */
export function unwatched<T>(act: () => T): T {
  return scope.run(undefined, act)
}

/** Binds a callback to the running task, for native code that calls it without the asynchronous context. */
export function watchedCallback<Args extends unknown[]>(
  callback: (...args: Args) => void,
): (...args: Args) => void {
  const watch = scope.getStore()
  return watch === undefined ? callback : (...args) => scope.run(watch, callback, ...args)
}

function observer(): EnvironmentObserver | undefined {
  return scope.getStore()?.observer
}

/** Gives tasks a substitute for the value of a property. @returns A function that undoes this. */
function intercept(holder: object, key: string, substitute: (original: object) => object): () => void {
  const attributes = {
    configurable: true,
    enumerable: Object.prototype.propertyIsEnumerable.call(holder, key),
  }
  let value: object = Reflect.get(holder, key)
  const get = (): object =>
    observer() === undefined || Object(value) !== value ? value : views.getOrInsertComputed(value, makeView)
  const makeView = (): object => {
    const view = substitute(value)
    originals.set(view, value)
    return view
  }
  const set = (given: object): void => {
    value = originals.get(given) ?? given
  }
  Reflect.defineProperty(holder, key, { ...attributes, get, set })
  return () => {
    if (Object.getOwnPropertyDescriptor(holder, key)?.get === get)
      Reflect.defineProperty(holder, key, { ...attributes, writable: true, value })
  }
}

/** `process.env` can be cloned, but a proxy cannot. So a call that fails for this reason is repeated with the real object. */
function cloningViews(clone: object): object {
  return new Proxy(clone, {
    apply(target, self, [value, ...rest]: unknown[]) {
      try {
        return Reflect.apply(Object(target), self, [value, ...rest])
      } catch (error) {
        if (!(error instanceof DOMException) || error.name !== 'DataCloneError') throw error
        return Reflect.apply(Object(target), self, [withoutViews(value, new Map()), ...rest])
      }
    },
  })
}

/** Copies the arrays and ordinary objects within a value, and puts the real object in place of each proxy of it. */
function withoutViews(value: unknown, copies: Map<object, object>): unknown {
  if (typeof value !== 'object' || value === null) return value
  const known = originals.get(value) ?? copies.get(value)
  if (known !== undefined) return known
  const isOrdinary = !types.isProxy(value) && [Object.prototype, null].includes(Object.getPrototypeOf(value))
  if (!isOrdinary && !Array.isArray(value)) return value
  const copy = isOrdinary ? {} : []
  copies.set(value, copy)
  for (const [key, each] of Object.entries(value)) Reflect.set(copy, key, withoutViews(each, copies))
  return copy
}

function onAssigned(key: string | symbol): void {
  recent.forget()
  if (typeof key === 'string') observer()?.onAssigned(key)
}

function viewOf(env: object): object {
  // V8 checks each result of a trap against the target. With `env` as the target, that would search the environment twice.
  const target = { [inspect.custom]: () => env }
  return new Proxy(target, {
    get(_, key) {
      const watcher = observer()
      if (watcher === undefined || typeof key !== 'string') return Reflect.get(env, key)
      watcher.onRead(key)
      return recent.get(env, key)
    },
    has(_, key) {
      if (typeof key === 'string') observer()?.onTest(key)
      return Reflect.has(env, key)
    },
    getOwnPropertyDescriptor(_, key) {
      if (typeof key === 'string') observer()?.onTest(key)
      return Reflect.getOwnPropertyDescriptor(env, key)
    },
    set(view, key, value, receiver) {
      // An object that inherits from `process.env` gets a property of its own.
      if (originals.get(receiver) !== env) return Reflect.set(view, key, value, receiver)
      onAssigned(key)
      return Reflect.set(env, key, value)
    },
    defineProperty(_, key, descriptor) {
      onAssigned(key)
      return Reflect.defineProperty(env, key, descriptor)
    },
    deleteProperty(_, key) {
      recent.forget()
      return Reflect.deleteProperty(env, key)
    },
    getPrototypeOf: () => Reflect.getPrototypeOf(env),
    // As the real object does.
    preventExtensions: () => false,
    ownKeys() {
      const keys = Reflect.ownKeys(env)
      observer()?.onListed(keys.filter(key => typeof key === 'string'))
      return keys
    },
  })
}
