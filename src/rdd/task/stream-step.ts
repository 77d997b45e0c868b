import { rowsBlock, type Block } from './blocks/block.ts'

/** The elements of a partition. Those of a chunk are computed as they are read; read it to its end, once. */
export type Chunks = AsyncIterable<Iterable<unknown>>

/** A function over a whole partition that may wait. The signal says that the task wants no more of it. */
export type StreamFunction = (
  chunks: Chunks,
  partition: number,
  signal: AbortSignal,
  task: StreamContext,
) => AsyncIterable<readonly unknown[]>

/**
 * Makes a builtin: gets the functions that it is built around, then plain arguments, and returns the function to run.
 */
export type BuiltinMaker = (...parts: never[]) => (...values: never[]) => unknown

/** How often a task that waits for a function of the user looks whether it should stop. */
const CANCEL_POLL_MS = 50

/** What a function over a partition needs of its task. */
export interface StreamContext {
  partition: number
  /** Throws when the attempt should stop. */
  checkCancelled(): void
  /** The program gets the text when the job ends, once for each topic. */
  warn(topic: string, text: string): void
}

/** Waits for a promise of the user's, unless the task should stop: then the promise is left behind. */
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

/**
 * Runs a function over a partition, and gives what it makes as blocks. A task that is cancelled aborts the signal and
 * leaves the function behind.
 */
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
      const rows = Array.isArray(value) ? value : [...value]
      // Elements that go on one by one must not end a batch every few rows.
      if (rows.length > 0) yield rowsBlock(rows, { isPart: rows.length === 1 && !isFirst })
    }
  } finally {
    stop.abort()
    const closed = output.return?.().catch(() => {})
    // The `finally` blocks of the user's generators run before the task ends, unless one of them is what hangs.
    if (isSuspended && closed !== undefined) await unlessCancelled(closed, context)
  }
}

/**
 * Gives the elements of an async iterable of the user's as blocks of one, so that each passes the next operators before
 * its generator resumes.
 * @param onError Gets what the iterable throws.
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
