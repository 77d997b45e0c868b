import { invariant, type PeerId } from '../../base/index.ts'
import type { VotersOptions } from '../config.ts'
import { hasMajority } from './raft-quorum.ts'
import type { PeerProgress } from './raft-types.ts'

/** A live peer of the mesh, and where it runs: voters are spread over zones, then over hosts. */
export interface LivePeer {
  peerId: PeerId
  host: string
  /** @default none */
  zone?: string
  /** A draining peer is never promoted, and as a voter it is replaced first. @default false */
  draining?: boolean
  /** A temporary peer is never promoted, and does not count for the number of voters. @default false */
  temporary?: boolean
  /** A flapping peer is never promoted. @default false */
  quarantined?: boolean
}

/** What the leader knows of the voters and the live peers. Only a leader runs this machine. */
export interface VotersView {
  self: PeerId
  /** True when the log would take a change now: an entry of this term is committed and no change is in progress. */
  mayChange: boolean
  voters: readonly PeerId[]
  lastIndex: number
  /** The replication progress of the peers that get the log directly. */
  progress: readonly { peer: PeerId; match: number; silentMs: number; answered: boolean; forgot?: boolean }[]
  live: readonly LivePeer[]
  /** How much slower than real time the machine's clock runs. It must not delay promotions. @default 1 */
  slowdown?: number
}

export type VotersEvent =
  | { type: 'ticked'; view: VotersView }
  /** This peer does not lead any more: what it observed is void. */
  | { type: 'leadership-lost' }

export interface ProposeVoters {
  type: 'propose-voters'
  voters: PeerId[]
  /** The voters stay as they are: the entry settles the lost log of this learner. */
  settles?: PeerId
  reason: string
}

/** The number of live peers that are not draining. */
export function stayingPeers(live: readonly LivePeer[]): number {
  return live.filter(peer => peer.draining !== true && peer.temporary !== true).length
}

/** 1 voter for up to two live peers, 3 for up to four, otherwise 5. More would only slow commits down. */
export function votersTarget(live: number): number {
  if (live >= 5) return 5
  return live >= 3 ? 3 : 1
}

/**
 * Chooses the voters, like Consul's autopilot. Their number grows to its target in pairs of single-server changes, so
 * an even count, which adds no fault tolerance, is only transient. It never shrinks by itself: a voter that is dead or
 * lost its log is removed only when a learner is ready to replace it. The removal comes first, so that the promotion
 * does not need the failed voter. A draining voter can still vote, so its replacement is promoted first; so is a
 * learner that spreads the voters over more zones or hosts.
 */
export class VotersMachine {
  readonly #options: VotersOptions
  /** When each learner became eligible for promotion. */
  #fitSinceMs = new Map<PeerId, number>()
  /** Since when each voter has been gone. */
  #goneSinceMs = new Map<PeerId, number>()
  /** Voters that lost their log, and whether each has caught up since. */
  #forgot = new Map<PeerId, { caughtUp: boolean }>()
  /** Learners that lost their log. One is promoted only if the change can commit without it. */
  #lostLogLearners = new Set<PeerId>()
  /** The eligible learners, best first, cached for as long as the voters and the live peers are the same. */
  #ranking: (Pick<VotersView, 'voters' | 'live'> & { learners: PeerId[]; spreads: boolean }) | undefined

  constructor(options: VotersOptions) {
    this.#options = options
  }

