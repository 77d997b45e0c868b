import { invariant, shuffled } from '../../base/index.ts'
import type { PeerId, Random } from '../../base/index.ts'
import type { MembershipOptions } from '../config.ts'
import { MemberExchange } from './member-exchange.ts'
import { LocalHealth } from './member-health.ts'
import { MemberNews } from './member-news.ts'
import { MemberProbes } from './member-probes.ts'
import type { Probe } from './member-probes.ts'
import { MemberQuarantine } from './member-quarantine.ts'
import { compareVersions, memberOf, MemberTable, recordOf, updateOf } from './member-table.ts'
import type { Member, MemberEntry, Version } from './member-table.ts'
import type { MemberChange, MembershipEffect, MembershipEvent, MembershipInit } from './membership-types.ts'
import type { MemberInfo, MembershipMessage, MemberState, MemberUpdate } from '../messages.ts'
import { enoughAccusers, suspicionTimeoutMs } from './suspicion.ts'

/**
 * When a peer probes a suspect itself, as shares of the shortest suspicion: late enough for most refutations, early
 * enough for the probe to end.
 */
const CHECK_FROM = 0.2
const CHECK_TO = 0.55
/** For so many shortest suspicions a peer that has lost an address accuses nobody. */
const MOVE_GRACE = 2
/** How often a peer looks for members to forget and for quarantines that end. */
const SWEEP_INTERVAL_MS = 1_000
/** So many peers, about, call a dead member in each `deadSyncIntervalMs`. */
const SEEKERS_PER_DEAD = 3

/**
 * How an update came here: as news that spreads now (`rumour`), from the comparison of two tables, where it may be long
 * out of date (`exchange`), or with most of a table, which only a newcomer gets (`bulk`).
 */
type Via = 'rumour' | 'exchange' | 'bulk'

/**
 * One peer's view of who is in the mesh and who seems alive: SWIM (Das, Gupta, Motivala 2002) with Lifeguard (Dadgar,
 * Phillips, Currey 2018), in the shape that memberlist gave it. The machine reads no clock and sends nothing.
 *
 * In each interval a peer probes one member. When the member answers neither the ping nor the helpers that ping it too,
 * the peer accuses it, and the member is a suspect. A suspect refutes that by raising its incarnation; one that does
 * not in time is dead. Pings and acks carry the news, and the peer that found something out publishes it. Random pairs
 * of peers compare hashes of their tables, and then versions, to find what they missed; they try dead members too, so
 * that the two sides of a healed partition find each other. A peer that has reason to doubt itself (`LocalHealth`)
 * gives the others more time. A member that returns from the dead again and again gets into quarantine
 * (`MemberQuarantine`). What a peer does in a second does not depend on the size of the mesh.
 *
 * Invariants: a member's version (incarnation, state) never goes back in this table; this peer is alive to itself until
 * it leaves; a peer that itself stood still accuses nobody and declares nobody dead; at most `probesMax + 1` probes are
 * in flight.
 */
