/**
 * Runs `work` on the items in order, at most `concurrency` at a time. After the first error it starts no more, aborts
 * the signal of the running calls, waits for them, and throws that error.
 */
export async function inParallel<Item>(
  items: Iterable<Item> | AsyncIterable<Item>,
  concurrency: number,
  signal: AbortSignal | undefined,
  work: (item: Item, signal: AbortSignal) => Promise<void>,
): Promise<void> {
  const stop = new AbortController()
  const either = signal === undefined ? stop.signal : AbortSignal.any([signal, stop.signal])
  const source = iterate(items)
  const worker = async (): Promise<void> => {
    try {
      for (;;) {
        either.throwIfAborted()
        const { done, value } = await source.next()
        if (done === true) return
        await work(value, either)
      }
    } catch (error) {
      if (!stop.signal.aborted) stop.abort(error)
      throw error
    }
  }
  const ends = await Promise.allSettled(Array.from({ length: concurrency }, worker))
  await source.return()
  if (ends.some(({ status }) => status === 'rejected')) {
    signal?.throwIfAborted()
    throw stop.signal.reason
  }
}

/** An async generator queues concurrent `next` calls, so the workers can share it. */
async function* iterate<Item>(items: Iterable<Item> | AsyncIterable<Item>): AsyncGenerator<Item, void> {
  yield* items
}
