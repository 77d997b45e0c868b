import { raceAbort } from '../base/index.ts'
import type { QueryInput } from '../sql/serving.ts'
import { SQL_API } from './config.ts'
import { versionOf, type InputVersion, type Present } from './input-versions.ts'
import type { Answer, QueryListener } from './query-process.ts'

export type StartRun = (signal: AbortSignal, listener?: QueryListener) => Promise<Answer>

export interface WholeResult {
  bytes: Uint8Array
  warnings: readonly string[]
  /** The lines that its run added to the log. */
  notes: readonly string[]
  versions: readonly InputVersion[]
}

/**
 * One run of a query. Its *owner*, the request that started it, gets the answer as a stream. Equal requests wait for the
 * whole result. It is cancelled when none of them has a use for it.
 */
export class SharedRun {
  /** Those of the inputs that it has read so far. */
  readonly versions: InputVersion[] = []
  readonly #result = Promise.withResolvers<WholeResult | undefined>()
  readonly #stop = new AbortController()
  readonly #owner: AbortSignal
  readonly #started: Promise<Answer>
  /** The pieces that have been requested ahead of the owner, so that a slow owner delays nobody. */
  readonly #ahead: Promise<IteratorResult<Uint8Array, void>>[] = []
  #isShared = true
  #waiters = 0

  /** @param owner Aborts when the owner no longer reads. */
  constructor(start: StartRun, owner: AbortSignal, present: () => Present) {
    const notes: string[] = []
    this.#owner = owner
    this.#started = start(this.#stop.signal, {
      onNote: text => notes.push(text),
      onInput: input => this.#record(input, present()),
    })
    this.#collect(notes).catch(this.#result.reject)
    owner.addEventListener('abort', () => this.#cancelIfUnwanted(), { once: true })
  }

  /** Undefined as soon as the result turns out to be uncacheable or too large. Rejects with the query's error. */
  get result(): Promise<WholeResult | undefined> {
    return this.#result.promise
  }

  get isFull(): boolean {
    return this.#waiters >= SQL_API.sharingMax
  }

  /** For the owner. */
  async answer(): Promise<Answer> {
    const { pieces, warnings } = await raceAbort(this.#started, this.#owner)
    return { pieces: this.#follow(pieces), warnings }
  }

  /** Like `result`, but keeps the query running until the signal aborts. */
  async wait(signal: AbortSignal): Promise<WholeResult | undefined> {
    this.#waiters++
    try {
      return await raceAbort(this.result, signal)
    } finally {
      this.#waiters--
      this.#cancelIfUnwanted()
    }
  }

  #record(input: QueryInput, present: Present): void {
    const version = versionOf(input, present)
    if (version === undefined) this.#stopSharing()
    else this.versions.push({ input, version })
  }

  async #collect(notes: readonly string[]): Promise<void> {
    const { pieces, warnings } = await this.#started
    const held: Uint8Array[] = []
    for (let heldBytes = 0; this.#isShared && heldBytes <= SQL_API.cachedResultBytes;) {
      const requested = pieces.next()
      this.#ahead.push(requested)
      const next = await requested
      if (next.done === true) {
        // A small Buffer would retain the whole pool that it is cut from.
        const bytes = new Uint8Array(Buffer.concat(held))
        return this.#result.resolve({ bytes, warnings, notes, versions: this.versions })
      }
      held.push(next.value)
      heldBytes += next.value.byteLength
    }
    this.#stopSharing()
  }

  /** `#collect` awaits each piece first, and so has requested the next one before this looks for it. */
  async *#follow(pieces: Answer['pieces']): Answer['pieces'] {
    for (;;) {
      const next = await raceAbort(this.#ahead.shift() ?? pieces.next(), this.#owner)
      if (next.done === true) return
      yield next.value
    }
  }

  #stopSharing(): void {
    this.#isShared = false
    this.#result.resolve(undefined)
  }

  #cancelIfUnwanted(): void {
    if (!this.#owner.aborted || this.#waiters > 0) return
    this.#stopSharing()
    this.#stop.abort(this.#owner.reason)
  }
}
