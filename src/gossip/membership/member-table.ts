import type { PeerId } from '../../base/index.ts'
import { DIGEST_MAX, GONE_MS_MAX, MEMBER_STATES, UPDATES_BYTES, UPDATES_MAX } from '../messages.ts'
import type { DigestEntry, MemberInfo, MemberState, MemberUpdate } from '../messages.ts'
import { estimatedBytes } from './piggyback-queue.ts'

/** This peer's view of one member. */
export interface Member extends MemberInfo {
  peerId: PeerId
  /** Raised only by the member itself, to refute a suspicion or to announce new addresses. */
  incarnation: number
  state: MemberState
  /** Set on a dead member that was stopped cleanly and may restart. */
  stopped?: boolean
}

export interface MemberEntry {
  readonly peerId: PeerId
  /** Only the table changes incarnation and state. */
  incarnation: number
  state: MemberState
  info: MemberInfo
  /** Peers whose own probe of this incarnation failed; empty unless suspect or dead. */
  accusers: PeerId[]
  /** True while it is dead after announcing a clean stop. */
  stopped?: boolean
  /** When the member entered its state. */
  sinceMs: number
  /** When this peer probes a suspect itself. */
  checkAtMs: number
}

export interface Version {
  incarnation: number
  state: MemberState
}

export interface Slice {
  after: string
  upTo: string
}

export interface Difference {
  updates: MemberUpdate[]
  wanted: PeerId[]
  /** Not all updates fit; more follow after the last one's id. */
  more: boolean
}

const RANK: Record<MemberState, number> = { alive: 0, suspect: 1, dead: 2, left: 3 }

/** Greater than zero when `a` is newer than `b`: by incarnation, then by state. A total order, so merging converges. */
export function compareVersions(a: Version, b: Version): number {
  return a.incarnation - b.incarnation || RANK[a.state] - RANK[b.state]
}

