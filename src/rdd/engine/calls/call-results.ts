import { types } from 'node:util'
import { copyRow } from '../../../rows/index.ts'
import { isPromise } from '../../../rows/values/awaited.ts'
import { isAsyncIterable, isIterable } from '../../task/blocks/iterables.ts'
import { ENGINE } from '../../task/config.ts'
import { failedWith } from '../../task/failed-element.ts'
import { RowSizes } from '../../task/row-sizes.ts'

/** Turns what calls return, which may be arrays, iterables or generators, into the chunks of a stream. */

/** The largest chunk of results. Chunks start at one result and double, so that a downstream `take` returns early. */
const CHUNK_MAX = 256

/** The rows of one call: those that are there, and the iterator of the others. */
export interface CallResults {
  ready: readonly unknown[]
  /** `input` is what the function was called with, for errors. */
  rest?: { iterator: Iterator<unknown> | AsyncIterator<unknown>; input: unknown }
  /** Set if the call has failed. Its rows are then those of `onError`, if any. */
  failure?: CallFailure | undefined
}

export interface CallFailure {
  error: unknown
  input: unknown
  /** Nothing replaces the result, and the task will report the error. */
  isReported?: true
}

type Lazy = Iterable<unknown> | AsyncIterable<unknown>

/** Excludes strings, whose characters are never the intended results of a batch. */
export function isLazy(value: unknown): value is Lazy {
  return typeof value === 'object' && (isIterable(value) || isAsyncIterable(value))
}

/** `rows.map(async row => …)` gives promises, whose failure is that of the call. A copy, since the array may be reused. */
export function settled(results: unknown[]): unknown[] | Promise<unknown[]> {
  return results.some(isPromise) ? Promise.all(results) : results.slice()
}

/** Reads the results of a call to their end, because a generator may fail halfway. Other values pass unchanged. */
export async function wholeResults(returned: unknown, signal: AbortSignal): Promise<unknown> {
  const results = await returned
  if (Array.isArray(results)) return await settled(results)
  if (!isLazy(results)) return results
  const all: unknown[] = []
  for await (const result of results) {
    signal.throwIfAborted()
    // A generator may change its object for the next row.
    all.push(types.isGeneratorObject(results) ? copyRow(result) : result)
  }
  return all
}

/** Runs a generator beside other calls up to the first object that it yields, which it may change when it resumes. */
export async function firstResults(results: Lazy, input: unknown): Promise<CallResults> {
  if (Array.isArray(results)) return { ready: results }
  const iterator = isIterable(results) ? results[Symbol.iterator]() : results[Symbol.asyncIterator]()
  const ready: unknown[] = []
  for (let next = await iterator.next(); next.done !== true; next = await iterator.next()) {
    ready.push(next.value)
    if (typeof next.value === 'object' && next.value !== null) return { ready, rest: { iterator, input } }
  }
  return { ready }
}

/** Leaves a generator unread until its rows are needed. Promises among them are awaited. */
export function unreadResults(results: Lazy, input: unknown): CallResults {
  async function* awaited(): AsyncGenerator<unknown, void, undefined> {
    for await (const result of results) yield result
  }
  return { ready: [], rest: { iterator: awaited(), input } }
}

/** Joins the results of successive calls into chunks. */
export async function* joinedChunks(
  calls: AsyncIterable<CallResults>,
): AsyncGenerator<readonly unknown[], void, undefined> {
  const sizes = new RowSizes()
  let size = 1
  let bytes = 0
  let chunk: unknown[] = []
  for await (const { ready, rest } of calls) {
    for (const each of ready) {
      bytes = (chunk.length === 0 ? 0 : bytes) + sizes.next(each)
      chunk.push(each)
      if (chunk.length < size && bytes < ENGINE.sliceBytes) continue
      yield chunk
      chunk = []
      size = Math.min(2 * size, CHUNK_MAX)
    }
    if (rest === undefined) continue
    yield* oneByOne(chunk, rest)
    chunk = []
  }
  yield chunk
}

/** Yields the results of each call before it takes the next, which may reuse their buffers. */
export async function* separateChunks(
  calls: AsyncIterable<CallResults>,
): AsyncGenerator<readonly unknown[], void, undefined> {
  for await (const { ready, rest } of calls) {
    if (rest === undefined) yield ready
    else yield* oneByOne(ready, rest)
  }
}

/** Yields a chunk, and then each further row of a generator before it resumes. */
async function* oneByOne(
  first: readonly unknown[],
  { iterator, input }: NonNullable<CallResults['rest']>,
): AsyncGenerator<readonly unknown[], void, undefined> {
  try {
    yield first
    for (let next = await iterator.next(); next.done !== true; next = await iterator.next())
      yield [next.value]
  } catch (error) {
    failedWith(error, input)
    throw error
  } finally {
    await iterator.return?.()
  }
}

export function notIterable(giver: string, value: unknown): TypeError {
  return new TypeError(
    `${giver} gave ${value === null ? 'null' : typeof value}; it must give an iterable or an async iterable, such as an array`,
  )
}