  step(event: VotersEvent, nowMs: number): ProposeVoters[] {
    if (event.type === 'leadership-lost') {
      this.#fitSinceMs.clear()
      this.#goneSinceMs.clear()
      this.#forgot.clear()
      this.#lostLogLearners.clear()
      return []
    }
    const { view } = event
    this.#observe(view, nowMs)
    if (!view.mayChange) return []
    const change = this.#decide(view, nowMs)
    if (change !== undefined && this.#isViable(change.voters)) return [change]
    return this.#settleLearner(view, nowMs)
  }

  /**
   * The learners that a leader with a tree must replicate to itself, to see whether they can be promoted: none while
   * the voters are as wanted, and otherwise the best ones until two keep up. Call it after `step`.
   */
  nominees(view: VotersView): PeerId[] {
    const { voters, live, progress, lastIndex } = view
    const { silentMs, trailingMax } = this.#options
    const { learners, spreads } = this.#rank(view)
    const isChangeWanted =
      spreads ||
      voters.length !== votersTarget(stayingPeers(live)) ||
      this.#goneSinceMs.size + this.#forgot.size > 0 ||
      live.some(({ peerId, draining }) => draining === true && voters.includes(peerId))
    if (!isChangeWanted) return []
    const lagging = new Set(
      progress
        .filter(peer => peer.silentMs > silentMs || (peer.answered && peer.match < lastIndex - trailingMax))
        .map(({ peer }) => peer),
    )
    const second = learners.filter(peer => !lagging.has(peer))[1]
    return second === undefined ? learners : learners.slice(0, learners.indexOf(second) + 1)
  }

  #rank({ voters, live, self }: VotersView): { learners: PeerId[]; spreads: boolean } {
    if (this.#ranking?.voters === voters && this.#ranking.live === live) return this.#ranking
    const topology = new Topology(live)
    const learners = live
      .filter(
        ({ peerId, draining, quarantined, temporary }) =>
          !voters.includes(peerId) && temporary !== true && draining !== true && quarantined !== true,
      )
      .map(({ peerId }) => ({
        peerId,
        spread: topology.spread([...voters, peerId]),
        crowd: topology.sameHostCount(voters, peerId),
      }))
      .sort((a, b) => b.spread - a.spread || a.crowd - b.crowd || (a.peerId < b.peerId ? -1 : 1))
      .map(({ peerId }) => peerId)
    const spreads = learners[0] !== undefined && topology.betterWith(voters, learners[0], self) !== undefined
    this.#ranking = { voters, live, learners, spreads }
    return this.#ranking
  }

  assertInvariants(): void {
    for (const peer of this.#fitSinceMs.keys()) {
      invariant(!this.#goneSinceMs.has(peer), 'a peer is a fit learner or a voter that is gone, not both')
    }
  }

  #observe(view: VotersView, nowMs: number): void {
    const { voters, lastIndex, self } = view
    const { trailingMax, silentMs, replaceAfterMs } = this.#options
    const live = new Map(view.live.map(peer => [peer.peerId, peer]))
    const progress = new Map(view.progress.map(peer => [peer.peer, peer]))
    const fit = new Map<PeerId, number>()
    const forgot = new Map<PeerId, { caughtUp: boolean }>()
    const lostLogLearners = new Set<PeerId>()
    for (const { peer, match, silentMs: silent, answered, forgot: lost } of view.progress) {
      // A peer listed as live may have died long ago, and promoting it could cost the quorum.
      const keepsUp = answered && live.has(peer) && silent <= silentMs && match >= lastIndex - trailingMax
      if (voters.includes(peer)) {
        if (lost === true) forgot.set(peer, { caughtUp: keepsUp })
      } else if (
        keepsUp &&
        live.get(peer)?.temporary !== true &&
        live.get(peer)?.draining !== true &&
        live.get(peer)?.quarantined !== true
      ) {
        fit.set(peer, this.#fitSinceMs.get(peer) ?? nowMs)
        if (lost === true) lostLogLearners.add(peer)
      }
    }
    const gone = new Map<PeerId, number>()
    for (const voter of voters) {
      const silent = progress.get(voter)?.silentMs ?? 0
      if (voter === self || (live.has(voter) && silent < replaceAfterMs)) continue
      // A voter that answers pings but not the log is gone as far as the log is concerned.
      gone.set(voter, Math.min(this.#goneSinceMs.get(voter) ?? nowMs, nowMs - (live.has(voter) ? silent : 0)))
    }
    this.#fitSinceMs = fit
    this.#goneSinceMs = gone
    this.#forgot = forgot
    this.#lostLogLearners = lostLogLearners
  }

  /** A majority of the new set must be available, or the change would never commit and would block all others. */
  #isViable(voters: readonly PeerId[]): boolean {
    return hasMajority(
      voters,
      voter => !this.#goneSinceMs.has(voter) && !this.#forgot.has(voter) && !this.#lostLogLearners.has(voter),
    )
  }

  #decide(view: VotersView, nowMs: number): ProposeVoters | undefined {
    const { voters, live, self } = view
    const topology = new Topology(live)
    const ready = this.#readyLearners(view, topology, nowMs)
    const best = ready[0]
    const target = votersTarget(stayingPeers(live))
    const leaving = live.flatMap(({ peerId, draining }) =>
      draining === true && voters.includes(peerId) ? [peerId] : [],
    )
    const draining = leaving.find(voter => voter !== self) ?? leaving[0]
    const without = (voter: PeerId, reason: string): ProposeVoters =>
      propose(
        voters.filter(other => other !== voter),
        reason,
      )

    // A leader that drains hands over first, so it never removes itself.
    if (draining !== undefined && draining !== self && voters.length > target)
      return without(draining, `${draining} is draining, and ${target} voters are wanted of the others`)
    // Even: half-way through growth or a replacement, perhaps another leader's.
    if (voters.length % 2 === 0) {
      if (voters.length >= 4 && voters.length > target && this.#goneSinceMs.size === 0) {
        // The surplus voter is the leader itself; the next leader removes it.
        if (draining === self) return undefined
        const surplus = this.#mostDispensable(view, topology)
        return surplus && without(surplus, `${surplus} is one more than the ${target} that are wanted`)
      }
      return best && propose([...voters, best], `${best} completes an odd number of voters`)
    }
    const lostLogVoter = [...this.#forgot].find(([, { caughtUp }]) => caughtUp || best !== undefined)?.[0]
    if (lostLogVoter !== undefined && voters.length > 1)
      return without(lostLogVoter, `${lostLogVoter} lost its log, and cannot vote before that is settled`)
    if (best === undefined) return undefined
    const dead = this.#deadVoter(view, nowMs)
    if (dead !== undefined && voters.length > 1)
      return without(dead, `${dead} is gone and ${best} stands ready`)
    if (draining !== undefined) return propose([...voters, best], `${best} takes the place of ${draining}`)
    if (voters.length < target && ready.length >= 2 && this.#goneSinceMs.size === 0)
      return propose([...voters, best], `${live.length} live peers want ${target} voters`)
    if (voters.length >= 3 && voters.length === target && this.#goneSinceMs.size === 0) {
      const crowded = topology.betterWith(voters, best, self)
      if (crowded !== undefined) return propose([...voters, best], `${best} is elsewhere than ${crowded}`)
    }
    return undefined
  }

  /** A learner that lost its log and is not needed as a voter would otherwise stay unsettled forever. */
  #settleLearner({ voters }: VotersView, nowMs: number): ProposeVoters[] {
    const settles = [...this.#lostLogLearners].find(
      peer => nowMs - (this.#fitSinceMs.get(peer) ?? nowMs) >= this.#options.stableMs,
    )
    if (settles === undefined) return []
    // Avoids proposing it again before the learner has replied.
    this.#fitSinceMs.delete(settles)
    return [{ ...propose([...voters], `${settles} lost its log, and has it again`), settles }]
  }

  /** The voter that has been down longest, if for at least `replaceAfterMs`. */
  #deadVoter({ live, slowdown = 1 }: VotersView, nowMs: number): PeerId | undefined {
    // Overload excuses silence, but not a death that the log has recorded.
    const graceMs = (voter: PeerId): number =>
      this.#options.replaceAfterMs / (live.some(({ peerId }) => peerId === voter) ? 1 : slowdown)
    const due = [...this.#goneSinceMs].filter(([voter, since]) => nowMs - since >= graceMs(voter))
    return due.sort((a, b) => a[1] - b[1])[0]?.[0]
  }

  /** The best voter to remove: one that lost its log, or else the one whose removal leaves the widest spread. */
  #mostDispensable({ voters, self }: VotersView, topology: Topology): PeerId | undefined {
    const others = voters.filter(voter => voter !== self)
    const lostLogVoter = others.find(voter => this.#forgot.has(voter))
    if (lostLogVoter !== undefined) return lostLogVoter
    const spreadWithout = (voter: PeerId): number =>
      topology.spread(voters.filter(candidate => candidate !== voter))
    return others.sort((a, b) => spreadWithout(b) - spreadWithout(a) || (a < b ? -1 : 1))[0]
  }

  /** Best first: never lost its log, then least crowded zone and host, then highest match index, then id. */
  #readyLearners(
    { voters, progress, slowdown = 1 }: VotersView,
    topology: Topology,
    nowMs: number,
  ): PeerId[] {
    const matches = new Map(progress.map(({ peer, match }) => [peer, match]))
    const matchOf = (peer: PeerId): number => matches.get(peer) ?? 0
    const spreadWith = (peer: PeerId): number => topology.spread([...voters, peer])
    const sameHostCount = (peer: PeerId): number => topology.sameHostCount(voters, peer)
    const lost = (peer: PeerId): number => Number(this.#lostLogLearners.has(peer))
    return [...this.#fitSinceMs]
      .filter(([, since]) => nowMs - since >= this.#options.stableMs / slowdown)
      .map(([peer]) => peer)
      .sort(
        (a, b) =>
          lost(a) - lost(b) ||
          spreadWith(b) - spreadWith(a) ||
          sameHostCount(a) - sameHostCount(b) ||
          matchOf(b) - matchOf(a) ||
          (a < b ? -1 : 1),
      )
  }
}

/** Exceeds any number of voters, so that one more zone outweighs any number of hosts. */
const ZONE_WEIGHT = 1_000

/** The zones and hosts of the live peers. Other peers are ignored. */
class Topology {
  readonly #live: ReadonlyMap<PeerId, LivePeer>

  constructor(live: readonly LivePeer[]) {
    this.#live = new Map(live.map(peer => [peer.peerId, peer]))
  }

  /** Grows with the zones, then with the hosts, that the peers are on, then with how evenly they share the hosts. */
  spread(peers: readonly PeerId[]): number {
    const known = peers.flatMap(peer => this.#live.get(peer) ?? [])
    const zones = new Set(known.map(({ zone = '' }) => zone))
    const hosts = Map.groupBy(known, ({ zone = '', host }) => `${zone} ${host}`)
    // Three of five voters on one host would take the quorum with them.
    const mostOnOneHost = Math.max(1, ...hosts.values().map(({ length }) => length))
    return zones.size * ZONE_WEIGHT + hosts.size + 1 / mostOnOneHost
  }

  /** How many of `peers` share a host with `peer`. */
  sameHostCount(peers: readonly PeerId[], peer: PeerId): number {
    const host = this.#live.get(peer)?.host
    return peers.filter(other => this.#live.get(other)?.host === host).length
  }

  /** A voter whose replacement by `candidate` widens the spread. Never `self`, which would have to step down. */
  betterWith(voters: readonly PeerId[], candidate: PeerId, self: PeerId): PeerId | undefined {
    const now = this.spread(voters)
    return voters.find(
      voter => voter !== self && this.spread([...voters.filter(other => other !== voter), candidate]) > now,
    )
  }
}

function propose(voters: PeerId[], reason: string): ProposeVoters {
  return { type: 'propose-voters', voters, reason }
}

/** The target of a leadership transfer: the most recently heard voter that has `matchMin`, stays and has disk space. */
export function transfereeOf(
  progress: readonly PeerProgress[],
  live: readonly LivePeer[],
  matchMin: number,
): PeerId | undefined {
  const staying = new Set(
    live.flatMap(peer => (peer.draining === true || peer.quarantined === true ? [] : [peer.peerId])),
  )
  return progress
    .filter(peer => peer.voter && peer.match >= matchMin && !peer.forgot && !peer.unfit)
    .filter(peer => staying.has(peer.peer))
    .sort((a, b) => a.silentMs - b.silentMs)[0]?.peer
}
