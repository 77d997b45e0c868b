import { invariant } from '../../../base/errors.ts'

/**
 * Publishes one write to a table, at most once. The commit waits as a pending file beside its data, and a rename makes it the
 * next version. That file exists once, so no repeated or delayed request can commit twice, and whoever removes it knows that the
 * write will never take effect. For a new table, the pending thing is its whole directory.
 */

export const COMMIT = {
  /** Of each request, after failures that may pass. */
  triesMax: 6,
  /** It doubles with each try. */
  firstPauseMs: 50,
} as const

export type CommitRequest =
  /** Moves the folder with the data and the pending commit into the table. */
  | { type: 'move' }
  /** Finds the latest version, and fails if the write conflicts with it. */
  | { type: 'look' }
  | { type: 'publish'; version: number }
  /** Removes the pending commit. */
  | { type: 'withdraw' }
  /** Finds out whose commit that version is. */
  | { type: 'read'; version: number }
  /** Removes the data. */
  | { type: 'discard' }

export type CommitEvent =
  /** Of `move`, `publish` and `discard`. */
  | { type: 'done' }
  | { type: 'looked'; version: number }
  /** Of `publish`: the pending commit is there, but so is that version. */
  | { type: 'taken' }
  /** Of `publish`: the pending commit is not there. */
  | { type: 'missing' }
  | { type: 'withdrawn'; wasThere: boolean }
  /** `unknown`: the table is gone, or is another one. */
  | { type: 'read'; found: 'ours' | 'not ours' | 'unknown' }
  /** The request may have taken effect, or may still do so. */
  | { type: 'failed'; error: unknown; isTransient: boolean }

export type CommitOutcome =
  | { type: 'committed'; version: number }
  /** Of a new table: its directory was made by somebody else. */
  | { type: 'taken' }
  /** The pending commit was removed by somebody else. */
  | { type: 'lost' }
  /** The write has not taken effect, and never will. */
  | { type: 'failed'; error: unknown }
  | { type: 'unknown'; error: unknown }

export type CommitEffect = { request: CommitRequest; pauseMs: number } | { outcome: CommitOutcome }

/** One request is under way at a time. Each event answers it, and gives the next effect. */
export class CommitMachine {
  readonly #isCreation: boolean
  #request: CommitRequest | undefined
  #tries = 0
  #version = 0
  /** The failure of a `publish` that may have taken effect all the same. */
  #inDoubt: { error: unknown } | undefined
  /** What the write comes to, unless it turns out to be committed. */
  #abortOutcome: CommitOutcome = { type: 'lost' }
  #isWithdrawn = false

  constructor(isCreation: boolean) {
    this.#isCreation = isCreation
  }

  start(): CommitEffect {
    return this.#send(this.#isCreation ? { type: 'publish', version: 0 } : { type: 'move' })
  }

  step(event: CommitEvent): CommitEffect {
    const request = this.#request
    invariant(request !== undefined, 'an event answers a request')
    switch (event.type) {
      case 'done':
        if (request.type === 'move') return this.#send({ type: 'look' })
        return request.type === 'publish' ? this.#committed() : this.#end(this.#abortOutcome)
      case 'looked':
        // Each lost race is another writer's progress, so their number has no bound.
        this.#version = event.version + 1
        return this.#send({ type: 'publish', version: this.#version })
      case 'taken':
        if (this.#isCreation) return this.#abort({ type: 'taken' })
        // No earlier request has worked, and none can any more.
        this.#inDoubt = undefined
        return this.#send({ type: 'look' })
      case 'missing':
        return this.#send({ type: 'read', version: this.#version })
      case 'withdrawn':
        this.#isWithdrawn = event.wasThere
        return this.#inDoubt === undefined
          ? this.#notCommitted()
          : this.#send({ type: 'read', version: this.#version })
      case 'read':
        if (event.found === 'ours') return this.#committed()
        return event.found === 'unknown' ? this.#undecided() : this.#notCommitted()
      case 'failed':
        return this.#failed(request, event.error, event.isTransient)
    }
  }

  assertInvariants(): void {
    const type = this.#request?.type
    invariant(this.#tries <= COMMIT.triesMax, 'a request is repeated a bounded number of times')
    invariant(type !== 'discard' || this.#isWithdrawn, 'data are removed only after their commit')
    invariant(!this.#isWithdrawn || type !== 'publish', 'a withdrawn commit is not published')
    invariant(
      this.#inDoubt === undefined || type !== 'look',
      'no other version is tried while one is in doubt',
    )
    invariant(!this.#isCreation || this.#version === 0, 'a new table begins with version 0')
  }

  #failed(request: CommitRequest, error: unknown, isTransient: boolean): CommitEffect {
    if (request.type === 'publish') this.#inDoubt = { error }
    if (isTransient && this.#tries < COMMIT.triesMax)
      return { request, pauseMs: COMMIT.firstPauseMs * 2 ** (this.#tries++ - 1) }
    if (request.type === 'discard') return this.#end(this.#abortOutcome)
    if (request.type === 'withdraw') return this.#undecided()
    // A missing pending commit may have been published by a request that the client repeated on its own.
    if (request.type === 'read') this.#inDoubt ??= { error }
    return request.type === 'read' ? this.#undecided() : this.#abort({ type: 'failed', error })
  }

  #abort(outcome: CommitOutcome): CommitEffect {
    this.#abortOutcome = outcome
    return this.#send({ type: 'withdraw' })
  }

  /** The log gives no answer. */
  #undecided(): CommitEffect {
    if (this.#inDoubt === undefined || this.#isWithdrawn) return this.#notCommitted()
    return this.#end({ type: 'unknown', error: this.#inDoubt.error })
  }

  #notCommitted(): CommitEffect {
    return this.#isWithdrawn && !this.#isCreation
      ? this.#send({ type: 'discard' })
      : this.#end(this.#abortOutcome)
  }

  #committed(): CommitEffect {
    return this.#end({ type: 'committed', version: this.#version })
  }

  #send(request: CommitRequest): CommitEffect {
    this.#request = request
    this.#tries = 1
    return { request, pauseMs: 0 }
  }

  #end(outcome: CommitOutcome): CommitEffect {
    this.#request = undefined
    return { outcome }
  }
}