export class Membership {
  readonly #options: MembershipOptions
  readonly #random: Random
  readonly #self: MemberEntry
  readonly #table = new MemberTable()
  readonly #probes: MemberProbes
  readonly #news: MemberNews
  readonly #health: LocalHealth
  readonly #quarantine: MemberQuarantine
  readonly #exchange: MemberExchange
  #lastTickMs: number
  #probeAtMs: number
  #sweepAtMs: number
  /** Until then a failed probe proves nothing: this process stood still or moved, and acks may be unread or lost. */
  #accuseNobodyUntilMs: number
  /** When this peer last saw as many members die within a short time as still live: then the fault may be its own. */
  #lonelyAtMs = -Infinity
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
    this.#probes = new MemberProbes(options, random)
    this.#news = new MemberNews(options, nowMs)
    this.#health = new LocalHealth(options.healthFactorMax)
    this.#quarantine = new MemberQuarantine(options)
    this.#nowMs = nowMs
    this.#lastTickMs = nowMs
    // Peers started together must not probe and exchange in step.
    this.#probeAtMs = nowMs + options.probeIntervalMs * random.next()
    this.#exchange = new MemberExchange({
      options,
      random,
      table: this.#table,
      self: this.#self,
      nowMs,
      send: (to, message) => this.#send(to, message),
    })
    this.#sweepAtMs = nowMs
    this.#accuseNobodyUntilMs = nowMs
    this.#announceSelf()
  }

  step(event: MembershipEvent, nowMs: number): MembershipEffect[] {
    this.#nowMs = nowMs
    this.#effects = []
    switch (event.type) {
      case 'tick':
        this.#onTick()
        break
      case 'message-received':
        if (event.from !== this.#self.peerId) this.#onMessage(event.from, event.message)
        break
      case 'updates-published':
        for (const update of event.updates) this.#merge(update, 'rumour')
        break
      case 'connection-opened':
        // A peer that this one did not take for alive has much to tell and to hear; one that it did seldom has.
        if (this.#table.isLive(event.peer)) this.#exchange.compare(event.peer)
        else this.#exchange.sync(event.peer)
        break
      case 'connection-closed':
        this.#probe(event.peer)
        break
      case 'join-requested':
        this.#exchange.join(event.peers, nowMs)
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
    return this.#effects
  }

  /** Everybody this peer has heard of, itself included. */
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

  /** Whether the leader, if it is this peer, knows enough to propose PeerDown. See `enoughAccusers`. */
  mayProposeDown(peer: PeerId): boolean {
    const entry = this.#table.get(peer)
    if (entry?.state !== 'dead') return false
    if (entry.stopped === true) return this.#nowMs - entry.sinceMs >= this.#options.restartMs
    const others = this.#table.liveBeside(this.#self.peerId)
    const own = entry.accusers.includes(this.#self.peerId)
    return enoughAccusers(own, entry.accusers.length - (own ? 1 : 0), others)
  }

  /** Whether this peer has seen the member die and come back so often lately that it should get nothing new. */
  isQuarantined(peer: PeerId): boolean {
    return this.#quarantine.has(peer)
  }

  /** By how much this peer stretches its own time-outs: 1 while it has no reason to doubt itself. */
  get healthFactor(): number {
    return this.#health.factor
  }

  // ---- Rules, each a method of its own so that tests can break one at a time

  /** A member's version only goes forward, so that peers that hear the same news in any order believe the same. */
  protected isNews(told: Version, known: Version): boolean {
    return compareVersions(told, known) > 0
  }

  /**
   * Whether this peer must contradict what is said of it. Even "alive" with a higher incarnation: that is of an earlier
   * life, whose clock ran ahead.
   */
  protected mustRefute(update: MemberUpdate): boolean {
    return this.isNews(update, this.#self)
  }

  /** An incarnation higher than the one that others name, so that this peer's word overrides theirs everywhere. */
  protected refutingIncarnation(update: MemberUpdate): number {
    return update.incarnation + 1
  }

  /** After a stall a failed probe or a silent suspect proves nothing: the answers may lie unread. */
  protected mayJudge(): boolean {
    return this.#nowMs >= this.#accuseNobodyUntilMs
  }

  /** How much of a late tick counts as a stall of this process. */
  protected standStillMs(lateMs: number): number {
    return lateMs
  }

  /** This peer's own time-outs are so many times longer. */
  protected timeFactor(): number {
    return this.#health.factor
  }

  /**
   * Whether a peer probes a suspect itself before it declares it dead: the suspect's refutation may have gone lost on
   * the way here.
   */
  protected mustCheck(): boolean {
    return true
  }

  /**
   * Whether a member that others call dead is only a suspect here: after a partition heals, their table may be that of
   * the other side.
   */
  protected mustDoubtDeath(via: Via): boolean {
    return via !== 'rumour'
  }

  /** Whether a member that has been dead or away for so long is to be forgotten. */
  protected mustForget(goneMs: number): boolean {
    return goneMs >= this.#options.forgetMs
  }

  /** Whether it is this peer that calls a dead member now: in a large mesh only a few do. */
  protected maySeekDead(dead: number, living: number): boolean {
    return this.#random.next() * living < dead * SEEKERS_PER_DEAD
  }

  /**
   * A return from the dead counts against a member, unless this peer was itself cut off from most others since it took
   * the member for dead.
   */
  protected countsAsTurn(diedAtMs: number): boolean {
    return this.#lonelyAtMs < diedAtMs
  }

  protected endedQuarantines(nowMs: number): PeerId[] {
    return this.#quarantine.release(nowMs)
  }

  #onTick(): void {
    const now = this.#nowMs
    const options = this.#options
    const lateMs = now - this.#lastTickMs - options.tickMs
    this.#lastTickMs = now
    if (this.#self.state === 'left') return
    if (this.standStillMs(lateMs) > options.stallMs) this.#standStill(lateMs)
    const { needHelp, failed, nacks } = this.#probes.due(now)
    for (const probe of needHelp) this.#askHelpers(probe)
    for (const probe of failed) this.#probeFailed(probe)
    for (const { asker, askerSequence } of nacks) this.#send(asker, { type: 'nack', sequence: askerSequence })
    this.#judgeSuspects()
    if (now >= this.#sweepAtMs) this.#sweep()
    if (now >= this.#probeAtMs) {
      this.#probeAtMs = now + options.probeIntervalMs * this.timeFactor()
      const target = this.#probes.next(
        () => this.#table.live(this.#self.peerId),
        peer => this.#table.isLive(peer),
      )
      if (target !== undefined) this.#probe(target)
    }
    const dead = this.#exchange.ticked(now, (count, living) => this.maySeekDead(count, living))
    if (dead !== undefined) this.#seekDead(dead)
    this.#publish(this.#news.due(now))
  }

  /**
   * This process stood still for so long. That is the main source of false accusations, so the time does not count
   * against others.
   */
  #standStill(lateMs: number): void {
    this.#health.worsen()
    const factor = this.timeFactor()
    this.#probes.restart(this.#nowMs, factor)
    this.#accuseNobodyFor(this.#options.probeTimeoutMs * factor)
    for (const entry of this.#table.entriesIn('suspect')) {
      entry.checkAtMs += lateMs
      entry.sinceMs = Math.min(this.#nowMs, entry.sinceMs + lateMs)
    }
  }

  #accuseNobodyFor(ms: number): void {
    this.#accuseNobodyUntilMs = Math.max(this.#accuseNobodyUntilMs, this.#nowMs + ms)
  }

  #probe(target: PeerId): void {
    const entry = this.#table.get(target)
    if (entry === undefined || entry === this.#self || entry.state === 'left' || this.#self.state === 'left')
      return
    if (this.#probes.inFlight > this.#options.probesMax || this.#probes.isProbing(target)) return
    const { sequence } = this.#probes.start(target, entry.incarnation, this.#nowMs, this.timeFactor())
    this.#send(target, { type: 'ping', sequence, updates: this.#piggyback(target) })
  }

  #askHelpers(probe: Probe): void {
    const { sequence, target } = probe
    const unfit = (peer: PeerId): boolean => peer === target || peer === this.#self.peerId
    const alive = this.#table.inState('alive').filter(peer => !unfit(peer))
    // A suspect may be dead itself, but is better than no helper.
    const others = alive.length > 0 ? alive : this.#table.inState('suspect').filter(peer => !unfit(peer))
    probe.helpers = shuffled(this.#random, others).slice(0, this.#options.helpers)
    for (const helper of probe.helpers) this.#send(helper, { type: 'ping-req', sequence, target })
  }

  #probeFailed(probe: Probe): void {
    // Helpers that answer nothing at all hint at a fault of this peer or of its links.
    this.#health.worsen((probe.helpers?.length ?? 0) - probe.nacked.size)
    const entry = this.#table.get(probe.target)
    if (entry === undefined || entry.incarnation !== probe.incarnation || entry.state === 'left') return
    if (!this.mayJudge() || entry.accusers.includes(this.#self.peerId)) return
    if (entry.state === 'alive') this.#enter(entry, 'suspect')
    const enoughSaid = entry.accusers.length > this.#options.confirmations
    if (entry.accusers.length >= this.#options.accusersMax) entry.accusers.pop()
    entry.accusers.push(this.#self.peerId)
    if (!enoughSaid) this.#tell(entry)
  }

  #judgeSuspects(): void {
    if (this.#table.entriesIn('suspect').size === 0 || !this.mayJudge()) return
    const members = this.#table.liveCount
    for (const entry of this.#table.entriesIn('suspect')) {
      const limitMs = suspicionTimeoutMs(members, Math.max(0, entry.accusers.length - 1), this.#options)
      if (this.#nowMs >= entry.checkAtMs) {
        entry.checkAtMs = this.#checkTime()
        if (this.mustCheck()) this.#probe(entry.peerId)
      }
      if (this.#nowMs - entry.sinceMs < limitMs) continue
      this.#enter(entry, 'dead')
      // All peers declare the suspect dead about now, each by itself: it is enough that its accusers publish it.
      if (entry.accusers.includes(this.#self.peerId)) this.#tell(entry)
      else this.#news.passOn(updateOf(entry))
    }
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
   * Probes a dead member that has few accusers. Nobody probes the dead in turn, and one that died while the others were
   * cut off from each other would have too few accusers for ever, so that the leader could not propose `peer-down`.
   */
  #seekDead(peer: PeerId): void {
    const { accusers } = this.#table.get(peer)!
    if (accusers.length <= this.#options.confirmations && !accusers.includes(this.#self.peerId))
      this.#probe(peer)
  }

  #onMessage(from: PeerId, message: MembershipMessage): void {
    if (this.#self.state === 'left') return
    switch (message.type) {
      case 'ping':
        this.#hear(from, message.updates)
        this.#send(from, {
          type: 'ack',
          sequence: message.sequence,
          updates: this.#piggyback(from, this.#accusedBy(message.updates)),
        })
        break
      case 'ack': {
        this.#hear(from, message.updates)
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
        const sequence = this.#probes.relay(message.target, from, message.sequence, this.#nowMs)
        if (sequence === undefined) break
        this.#send(message.target, { type: 'ping', sequence, updates: this.#piggyback(message.target) })
        break
      }
      case 'nack':
        this.#probes.nacked(message.sequence, from)
        break
      case 'compare':
        this.#exchange.compared(from, message.hash, this.#nowMs)
        break
      case 'sync':
        this.#exchange.synced(from, message, this.#nowMs)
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
    this.#exchange.informed(from, message, this.#table.size > known, this.#nowMs)
  }

  /**
   * Takes in the updates that a ping or an ack carries. A sender that this peer took for dead is told so, and refutes.
   */
  #hear(from: PeerId, updates: readonly MemberUpdate[]): void {
    for (const update of updates) this.#merge(update, 'rumour')
    this.#exchange.heard(from, this.#nowMs)
  }

  #merge(update: MemberUpdate, via: Via): void {
    if (update.peerId === this.#self.peerId) return this.#refute(update)
    const entry = this.#table.get(update.peerId)
    if (entry === undefined) return this.#meet(update, via)
    this.#news.heard(update)
    const isRumour = update.state === 'dead' && update.stopped !== true
    const doubtful = isRumour && entry.state !== 'dead' && this.mustDoubtDeath(via)
    const told = { incarnation: update.incarnation, state: doubtful ? 'suspect' : update.state } as const
    const isNews = this.isNews(told, entry)
    if (isNews) {
      this.#believe(entry, told, update.info)
      if (update.stopped === true) entry.stopped = true
    } else if (compareVersions(told, entry) < 0) return
    if (this.#addAccusers(entry, update.accusers) || isNews) this.#news.passOn(updateOf(entry))
  }

  #believe(entry: MemberEntry, told: Version, info?: MemberInfo): void {
    const reborn = told.incarnation > entry.incarnation
    if (reborn) {
      this.#table.raise(entry, told.incarnation)
      entry.accusers = []
    }
    if (info !== undefined) this.#learn(entry, info)
    if (told.state !== entry.state) this.#enter(entry, told.state)
    else if (reborn) {
      entry.sinceMs = this.#nowMs
      this.#changed('updated', entry)
    }
    if (told.state === 'suspect') this.#confirm(entry)
  }

  /**
   * A few random peers probe each new suspect at once, so that a dead one soon has accusers and a live one soon
   * refutes.
   */
  #confirm(suspect: MemberEntry): void {
    if (this.#random.next() * this.#table.liveBeside(this.#self.peerId) < this.#options.confirmers)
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

  #meet(update: MemberUpdate, via: Via): void {
    const { peerId, incarnation, state, info, goneMs = 0 } = update
    const isGone = state === 'dead' || state === 'left'
    // Another peer forgets the member a moment later than this one: taken in again here, it would wander for ever.
    if (info === undefined || (isGone && this.mustForget(goneMs)) || !this.#makeRoom()) return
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
      this.#probes.enlist(peerId)
      this.#changed('joined', entry)
    }
    if (state !== 'alive') this.#changed(state, entry)
    // Most peers have long known what one learns by exchange, and a newcomer must not tell everybody everything.
    const record = recordOf(entry, this.#nowMs)
    if (via === 'rumour') this.#news.passOn(record)
    else if (via === 'exchange') this.#news.mention(record)
  }

  /** Forgets the member that is gone longest when the table is full. False when all that it has are alive. */
  #makeRoom(): boolean {
    if (this.#table.size < this.#options.membersMax) return true
    const longest = this.#table.longestGone()
    if (longest === undefined) return false
    this.#forget(longest.peerId)
    return true
  }

  #learn(entry: MemberEntry, info: MemberInfo): void {
    const known = entry.info.addresses
    entry.info = info
    if (info.addresses.every(address => known.includes(address))) return
    this.#effects.push({ type: 'learn-addresses', peer: entry.peerId, addresses: info.addresses })
  }

  /** True when an accuser was added, which is worth telling on. */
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
    if (state === 'dead') this.#noticeLoneliness()
    if (returns && (before === 'dead' || before === 'left')) this.#probes.enlist(peerId)
    this.#changed(state, entry)
    if (!returns || before !== 'dead' || stopped || !this.countsAsTurn(sinceMs)) return
    if (this.#quarantine.turned(peerId, this.#nowMs)) this.#changed('quarantined', entry)
  }

  #noticeLoneliness(): void {
    const { flapWindowMs } = this.#options
    let lately = 0
    for (const { sinceMs } of this.#table.entriesIn('dead')) {
      if (this.#nowMs - sinceMs < flapWindowMs) lately++
    }
    if (lately >= this.#table.liveCount) this.#lonelyAtMs = this.#nowMs
  }

  /** What others say of this peer is wrong or of an earlier life: a higher incarnation overrides it everywhere. */
  #refute(update: MemberUpdate): void {
    if (this.#self.state === 'left' || !this.mustRefute(update)) return
    this.#table.raise(this.#self, this.refutingIncarnation(update))
    // This peer was too slow to answer for somebody.
    if (update.state === 'suspect' || update.state === 'dead') this.#health.worsen()
    this.#announceSelf()
  }

  /** A higher incarnation makes the new addresses replace the old ones everywhere. */
  #move(addresses: readonly string[]): void {
    if (this.#self.state === 'left') return
    // Until the connections from a lost address are replaced, nobody answers, and the fault is this peer's.
    if (this.#self.info.addresses.some(address => !addresses.includes(address)))
      this.#accuseNobodyFor(MOVE_GRACE * this.#options.suspicionMs)
    this.#self.info = { ...this.#self.info, addresses: [...addresses] }
    this.#table.raise(this.#self, this.#self.incarnation + 1)
    this.#announceSelf()
  }

  /** Tells the others how this peer goes. It takes no part from now on. */
  #depart(how: Pick<MemberUpdate, 'state' | 'stopped'>): void {
    if (this.#self.state === 'left') return
    const others = shuffled(this.#random, this.#table.live(this.#self.peerId))
    this.#table.enter(this.#self, 'left', this.#nowMs)
    this.#news.announce({ ...updateOf(this.#self), ...how })
    this.#publish(this.#news.publishNow(this.#nowMs))
    const updates = [{ ...recordOf(this.#self, this.#nowMs), ...how }]
    for (const peer of others.slice(0, this.#options.confirmers)) {
      this.#send(peer, { type: 'news', updates, wanted: [], more: false })
    }
  }

  #forget(peer: PeerId): void {
    const entry = this.#table.get(peer)
    if (entry === undefined) return
    this.#table.delete(entry)
    this.#news.forget(peer)
    this.#quarantine.forget(peer)
    this.#probes.forget(peer)
    this.#changed('forgotten', entry)
  }

  #announceSelf(): void {
    this.#tell(this.#self)
  }

  /** Publishes what this peer found out itself. */
  #tell(entry: MemberEntry): void {
    this.#news.announce(updateOf(entry))
  }

  #publish(batches: readonly MemberUpdate[][]): void {
    for (const updates of batches) this.#effects.push({ type: 'publish', updates })
  }

  #piggyback(to: PeerId, accusedSelf = false): MemberUpdate[] {
    const about = this.#table.get(to)
    // An accused member is told so first of all, for it alone can refute it.
    const first = about !== undefined && about.state !== 'alive' ? [updateOf(about)] : []
    // The sender accuses this peer, so it missed that this peer has refuted that.
    if (accusedSelf) first.unshift(updateOf(this.#self))
    return this.#news.ride(to, first, this.#table.size)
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

  /** Throws when the state contradicts itself. */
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
    invariant(this.#quarantine.size < this.#table.size, 'only members turn, and never this peer itself')
    invariant(this.#table.hash() >= 0, 'the hash of the table fits the wire')
    this.#news.assertInvariants(this.#table.size)
    this.#quarantine.assertInvariants()
    for (const { peerId, state, accusers, sinceMs } of this.#table.values()) {
      const accusable = state === 'suspect' || state === 'dead'
      invariant(accusable || accusers.length === 0, `${peerId} is ${state} and accused`)
      invariant(accusers.length <= options.accusersMax, `${peerId} has more accusers than are kept`)
      invariant(new Set(accusers).size === accusers.length, `${peerId} has an accuser twice`)
      invariant(!accusers.includes(peerId), `${peerId} accuses itself`)
      invariant(sinceMs <= this.#nowMs, `${peerId} entered its state in the future`)
    }
  }
}
