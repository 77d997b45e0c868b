import { invariant } from '../../../base/errors.ts'
import { exponentialBackoff } from '../../../base/time/backoff.ts'

/**
 * Commits one write at most once, with optimistic concurrency control. The commit is staged as a pending file next to
 * its data, and an atomic rename makes it the next version. There is only one such file, so no retried or delayed
 * request can commit twice, and deleting it guarantees that the write never takes effect. A new table is published by
 * renaming its whole directory.
 */

export const COMMIT = {
  /** Attempts per request, for transient failures. */
  triesMax: 6,
  /** The initial backoff, which doubles with each attempt. */
  firstPauseMs: 50,
  /** A write that has lost this many races for a version reserves the next one. */
  racesMax: 64,
  /** A write that depends on other rows reserves a version sooner, because its validation may run a query. */
  dependentRacesMax: 8,
} as const

export type CommitRequest =
  /** Moves the folder with the data and the pending commit into the table, and its deletion vectors on to the root. */
  | { type: 'move' }
  /** Loads the latest version, and fails if the write conflicts with it. */
  | { type: 'validate'; heedsReservations: boolean }
  /** Waits for the reservations of other writers. */
  | { type: 'wait' }
  /** Makes a reservation, and waits for its turn. */
  | { type: 'reserve' }
  | { type: 'publish'; version: number }
  /** Removes the pending commit. */
  | { type: 'withdraw' }
  /** Checks whether that version is this write's commit. */
  | { type: 'read'; version: number }
  /** Removes the data and the deletion vectors. */
  | { type: 'discard' }

export type CommitEvent =
  /** Answers `move`, `wait`, `reserve`, `publish` and `discard`. */
  | { type: 'done' }
  | { type: 'validated'; version: number }
  /** Answers `validate`: another writer has reserved the next version. */
  | { type: 'reserved' }
  /** Answers `publish`: the pending commit still exists, but another writer has taken the version. */
  | { type: 'taken' }
  /** Answers `publish`: the pending commit does not exist. */
  | { type: 'missing' }
  | { type: 'withdrawn'; wasThere: boolean }
  /** `unknown`: the table was dropped or replaced. */
  | { type: 'read'; found: 'ours' | 'not ours' | 'unknown' }
  /** The request may have taken effect, or may still do so. */
  | { type: 'failed'; error: unknown; isTransient: boolean }

export type CommitOutcome =
  | { type: 'committed'; version: number }
  /** Another writer created the table first. */
  | { type: 'taken' }
  /** Another client removed the pending commit. */
  | { type: 'lost' }
  /** The write has not taken effect, and never will. */
  | { type: 'failed'; error: unknown }
  | { type: 'unknown'; error: unknown }

export type CommitEffect = { request: CommitRequest; pauseMs: number } | { outcome: CommitOutcome }

/** One request is in flight at a time. Each event answers it and yields the next effect. */
export class CommitMachine {
  readonly #isCreation: boolean
  readonly #racesMax: number
  #request: CommitRequest | undefined
  #tries = 0
  #version = 0
  /** Set while a failed `publish` may nevertheless have taken effect. */
  #inDoubt: { error: unknown } | undefined
  /** The outcome to report, unless the write turns out to be committed. */
  #abortOutcome: CommitOutcome = { type: 'lost' }
  #isWithdrawn = false
  #lostRaces = 0
  /** A write waits only once, so that a stream of reservations cannot starve it. */
  #hasWaited = false

  constructor(isCreation: boolean, dependsOnRows = false) {
    this.#isCreation = isCreation
    this.#racesMax = dependsOnRows ? COMMIT.dependentRacesMax : COMMIT.racesMax
  }

  start(): CommitEffect {
    return this.#send(this.#isCreation ? { type: 'publish', version: 0 } : { type: 'move' })
  }

  step(event: CommitEvent): CommitEffect {
    const request = this.#request
    invariant(request !== undefined, 'an event answers a request')
    switch (event.type) {
      case 'done':
        if (request.type === 'publish') return this.#committed()
        return request.type === 'discard' ? this.#end(this.#abortOutcome) : this.#validate()
      case 'reserved':
        return this.#wait('wait')
      case 'validated':
        // Retries are unbounded, because each lost race means that another writer made progress.
        this.#version = event.version + 1
        return this.#send({ type: 'publish', version: this.#version })
      case 'taken':
        if (this.#isCreation) return this.#abort({ type: 'taken' })
        // The version is taken, so no earlier `publish` has succeeded or still can.
        this.#inDoubt = undefined
        return ++this.#lostRaces === this.#racesMax ? this.#wait('reserve') : this.#validate()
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
      this.#inDoubt === undefined || type !== 'validate',
      'no other version is tried while one is in doubt',
    )
    invariant(!this.#isCreation || this.#version === 0, 'a new table begins with version 0')
  }

  #validate(): CommitEffect {
    return this.#send({ type: 'validate', heedsReservations: !this.#hasWaited })
  }

  #wait(type: 'wait' | 'reserve'): CommitEffect {
    this.#hasWaited = true
    return this.#send({ type })
  }

  #failed(request: CommitRequest, error: unknown, isTransient: boolean): CommitEffect {
    if (request.type === 'publish') this.#inDoubt = { error }
    if (isTransient && this.#tries < COMMIT.triesMax)
      return { request, pauseMs: exponentialBackoff(COMMIT.firstPauseMs, this.#tries++ - 1) }
    if (request.type === 'wait' || request.type === 'reserve') return this.#validate()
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

  /** The log cannot show whether the write was committed. */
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
