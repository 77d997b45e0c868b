import { addAbortListener } from 'node:events'
import { types } from 'node:util'
import { generateFunction } from '../../../rows/codec/generated-function.ts'
import { isPromise } from '../../../rows/values/awaited.ts'
import { closureRefs } from '../../plan/graph/plan-graph.ts'
import type { ClosureRef, FunctionRef } from '../../plan/plan.ts'
import { isAsyncIterable, isIterable } from '../../task/blocks/iterables.ts'
import type { Call, CallSite, CallTracker } from '../../task/call-tracker.ts'
import type { UserFunction } from '../loop-spec.ts'

/** Wraps the user's functions, so that a `CallTracker` sees their calls. Only tracked attempts use these wrappers. */

/** What a function is called with, and what its caller does with the result. */
export interface CallShape {
  /** `arguments`: all of them are the element. `partition`: an iterator, whose last element is the one in flight. */
  takes: 'element' | 'batch' | 'arguments' | 'partition'
  /** `maybe`: many such functions are synchronous. */
  isAwaited?: true | 'maybe'
  isIterated?: boolean
  origin?: Origin | undefined
}

/** Holds the element with which a chain of synchronous steps last began. */
export interface Origin {
  element: unknown
}

export const FOR_EACH: CallShape = { takes: 'element', isAwaited: 'maybe' }

/** The builtins that await the calls of their first function. */
const AWAITING = new Map<string, CallShape>([
  ['mapAsync', { takes: 'element', isAwaited: true }],
  ['forEachAsync', { takes: 'element', isAwaited: true }],
  ['flatMapAsync', { takes: 'element', isAwaited: true, isIterated: true }],
  ['mapBatches', { takes: 'batch', isAwaited: true, isIterated: true }],
  ['doForEach', FOR_EACH],
])

/** The closure whose calls a builtin awaits, if any. */
export function awaitedClosure(ref: FunctionRef): { closure: ClosureRef; shape: CallShape } | undefined {
  if (ref.kind !== 'builtin') return undefined
  const shape = AWAITING.get(ref.name)
  const [closure] = closureRefs(ref.fns?.[0])
  return shape && closure && { closure, shape }
}

/** @param name Unique in the thread. */
export function tracked(
  fn: UserFunction,
  shape: CallShape,
  { tracker, site, name }: { tracker: CallTracker; site: CallSite; name: string },
): UserFunction {
  if (shape.takes === 'partition')
    return (rows: Iterator<unknown>, ...rest: unknown[]): unknown =>
      Reflect.apply(fn, undefined, [new TrackedRows(rows, tracker, site), ...rest])
  if (shape.isAwaited === true) site.isAsync = true
  const recorded = (...args: unknown[]): unknown => {
    const call = tracker.begin(site, elementsOf(args, shape), shape.origin?.element)
    if (call === undefined) return Reflect.apply(fn, undefined, args)
    const abandoned = shape.isAwaited && onTimeout(args, () => tracker.end(call))
    const end = (): void => {
      abandoned?.[Symbol.dispose]()
      tracker.end(call)
    }
    try {
      const result: unknown = Reflect.apply(fn, undefined, args)
      if (shape.isAwaited === undefined || !isPromise(result)) return endingWith(result, shape, end)
      site.isAsync = true
      return Promise.resolve(result).then(
        value => endingWith(value, shape, end),
        (error: unknown) => {
          end()
          throw error
        },
      )
    } catch (error) {
      end()
      throw error
    }
  }
  const args = shape.takes === 'element' && shape.isAwaited !== true ? 'element' : '...args'
  const text = `return(${args})=>site.skips>0?(site.skips--,fn(${args})):recorded(${args})`
  return compiled({ fn, site, recorded }, text, name)
}

/** Wraps the first function of a chain. */
export function notingOrigin(fn: UserFunction, origin: Origin, name: string): UserFunction {
  return compiled({ fn, origin }, 'return element=>fn(origin.element=element)', name)
}

/** A wrapper with its own type feedback and constants is inlined into its loop. */
function compiled(parts: Record<string, unknown>, text: string, name: string): UserFunction {
  const names = Object.keys(parts)
  const constants = names.map(part => `${part}=$${part}`).join(',')
  const make = generateFunction(
    names.map(part => `$${part}`),
    `'use strict';const ${constants};${text}`,
    name,
  )
  return (make as (...values: unknown[]) => UserFunction)(...Object.values(parts))
}

function elementsOf(args: unknown[], { takes }: CallShape): unknown[] {
  const [first] = args
  // The function may empty its batch.
  if (takes === 'batch' && Array.isArray(first)) return first.slice()
  return [takes === 'arguments' && args.length > 1 ? args : first]
}

/** A call with a time limit gets a signal, and may never settle after it. */
function onTimeout(args: unknown[], listener: () => void): Disposable | undefined {
  const last = args.length > 1 ? args.at(-1) : undefined
  const signal = typeof last === 'object' && last !== null && 'signal' in last ? last.signal : undefined
  return signal instanceof AbortSignal ? addAbortListener(signal, listener) : undefined
}

/** A call lasts while its result still computes elements. */
function endingWith(result: unknown, { takes, isIterated, isAwaited }: CallShape, end: () => void): unknown {
  if (Array.isArray(result)) {
    if (takes === 'batch' && result.some(isPromise)) void Promise.all(result.filter(isNative)).then(end, end)
    else end()
    return result
  }
  if (isIterated && typeof result === 'object') {
    if (isIterable(result)) return iterated(result, end)
    if (isAwaited && isAsyncIterable(result)) return asyncIterated(result, end)
  }
  end()
  return result
}

/** Other thenables may begin their work anew for each `then`. */
function isNative(value: unknown): value is Promise<unknown> {
  return types.isPromise(value)
}

function* iterated(elements: Iterable<unknown>, end: () => void): Generator {
  try {
    yield* elements
  } finally {
    end()
  }
}

async function* asyncIterated(elements: AsyncIterable<unknown>, end: () => void): AsyncGenerator {
  try {
    yield* elements
  } finally {
    end()
  }
}

/** The input of a function over a partition. An element is in flight until the function asks for the next. */
class TrackedRows extends Iterator<unknown, undefined, unknown> {
  readonly #rows: Iterator<unknown>
  readonly #tracker: CallTracker
  readonly #site: CallSite
  #call: Call | undefined

  constructor(rows: Iterator<unknown>, tracker: CallTracker, site: CallSite) {
    super()
    this.#rows = rows
    this.#tracker = tracker
    this.#site = site
  }

  override next(): IteratorResult<unknown, undefined> {
    this.#end()
    const row = this.#rows.next()
    if (row.done === true) return row
    if (this.#site.skips > 0) this.#site.skips--
    else this.#call = this.#tracker.begin(this.#site, [row.value])
    return row
  }

  override return(): IteratorResult<unknown, undefined> {
    this.#end()
    this.#rows.return?.()
    return { done: true, value: undefined }
  }

  #end(): void {
    if (this.#call !== undefined) this.#tracker.end(this.#call)
    this.#call = undefined
  }
}
