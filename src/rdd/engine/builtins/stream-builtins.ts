import { isIterable } from '../blocks/iterables.ts'
import { failedWith } from '../failed-element.ts'
import { pipe, type PipeOptions } from './pipe.ts'
import type { BuiltinMaker } from './shared-builtins.ts'
import type { Chunks, StreamFunction } from '../stream-step.ts'

/** Builtins of `stream` steps: they take a whole partition as it comes, and may wait. */

type AsyncFunction = (element: unknown) => unknown

/**
 * At most so many results are handed on at once. The first go alone, so that a `take` behind them waits for little.
 */
const CHUNK_MAX = 256

export const STREAM_BUILTINS: Record<string, BuiltinMaker> = {
  mapAsync: (fn: AsyncFunction, concurrency: number): StreamFunction => {
    const one = async (element: unknown): Promise<Elements> => ({ ready: [await fn(element)], element })
    return (chunks, _partition, signal) => flattened(inOrder(chunks, one, concurrency, signal))
  },
  flatMapAsync: (fn: AsyncFunction, concurrency: number): StreamFunction => {
    const begun = async (element: unknown): Promise<Elements> => readAhead(await fn(element), element)
    return (chunks, _partition, signal) => flattened(inOrder(chunks, begun, concurrency, signal))
  },
  /** Calls the function with each element, and gives nothing on. */
  forEachAsync: (fn: AsyncFunction, concurrency: number): StreamFunction =>
    async function* (chunks, _partition, signal) {
      for await (const _ of inOrder(chunks, fn, concurrency, signal)) yield []
    },
  pipe:
    (options: PipeOptions): StreamFunction =>
    (chunks, _partition, signal) =>
      pipe(options, chunks, signal),
}

/**
 * Gives results in the order of the elements. At most `concurrency` calls are under way or wait for an earlier one.
 */
async function* inOrder<T>(
  chunks: Chunks,
  fn: (element: unknown) => T,
  concurrency: number,
  signal: AbortSignal,
): AsyncGenerator<Awaited<T>, void, undefined> {
  const calls: Promise<Awaited<T>>[] = []
  for await (const elements of chunks) {
    for (const element of elements) {
      if (signal.aborted) return
      const call = called(fn, element)
      // Seen when its turn comes; if an earlier one fails, never.
      call.catch(() => {})
      calls.push(call)
      if (calls.length >= concurrency) yield await calls.shift()!
    }
  }
  for (const call of calls) yield await call
}

/** Calls the function. When it throws at once, the promise rejects, too. */
async function called<T>(fn: (element: unknown) => T, element: unknown): Promise<Awaited<T>> {
  try {
    return await fn(element)
  } catch (error) {
    failedWith(error, element)
    throw error
  }
}

/** What one call of flatMapAsync gives: elements that are there, and an iterator that has not made the rest yet. */
interface Elements {
  ready: readonly unknown[]
  rest?: Iterator<unknown> | AsyncIterator<unknown>
  /** What the function was called with, for errors. */
  element: unknown
}

/** Runs a generator beside other calls up to the first object that it yields, which it may change when it resumes. */
async function readAhead(value: unknown, element: unknown): Promise<Elements> {
  if (Array.isArray(value)) return { ready: value, element }
  const rest = iteratorOf(value)
  const ready: unknown[] = []
  for (let next = await rest.next(); next.done !== true; next = await rest.next()) {
    ready.push(next.value)
    if (typeof next.value === 'object' && next.value !== null) return { ready, rest, element }
  }
  return { ready, element }
}

async function* flattened(
  calls: AsyncIterable<Elements>,
): AsyncGenerator<readonly unknown[], void, undefined> {
  let size = 1
  let chunk: unknown[] = []
  for await (const { ready, rest, element } of calls) {
    for (const each of ready) {
      if (chunk.push(each) < size) continue
      yield chunk
      chunk = []
      size = Math.min(2 * size, CHUNK_MAX)
    }
    if (rest === undefined) continue
    try {
      yield chunk
      chunk = []
      const pull = (): ReturnType<typeof rest.next> => rest.next()
      for (let next = await called(pull, element); next.done !== true; next = await called(pull, element))
        yield [next.value]
    } finally {
      await rest.return?.()
    }
  }
  yield chunk
}

function iteratorOf(value: unknown): Iterator<unknown> | AsyncIterator<unknown> {
  if (isIterable(value)) return value[Symbol.iterator]()
  if (typeof value === 'object' && value !== null && Symbol.asyncIterator in value)
    return (value as AsyncIterable<unknown>)[Symbol.asyncIterator]()
  throw new TypeError(
    `the function of flatMapAsync gave ${value === null ? 'null' : typeof value}; it must give an iterable or an async iterable`,
  )
}
