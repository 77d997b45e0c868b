import type { PeerId } from '../../base/index.ts'
import type { MemberPinger } from './member-pinger.ts'
import { compareVersions, recordOf, updateOf, type MemberEntry, type Version } from './member-table.ts'
import type { MembershipContext, Via } from './membership-context.ts'
import type { MemberInfo, MemberState, MemberUpdate } from '../messages.ts'
import { suspicionTimeoutMs } from './suspicion.ts'

/**
 * When a peer probes a suspect itself, as shares of the shortest suspicion: late enough for most refutations, early
 * enough for the probe to end.
 */
const CHECK_FROM = 0.2
const CHECK_TO = 0.55

/** Adds members, changes their states and forgets them, and keeps the neighbours, probes and quarantines in step. */
export class MemberLifecycle {
  readonly #context: MembershipContext
  readonly #pinger: MemberPinger
  #isolatedAtMs = -Infinity

  constructor(context: MembershipContext, pinger: MemberPinger) {
    this.#context = context
    this.#pinger = pinger
  }

  /** When recent deaths last equalled or exceeded the live members, which suggests that this peer was isolated. */
  get isolatedAtMs(): number {
    return this.#isolatedAtMs
  }

  /** Applies an update from another peer, and passes on what was new in it. */
  merge(update: MemberUpdate, via: Via): void {
    const { self, table, neighbours, broadcasts, antiEntropy, nowMs } = this.#context
    if (update.peerId === self.peerId) return this.#refute(update)
    const entry = table.get(update.peerId)
    if (entry === undefined) return this.#addMember(update, via)
    broadcasts.dropSubsumed(update)
    const isRumour = update.state === 'dead' && update.stopped !== true
    const unverified = isRumour && entry.state !== 'dead' && this.#context.rules.mustVerifyDeath(via, entry)
    const reported = {
      incarnation: update.incarnation,
      state: unverified ? 'suspect' : update.state,
    } as const
    const isNewer = this.#context.rules.isNewer(reported, entry)
    if (isNewer) {
      this.#applyVersion(entry, reported, update.info)
      if (update.stopped === true) entry.stopped = true
    } else if (compareVersions(reported, entry) < 0) return
    if (!this.#addAccusers(entry, update.accusers) && !isNewer) return
    const wasMissed = isNewer && via !== 'rumour' && !neighbours.areAll
    if (wasMissed) antiEntropy.compareSoon(nowMs)
    // The suspect may have missed it too, as across a partition, and this peer will not probe it.
    if (wasMissed && entry.state === 'suspect') this.#context.announce(entry)
    else broadcasts.relay(updateOf(entry))
  }

  #applyVersion(entry: MemberEntry, reported: Version, info?: MemberInfo): void {
    const { table, disconnected, nowMs } = this.#context
    const isNewIncarnation = reported.incarnation > entry.incarnation
    if (isNewIncarnation) {
      table.raise(entry, reported.incarnation)
      entry.accusers = []
      disconnected.delete(entry.peerId)
    }
    if (info !== undefined) this.#updateInfo(entry, info)
    if (reported.state !== entry.state) this.enter(entry, reported.state)
    else if (isNewIncarnation) {
      entry.sinceMs = nowMs
      this.#context.changed('updated', entry)
    }
    if (reported.state === 'suspect') this.#confirm(entry)
  }

