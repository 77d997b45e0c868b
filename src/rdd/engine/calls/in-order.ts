import { ASYNC_CALLS } from '../../config.ts'
import { failedWith } from '../../task/failed-element.ts'
import { RowSizes } from '../../task/row-sizes.ts'
import type { CallResults } from './call-results.ts'

/** The memory of a finished call beside its rows. */
const CALL_BYTES = 200

interface Call {
  outcome: { results: CallResults } | { error: unknown } | undefined
  bytes: number
  next: Call | undefined
}

export interface InOrderOptions {
  /** The most unfinished calls. */
  concurrency: number
  /** Whether further calls begin while finished ones wait for an earlier call. */
  readsAhead: boolean
  signal: AbortSignal
  /** Once it is true, no further input is read, and the calls that have begun are awaited. */
  isStopped(): boolean
}

/**
 * Calls a function with each input, several at once, and yields the results in input order. A call begins only while
 * the reader waits, so at concurrency 1 a result is used before the next call.
 */
export async function* inOrder<Input>(
  chunks: AsyncIterable<Iterable<Input>>,
  call: (input: Input) => Promise<CallResults>,
  options: InOrderOptions,
): AsyncGenerator<CallResults, void, undefined> {
  const queue = new CallQueue(options)
  reading: for await (const inputs of chunks) {
    for (const input of inputs) {
      if (options.signal.aborted) return
      queue.add(call(input), input)
      while (queue.hasOutcome || queue.isFull) {
        if (queue.hasOutcome) yield queue.take()
        else await queue.nextEnd()
      }
      if (options.isStopped()) break reading
    }
  }
  while (!queue.isEmpty) {
    if (queue.hasOutcome) yield queue.take()
    else await queue.nextEnd()
  }
}

/** The calls whose results have not been taken, oldest first. */
class CallQueue {
  readonly #options: InOrderOptions
  readonly #sizes = new RowSizes()
  #first: Call | undefined
  #last: Call | undefined
  #length = 0
  /** Includes suspended generators, which may hold a connection. */
  #unfinished = 0
  #finishedBytes = 0
  #hasFailed = false
  #onEnd: (() => void) | undefined

  constructor(options: InOrderOptions) {
    this.#options = options
  }

  get isEmpty(): boolean {
    return this.#first === undefined
  }

  /** Whether the oldest call has ended. */
  get hasOutcome(): boolean {
    return this.#first?.outcome !== undefined
  }

  /** After a failure no call begins, because its result would be thrown away. */
  get isFull(): boolean {
    const { concurrency, readsAhead } = this.#options
    if (this.#hasFailed || this.#unfinished >= concurrency) return true
    return this.#length >= concurrency && (!readsAhead || this.#finishedBytes >= ASYNC_CALLS.aheadBytesMax)
  }

  add(promise: Promise<CallResults>, input: unknown): void {
    const call: Call = { outcome: undefined, bytes: 0, next: undefined }
    if (this.#last === undefined) this.#first = call
    else this.#last.next = call
    this.#last = call
    this.#length += 1
    this.#unfinished += 1
    promise
      .then(results => this.#onResults(call, results))
      .catch((error: unknown) => {
        failedWith(error, input)
        call.outcome = { error }
        this.#hasFailed = true
        this.#onEnd?.()
      })
  }

  #onResults(call: Call, results: CallResults): void {
    if (call !== this.#first) call.bytes = CALL_BYTES + this.#sizes.sum(results.ready)
    call.outcome = { results }
    this.#finishedBytes += call.bytes
    if (results.rest === undefined) this.#unfinished -= 1
    this.#onEnd?.()
  }

  nextEnd(): Promise<void> {
    return new Promise(resolve => {
      this.#onEnd = resolve
    })
  }

  /** Removes the oldest call, which must have ended. @throws its error */
  take(): CallResults {
    const { outcome, bytes = 0, next } = this.#first ?? {}
    if (outcome === undefined || 'error' in outcome) throw outcome?.error
    this.#first = next
    if (next === undefined) this.#last = undefined
    this.#length -= 1
    this.#finishedBytes -= bytes
    if (outcome.results.rest !== undefined) this.#unfinished -= 1
    return outcome.results
  }
}
