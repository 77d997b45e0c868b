import { invariant, pick, shuffled } from '../../base/index.ts'
import type { PeerId, Random } from '../../base/index.ts'
import type { MembershipOptions } from '../config.ts'
import { AntiEntropy } from './anti-entropy.ts'
import { LocalHealth } from './local-health.ts'
import { MemberBroadcasts } from './member-broadcasts.ts'
import { MemberProbes } from './member-probes.ts'
import type { Probe } from './member-probes.ts'
import { MemberQuarantine } from './member-quarantine.ts'
import { compareVersions, memberOf, MemberTable, recordOf, updateOf } from './member-table.ts'
import type { Member, MemberEntry, Version } from './member-table.ts'
import type { MemberChange, MembershipEffect, MembershipEvent, MembershipInit } from './membership-types.ts'
import { DIGEST_MAX } from '../messages.ts'
import type { MemberInfo, MembershipMessage, MemberState, MemberUpdate } from '../messages.ts'
import { Neighbours } from './neighbours.ts'
import { enoughAccusers, suspicionTimeoutMs } from './suspicion.ts'

/**
 * When a peer probes a suspect itself, as shares of the shortest suspicion: late enough for most refutations, early
 * enough for the probe to end.
 */
const CHECK_FROM = 0.2
const CHECK_TO = 0.55
/** After losing an address, a peer accuses no member for this multiple of `suspicionMs`. */
const MOVE_GRACE = 2
/** Interval for expiring members and quarantines. */
const SWEEP_INTERVAL_MS = 1_000
/** The expected number of peers that contact a dead member per `deadSyncIntervalMs`. */
const SEEKERS_PER_DEAD = 3

/**
 * How an update arrived: by current gossip (`rumour`), by anti-entropy, where it may be stale (`exchange`), or with
 * most of a table, which only a new member receives (`bulk`).
 */
type Via = 'rumour' | 'exchange' | 'bulk'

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
 * Invariants: a member's version (incarnation, state) never decreases; this peer considers itself alive until it
 * leaves; a peer that has just stalled neither accuses a live member nor declares one dead; at most `probesMax + 1` probes
 * are in flight.
 */
export class Membership {
  readonly #options: MembershipOptions
  readonly #random: Random
  readonly #self: MemberEntry
  readonly #table = new MemberTable()
  readonly #neighbours: Neighbours
  readonly #probes: MemberProbes
  readonly #broadcasts: MemberBroadcasts
  readonly #health: LocalHealth
  readonly #quarantine: MemberQuarantine
  readonly #antiEntropy: AntiEntropy
  /** Members whose connection closed, and that have been silent since. Lack of processor time does not explain that. */
  readonly #disconnected = new Set<PeerId>()
  #slowdown = 1
  /** Probe intervals in a large mesh until this peer announces itself. */
  #intervalsToAnnounce = 2
  #lastTickMs: number
  #tickAtMs: number
  #probeAtMs: number
  #sweepAtMs: number
  /** Failed probes are ignored until then: after a stall or an address change, acks may be unread or lost. */
  #graceUntilMs: number
  /** When recent deaths last equalled or exceeded the live members, which suggests that this peer was isolated. */
  #isolatedAtMs = -Infinity
  #effects: MembershipEffect[] = []
  #nowMs: number

