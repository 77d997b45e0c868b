import { pick, shuffled, type PeerId, type Random } from '../../base/index.ts'
import type { MembershipOptions } from '../config.ts'
import type { MemberEntry, MemberTable } from './member-table.ts'
import type { MembershipMessage } from '../messages.ts'
import { SMALL_MESH_MAX, type Neighbours } from './neighbours.ts'

/** Join peers contacted at first, if there are many. One that answers knows the others. */
const JOIN_FANOUT = 2
/** While members come and go, tables are compared this many times as often. */
const CHURN_SPEEDUP = 10

export interface AntiEntropyInit {
  options: MembershipOptions
  random: Random
  table: MemberTable
  neighbours: Neighbours
  /** The factor by which lack of processor time spaces retries. */
  slowdown: () => number
  self: MemberEntry
  nowMs: number
  send: (to: PeerId, message: MembershipMessage) => void
}

type MessageOf<Type extends MembershipMessage['type']> = Extract<MembershipMessage, { type: Type }>

/**
 * Finds the updates that this peer missed. It compares the hash of its member table with another peer's, and then
 * member versions if the hashes differ. The partner is a neighbour, occasionally a dead member, or a join peer
 * while no live member is known. Responses are rate-limited, because one sync is enough to catch up.
 */
export class AntiEntropy {
  readonly #options: MembershipOptions
  readonly #random: Random
  readonly #table: MemberTable
  readonly #neighbours: Neighbours
  readonly #slowdown: () => number
  readonly #self: MemberEntry
  readonly #send: AntiEntropyInit['send']
  #joinPeers: PeerId[] = []
  /** Join peers that no known member has heard of. After a restart of all, they may have formed a group of their own. */
  #unheard: PeerId[] = []
  #joinAtMs: number
  #syncAtMs: number
  #deadSyncAtMs: number
  #strangerAtMs: number
  #answerAtMs: number

  constructor({ options, random, table, neighbours, slowdown, self, nowMs, send }: AntiEntropyInit) {
    this.#options = options
    this.#random = random
    this.#table = table
    this.#neighbours = neighbours
    this.#slowdown = slowdown
    this.#self = self
    this.#send = send
    // Jitter keeps peers that started together from syncing in lockstep.
    this.#syncAtMs = nowMs + options.syncIntervalMs * random.next()
    this.#deadSyncAtMs = nowMs + options.deadSyncIntervalMs * random.next()
    this.#joinAtMs = nowMs
    this.#strangerAtMs = nowMs
    this.#answerAtMs = nowMs
  }

  /** When a peer that is missing is next contacted. Comparisons with neighbours can wait for the next probe. */
  get dueAtMs(): number {
    const isJoining = this.#joinPeers.length > 0 && this.#table.liveCountExcept(this.#self.peerId) === 0
    const isSeeking = this.#table.entriesIn('dead').size + this.#unheard.length > 0
    return Math.min(isJoining ? this.#joinAtMs : Infinity, isSeeking ? this.#deadSyncAtMs : Infinity)
  }

  /** Brings the next comparison forward: where one update was news, others may have been missed. */
  compareSoon(nowMs: number): void {
    const delayMs = (this.#options.syncIntervalMs / CHURN_SPEEDUP) * this.#slowdown()
    this.#syncAtMs = Math.min(this.#syncAtMs, nowMs + delayMs)
  }

  /** Syncs with some join peers, and retries until a live member is known. */
  join(peers: readonly PeerId[], nowMs: number): void {
    this.#joinPeers = peers.filter(peer => peer !== this.#self.peerId)
    const areFew = this.#joinPeers.length < SMALL_MESH_MAX
    this.#unheard = areFew ? [] : this.#joinPeers
    const first = areFew ? this.#joinPeers : shuffled(this.#random, this.#joinPeers).slice(0, JOIN_FANOUT)
    for (const peer of first) this.sync(peer)
    this.#joinAtMs = nowMs + this.#options.joinRetryMs
  }

  /** Starts the comparisons that are due. Returns the dead or unknown peer that it contacted, if any. */
  ticked(nowMs: number, maySeekDead: (dead: number, live: number) => boolean): PeerId | undefined {
    const options = this.#options
    if (nowMs >= this.#joinAtMs) {
      this.#joinAtMs = nowMs + options.joinRetryMs * this.#slowdown()
      const joinPeer = pick(this.#random, this.#joinPeers)
      if (joinPeer !== undefined && this.#table.liveCountExcept(this.#self.peerId) === 0) this.sync(joinPeer)
    }
    if (nowMs >= this.#syncAtMs) {
      this.#syncAtMs = nowMs + options.syncIntervalMs
      const peer = pick(this.#random, this.#neighbours.list())
      if (peer !== undefined) this.compare(peer)
    }
    if (nowMs < this.#deadSyncAtMs) return undefined
    this.#deadSyncAtMs = nowMs + options.deadSyncIntervalMs
    this.#unheard = this.#unheard.filter(peer => this.#table.get(peer) === undefined)
    // A temporary member seeks the others itself. Many dead ones would delay the healing of a partition.
    const permanent = [...this.#table.entriesIn('dead')].filter(({ info }) => info.temporary !== true)
    const dead = [...permanent.map(({ peerId }) => peerId), ...this.#unheard]
    const peer = pick(this.#random, dead)
    if (peer === undefined || !maySeekDead(dead.length, this.#table.liveCount)) return undefined
    this.compare(peer)
    return peer
  }

  /** Sends a peer the hash of this table, so that it starts a sync if its own differs. */
  compare(peer: PeerId): void {
    if (peer !== this.#self.peerId) this.#send(peer, { type: 'compare', hash: this.#table.hash() })
  }

  /**
   * Sends a peer the versions that this one knows; the other answers with newer ones, and asks for those that it lacks.
   */
  sync(peer: PeerId): void {
    if (this.#self.state === 'left' || peer === this.#self.peerId) return
    for (const { slice, digest } of this.#table.digests())
      this.#send(peer, { type: 'sync', ...slice, digest })
  }

  /** Syncs with a sender that is unknown or considered dead, so that it can refute. */
  heard(from: PeerId, nowMs: number): void {
    const state = this.#table.get(from)?.state
    if ((state !== undefined && state !== 'dead') || nowMs < this.#strangerAtMs) return
    this.#strangerAtMs = nowMs + this.#options.strangerSyncIntervalMs
    this.sync(from)
  }

  onCompare(from: PeerId, hash: number, nowMs: number): void {
    // Many peers compare with a returning peer at once, but one sync brings it up to date.
    if (nowMs < this.#answerAtMs || hash === this.#table.hash()) return
    this.#answerAtMs = nowMs + this.#options.strangerSyncIntervalMs
    this.sync(from)
  }

  onSync(from: PeerId, message: MessageOf<'sync'>, nowMs: number): void {
    this.#send(from, { type: 'news', ...this.#table.difference(message, message.digest, nowMs) })
  }

  /** @param grew whether the message, which is already merged, added members to the table */
  onNews(from: PeerId, message: MessageOf<'news'>, grew: boolean, nowMs: number): void {
    if (message.wanted.length > 0) {
      const { updates } = this.#table.records(message.wanted, nowMs)
      if (updates.length > 0) this.#send(from, { type: 'news', updates, wanted: [], more: false })
    }
    // Continue only if the table grew, or two peers could keep asking each other forever.
    const last = message.updates.at(-1)
    if (!message.more || last === undefined || !grew) return
    const { slice, digest } = this.#table.digestAfter(last.peerId)
    this.#send(from, { type: 'sync', ...slice, digest })
  }
}
