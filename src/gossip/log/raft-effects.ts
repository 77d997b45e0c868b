import { messageOf } from '../../base/caught-value.ts'
import { ShoalError, type PeerId } from '../../base/index.ts'
import type { LogStore } from '../disk/log-store.ts'
import type { PersistEffect, RaftEffect } from '../raft/raft-types.ts'

/** The effects that `RaftEffects` delegates; it performs `persist` itself. */
export type PerformedEffect = Exclude<RaftEffect, PersistEffect>

export interface RaftEffectsInit {
  self: PeerId
  store: LogStore
  signal: AbortSignal
  /** Returns a promise when the next effect must wait for this one. */
  perform(effect: PerformedEffect): Promise<void> | undefined
  persisted(seq: number): void
  /** Reports a fatal error. */
  failed(error: ShoalError): void
}

/**
 * Performs the effects of `RaftMachine` in order. All queued `persist`s share one flush (group commit), and flushes do
 * not overlap. Only messages marked `urgent` are sent during a flush.
 */
export class RaftEffects {
  readonly #init: RaftEffectsInit
  #waiting: RaftEffect[] = []
  #performing: Promise<void> | undefined
  #writing = false

  constructor(init: RaftEffectsInit) {
    this.#init = init
  }

  get isWriting(): boolean {
    return this.#writing
  }

  get waiting(): number {
    return this.#waiting.length
  }

  add(effects: readonly RaftEffect[]): void {
    for (const effect of effects) {
      if (this.#writing && effect.type === 'send' && effect.urgent === true) void this.#init.perform(effect)
      else this.#waiting.push(effect)
    }
    if (this.#waiting.length > 0) this.#performing ??= this.#performAll()
  }

  /** Drops queued effects; a write in progress runs to completion. */
  drop(): void {
    this.#waiting = []
  }

  async done(): Promise<void> {
    await this.#performing
  }

  /** Never rejects: errors are fatal and go to `failed`. */
  async #performAll(): Promise<void> {
    // The step that added the effects ends first; a step inside the loop finds `#performing` set.
    await Promise.resolve()
    try {
      while (this.#waiting.length > 0) {
        const effects = this.#waiting
        this.#waiting = []
        const firstPersist = effects.findIndex(effect => effect.type === 'persist')
        await this.#performEach(firstPersist === -1 ? effects : effects.slice(0, firstPersist))
        if (firstPersist === -1) continue
        // A `persist` may be durable earlier than asked, so all that wait share one flush.
        const rest = effects.slice(firstPersist)
        await this.#write(rest.filter(effect => effect.type === 'persist'))
        await this.#performEach(rest)
      }
    } catch (error) {
      this.#init.failed(error instanceof ShoalError ? error : internal('the replicated log', error))
    } finally {
      this.#performing = undefined
    }
  }

  async #write(batch: PersistEffect[]): Promise<void> {
    this.#writing = true
    try {
      await this.#init.store.write(batch)
    } catch (error) {
      if (this.#init.signal.aborted) return
      throw diskFailed(this.#init.self, error)
    } finally {
      this.#writing = false
    }
    this.#init.persisted(batch.at(-1)!.seq)
  }

  async #performEach(effects: readonly RaftEffect[]): Promise<void> {
    for (const effect of effects) {
      if (this.#init.signal.aborted) return this.drop()
      if (effect.type === 'persist') continue
      const done = this.#init.perform(effect)
      if (done !== undefined) await done
    }
  }
}

export function internal(what: string, error: unknown): ShoalError<'INTERNAL'> {
  const reason = error instanceof Error ? (error.stack ?? error.message) : String(error)
  return new ShoalError('INTERNAL', { reason }, `${what} failed: ${String(error)}`, { cause: error })
}

function diskFailed(peer: PeerId, error: unknown): ShoalError {
  const operation = 'write the replicated log'
  const reason = messageOf(error)
  return new ShoalError(
    'DISK_FAILED',
    { peer, operation, reason },
    `${peer} could not ${operation}: ${reason}. It stops, because what is on its disk is no longer known; repair the disk and start it again.`,
    { cause: error },
  )
}
