import { shuffled, type PeerId } from '../../base/index.ts'
import type { Probe } from './member-probes.ts'
import { updateOf } from './member-table.ts'
import type { MembershipContext } from './membership-context.ts'
import type { MemberUpdate } from '../messages.ts'

/** Sends and answers direct and indirect pings, with piggybacked updates. `MemberProbes` tracks their deadlines. */
export class MemberPinger {
  readonly #context: MembershipContext

  constructor(context: MembershipContext) {
    this.#context = context
  }

  /** Pings a member, unless it is being probed already or too many others are. */
  probe(target: PeerId): void {
    const { options, self, table, probes, nowMs } = this.#context
    const entry = table.get(target)
    if (entry === undefined || entry === self || entry.state === 'left' || self.state === 'left') return
    if (probes.inFlight > options.probesMax || probes.isProbing(target)) return
    const { sequence } = probes.start(
      target,
      entry.incarnation,
      nowMs,
      this.#context.rules.timeFactor(target),
    )
    this.#context.send(target, { type: 'ping', sequence, updates: this.#piggyback(target) })
  }

  askHelpers(probe: Probe): void {
    const { options, random } = this.#context
    const { sequence, target } = probe
    probe.helpers = shuffled(random, this.helpersFor(target)).slice(0, options.helpers)
    for (const helper of probe.helpers) this.#context.send(helper, { type: 'ping-req', sequence, target })
  }

  helpersFor(target: PeerId | undefined): PeerId[] {
    const { table, neighbours } = this.#context
    const others = neighbours.list().filter(peer => peer !== target)
    const alive = others.filter(peer => table.get(peer)?.state === 'alive')
    // A suspect may be dead itself, but is better than no helper.
    return alive.length > 0 ? alive : others
  }

  onPing(from: PeerId, sequence: number, updates: readonly MemberUpdate[]): void {
    this.#context.send(from, {
      type: 'ack',
      sequence,
      updates: this.#piggyback(from, this.#accusedBy(updates)),
    })
  }

  onAck(from: PeerId, sequence: number): void {
    const { probes, health } = this.#context
    const { prompt, relay } = probes.acked(sequence, from)
    if (prompt) health.improve()
    if (relay === undefined) return
    const { asker, askerSequence } = relay
    this.#context.send(asker, { type: 'ack', sequence: askerSequence, updates: [] })
  }

  onPingRequest(from: PeerId, askerSequence: number, target: PeerId): void {
    const { self, probes, nowMs } = this.#context
    if (target === self.peerId) {
      this.#context.send(from, { type: 'ack', sequence: askerSequence, updates: this.#piggyback(from) })
      return
    }
    const sequence = probes.relay(target, from, askerSequence, nowMs, this.#context.rules.slowdownFor(target))
    if (sequence === undefined) return
    this.#context.send(target, { type: 'ping', sequence, updates: this.#piggyback(target) })
  }

  #piggyback(to: PeerId, accusedSelf = false): MemberUpdate[] {
    const { self, table, broadcasts } = this.#context
    const about = table.get(to)
    // An accusation goes to the accused member first, since only it can refute (Lifeguard's buddy system).
    const first = about !== undefined && about.state !== 'alive' ? [updateOf(about)] : []
    // The sender accuses this peer, so it missed that this peer has refuted that.
    if (accusedSelf) first.unshift(updateOf(self))
    return broadcasts.piggyback(to, first, table.size)
  }

  #accusedBy(updates: readonly MemberUpdate[]): boolean {
    return updates.some(({ peerId, state }) => peerId === this.#context.self.peerId && state !== 'alive')
  }
}
