import { raceAbort, withStallTimeout } from '../../base/index.ts'
import type { AbortOptions, ApplyContext, Clock, ShoalError } from '../../base/index.ts'
import { inSlices } from './in-slices.ts'
import type { RaftEntry, Snapshot } from '../raft/raft-types.ts'

export type ReplayedEntry = Extract<RaftEntry, { kind: 'command' }>

/** The replicated state machine. It must be deterministic; an `apply` that throws stops the peer. */
export interface StateMachine {
  apply(command: Uint8Array, context: ApplyContext): unknown
  snapshot(): Uint8Array
  /**
   * Restores the state in steps, while it is iterated. Readers see the old state between two steps, and the new one
   * after the last.
   */
  restore(snapshot: Uint8Array): Iterable<unknown>
  /**
   * Builds a snapshot in another thread by replaying `entries` on `base`, or on the empty state. May take ownership of
   * `base`. Without this method, `snapshot` takes all snapshots and blocks the main thread.
   */
  replay?(
    base: Uint8Array | undefined,
    entries: readonly ReplayedEntry[],
    signal: AbortSignal,
  ): Promise<Uint8Array>
}

export interface LogApplierInit {
  stateMachine: StateMachine
  /** The last entry that the state machine has applied already. */
  appliedIndex: number
  clock: Clock
  /** Aborted when the log stops: nothing is applied any more. */
  signal: AbortSignal
}

/** Applies committed entries to the state machine, in order, and wakes the calls that wait for one of them. */
export class LogApplier {
  readonly #stateMachine: StateMachine
  readonly #clock: Clock
  readonly #signal: AbortSignal
  #index: number
  /** Results of the last applied batch, until their proposers have been answered. */
  #results = new Map<number, unknown>()
  /** Each with the index that it waits for, and with a timeout of its own. */
  #waiters = new Map<PromiseWithResolvers<void>, { wanted: number; onProgress: () => void }>()

  constructor({ stateMachine, appliedIndex, clock, signal }: LogApplierInit) {
    this.#stateMachine = stateMachine
    this.#index = appliedIndex
    this.#clock = clock
    this.#signal = signal
  }

  /** Everything up to here is applied. */
  get index(): number {
    return this.#index
  }

  /** @param keepResults whether a local proposer will call `resultOf` */
  async apply(entries: readonly RaftEntry[], keepResults: boolean): Promise<void> {
    this.#results.clear()
    await inSlices(this.#applying(entries, keepResults), this.#clock, {
      signal: this.#signal,
      onPause: () => this.#notifyWaiters(),
    })
    this.#notifyWaiters()
  }

  *#applying(entries: readonly RaftEntry[], keepResults: boolean): Generator<undefined> {
    for (const entry of entries) {
      if (entry.kind === 'command') {
        const { index, term, timeMs } = entry
        const result = this.#stateMachine.apply(entry.data, { index, term, timeMs })
        if (keepResults) this.#results.set(index, result)
      }
      this.#index = entry.index
      yield
    }
  }

  /** What `apply` returned for an entry of the last call. */
  resultOf(index: number): unknown {
    return this.#results.get(index)
  }

  async restore(snapshot: Snapshot): Promise<void> {
    this.#results.clear()
    await inSlices(this.#stateMachine.restore(snapshot.data), this.#clock, { signal: this.#signal })
    if (this.#signal.aborted) return
    this.#index = snapshot.index
    this.#notifyWaiters()
  }

  /**
   * Waits until the entry is applied locally. Rejects with TIMEOUT after `timeoutMs` without progress, with CANCELLED,
   * or with the reason given to `failAll`.
   */
  async wait(index: number, timeoutMs: number, { signal }: AbortOptions): Promise<void> {
    if (index <= this.#index) return
    using deadline = withStallTimeout(`applying log entry ${index}`, timeoutMs, signal)
    const waiter = Promise.withResolvers<void>()
    this.#waiters.set(waiter, { wanted: index, onProgress: deadline.onProgress })
    try {
      await raceAbort(waiter.promise, deadline)
    } finally {
      this.#waiters.delete(waiter)
    }
  }

  /** Resets the waiters' timeouts while a snapshot is being received. */
  onProgress(): void {
    for (const { onProgress } of this.#waiters.values()) onProgress()
  }

  failAll(reason: ShoalError): void {
    for (const waiter of this.#waiters.keys()) waiter.reject(reason)
  }

  #notifyWaiters(): void {
    for (const [waiter, { wanted, onProgress }] of this.#waiters) {
      if (wanted <= this.#index) waiter.resolve()
      else onProgress()
    }
  }
}
