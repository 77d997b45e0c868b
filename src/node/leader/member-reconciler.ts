import { toWire, type Logger, type PeerId } from '../../base/index.ts'
import { isOutForGood } from '../../gossip/index.ts'
import type { Member, MemberCommand, MemberRecord, MemberResult } from '../../gossip/index.ts'
import { MEMBER_RECONCILER } from '../config.ts'

export interface MemberReconcilerPorts {
  self: PeerId
  /** The members in the log. */
  records(): MemberRecord[]
  /** A member as gossip sees it. */
  member(peer: PeerId): Member | undefined
  /** True when this peer's own probe failed, and enough others accuse the member. */
  mayProposeDown(peer: PeerId): boolean
  probe(peer: PeerId): void
  /** Tells gossip of a member that it has never heard of. */
  introduce(record: MemberRecord): void
  propose(command: MemberCommand): Promise<MemberResult>
  log: Logger
}

/**
 * Runs on the leader. It turns findings of gossip into log entries, which alone decide who is a member. A member goes
 * down when this peer's own probe failed and enough others accuse it. It comes up when it lives again.
 */
export class MemberReconciler {
  readonly #ports: MemberReconcilerPorts
  readonly #inFlight = new Set<PeerId>()
  #timer: NodeJS.Timeout | undefined

  constructor(ports: MemberReconcilerPorts) {
    this.#ports = ports
  }

  start(): void {
    this.#timer = setInterval(() => this.#reconcile(), MEMBER_RECONCILER.intervalMs)
    this.#timer.unref()
    this.#reconcile()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  #reconcile(): void {
    for (const record of this.#ports.records()) {
      if (this.#inFlight.has(record.peerId)) continue
      const command = this.#commandFor(record)
      if (command !== undefined) void this.#propose(command)
    }
  }

  #commandFor(record: MemberRecord): MemberCommand | undefined {
    const { peerId, state } = record
    // It would be refused again and again.
    if (isOutForGood(record)) return undefined
    if (peerId === this.#ports.self) return state === 'up' ? undefined : { type: 'peer-up', peerId }
    const seen = this.#ports.member(peerId)?.state
    switch (seen) {
      case 'alive':
        return state === 'up' ? undefined : { type: 'peer-up', peerId }
      case 'left':
        return state === 'left' ? undefined : { type: 'peer-leave', peerId }
      case 'suspect':
      case 'dead':
        if (state !== 'up') return undefined
        if (seen === 'dead' && this.#ports.mayProposeDown(peerId)) return { type: 'peer-down', peerId }
        // This peer's own probe must have failed, too. It probes now, out of turn.
        this.#ports.probe(peerId)
        return undefined
      case undefined:
        if (state === 'up') this.#ports.introduce(record)
        if (state !== 'left' || Date.now() - record.sinceMs < MEMBER_RECONCILER.leftListedMs) return undefined
        return { type: 'peer-remove', peerId }
    }
  }

  async #propose(command: MemberCommand): Promise<void> {
    this.#inFlight.add(command.peerId)
    try {
      await this.#ports.propose(command)
      this.#ports.log.info({ peer: command.peerId, command: command.type }, 'the log has a member change')
    } catch (error) {
      this.#ports.log.debug({ error: toWire(error) }, 'a member change was not committed')
    } finally {
      this.#inFlight.delete(command.peerId)
    }
  }
}
