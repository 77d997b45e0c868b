import { ASYNC_CALLS } from '../../config.ts'
import { isPromise } from '../../../rows/values/awaited.ts'
import { failedWith } from '../../task/failed-element.ts'

type Each = (element: unknown) => unknown

/** Limits the concurrent calls of an async `forEach` function. After a failure, no further call starts. */
export class ConcurrentCalls {
  #inFlight = 0
  #failure: { error: unknown } | undefined
  #wake: () => void = () => {}

  add(call: PromiseLike<unknown>, element: unknown): void {
    this.#inFlight++
    const ended = (): void => {
      this.#inFlight--
      this.#wake()
    }
    call.then(ended, (error: unknown) => {
      failedWith(error, element)
      this.#failure ??= { error }
      ended()
    })
  }

  /** Calls the function with each element as the limit allows. The last calls may still be in flight on return. */
  async each(fn: Each, elements: Iterable<unknown>, signal?: AbortSignal): Promise<void> {
    for (const element of elements) {
      if (this.#isBlocked(ASYNC_CALLS.concurrency)) {
        await this.#fewerThan(ASYNC_CALLS.concurrency)
        signal?.throwIfAborted()
      }
      try {
        const call = called(fn, element)
        if (isPromise(call)) this.add(call, element)
      } catch (error) {
        // The loop that yields the elements knows the line of a file that this one came from.
        elements[Symbol.iterator]().throw?.(error)
        throw error
      }
    }
  }

  async end(): Promise<void> {
    await this.#fewerThan(1)
  }

  #isBlocked(calls: number): boolean {
    return this.#inFlight >= calls || this.#failure !== undefined
  }

  async #fewerThan(calls: number): Promise<void> {
    while (this.#inFlight >= calls && this.#failure === undefined) {
      await new Promise<void>(resolve => {
        this.#wake = resolve
      })
    }
    if (this.#failure !== undefined) throw this.#failure.error
  }
}

/** Calls the function with each element of a partition. Returns a promise only if the function does. */
export function callEach(fn: Each, elements: Iterator<unknown>): undefined | Promise<void> {
  for (let next = elements.next(); next.done !== true; next = elements.next()) {
    const call = called(fn, next.value)
    if (isPromise(call)) return waitForEach(fn, call, next.value, elements)
  }
  return undefined
}

async function waitForEach(
  fn: Each,
  first: PromiseLike<unknown>,
  element: unknown,
  others: Iterator<unknown>,
): Promise<void> {
  const calls = new ConcurrentCalls()
  calls.add(first, element)
  await calls.each(fn, Iterator.from(others))
  await calls.end()
}

function called(fn: Each, element: unknown): unknown {
  try {
    return fn(element)
  } catch (error) {
    failedWith(error, element)
    throw error
  }
}
