import { invariant, shuffled, type PeerId, type Random } from '../../base/index.ts'
import type { MembershipOptions } from '../config.ts'
import { FailureDetector } from './failure-detector.ts'
import { MemberLifecycle } from './member-lifecycle.ts'
import { MemberPinger } from './member-pinger.ts'
import { compareVersions, memberOf, recordOf, updateOf } from './member-table.ts'
import type { Member, MemberEntry, Version } from './member-table.ts'
import { MembershipContext, type MembershipRules, type Via } from './membership-context.ts'
import type { MembershipEffect, MembershipEvent, MembershipInit } from './membership-types.ts'
import type { MemberInfo, MembershipMessage, MemberUpdate } from '../messages.ts'
import { enoughAccusers } from './suspicion.ts'

/** After losing an address, a peer accuses no member for this multiple of `suspicionMs`. */
const MOVE_GRACE = 2
/** Interval for expiring members and quarantines. */
const SWEEP_INTERVAL_MS = 1_000
/** The expected number of peers that contact a dead member per `deadSyncIntervalMs`. */
const SEEKERS_PER_DEAD = 3

/**
 * Membership and failure detection: SWIM (Das, Gupta, Motivala 2002) with Lifeguard (Dadgar, Phillips, Currey 2018),
 * modelled on memberlist. The machine reads no clock and sends nothing.
 *
 * Each interval, a peer probes one of its `Neighbours`. If the direct ping and the helpers' pings all fail, the peer
 * accuses the member, which becomes a suspect. A suspect refutes by raising its incarnation, or is declared dead after
 * a timeout. Updates are piggybacked on pings and acks, and their originator also publishes them. `AntiEntropy`
 * recovers missed updates and rejoins the sides of a healed partition. `LocalHealth` lengthens the timeouts of a peer
 * that may itself be at fault, and `MemberQuarantine` damps flapping. The load per peer does not depend on the size of
 * the mesh.
 *
 * The machine dispatches events to `MemberPinger`, `MemberLifecycle` and `FailureDetector`, and defines their rules.
 *
 * Invariants: a member's version (incarnation, state) never decreases; this peer considers itself alive until it
 * leaves; a peer that has just stalled neither accuses a live member nor declares one dead; at most `probesMax + 1` probes
 * are in flight.
 */
export class Membership implements MembershipRules {
  readonly #context: MembershipContext
  readonly #pinger: MemberPinger
  readonly #lifecycle: MemberLifecycle
  readonly #detector: FailureDetector
  /** Probe intervals in a large mesh until this peer announces itself. */
  #intervalsToAnnounce = 2
  #lastTickMs: number
  #tickAtMs: number
  #sweepAtMs: number
  /** Failed probes are ignored until then: after a stall or an address change, acks may be unread or lost. */
  #graceUntilMs: number

  constructor(init: MembershipInit, options: MembershipOptions, random: Random) {
    const { nowMs } = init
    this.#context = new MembershipContext(init, options, random, this)
    this.#pinger = new MemberPinger(this.#context)
    this.#lifecycle = new MemberLifecycle(this.#context, this.#pinger)
    this.#detector = new FailureDetector(this.#context, this.#pinger, this.#lifecycle)
    this.#lastTickMs = nowMs
    this.#tickAtMs = nowMs + options.tickMs
    this.#sweepAtMs = nowMs
    this.#graceUntilMs = nowMs
  }

