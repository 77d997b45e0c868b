import { below, shuffled, type PeerId, type Random } from '../../base/index.ts'
import type { MembershipOptions } from '../config.ts'

export interface Probe {
  readonly sequence: number
  readonly target: PeerId
  /** The target's incarnation when the probe began; a higher one voids a failure. */
  readonly incarnation: number
  /** Others asked to ping the target; their acks count as the target's. Undefined while the direct ping may succeed. */
  helpers: readonly PeerId[] | undefined
  /** Helpers that sent a nack, which proves that they are alive and reachable. */
  readonly nacked: Set<PeerId>
  helpAtMs: number
  failsAtMs: number
}

/** A ping sent for another peer. */
interface Relay {
  target: PeerId
  asker: PeerId
  askerSequence: number
  /** When to send the nack; infinite once it is sent. */
  nackAtMs: number
  endsAtMs: number
}

/** The sender of a ping-req. */
export interface Asker {
  asker: PeerId
  askerSequence: number
}

export interface DueProbes {
  /** The direct ping took too long. */
  needHelp: Probe[]
  /** Probes that timed out. They have been removed. */
  failed: Probe[]
  nacks: Asker[]
}

/**
 * Selects probe targets, and tracks the probes and relayed pings in flight. Targets are chosen round-robin, reshuffled
 * each round (SWIM section 4.3). This bounds the time until a failed member is first probed, and keeps peers out of
 * lockstep.
 */
export class MemberProbes {
  readonly #options: MembershipOptions
  readonly #random: Random
  #round: PeerId[] = []
  readonly #inRound = new Set<PeerId>()
  readonly #probes = new Map<number, Probe>()
  readonly #relays = new Map<number, Relay>()
  #sequence: number

  constructor(options: MembershipOptions, random: Random) {
    this.#options = options
    this.#random = random
    // A random start keeps acks from before a restart from matching new pings.
    this.#sequence = below(random, 2 ** 40)
  }

  get inFlight(): number {
    return this.#probes.size
  }

  get relays(): number {
    return this.#relays.size
  }

  /** Inserts a new member at a random position in the current round. */
  enlist(peer: PeerId): void {
    if (this.#inRound.has(peer)) return
    this.#inRound.add(peer)
    const place = below(this.#random, this.#round.length + 1)
    const displaced = this.#round[place]
    this.#round[place] = peer
    if (displaced !== undefined) this.#round.push(displaced)
  }

  /** The next neighbour of the round; `neighbours` supplies a new round. */
  next(neighbours: () => readonly PeerId[], isNeighbour: (peer: PeerId) => boolean): PeerId | undefined {
    for (;;) {
      if (this.#round.length === 0) {
        this.#round = shuffled(this.#random, neighbours())
        for (const peer of this.#round) this.#inRound.add(peer)
      }
      const peer = this.#round.pop()
      if (peer === undefined) return undefined
      this.#inRound.delete(peer)
      if (isNeighbour(peer)) return peer
    }
  }

  isProbing(target: PeerId): boolean {
    for (const probe of this.#probes.values()) if (probe.target === target) return true
    return false
  }

  /** @param factor the local health multiplier for the timeouts */
  start(target: PeerId, incarnation: number, nowMs: number, factor: number): Probe {
    const helpAtMs = nowMs + this.#options.probeTimeoutMs * factor
    const failsAtMs = helpAtMs + this.#options.indirectTimeoutMs * factor
    const probe: Probe = {
      sequence: ++this.#sequence,
      target,
      incarnation,
      helpers: undefined,
      nacked: new Set(),
      helpAtMs,
      failsAtMs,
    }
    this.#probes.set(probe.sequence, probe)
    return probe
  }

  /** The sequence of the ping to send to the target, or undefined when too many are in progress. */
  relay(
    target: PeerId,
    asker: PeerId,
    askerSequence: number,
    nowMs: number,
    factor: number,
  ): number | undefined {
    if (this.#relays.size >= this.#options.relaysMax) return undefined
    const { probeTimeoutMs, indirectTimeoutMs } = this.#options
    const nackAtMs = nowMs + probeTimeoutMs * factor
    const endsAtMs = nowMs + indirectTimeoutMs * factor
    this.#relays.set(++this.#sequence, { target, asker, askerSequence, nackAtMs, endsAtMs })
    return this.#sequence
  }

  /** Completes the probe or relay that the ack belongs to. `prompt`: a direct ping succeeded without helpers. */
  acked(sequence: number, from: PeerId): { prompt: boolean; relay: Asker | undefined } {
    const probe = this.#probes.get(sequence)
    if (probe !== undefined && (probe.target === from || probe.helpers?.includes(from) === true)) {
      this.#probes.delete(sequence)
      return { prompt: probe.helpers === undefined, relay: undefined }
    }
    const relay = this.#relays.get(sequence)
    if (relay?.target !== from) return { prompt: false, relay: undefined }
    this.#relays.delete(sequence)
    return { prompt: false, relay }
  }

  /** Records that a helper got no ack from the target. */
  nacked(sequence: number, from: PeerId): void {
    const probe = this.#probes.get(sequence)
    if (probe?.helpers?.includes(from) === true) probe.nacked.add(from)
  }

  /** Collects the probes and relays whose timers have expired. */
  due(nowMs: number): DueProbes {
    const needHelp: Probe[] = []
    const failed: Probe[] = []
    const nacks: Asker[] = []
    for (const probe of this.#probes.values()) {
      if (nowMs >= probe.failsAtMs) failed.push(probe)
      else if (nowMs >= probe.helpAtMs && probe.helpers === undefined) needHelp.push(probe)
    }
    for (const probe of failed) this.#probes.delete(probe.sequence)
    for (const [sequence, relay] of this.#relays) {
      if (nowMs >= relay.nackAtMs) {
        relay.nackAtMs = Infinity
        nacks.push(relay)
      }
      if (nowMs >= relay.endsAtMs) this.#relays.delete(sequence)
    }
    return { needHelp, failed, nacks }
  }

  /** Restarts the timeouts of probes that have a factor, after a stall of this process: their acks may be unread. */
  restart(nowMs: number, factorOf: (target: PeerId) => number | undefined): void {
    for (const probe of this.#probes.values()) {
      const factor = factorOf(probe.target)
      if (factor === undefined) continue
      probe.helpAtMs = nowMs + this.#options.probeTimeoutMs * factor
      probe.failsAtMs = probe.helpAtMs + this.#options.indirectTimeoutMs * factor
    }
  }

  forget(peer: PeerId): void {
    for (const probe of this.#probes.values()) if (probe.target === peer) this.#probes.delete(probe.sequence)
  }
}