  constructor(init: MembershipInit, options: MembershipOptions, random: Random) {
    const { self, info, incarnation, nowMs } = init
    this.#options = options
    this.#random = random
    this.#self = {
      peerId: self,
      incarnation,
      state: 'alive',
      info,
      accusers: [],
      sinceMs: nowMs,
      checkAtMs: Infinity,
    }
    this.#table.add(this.#self)
    this.#neighbours = new Neighbours(this.#table, self)
    this.#probes = new MemberProbes(options, random)
    this.#broadcasts = new MemberBroadcasts(options, nowMs)
    this.#health = new LocalHealth(options.healthFactorMax)
    this.#quarantine = new MemberQuarantine(options)
    this.#nowMs = nowMs
    this.#lastTickMs = nowMs
    this.#tickAtMs = nowMs + options.tickMs
    // Jitter keeps peers that started together from probing in lockstep.
    this.#probeAtMs = nowMs + options.probeIntervalMs * random.next()
    this.#antiEntropy = new AntiEntropy({
      options,
      random,
      table: this.#table,
      neighbours: this.#neighbours,
      slowdown: () => this.#slowdown,
      self: this.#self,
      nowMs,
      send: (to, message) => this.#send(to, message),
    })
    this.#sweepAtMs = nowMs
    this.#graceUntilMs = nowMs
    this.#broadcasts.relay(updateOf(this.#self))
  }

  step(event: MembershipEvent, nowMs: number): MembershipEffect[] {
    this.#nowMs = nowMs
    this.#effects = []
    const wasAlone = this.#table.size === 1
    switch (event.type) {
      case 'tick':
        this.#slowdown = event.slowdown ?? 1
        this.#onTick()
        break
      case 'message-received':
        this.#disconnected.delete(event.from)
        if (event.from !== this.#self.peerId) this.#onMessage(event.from, event.message)
        break
      case 'updates-published':
        for (const update of event.updates) this.#merge(update, 'rumour')
        break
      case 'connection-opened':
        this.#disconnected.delete(event.peer)
        // A neighbour's table probably matches, so a hash is enough. An unknown or dead peer gets a full sync.
        if (this.#neighbours.has(event.peer)) this.#antiEntropy.compare(event.peer)
        else if (!this.#table.isLive(event.peer)) this.#antiEntropy.sync(event.peer)
        break
      case 'connection-closed':
        if (this.#table.isLive(event.peer)) this.#disconnected.add(event.peer)
        this.#probe(event.peer)
        break
      case 'join-requested':
        this.#antiEntropy.join(event.peers, nowMs)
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
        this.#probe(event.peer)
        break
    }
    if (wasAlone && this.#table.size > 1 && this.#neighbours.areAll && this.#self.state === 'alive')
      this.#announceSelf()
    // An overdue tick keeps its time, because its lateness measures the stall.
    if (event.type === 'tick' || nowMs < this.#tickAtMs) this.#tickAtMs = this.#nextTickMs()
    return this.#effects
  }

  /** When the next `tick` is due; infinite once this peer has left. Any step may change it. Earlier ticks do no harm. */
  get tickAtMs(): number {
    return this.#tickAtMs
  }

  /** The live members that this peer probes. @internal */
  neighbours(): PeerId[] {
    return this.#neighbours.list()
  }

  /** All known members, including this peer. */
  members(): Member[] {
    return Array.from(this.#table.values(), memberOf)
  }

  member(peer: PeerId): Member | undefined {
    const entry = this.#table.get(peer)
    return entry === undefined ? undefined : memberOf(entry)
  }

  /** Peers whose own probe of the member's present incarnation failed, this one included; at most `accusersMax`. */
  accusersOf(peer: PeerId): PeerId[] {
    return [...(this.#table.get(peer)?.accusers ?? [])]
  }

  /** Whether this peer, as leader, has enough evidence to propose `peer-down`. See `enoughAccusers`. */
  mayProposeDown(peer: PeerId): boolean {
    const entry = this.#table.get(peer)
    if (entry?.state !== 'dead') return false
    if (entry.stopped === true) return this.#nowMs - entry.sinceMs >= this.#options.restartMs
    const others = this.#table.liveCountExcept(this.#self.peerId)
    const own = entry.accusers.includes(this.#self.peerId)
    return enoughAccusers(own, entry.accusers.length - (own ? 1 : 0), others)
  }

  /** Whether the member is flapping, and so should get no new work. */
  isQuarantined(peer: PeerId): boolean {
    return this.#quarantine.has(peer)
  }

  /** The multiplier of this peer's timeouts: 1 while it is healthy. */
  get healthFactor(): number {
    return this.#health.factor
  }

  // ---- Rules, each a method of its own so that tests can break one at a time

  /** Versions only increase, so peers converge in whatever order they receive updates. */
  protected isNewer(reported: Version, known: Version): boolean {
    return compareVersions(reported, known) > 0
  }

  /**
   * Whether to refute an update about this peer. That includes "alive" with a higher incarnation, which comes from an
   * earlier run whose clock was ahead.
   */
  protected mustRefute(update: MemberUpdate): boolean {
    return this.isNewer(update, this.#self)
  }

  /** An incarnation that overrides the update everywhere. */
  protected refutingIncarnation(update: MemberUpdate): number {
    return update.incarnation + 1
  }

  /** After a stall, a failed probe or a silent suspect proves nothing: the replies may be unread. */
  protected mayAccuse(): boolean {
    return this.#nowMs >= this.#graceUntilMs
  }

  /** How much of a late tick counts as a stall of this process. */
  protected stalledMs(lateMs: number): number {
    return lateMs
  }

  /** The multiplier of this peer's timeouts. */
  protected timeFactor(about?: PeerId): number {
    return Math.max(this.#health.factor, this.slowdownFor(about))
  }

  /** The factor by which lack of processor time may delay a member's replies. */
  protected slowdownFor(peer: PeerId | undefined): number {
    return peer !== undefined && this.#disconnected.has(peer) ? 1 : this.#slowdown
  }

  /** Whether to probe a suspect before declaring it dead, in case its refutation was lost. */
  protected mustCheck(): boolean {
    return true
  }

  /**
   * Whether to treat a reported death as a suspicion: after a partition, the report may be the other side's stale view.
   * A large mesh has such reports in circulation. A true one follows a suspicion that this peer has known for a while.
   */
  protected mustVerifyDeath(via: Via, { state, sinceMs }: MemberEntry): boolean {
    if (via !== 'rumour') return true
    const suspectedMs = state === 'suspect' ? (this.#nowMs - sinceMs) * this.#slowdown : 0
    return !this.#neighbours.areAll && suspectedMs < this.#options.suspicionMs / 2
  }

  /** Whether to remove a member that has been dead or departed for `goneMs`. */
  protected mustForget(goneMs: number): boolean {
    return goneMs >= this.#options.forgetMs
  }

  /** Whether this peer contacts a dead member now; in a large mesh only a few do. */
  protected maySeekDead(dead: number, live: number): boolean {
    return this.#random.next() * live < dead * SEEKERS_PER_DEAD
  }

  /**
   * A member's return counts as a flap, unless this peer has itself been isolated since it declared the member dead.
   */
  protected countsAsFlap(diedAtMs: number): boolean {
    return this.#isolatedAtMs < diedAtMs
  }

  protected endedQuarantines(nowMs: number): PeerId[] {
    return this.#quarantine.release(nowMs)
  }

  /** While a timeout runs, ticks are frequent, so that they reveal even a short stall. Otherwise the peer sleeps. */
  #nextTickMs(): number {
    if (this.#self.state === 'left') return Infinity
    const soonestMs = Math.max(this.#nowMs, this.#lastTickMs + this.#options.tickMs)
    const timeouts = this.#probes.inFlight + this.#probes.relays + this.#table.entriesIn('suspect').size
    if (timeouts > 0) return soonestMs
    return Math.max(soonestMs, Math.min(this.#probeAtMs, this.#broadcasts.dueAtMs, this.#antiEntropy.dueAtMs))
  }

  #onTick(): void {
    const now = this.#nowMs
    const options = this.#options
    const lateMs = now - this.#tickAtMs
    const passedMs = now - this.#lastTickMs
    this.#lastTickMs = now
    if (this.#self.state === 'left') return
    // Under overload most ticks are late, and the timeouts already allow for that.
    const hasStalled = this.stalledMs(lateMs) > options.stallMs * this.#slowdown
    if (hasStalled) this.#onStall()
    this.#delaySuspicions(passedMs, hasStalled ? lateMs : 0)
    const { needHelp, failed, nacks } = this.#probes.due(now)
    for (const probe of needHelp) this.#askHelpers(probe)
    for (const probe of failed) this.#probeFailed(probe)
    for (const { asker, askerSequence } of nacks) this.#send(asker, { type: 'nack', sequence: askerSequence })
    this.#checkSuspects()
    if (now >= this.#sweepAtMs) this.#sweep()
    if (now >= this.#probeAtMs) {
      this.#probeAtMs = now + options.probeIntervalMs * this.timeFactor()
      const target = this.#probes.next(
        () => this.#neighbours.list(),
        peer => this.#neighbours.has(peer),
      )
      if (target !== undefined) this.#probe(target)
      // Most members will never connect to this peer, so its announcement waits until gossip has connections.
      if (!this.#neighbours.areAll && --this.#intervalsToAnnounce === 0) this.#announceSelf()
    }
    const dead = this.#antiEntropy.ticked(now, (count, live) => this.maySeekDead(count, live))
    if (dead !== undefined) this.#seekDead(dead)
    this.#publish(this.#broadcasts.due(now))
  }

  /** Local stalls are the main source of false positives, so their duration does not count against other members. */
  #onStall(): void {
    this.#health.worsen()
    // Probes of dead members go on, or a busy leader could never confirm a death.
    this.#probes.restart(this.#nowMs, target =>
      this.#table.isLive(target) ? this.timeFactor(target) : undefined,
    )
    this.#extendGrace(this.#options.probeTimeoutMs * this.#health.factor)
  }

  /** A suspect's time stands still during a stall, and passes more slowly while processor time is lacking. */
  #delaySuspicions(passedMs: number, stalledMs: number): void {
    for (const entry of this.#table.entriesIn('suspect')) {
      const countedMs = (passedMs - stalledMs) / this.slowdownFor(entry.peerId)
      const delayMs = Math.min(passedMs - countedMs, this.#nowMs - entry.sinceMs)
      entry.checkAtMs += delayMs
      entry.sinceMs = Math.min(this.#nowMs, entry.sinceMs + delayMs)
    }
  }

  #extendGrace(ms: number): void {
    this.#graceUntilMs = Math.max(this.#graceUntilMs, this.#nowMs + ms)
  }

  #probe(target: PeerId): void {
    const entry = this.#table.get(target)
    if (entry === undefined || entry === this.#self || entry.state === 'left' || this.#self.state === 'left')
      return
    if (this.#probes.inFlight > this.#options.probesMax || this.#probes.isProbing(target)) return
    const { sequence } = this.#probes.start(target, entry.incarnation, this.#nowMs, this.timeFactor(target))
    this.#send(target, { type: 'ping', sequence, updates: this.#piggyback(target) })
  }

  #askHelpers(probe: Probe): void {
    const { sequence, target } = probe
    probe.helpers = shuffled(this.#random, this.#helpersFor(target)).slice(0, this.#options.helpers)
    for (const helper of probe.helpers) this.#send(helper, { type: 'ping-req', sequence, target })
  }

  #helpersFor(target: PeerId | undefined): PeerId[] {
    const others = this.#neighbours.list().filter(peer => peer !== target)
    const alive = others.filter(peer => this.#table.get(peer)?.state === 'alive')
    // A suspect may be dead itself, but is better than no helper.
    return alive.length > 0 ? alive : others
  }

  #probeFailed(probe: Probe): void {
    // Helpers that answer nothing at all hint at a fault of this peer or of its links.
    this.#health.worsen((probe.helpers?.length ?? 0) - probe.nacked.size)
    const entry = this.#table.get(probe.target)
    if (entry === undefined || entry.incarnation !== probe.incarnation || entry.state === 'left') return
    if ((entry.state !== 'dead' && !this.mayAccuse()) || entry.accusers.includes(this.#self.peerId)) return
    if (entry.state === 'alive') this.#enter(entry, 'suspect')
    const isConfirmed = entry.accusers.length > this.#options.confirmations
    if (entry.accusers.length >= this.#options.accusersMax) entry.accusers.pop()
    entry.accusers.push(this.#self.peerId)
    if (!isConfirmed) this.#announce(entry)
  }

  #checkSuspects(): void {
    if (this.#table.entriesIn('suspect').size === 0 || !this.mayAccuse()) return
    const members = this.#table.liveCount
    const distant: PeerId[] = []
    for (const entry of this.#table.entriesIn('suspect')) {
      const limitMs = suspicionTimeoutMs(members, Math.max(0, entry.accusers.length - 1), this.#options)
      if (this.#nowMs >= entry.checkAtMs) {
        entry.checkAtMs = this.#checkTime()
        if (!this.#observes(entry)) distant.push(entry.peerId)
        else if (this.mustCheck()) this.#probe(entry.peerId)
      }
      if (this.#nowMs - entry.sinceMs < limitMs) continue
      this.#enter(entry, 'dead')
      // All peers declare the suspect dead about now, each by itself: it is enough that its accusers publish it.
      if (entry.accusers.includes(this.#self.peerId)) this.#announce(entry)
      else this.#broadcasts.relay(updateOf(entry))
    }
    // A neighbour has the refutations that this peer missed, and asking it takes no new connection.
    const asked = distant.length > 0 ? pick(this.#random, this.#helpersFor(undefined)) : undefined
    if (asked !== undefined)
      this.#send(asked, { type: 'news', updates: [], wanted: distant.slice(0, DIGEST_MAX), more: false })
  }

  /** Whether to probe a suspect now. Its neighbours may have failed with it, so random peers replace missing accusers. */
  #observes({ peerId, accusers }: MemberEntry): boolean {
    if (this.#neighbours.has(peerId) || accusers.includes(this.#self.peerId)) return true
    const missing = this.#options.confirmations + 1 - accusers.length
    return this.#random.next() * this.#table.entriesIn('alive').size < 2 * missing
  }

  /** Forgets members that have been away for long, and ends quarantines. */
  #sweep(): void {
    this.#sweepAtMs = this.#nowMs + SWEEP_INTERVAL_MS
    for (const state of ['dead', 'left'] as const) {
      for (const entry of this.#table.entriesIn(state)) {
        if (this.mustForget(this.#nowMs - entry.sinceMs)) this.#forget(entry.peerId)
      }
    }
    for (const peer of this.endedQuarantines(this.#nowMs)) {
      const entry = this.#table.get(peer)
      if (entry !== undefined) this.#changed('released', entry)
    }
  }

  /**
   * Probes a dead member that has few accusers. Probe rounds skip dead members, so one that died during a partition
   * would otherwise never have enough accusers for the leader to propose `peer-down`.
   */
  #seekDead(peer: PeerId): void {
    const accusers = this.#table.get(peer)?.accusers ?? []
    if (accusers.length <= this.#options.confirmations && !accusers.includes(this.#self.peerId))
      this.#probe(peer)
  }

  #onMessage(from: PeerId, message: MembershipMessage): void {
    if (this.#self.state === 'left') return
    switch (message.type) {
      case 'ping':
        this.#mergePiggybacked(from, message.updates)
        this.#send(from, {
          type: 'ack',
          sequence: message.sequence,
          updates: this.#piggyback(from, this.#accusedBy(message.updates)),
        })
        break
      case 'ack': {
        this.#mergePiggybacked(from, message.updates)
        const { prompt, relay } = this.#probes.acked(message.sequence, from)
        if (prompt) this.#health.improve()
        if (relay === undefined) break
        const { asker, askerSequence } = relay
        this.#send(asker, { type: 'ack', sequence: askerSequence, updates: [] })
        break
      }
      case 'ping-req': {
        if (message.target === this.#self.peerId) {
          this.#send(from, { type: 'ack', sequence: message.sequence, updates: this.#piggyback(from) })
          break
        }
        const sequence = this.#probes.relay(
          message.target,
          from,
          message.sequence,
          this.#nowMs,
          this.slowdownFor(message.target),
        )
        if (sequence === undefined) break
        this.#send(message.target, { type: 'ping', sequence, updates: this.#piggyback(message.target) })
        break
      }
      case 'nack':
        this.#probes.nacked(message.sequence, from)
        break
      case 'compare':
        this.#antiEntropy.onCompare(from, message.hash, this.#nowMs)
        break
      case 'sync':
        this.#antiEntropy.onSync(from, message, this.#nowMs)
        break
      case 'news':
        this.#onNews(from, message)
        break
    }
  }

  #onNews(from: PeerId, message: Extract<MembershipMessage, { type: 'news' }>): void {
    const known = this.#table.size
    const bulk = message.more || message.updates.length * 2 > known
    for (const update of message.updates) this.#merge(update, bulk ? 'bulk' : 'exchange')
    this.#antiEntropy.onNews(from, message, this.#table.size > known, this.#nowMs)
  }

  /** Merges piggybacked updates. A sender that is considered dead gets a sync, so that it can refute. */
  #mergePiggybacked(from: PeerId, updates: readonly MemberUpdate[]): void {
    for (const update of updates) this.#merge(update, 'rumour')
    this.#antiEntropy.heard(from, this.#nowMs)
  }

  #merge(update: MemberUpdate, via: Via): void {
    if (update.peerId === this.#self.peerId) return this.#refute(update)
    const entry = this.#table.get(update.peerId)
    if (entry === undefined) return this.#addMember(update, via)
    this.#broadcasts.dropSubsumed(update)
    const isRumour = update.state === 'dead' && update.stopped !== true
    const unverified = isRumour && entry.state !== 'dead' && this.mustVerifyDeath(via, entry)
    const reported = {
      incarnation: update.incarnation,
      state: unverified ? 'suspect' : update.state,
    } as const
    const isNewer = this.isNewer(reported, entry)
    if (isNewer) {
      this.#applyVersion(entry, reported, update.info)
      if (update.stopped === true) entry.stopped = true
    } else if (compareVersions(reported, entry) < 0) return
    if (!this.#addAccusers(entry, update.accusers) && !isNewer) return
    const wasMissed = isNewer && via !== 'rumour' && !this.#neighbours.areAll
    if (wasMissed) this.#antiEntropy.compareSoon(this.#nowMs)
    // The suspect may have missed it too, as across a partition, and this peer will not probe it.
    if (wasMissed && entry.state === 'suspect') this.#announce(entry)
    else this.#broadcasts.relay(updateOf(entry))
  }

  #applyVersion(entry: MemberEntry, reported: Version, info?: MemberInfo): void {
    const isNewIncarnation = reported.incarnation > entry.incarnation
    if (isNewIncarnation) {
      this.#table.raise(entry, reported.incarnation)
      entry.accusers = []
      this.#disconnected.delete(entry.peerId)
    }
    if (info !== undefined) this.#updateInfo(entry, info)
    if (reported.state !== entry.state) this.#enter(entry, reported.state)
    else if (isNewIncarnation) {
      entry.sinceMs = this.#nowMs
      this.#changed('updated', entry)
    }
    if (reported.state === 'suspect') this.#confirm(entry)
  }

  /** A new suspect's neighbours probe it at once, so that a dead one soon has accusers and a live one soon refutes. */
  #confirm(suspect: MemberEntry): void {
    if (!this.#neighbours.has(suspect.peerId)) return
    if (this.#random.next() * this.#neighbours.list().length < this.#options.confirmers)
      this.#probe(suspect.peerId)
  }

  /**
   * When this peer probes a suspect itself, before the suspicion ends. Random, so that not all peers of a large mesh do
   * so at once.
   */
  #checkTime(): number {
    const { confirmations } = this.#options
    const shortestMs = suspicionTimeoutMs(this.#table.liveCount, confirmations, this.#options)
    return this.#nowMs + shortestMs * (CHECK_FROM + this.#random.next() * (CHECK_TO - CHECK_FROM))
  }

  #addMember(update: MemberUpdate, via: Via): void {
    const { peerId, incarnation, state, info, goneMs = 0 } = update
    const isGone = state === 'dead' || state === 'left'
    // Peers expire a member at slightly different times. Adding it again would make it circulate forever.
    if (info === undefined || (isGone && this.mustForget(goneMs)) || !this.#ensureCapacity()) return
    const sinceMs = isGone ? this.#nowMs - goneMs : this.#nowMs
    const entry: MemberEntry = {
      peerId,
      incarnation,
      state,
      info,
      accusers: [],
      sinceMs,
      checkAtMs: Infinity,
      ...(update.stopped === true && { stopped: true }),
    }
    if (state === 'suspect') entry.checkAtMs = this.#checkTime()
    this.#table.add(entry)
    this.#addAccusers(entry, update.accusers)
    this.#effects.push({ type: 'learn-addresses', peer: peerId, addresses: info.addresses })
    if (!isGone) {
      this.#enlist(peerId)
      this.#changed('joined', entry)
    }
    if (state !== 'alive') this.#changed(state, entry)
    // Most peers already have what anti-entropy finds, and a new member must not rebroadcast the whole table.
    const record = recordOf(entry, this.#nowMs)
    if (via === 'rumour') this.#broadcasts.relay(record)
    else if (via === 'exchange') this.#broadcasts.relayOnce(record)
  }

  /** Evicts the longest-gone member if the table is full. Returns false if all members are live. */
  #ensureCapacity(): boolean {
    if (this.#table.size < this.#options.membersMax) return true
    const longest = this.#table.longestGone()
    if (longest === undefined) return false
    this.#forget(longest.peerId)
    return true
  }

  #updateInfo(entry: MemberEntry, info: MemberInfo): void {
    const known = entry.info.addresses
    entry.info = info
    if (info.addresses.every(address => known.includes(address))) return
    this.#effects.push({ type: 'learn-addresses', peer: entry.peerId, addresses: info.addresses })
  }

  /** Returns true if an accuser was added, which is worth gossiping. */
  #addAccusers(entry: MemberEntry, accusers: readonly PeerId[]): boolean {
    if (entry.state !== 'suspect' && entry.state !== 'dead') return false
    const before = entry.accusers.length
    for (const accuser of accusers) {
      if (entry.accusers.length >= this.#options.accusersMax) break
      if (accuser !== entry.peerId && !entry.accusers.includes(accuser)) entry.accusers.push(accuser)
    }
    return entry.accusers.length > before
  }

  #enter(entry: MemberEntry, state: MemberState): void {
    const { peerId, state: before, sinceMs, stopped = false } = entry
    delete entry.stopped
    const returns = state === 'alive' || state === 'suspect'
    this.#table.enter(entry, state, this.#nowMs)
    if (state === 'suspect') entry.checkAtMs = this.#checkTime()
    if (state === 'alive' || state === 'left') entry.accusers = []
    if (state === 'left') this.#probes.forget(peerId)
    if (state === 'dead') this.#detectIsolation()
    if (returns && (before === 'dead' || before === 'left')) this.#enlist(peerId)
    const replacements = returns ? [] : this.#neighbours.remove(peerId)
    // They may have failed with it, and all their observers too.
    if (before === 'suspect') for (const peer of replacements) this.#probe(peer)
    this.#changed(state, entry)
    if (!returns || before !== 'dead' || stopped || !this.countsAsFlap(sinceMs)) return
    if (this.#quarantine.recordFlap(peerId, this.#nowMs)) this.#changed('quarantined', entry)
  }

  #enlist(peer: PeerId): void {
    this.#neighbours.add(peer)
    if (this.#neighbours.has(peer)) this.#probes.enlist(peer)
    if (!this.#neighbours.areAll) this.#antiEntropy.compareSoon(this.#nowMs)
  }

  #detectIsolation(): void {
    const { flapWindowMs } = this.#options
    let recentDeaths = 0
    for (const { sinceMs } of this.#table.entriesIn('dead')) {
      if (this.#nowMs - sinceMs < flapWindowMs) recentDeaths++
    }
    if (recentDeaths >= this.#table.liveCount) this.#isolatedAtMs = this.#nowMs
  }

  /** Overrides a wrong or stale update about this peer with a higher incarnation. */
  #refute(update: MemberUpdate): void {
    if (this.#self.state === 'left' || !this.mustRefute(update)) return
    this.#table.raise(this.#self, this.refutingIncarnation(update))
    // Being suspected suggests that this peer is slow.
    if (update.state === 'suspect' || update.state === 'dead') this.#health.worsen()
    this.#announceSelf()
  }

  /** A higher incarnation makes the new addresses replace the old ones everywhere. */
  #move(addresses: readonly string[]): void {
    if (this.#self.state === 'left') return
    // Probes fail for a local reason until the connections from the lost address are replaced.
    if (this.#self.info.addresses.some(address => !addresses.includes(address)))
      this.#extendGrace(MOVE_GRACE * this.#options.suspicionMs)
    this.#self.info = { ...this.#self.info, addresses: [...addresses] }
    this.#table.raise(this.#self, this.#self.incarnation + 1)
    this.#announceSelf()
  }

  /** Announces this peer's departure. It takes no further part. */
  #depart(how: Pick<MemberUpdate, 'state' | 'stopped'>): void {
    if (this.#self.state === 'left') return
    const others = shuffled(this.#random, this.#neighbours.list())
    this.#table.enter(this.#self, 'left', this.#nowMs)
    this.#broadcasts.announce({ ...updateOf(this.#self), ...how })
    this.#publish(this.#broadcasts.publishNow(this.#nowMs))
    const updates = [{ ...recordOf(this.#self, this.#nowMs), ...how }]
    for (const peer of others.slice(0, this.#options.confirmers)) {
      this.#send(peer, { type: 'news', updates, wanted: [], more: false })
    }
  }

  #forget(peer: PeerId): void {
    const entry = this.#table.get(peer)
    if (entry === undefined) return
    this.#table.delete(entry)
    this.#disconnected.delete(peer)
    this.#broadcasts.forget(peer)
    this.#quarantine.forget(peer)
    this.#probes.forget(peer)
    this.#changed('forgotten', entry)
  }

  #announceSelf(): void {
    this.#announce(this.#self)
  }

  /** Disseminates a locally originated update. */
  #announce(entry: MemberEntry): void {
    this.#broadcasts.announce(updateOf(entry))
  }

  #publish(batches: readonly MemberUpdate[][]): void {
    for (const updates of batches) this.#effects.push({ type: 'publish', updates })
  }

  #piggyback(to: PeerId, accusedSelf = false): MemberUpdate[] {
    const about = this.#table.get(to)
    // An accusation goes to the accused member first, since only it can refute (Lifeguard's buddy system).
    const first = about !== undefined && about.state !== 'alive' ? [updateOf(about)] : []
    // The sender accuses this peer, so it missed that this peer has refuted that.
    if (accusedSelf) first.unshift(updateOf(this.#self))
    return this.#broadcasts.piggyback(to, first, this.#table.size)
  }

  #accusedBy(updates: readonly MemberUpdate[]): boolean {
    return updates.some(({ peerId, state }) => peerId === this.#self.peerId && state !== 'alive')
  }

  #send(to: PeerId, message: MembershipMessage): void {
    this.#effects.push({ type: 'send', to, message })
  }

  #changed(change: MemberChange, entry: MemberEntry): void {
    this.#effects.push({ type: 'member-changed', change, member: memberOf(entry) })
  }

  assertInvariants(): void {
    const options = this.#options
    const self = this.#self
    invariant(this.#table.get(self.peerId) === self, 'this peer is in its own table')
    invariant(self.state === 'alive' || self.state === 'left', 'this peer is alive to itself until it leaves')
    invariant(self.accusers.length === 0, 'this peer is not accused by itself')
    invariant(this.#probes.inFlight <= options.probesMax + 1, 'probes in flight are bounded')
    invariant(this.#probes.relays <= options.relaysMax, 'forwarded pings are bounded')
    invariant(this.#table.size <= options.membersMax, 'the member table is bounded')
    invariant(
      this.#health.factor >= 1 && this.#health.factor <= options.healthFactorMax,
      'the local health is bounded',
    )
    invariant(this.#quarantine.size < this.#table.size, 'only members flap, and never this peer itself')
    invariant(this.#table.hash() >= 0, 'the hash of the table fits the wire')
    this.#broadcasts.assertInvariants(this.#table.size)
    this.#quarantine.assertInvariants()
    this.#neighbours.assertInvariants()
    for (const { peerId, state, accusers, sinceMs } of this.#table.values()) {
      const accusable = state === 'suspect' || state === 'dead'
      invariant(accusable || accusers.length === 0, `${peerId} is ${state} and accused`)
      invariant(accusers.length <= options.accusersMax, `${peerId} has more accusers than the limit`)
      invariant(new Set(accusers).size === accusers.length, `${peerId} has an accuser twice`)
      invariant(!accusers.includes(peerId), `${peerId} accuses itself`)
      invariant(sinceMs <= this.#nowMs, `${peerId} entered its state in the future`)
    }
  }
}