  step(event: MembershipEvent, nowMs: number): MembershipEffect[] {
    const { self, table, neighbours, antiEntropy, disconnected } = this.#context
    this.#context.nowMs = nowMs
    this.#context.effects = []
    const wasAlone = table.size === 1
    switch (event.type) {
      case 'tick':
        this.#context.slowdown = event.slowdown ?? 1
        this.#onTick()
        break
      case 'message-received':
        disconnected.delete(event.from)
        if (event.from !== self.peerId) this.#onMessage(event.from, event.message)
        break
      case 'updates-published':
        for (const update of event.updates) this.#lifecycle.merge(update, 'rumour')
        break
      case 'connection-opened':
        disconnected.delete(event.peer)
        // A neighbour's table probably matches, so a hash is enough. An unknown or dead peer gets a full sync.
        if (neighbours.has(event.peer)) antiEntropy.compare(event.peer)
        else if (!table.isLive(event.peer)) antiEntropy.sync(event.peer)
        break
      case 'connection-closed':
        if (table.isLive(event.peer)) disconnected.add(event.peer)
        this.#pinger.probe(event.peer)
        break
      case 'join-requested':
        antiEntropy.join(event.peers, nowMs)
        break
      case 'addresses-changed':
        this.#move(event.addresses)
        break
      case 'leave-requested':
        this.#depart({ state: 'left' })
        break
      case 'stop-requested':
        this.#depart({ state: 'dead', stopped: true })
        break
      case 'probe-requested':
        this.#pinger.probe(event.peer)
        break
    }
    if (wasAlone && table.size > 1 && neighbours.areAll && self.state === 'alive')
      this.#context.announce(self)
    // An overdue tick keeps its time, because its lateness measures the stall.
    if (event.type === 'tick' || nowMs < this.#tickAtMs) this.#tickAtMs = this.#nextTickMs()
    return this.#context.effects
  }

  /** When the next `tick` is due; infinite once this peer has left. Any step may change it. Earlier ticks do no harm. */
  get tickAtMs(): number {
    return this.#tickAtMs
  }

  /** The live members that this peer probes. @internal */
  neighbours(): PeerId[] {
    return this.#context.neighbours.list()
  }

  /** All known members, including this peer. */
  members(): Member[] {
    return Array.from(this.#context.table.values(), memberOf)
  }

  member(peer: PeerId): Member | undefined {
    const entry = this.#context.table.get(peer)
    return entry === undefined ? undefined : memberOf(entry)
  }

  /** Peers whose own probe of the member's present incarnation failed, this one included; at most `accusersMax`. */
  accusersOf(peer: PeerId): PeerId[] {
    return [...(this.#context.table.get(peer)?.accusers ?? [])]
  }

  /** Whether this peer, as leader, has enough evidence to propose `peer-down`. See `enoughAccusers`. */
  mayProposeDown(peer: PeerId): boolean {
    const { options, self, table, nowMs } = this.#context
    const entry = table.get(peer)
    if (entry?.state !== 'dead') return false
    if (entry.stopped === true) return nowMs - entry.sinceMs >= options.restartMs
    const others = table.liveCountExcept(self.peerId)
    const own = entry.accusers.includes(self.peerId)
    // Nobody seeks a dead temporary member, so it gains no further accusers. A mistake costs only its tasks.
    if (entry.info.temporary === true) return own
    return enoughAccusers(own, entry.accusers.length - (own ? 1 : 0), others)
  }

  /** Whether the member is flapping, and so should get no new work. */
  isQuarantined(peer: PeerId): boolean {
    return this.#context.quarantine.has(peer)
  }

  /** The multiplier of this peer's timeouts: 1 while it is healthy. */
  get healthFactor(): number {
    return this.#context.health.factor
  }

  // ---- Rules, each a method of its own so that tests can break one at a time

  /** Versions only increase, so peers converge in whatever order they receive updates. */
  isNewer(reported: Version, known: Version): boolean {
    return compareVersions(reported, known) > 0
  }

  /**
   * Whether to refute an update about this peer. That includes "alive" with a higher incarnation, which comes from an
   * earlier run whose clock was ahead.
   */
  mustRefute(update: MemberUpdate): boolean {
    return this.isNewer(update, this.#context.self)
  }

  /** An incarnation that overrides the update everywhere. */
  refutingIncarnation(update: MemberUpdate): number {
    return update.incarnation + 1
  }

  /** After a stall, a failed probe or a silent suspect proves nothing: the replies may be unread. */
  mayAccuse(): boolean {
    return this.#context.nowMs >= this.#graceUntilMs
  }

  /** How much of a late tick counts as a stall of this process. */
  stalledMs(lateMs: number): number {
    return lateMs
  }

  /** The multiplier of this peer's timeouts. */
  timeFactor(about?: PeerId): number {
    return Math.max(this.#context.health.factor, this.slowdownFor(about))
  }

  /** The factor by which lack of processor time may delay a member's replies. */
  slowdownFor(peer: PeerId | undefined): number {
    const { disconnected, slowdown } = this.#context
    return peer !== undefined && disconnected.has(peer) ? 1 : slowdown
  }

  /** Whether to probe a suspect before declaring it dead, in case its refutation was lost. */
  mustCheck(): boolean {
    return true
  }

  /**
   * Whether to treat a reported death as a suspicion: after a partition, the report may be the other side's stale view.
   * A large mesh has such reports in circulation. A true one follows a suspicion that this peer has known for a while.
   */
  mustVerifyDeath(via: Via, { state, sinceMs }: MemberEntry): boolean {
    const { options, neighbours, slowdown, nowMs } = this.#context
    if (via !== 'rumour') return true
    const suspectedMs = state === 'suspect' ? (nowMs - sinceMs) * slowdown : 0
    return !neighbours.areAll && suspectedMs < options.suspicionMs / 2
  }

  /** Whether to remove a member that has been dead or departed for `goneMs`. */
  mustForget(goneMs: number, { temporary }: MemberInfo): boolean {
    const { forgetMs, forgetTemporaryMs } = this.#context.options
    return goneMs >= (temporary === true ? forgetTemporaryMs : forgetMs)
  }

  /** Whether this peer contacts a dead member now; in a large mesh only a few do. */
  maySeekDead(dead: number, live: number): boolean {
    return this.#context.random.next() * live < dead * SEEKERS_PER_DEAD
  }

  /**
   * A member's return counts as a flap, unless this peer has itself been isolated since it declared the member dead.
   */
  countsAsFlap(diedAtMs: number): boolean {
    return this.#lifecycle.isolatedAtMs < diedAtMs
  }

  endedQuarantines(nowMs: number): PeerId[] {
    return this.#context.quarantine.release(nowMs)
  }

  /** While a timeout runs, ticks are frequent, so that they reveal even a short stall. Otherwise the peer sleeps. */
  #nextTickMs(): number {
    const { options, self, table, probes, broadcasts, antiEntropy, nowMs } = this.#context
    if (self.state === 'left') return Infinity
    const soonestMs = Math.max(nowMs, this.#lastTickMs + options.tickMs)
    const timeouts = probes.inFlight + probes.relays + table.entriesIn('suspect').size
    if (timeouts > 0) return soonestMs
    return Math.max(soonestMs, Math.min(this.#context.probeAtMs, broadcasts.dueAtMs, antiEntropy.dueAtMs))
  }

  #onTick(): void {
    const { options, self, neighbours, probes, broadcasts, antiEntropy, slowdown, nowMs } = this.#context
    const lateMs = nowMs - this.#tickAtMs
    const passedMs = nowMs - this.#lastTickMs
    this.#lastTickMs = nowMs
    if (self.state === 'left') return
    // Under overload most ticks are late, and the timeouts already allow for that.
    const hasStalled = this.stalledMs(lateMs) > options.stallMs * slowdown
    if (hasStalled) this.#onStall()
    this.#detector.delaySuspicions(passedMs, hasStalled ? lateMs : 0)
    const { needHelp, failed, nacks } = probes.due(nowMs)
    for (const probe of needHelp) this.#pinger.askHelpers(probe)
    for (const probe of failed) this.#detector.probeFailed(probe)
    for (const { asker, askerSequence } of nacks)
      this.#context.send(asker, { type: 'nack', sequence: askerSequence })
    this.#detector.checkSuspects()
    if (nowMs >= this.#sweepAtMs) {
      this.#sweepAtMs = nowMs + SWEEP_INTERVAL_MS
      this.#lifecycle.sweep()
    }
    if (nowMs >= this.#context.probeAtMs) {
      this.#context.probeAtMs = nowMs + options.probeIntervalMs * this.timeFactor()
      const target = probes.next(
        () => neighbours.list(),
        peer => neighbours.has(peer),
      )
      if (target !== undefined) this.#pinger.probe(target)
      // Most members will never connect to this peer, so its announcement waits until gossip has connections.
      if (!neighbours.areAll && --this.#intervalsToAnnounce === 0) this.#context.announce(self)
    }
    const dead = antiEntropy.ticked(nowMs, (count, live) => this.maySeekDead(count, live))
    if (dead !== undefined) this.#detector.seekDead(dead)
    this.#context.publish(broadcasts.due(nowMs))
  }

  /** Local stalls are the main source of false positives, so their duration does not count against other members. */
  #onStall(): void {
    const { options, table, probes, health, nowMs } = this.#context
    health.worsen()
    // Probes of dead members go on, or a busy leader could never confirm a death.
    probes.restart(nowMs, target => (table.isLive(target) ? this.timeFactor(target) : undefined))
    this.#extendGrace(options.probeTimeoutMs * health.factor)
  }

  #extendGrace(ms: number): void {
    this.#graceUntilMs = Math.max(this.#graceUntilMs, this.#context.nowMs + ms)
  }

  #onMessage(from: PeerId, message: MembershipMessage): void {
    const { self, probes, antiEntropy, nowMs } = this.#context
    if (self.state === 'left') return
    switch (message.type) {
      case 'ping':
        this.#mergePiggybacked(from, message.updates)
        this.#pinger.onPing(from, message.sequence, message.updates)
        break
      case 'ack':
        this.#mergePiggybacked(from, message.updates)
        this.#pinger.onAck(from, message.sequence)
        break
      case 'ping-req':
        this.#pinger.onPingRequest(from, message.sequence, message.target)
        break
      case 'nack':
        probes.nacked(message.sequence, from)
        break
      case 'compare':
        antiEntropy.onCompare(from, message.hash, nowMs)
        break
      case 'sync':
        antiEntropy.onSync(from, message, nowMs)
        break
      case 'news':
        this.#onNews(from, message)
        break
    }
  }

  #onNews(from: PeerId, message: Extract<MembershipMessage, { type: 'news' }>): void {
    const { table, antiEntropy, nowMs } = this.#context
    const known = table.size
    const bulk = message.more || message.updates.length * 2 > known
    for (const update of message.updates) this.#lifecycle.merge(update, bulk ? 'bulk' : 'exchange')
    antiEntropy.onNews(from, message, table.size > known, nowMs)
  }

  /** Merges piggybacked updates. A sender that is considered dead gets a sync, so that it can refute. */
  #mergePiggybacked(from: PeerId, updates: readonly MemberUpdate[]): void {
    const { antiEntropy, nowMs } = this.#context
    for (const update of updates) this.#lifecycle.merge(update, 'rumour')
    antiEntropy.heard(from, nowMs)
  }

  /** A higher incarnation makes the new addresses replace the old ones everywhere. */
  #move(addresses: readonly string[]): void {
    const { options, self, table } = this.#context
    if (self.state === 'left') return
    // Probes fail for a local reason until the connections from the lost address are replaced.
    if (self.info.addresses.some(address => !addresses.includes(address)))
      this.#extendGrace(MOVE_GRACE * options.suspicionMs)
    self.info = { ...self.info, addresses: [...addresses] }
    table.raise(self, self.incarnation + 1)
    this.#context.announce(self)
  }

  /** Announces this peer's departure. It takes no further part. */
  #depart(how: Pick<MemberUpdate, 'state' | 'stopped'>): void {
    const { options, random, self, table, neighbours, broadcasts, nowMs } = this.#context
    if (self.state === 'left') return
    const others = shuffled(random, neighbours.list())
    table.enter(self, 'left', nowMs)
    broadcasts.announce({ ...updateOf(self), ...how })
    this.#context.publish(broadcasts.publishNow(nowMs))
    const updates = [{ ...recordOf(self, nowMs), ...how }]
    for (const peer of others.slice(0, options.confirmers)) {
      this.#context.send(peer, { type: 'news', updates, wanted: [], more: false })
    }
  }

  assertInvariants(): void {
    const { options, self, table, neighbours, probes, broadcasts, health, quarantine, nowMs } = this.#context
    invariant(table.get(self.peerId) === self, 'this peer is in its own table')
    invariant(self.state === 'alive' || self.state === 'left', 'this peer is alive to itself until it leaves')
    invariant(self.accusers.length === 0, 'this peer is not accused by itself')
    invariant(probes.inFlight <= options.probesMax + 1, 'probes in flight are bounded')
    invariant(probes.relays <= options.relaysMax, 'forwarded pings are bounded')
    invariant(table.size <= options.membersMax, 'the member table is bounded')
    invariant(health.factor >= 1 && health.factor <= options.healthFactorMax, 'the local health is bounded')
    invariant(quarantine.size < table.size, 'only members flap, and never this peer itself')
    invariant(table.hash() >= 0, 'the hash of the table fits the wire')
    broadcasts.assertInvariants(table.size)
    quarantine.assertInvariants()
    neighbours.assertInvariants()
    for (const { peerId, state, accusers, sinceMs } of table.values()) {
      const accusable = state === 'suspect' || state === 'dead'
      invariant(accusable || accusers.length === 0, `${peerId} is ${state} and accused`)
      invariant(accusers.length <= options.accusersMax, `${peerId} has more accusers than the limit`)
      invariant(new Set(accusers).size === accusers.length, `${peerId} has an accuser twice`)
      invariant(!accusers.includes(peerId), `${peerId} accuses itself`)
      invariant(sinceMs <= nowMs, `${peerId} entered its state in the future`)
    }
  }
}
