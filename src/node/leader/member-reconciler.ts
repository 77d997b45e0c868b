import { toWire, type Logger, type PeerId } from '../../base/index.ts'
import { isDecommissioned } from '../../gossip/index.ts'
import type { Member, MemberCommand, MemberRecord, MemberResult } from '../../gossip/index.ts'
import { MEMBER_RECONCILER } from '../config.ts'

export interface MemberReconcilerPorts {
  self: PeerId
  /** The members in the log. */
  records(): MemberRecord[]
  /** A member as gossip sees it. */
  member(peer: PeerId): Member | undefined
  /** True if this peer's own probe failed, and enough other peers suspect the member. */
  mayProposeDown(peer: PeerId): boolean
  probe(peer: PeerId): void
  /** Adds a member that gossip does not know. */
  introduce(record: MemberRecord): void
  propose(command: MemberCommand): Promise<MemberResult>
  log: Logger
}

/**
 * Runs on the leader, and turns gossip's observations into log entries, which alone decide membership. A member is
 * marked down when the leader's own probe failed and enough others suspect it, and up when it is alive again.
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
    // The log would reject every proposal for it.
    if (isDecommissioned(record)) return undefined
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
        // The leader's own probe must fail too, so probe ahead of schedule.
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
      this.#ports.log.info({ peer: command.peerId, command: command.type }, 'committed a membership change')
    } catch (error) {
      this.#ports.log.debug({ error: toWire(error) }, 'a member change was not committed')
    } finally {
      this.#inFlight.delete(command.peerId)
    }
  }
}