  /** A new suspect's neighbours probe it at once, so that a dead one soon has accusers and a live one soon refutes. */
  #confirm(suspect: MemberEntry): void {
    const { options, random, neighbours } = this.#context
    if (!neighbours.has(suspect.peerId)) return
    if (random.next() * neighbours.list().length < options.confirmers) this.#pinger.probe(suspect.peerId)
  }

  /**
   * When this peer probes a suspect itself, before the suspicion ends. Random, so that not all peers of a large mesh do
   * so at once.
   */
  checkTime(): number {
    const { options, random, table, nowMs } = this.#context
    const { confirmations } = options
    const shortestMs = suspicionTimeoutMs(table.liveCount, confirmations, options)
    return nowMs + shortestMs * (CHECK_FROM + random.next() * (CHECK_TO - CHECK_FROM))
  }

  #addMember(update: MemberUpdate, via: Via): void {
    const { table, broadcasts, nowMs, effects } = this.#context
    const { peerId, incarnation, state, info, goneMs = 0 } = update
    const isGone = state === 'dead' || state === 'left'
    // Peers expire a member at slightly different times. Adding it again would make it circulate forever.
    if (
      info === undefined ||
      (isGone && this.#context.rules.mustForget(goneMs, info)) ||
      !this.#ensureCapacity()
    )
      return
    const sinceMs = isGone ? nowMs - goneMs : nowMs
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
    if (state === 'suspect') entry.checkAtMs = this.checkTime()
    table.add(entry)
    this.#addAccusers(entry, update.accusers)
    effects.push({ type: 'learn-addresses', peer: peerId, addresses: info.addresses })
    if (!isGone) {
      this.#enlist(peerId)
      this.#context.changed('joined', entry)
    }
    if (state !== 'alive') this.#context.changed(state, entry)
    // Most peers already have what anti-entropy finds, and a new member must not rebroadcast the whole table.
    const record = recordOf(entry, nowMs)
    if (via === 'rumour') broadcasts.relay(record)
    else if (via === 'exchange') broadcasts.relayOnce(record)
  }

  /** Evicts the longest-gone member if the table is full. Returns false if all members are live. */
  #ensureCapacity(): boolean {
    const { options, table } = this.#context
    if (table.size < options.membersMax) return true
    const longest = table.longestGone()
    if (longest === undefined) return false
    this.#forget(longest.peerId)
    return true
  }

  #updateInfo(entry: MemberEntry, info: MemberInfo): void {
    const known = entry.info.addresses
    entry.info = info
    if (info.addresses.every(address => known.includes(address))) return
    this.#context.effects.push({ type: 'learn-addresses', peer: entry.peerId, addresses: info.addresses })
  }

  /** Returns true if an accuser was added, which is worth gossiping. */
  #addAccusers(entry: MemberEntry, accusers: readonly PeerId[]): boolean {
    if (entry.state !== 'suspect' && entry.state !== 'dead') return false
    const before = entry.accusers.length
    for (const accuser of accusers) {
      if (entry.accusers.length >= this.#context.options.accusersMax) break
      if (accuser !== entry.peerId && !entry.accusers.includes(accuser)) entry.accusers.push(accuser)
    }
    return entry.accusers.length > before
  }

  /** Moves another member to a new state. */
  enter(entry: MemberEntry, state: MemberState): void {
    const { table, neighbours, probes, quarantine, nowMs } = this.#context
    const { peerId, state: before, sinceMs, stopped = false } = entry
    delete entry.stopped
    const returns = state === 'alive' || state === 'suspect'
    table.enter(entry, state, nowMs)
    if (state === 'suspect') entry.checkAtMs = this.checkTime()
    if (state === 'alive' || state === 'left') entry.accusers = []
    if (state === 'left') probes.forget(peerId)
    if (state === 'dead') this.#detectIsolation()
    if (returns && (before === 'dead' || before === 'left')) this.#enlist(peerId)
    const replacements = returns ? [] : neighbours.remove(peerId)
    // They may have failed with it, and all their observers too.
    if (before === 'suspect') for (const peer of replacements) this.#pinger.probe(peer)
    this.#context.changed(state, entry)
    if (!returns || before !== 'dead' || stopped || !this.#context.rules.countsAsFlap(sinceMs)) return
    if (quarantine.recordFlap(peerId, nowMs)) this.#context.changed('quarantined', entry)
  }

  #enlist(peer: PeerId): void {
    const { neighbours, probes, antiEntropy, nowMs } = this.#context
    neighbours.add(peer)
    if (neighbours.has(peer)) probes.enlist(peer)
    if (!neighbours.areAll) antiEntropy.compareSoon(nowMs)
  }

  #detectIsolation(): void {
    const { options, table, nowMs } = this.#context
    const { flapWindowMs } = options
    let recentDeaths = 0
    for (const { sinceMs } of table.entriesIn('dead')) {
      if (nowMs - sinceMs < flapWindowMs) recentDeaths++
    }
    if (recentDeaths >= table.liveCount) this.#isolatedAtMs = nowMs
  }

  /** Overrides a wrong or stale update about this peer with a higher incarnation. */
  #refute(update: MemberUpdate): void {
    const { self, table, health } = this.#context
    if (self.state === 'left' || !this.#context.rules.mustRefute(update)) return
    table.raise(self, this.#context.rules.refutingIncarnation(update))
    // Being suspected suggests that this peer is slow.
    if (update.state === 'suspect' || update.state === 'dead') health.worsen()
    this.#context.announce(self)
  }

  /** Forgets members that have been away for long, and ends quarantines. */
  sweep(): void {
    const { table, nowMs } = this.#context
    for (const state of ['dead', 'left'] as const) {
      for (const entry of table.entriesIn(state)) {
        if (this.#context.rules.mustForget(nowMs - entry.sinceMs, entry.info)) this.#forget(entry.peerId)
      }
    }
    for (const peer of this.#context.rules.endedQuarantines(nowMs)) {
      const entry = table.get(peer)
      if (entry !== undefined) this.#context.changed('released', entry)
    }
  }

  #forget(peer: PeerId): void {
    const { table, probes, broadcasts, quarantine, disconnected } = this.#context
    const entry = table.get(peer)
    if (entry === undefined) return
    table.delete(entry)
    disconnected.delete(peer)
    broadcasts.forget(peer)
    quarantine.forget(peer)
    probes.forget(peer)
    this.#context.changed('forgotten', entry)
  }
}