/** All members that this peer has heard of, itself included, by id and by state. */
export class MemberTable {
  readonly #entries = new Map<PeerId, MemberEntry>()
  /** An index by state, so that a tick need not scan every member of a large mesh. */
  readonly #byState: Record<MemberState, Set<MemberEntry>> = {
    alive: new Set(),
    suspect: new Set(),
    dead: new Set(),
    left: new Set(),
  }
  /** The cached hash; undefined when invalidated. */
  #hash: number | undefined

  get size(): number {
    return this.#entries.size
  }

  /** How many members are alive or suspect. */
  get liveCount(): number {
    return this.#byState.alive.size + this.#byState.suspect.size
  }

  /** How many members beside `except` are alive or suspect. */
  liveCountExcept(except: PeerId): number {
    return this.liveCount - (this.isLive(except) ? 1 : 0)
  }

  get(peer: PeerId): MemberEntry | undefined {
    return this.#entries.get(peer)
  }

  add(entry: MemberEntry): void {
    this.#entries.set(entry.peerId, entry)
    this.#byState[entry.state].add(entry)
    this.#hash = undefined
  }

  delete(entry: MemberEntry): void {
    this.#entries.delete(entry.peerId)
    this.#byState[entry.state].delete(entry)
    this.#hash = undefined
  }

  enter(entry: MemberEntry, state: MemberState, sinceMs: number): void {
    this.#byState[entry.state].delete(entry)
    entry.state = state
    entry.sinceMs = sinceMs
    this.#byState[state].add(entry)
    this.#hash = undefined
  }

  raise(entry: MemberEntry, incarnation: number): void {
    entry.incarnation = incarnation
    this.#hash = undefined
  }

  values(): IterableIterator<MemberEntry> {
    return this.#entries.values()
  }

  /** Members that are alive or suspect, without `except`. */
  live(except: PeerId): PeerId[] {
    return [...this.inState('alive'), ...this.inState('suspect')].filter(peer => peer !== except)
  }

  isLive(peer: PeerId): boolean {
    const state = this.#entries.get(peer)?.state
    return state === 'alive' || state === 'suspect'
  }

  inState(state: MemberState): PeerId[] {
    return Array.from(this.#byState[state], entry => entry.peerId)
  }

  entriesIn(state: MemberState): ReadonlySet<MemberEntry> {
    return this.#byState[state]
  }

  /** The member that has been dead or away for the longest time. */
  longestGone(): MemberEntry | undefined {
    let longest: MemberEntry | undefined
    for (const state of ['dead', 'left'] as const) {
      for (const entry of this.#byState[state]) {
        if (longest === undefined || entry.sinceMs < longest.sinceMs) longest = entry
      }
    }
    return longest
  }

  /**
   * An order-independent hash of the versions of alive and suspect members. Dead and departed members are excluded,
   * because peers remove them at different times.
   */
  hash(): number {
    if (this.#hash !== undefined) return this.#hash
    let sum = 0
    for (const state of ['alive', 'suspect'] as const) {
      for (const entry of this.#byState[state]) sum = (sum + hashOf(entry)) % HASH_MODULUS
    }
    return (this.#hash = sum)
  }

  /** The versions of all members, in slices that each fit one message. */
  digests(): { slice: Slice; digest: DigestEntry[] }[] {
    const peers = [...this.#entries.keys()].sort()
    return Array.from({ length: Math.ceil(peers.length / DIGEST_MAX) }, (_, at) => {
      const [start, end] = [at * DIGEST_MAX, (at + 1) * DIGEST_MAX]
      return this.#digestOf(
        peers.slice(start, end),
        peers[start - 1] ?? '',
        end < peers.length ? peers[end - 1]! : '',
      )
    })
  }

  /** The versions of the members that come next after this id. */
  digestAfter(after: string): { slice: Slice; digest: DigestEntry[] } {
    const peers = [...this.#entries.keys()].filter(peer => peer > after).sort()
    const chosen = peers.slice(0, DIGEST_MAX)
    return this.#digestOf(chosen, after, peers.length > DIGEST_MAX ? chosen.at(-1)! : '')
  }

  #digestOf(peers: readonly PeerId[], after: string, upTo: string): { slice: Slice; digest: DigestEntry[] } {
    const digest = peers.map((peer): DigestEntry => {
      const entry = this.#entries.get(peer)!
      return [peer, entry.incarnation, RANK[entry.state]]
    })
    return { slice: { after, upTo }, digest }
  }

  /**
   * Compares a slice of this table with another peer's digest of it: the updates that the other lacks, as many as fit
   * into one message, and the members of which it has newer ones.
   */
  difference(slice: Slice, digest: readonly DigestEntry[], nowMs: number): Difference {
    const remote = new Map<PeerId, DigestEntry>(digest.map(entry => [entry[0], entry]))
    const newer: PeerId[] = []
    for (const entry of this.#entries.values()) {
      const { peerId } = entry
      if (peerId <= slice.after || (slice.upTo !== '' && peerId > slice.upTo)) continue
      const theirs = remote.get(peerId)
      if (theirs === undefined || compareVersions(entry, versionOf(theirs)) > 0) newer.push(peerId)
    }
    const wanted: PeerId[] = []
    for (const theirs of remote.values()) {
      const mine = this.#entries.get(theirs[0])
      if (mine === undefined || compareVersions(versionOf(theirs), mine) > 0) wanted.push(theirs[0])
    }
    return { ...this.records(newer.sort(), nowMs), wanted }
  }

  /** Full records of those peers, as many as fit into one message. */
  records(peers: readonly PeerId[], nowMs: number): { updates: MemberUpdate[]; more: boolean } {
    const updates: MemberUpdate[] = []
    let bytes = 0
    for (const peer of peers) {
      const entry = this.#entries.get(peer)
      if (entry === undefined) continue
      const update = recordOf(entry, nowMs)
      bytes += estimatedBytes(update)
      if (updates.length > 0 && (updates.length === UPDATES_MAX || bytes > UPDATES_BYTES))
        return { updates, more: true }
      updates.push(update)
    }
    return { updates, more: false }
  }
}

function versionOf([, incarnation, rank]: DigestEntry): Version {
  return { incarnation, state: MEMBER_STATES[rank]! }
}

/** The two halves of the hash of a version, together 52 bits: FNV-1a (Fowler, Noll, Vo) with two primes. */
const HASH_MODULUS = 2 ** 52

function hashOf({ peerId, incarnation, state }: MemberEntry): number {
  let low = 0x811c9dc5
  let high = 0x9e3779b9
  const mix = (value: number): void => {
    low = Math.imul(low ^ value, 0x01000193)
    high = Math.imul(high ^ value, 0x85ebca6b)
    high ^= high >>> 15
  }
  for (let at = 0; at < peerId.length; at++) mix(peerId.charCodeAt(at))
  mix((incarnation % 0x1_0000_0000) | 0)
  mix(Math.floor(incarnation / 0x1_0000_0000))
  mix(RANK[state])
  return ((high >>> 0) % 0x10_0000) * 0x1_0000_0000 + (low >>> 0)
}

/**
 * The incarnation of a member known only from the log. It is below any real one, so the member's first update wins.
 * Other peers may not know the member, so updates about it always carry its info.
 */
export const INTRODUCED = 0

/** The update for peers that already know the member. */
export function updateOf(entry: MemberEntry): MemberUpdate {
  const { peerId, incarnation, state, accusers, info } = entry
  const update: MemberUpdate = { peerId, incarnation, state, accusers: [...accusers] }
  if (state === 'alive' || incarnation === INTRODUCED) update.info = info
  if (entry.stopped === true) update.stopped = true
  return update
}

/** The update for peers that may not know the member: it includes name and addresses. */
export function recordOf(entry: MemberEntry, nowMs: number): MemberUpdate {
  const update = updateOf(entry)
  update.info = entry.info
  if (entry.state === 'dead' || entry.state === 'left') {
    update.goneMs = Math.min(GONE_MS_MAX, Math.max(0, nowMs - entry.sinceMs))
  }
  return update
}

export function memberOf(entry: MemberEntry): Member {
  const { peerId, incarnation, state, info, stopped } = entry
  return { peerId, incarnation, state, ...(stopped === true && { stopped }), ...info }
}
