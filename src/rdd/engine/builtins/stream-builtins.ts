import { isAsyncIterable, isIterable } from '../../task/blocks/iterables.ts'
import type { BuiltinFactory, Chunks, StreamFunction } from '../../task/stream-step.ts'
import {
  firstResults,
  isLazy,
  joinedChunks,
  notIterable,
  separateChunks,
  settled,
  unreadResults,
  wholeResults,
  type CallResults,
} from '../calls/call-results.ts'
import { Caller, type Invoke } from '../calls/caller.ts'
import { callEach, POLICY, policyOf, type Called, type Calling, type NewerOptions } from '../calls/calling.ts'
import { pipe, type PipeOptions } from './pipe.ts'
import { checkedCalls, type CheckedCalls } from './result-builtins.ts'
import { resultOfSetup } from './setup-cache.ts'

/** Builtins of `stream` steps, which process a whole partition asynchronously. */

interface BatchSettings {
  batchSize: number
  retries: number
}

export const STREAM_BUILTINS: Record<string, BuiltinFactory> = {
  mapAsync: forEachElement('mapAsync', async (element, { fn, caller }) => {
    const { result, failure } = await caller.call(element, (...further) => fn(element, ...further))
    return { ready: [result], failure }
  }),
  flatMapAsync: forEachElement('flatMapAsync', async (element, calling) => {
    const { fn, caller } = calling
    const invoke: Invoke = (...further) => fn(element, ...further)
    const { result, failure } = await caller.call(
      element,
      caller.needsWholeResults ? toEnd(invoke, calling.signal) : invoke,
    )
    if (!isIterable(result) && !isAsyncIterable(result))
      throw notIterable('the function of flatMapAsync', result)
    return { ...(await firstResults(result, element)), failure }
  }),
  /** Calls the function with each element, and yields no rows. */
  forEachAsync: forEachElement('forEachAsync', async (element, { fn, caller }) => {
    const { failure } = await caller.call(element, (...further) => fn(element, ...further))
    return { ready: [], failure }
  }),
  /** The settings follow the functions, of which the setup may be absent. */
  mapBatches: (fn: Called, second: BatchSettings | (() => unknown), third: BatchSettings): StreamFunction =>
    typeof second === 'function' ? mapBatches(fn, second, third) : mapBatches(fn, undefined, second),
  /** The options follow the functions, of which `onError` may be absent. They add to those that `fn` has. */
  withPolicy: (fn: Called, second: NewerOptions | Called, third: NewerOptions): Called =>
    Object.assign((...args: unknown[]) => fn(...args), {
      [POLICY]: { ...fn[POLICY], ...(typeof second === 'function' ? { ...third, onError: second } : second) },
    }),
  pipe:
    (options: PipeOptions): StreamFunction =>
    (chunks, _partition, signal) =>
      pipe(options, chunks, signal),
}

type AsyncFunction = (element: unknown) => unknown
type BatchFunction = (rows: unknown[], resource: unknown) => unknown

/** For the optimizer (see `builtinModel`). They take single elements instead of chunks, and promises count as their values. */
export const STREAM_MODELS: Record<string, BuiltinFactory> = {
  mapAsync: (fn: AsyncFunction) => (elements: Iterable<unknown>) =>
    Array.from(elements, element => fn(element)),
  flatMapAsync: (fn: (element: unknown) => Iterable<unknown>) =>
    function* (elements: Iterable<unknown>) {
      for (const element of elements) yield* fn(element)
    },
  forEachAsync: (fn: AsyncFunction) => (elements: Iterable<unknown>) =>
    Array.from(elements, element => void fn(element)),
  // The result of a setup outlives the task, so it counts as unknown.
  mapBatches: (fn: BatchFunction, setup: unknown) => (elements: Iterable<unknown>) =>
    fn([...elements], Reflect.get(globalThis, String(setup))),
}

/** The builtin of an operator that makes one call for each element. */
function forEachElement(
  operator: string,
  call: (element: unknown, calling: Calling) => Promise<CallResults>,
): BuiltinFactory {
  return (fn: Called, concurrency: number, retries = 0, checked?: CheckedCalls): StreamFunction => {
    if (checked !== undefined) return checkedCalls(operator, fn, { ...checked, concurrency, retries })
    return (chunks, _partition, signal, task) => {
      const calling = { fn, caller: new Caller(policyOf(operator, fn, retries), task, signal), signal, task }
      const each = (element: unknown): Promise<CallResults> => call(element, calling)
      return joinedChunks(callEach(chunks, each, concurrency, calling))
    }
  }
}

function mapBatches(
  fn: Called,
  setup: (() => unknown) | undefined,
  { batchSize, retries }: BatchSettings,
): StreamFunction {
  const { concurrency = 1 } = fn[POLICY] ?? {}
  return (chunks, _partition, signal, task) => {
    const caller = new Caller(policyOf('mapBatches', fn, retries), task, signal)
    let resource: Promise<unknown> | undefined
    const call = async (rows: unknown[]): Promise<CallResults> => {
      const loaded = setup && (await (resource ??= caller.setUp(rows, () => resultOfSetup(setup, signal))))
      signal.throwIfAborted()
      task.checkCancelled()
      // Each try gets an array of its own, which it may empty or sort.
      const invoke: Invoke = (...further) => fn(rows.slice(), loaded, ...further)
      const isWhole = caller.needsWholeResults || concurrency > 1
      const { result: results, failure } = await caller.call(
        rows,
        isWhole ? toEnd(invoke, signal) : toArrayEnd(invoke),
      )
      // The array of `onError` may hold promises too.
      if (Array.isArray(results)) return { ready: await settled(results), failure }
      if (!isLazy(results)) throw notIterable('the function of mapBatches', results)
      return { ...unreadResults(results, rows), failure }
    }
    return separateChunks(callEach(batchesOf(chunks, batchSize), call, concurrency, { caller, signal, task }))
  }
}

/** Makes reading the results part of the call. */
function toEnd(invoke: Invoke, signal: AbortSignal): Invoke {
  return (...further) => wholeResults(invoke(...further), further[0]?.signal ?? signal)
}

/** Makes the promises in an array part of the call, and leaves a generator unread. */
function toArrayEnd(invoke: Invoke): Invoke {
  return async () => {
    const results = await invoke()
    return Array.isArray(results) ? await settled(results) : results
  }
}

/** Each chunk has one batch. */
async function* batchesOf(chunks: Chunks, size: number): AsyncGenerator<[unknown[]], void, undefined> {
  let rows: unknown[] = []
  for await (const elements of chunks) {
    for (const element of elements) {
      if (rows.push(element) < size) continue
      yield [rows]
      rows = []
    }
  }
  if (rows.length > 0) yield [rows]
}
