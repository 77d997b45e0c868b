import { isAsyncIterable, isIterable } from '../../task/blocks/iterables.ts'
import type { BuiltinFactory, Chunks, StreamContext, StreamFunction } from '../../task/stream-step.ts'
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
import { Caller, type CallPolicy, type Invoke } from '../calls/caller.ts'
import { inOrder } from '../calls/in-order.ts'
import { pipe, type PipeOptions } from './pipe.ts'
import { resultOfSetup } from './setup-cache.ts'

/** Builtins of `stream` steps, which process a whole partition asynchronously. */

/** A user's function. `withPolicy` attaches the options that are not among the settings of its step. */
type Called = ((...args: unknown[]) => unknown) & { [POLICY]?: NewerOptions }
type NewerOptions = Omit<CallPolicy, 'retries'> & { concurrency?: number }
const POLICY = Symbol('policy')

interface BatchSettings {
  batchSize: number
  retries: number
}

/** What an operator needs to call its function in one task. */
interface Calling {
  fn: Called
  caller: Caller
  signal: AbortSignal
  task: StreamContext
}

export const STREAM_BUILTINS: Record<string, BuiltinFactory> = {
  mapAsync: forEachElement(async (element, { fn, caller }) => ({
    ready: [await caller.call(element, (...further) => fn(element, ...further))],
  })),
  flatMapAsync: forEachElement(async (element, calling) => {
    const { fn, caller } = calling
    const invoke: Invoke = (...further) => fn(element, ...further)
    const results = await caller.call(element, caller.needsWholeResults ? toEnd(invoke, calling) : invoke)
    if (!isIterable(results) && !isAsyncIterable(results))
      throw notIterable('the function of flatMapAsync', results)
    return await firstResults(results, element)
  }, 'flatMapAsync'),
  /** Calls the function with each element, and yields no rows. */
  forEachAsync: forEachElement(async (element, { fn, caller }) => {
    await caller.call(element, (...further) => fn(element, ...further))
    return { ready: [] }
  }),
  /** The settings follow the functions, of which the setup may be absent. */
  mapBatches: (fn: Called, second: BatchSettings | (() => unknown), third: BatchSettings): StreamFunction =>
    typeof second === 'function' ? mapBatches(fn, second, third) : mapBatches(fn, undefined, second),
  /** The options follow the functions, of which `onError` may be absent. */
  withPolicy: (fn: Called, second: NewerOptions | Called, third: NewerOptions): Called =>
    Object.assign((...args: unknown[]) => fn(...args), {
      [POLICY]: typeof second === 'function' ? { ...third, onError: second } : second,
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

/** The builtin of an operator that makes one call for each element. @param ofRows Its name, if a call gives any number of rows. */
function forEachElement(
  call: (element: unknown, calling: Calling) => Promise<CallResults>,
  ofRows?: string,
): BuiltinFactory {
  return (fn: Called, concurrency: number, retries = 0): StreamFunction =>
    (chunks, _partition, signal, task) => {
      const calling = {
        fn,
        caller: new Caller(policyOf(fn, retries, ofRows), task.calls, signal),
        signal,
        task,
      }
      const options = { concurrency, readsAhead: !task.calls.mayStopEarly, signal }
      return joinedChunks(inOrder(chunks, element => call(element, calling), options))
    }
}

function mapBatches(
  fn: Called,
  setup: (() => unknown) | undefined,
  { batchSize, retries }: BatchSettings,
): StreamFunction {
  const { concurrency = 1 } = fn[POLICY] ?? {}
  return (chunks, _partition, signal, task) => {
    const caller = new Caller(policyOf(fn, retries, 'mapBatches'), task.calls, signal)
    let resource: Promise<unknown> | undefined
    const call = async (rows: unknown[]): Promise<CallResults> => {
      const loaded = setup && (await (resource ??= caller.setUp(() => resultOfSetup(setup, signal))))
      signal.throwIfAborted()
      task.checkCancelled()
      // Each try gets an array of its own, which it may empty or sort.
      const invoke: Invoke = (...further) => fn(rows.slice(), loaded, ...further)
      const isWhole = caller.needsWholeResults || concurrency > 1
      const results = await caller.call(rows, isWhole ? toEnd(invoke, { signal, task }) : toArrayEnd(invoke))
      // The array of `onError` may hold promises too.
      if (Array.isArray(results)) return { ready: await settled(results) }
      if (!isLazy(results)) throw notIterable('the function of mapBatches', results)
      return unreadResults(results, rows)
    }
    const options = { concurrency, readsAhead: !task.calls.mayStopEarly, signal }
    return separateChunks(inOrder(batchesOf(chunks, batchSize), call, options))
  }
}

/** @param ofRows The operator, if `onError` must give rows. A message would otherwise become a row for each character. */
function policyOf(fn: Called, retries: number, ofRows: string | undefined): CallPolicy {
  const policy = { ...fn[POLICY], retries }
  const { onError } = policy
  if (onError === undefined || ofRows === undefined) return policy
  const checked = async (error: unknown, input: unknown): Promise<unknown> => {
    const rows = await onError(error, input)
    if (!isLazy(rows)) throw Object.assign(notIterable(`onError of ${ofRows}`, rows), { cause: error })
    return rows
  }
  return { ...policy, onError: checked }
}

/** Makes reading the results part of the call. */
function toEnd(invoke: Invoke, { signal, task }: Pick<Calling, 'signal' | 'task'>): Invoke {
  return (...further) => wholeResults(invoke(...further), further[0]?.signal ?? signal, task)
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
