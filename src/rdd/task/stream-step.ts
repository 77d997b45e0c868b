import type { WireError } from '../../base/errors.ts'
import type { TableCheck } from '../plan/result-rules.ts'
import { rowsBlock, type Block } from './blocks/block.ts'
import { boundedParts } from './row-sizes.ts'
import type { TaskCalls } from './task-calls.ts'

/** The elements of a partition. Those of a chunk are computed as they are read; read it to its end, once. */
export type Chunks = AsyncIterable<Iterable<unknown>>

/** An asynchronous function over a whole partition. The signal aborts when the task needs no more output. */
export type StreamFunction = (
  chunks: Chunks,
  partition: number,
  signal: AbortSignal,
  task: StreamContext,
) => AsyncIterable<readonly unknown[]>

/** Receives the functions that a builtin wraps, then its plain arguments, and returns the function to run. */
export type BuiltinFactory = (...parts: never[]) => (...values: never[]) => unknown

/** How often a task checks for cancellation while it awaits a user function. */
const CANCEL_POLL_MS = 50

/** What a function over a partition needs of its task. */
export interface StreamContext {
  partition: number
  readonly calls: TaskCalls
  /** Throws when the attempt should stop. */
  checkCancelled(): void
  /** Records a warning. The program receives one for each topic when the job ends. */
  warn(topic: string, text: string): void
  /** The error that the program would get if the task threw this. */
  reportOf(thrown: unknown): WireError
  /** @param table See `ResultRules`. */
  tableCheck(table: string, signal: AbortSignal): TableCheck
}

/** Divides chunks of long rows, for a function that holds all it makes of one chunk. */
export async function* boundedChunks<Row>(
  chunks: AsyncIterable<Iterable<Row>>,
): AsyncIterable<Iterable<Row>> {
  for await (const chunk of chunks) yield* boundedParts(chunk)
}

/** Awaits a user's promise, and abandons it if the task is cancelled. */
export async function unlessCancelled<T>(
  waited: PromiseLike<T>,
  context: Pick<StreamContext, 'checkCancelled'>,
): Promise<T> {
  const { promise, resolve, reject } = Promise.withResolvers<T>()
  waited.then(resolve, reject)
  const watch = setInterval(() => {
    try {
      context.checkCancelled()
    } catch (error) {
      reject(error)
    }
  }, CANCEL_POLL_MS)
  try {
    return await promise
  } finally {
    clearInterval(watch)
  }
}

/** Runs a stream function and yields its output as blocks. Cancellation aborts the signal and abandons the function. */
export async function* streamedBlocks(
  fn: StreamFunction,
  chunks: Chunks,
  context: StreamContext,
  partition = context.partition,
): AsyncGenerator<Block, void, undefined> {
  const stop = new AbortController()
  const output = fn(chunks, partition, stop.signal, context)[Symbol.asyncIterator]()
  let isSuspended = false
  try {
    for (let isFirst = true; ; isFirst = false) {
      isSuspended = false
      const { done, value } = await unlessCancelled(output.next(), context)
      if (done === true) return
      isSuspended = true
      // The saves of tables pass their lazy chunks through unread.
      for (const part of Array.isArray(value) ? [value] : boundedParts<unknown>(value)) {
        const rows = Array.isArray(part) ? part : [...part]
        // Single elements count as parts of a block, so that they do not end a batch every few rows.
        if (rows.length > 0) yield rowsBlock(rows, { isPart: rows.length === 1 && !isFirst })
      }
    }
  } finally {
    stop.abort()
    const closed = output.return?.().catch(() => {})
    // The `finally` blocks of the user's generators run before the task ends, unless one of them is what hangs.
    if (isSuspended && closed !== undefined) await unlessCancelled(closed, context)
  }
}

/**
 * Yields each element of a user's async iterable as its own block, so that it passes the next operators before the
 * generator resumes.
 * @param onError Receives the iterable's error.
 */
export async function* awaitedBlocks(
  elements: AsyncIterable<unknown>,
  context: StreamContext,
  onError: (error: unknown) => void,
): AsyncGenerator<Block, void, undefined> {
  const iterator = elements[Symbol.asyncIterator]()
  let isSuspended = false
  try {
    for (;;) {
      isSuspended = false
      const { done, value } = await unlessCancelled(Promise.resolve(iterator.next()), context)
      if (done === true) return
      isSuspended = true
      yield rowsBlock([value], { isPart: true })
    }
  } catch (error) {
    onError(error)
    // After a cancellation this closes the generator as soon as it yields.
    Promise.resolve(iterator.return?.()).catch(() => {})
    throw error
  } finally {
    if (isSuspended) await unlessCancelled(Promise.resolve(iterator.return?.()), context)
  }
}
