import { invariant, type PeerId } from '../../base/index.ts'
import type { VotersOptions } from '../config.ts'
import { isPromotable, isStaying, type LivePeer } from './live-peer.ts'
import { hasMajority } from './raft-quorum.ts'
import type { PeerProgress } from './raft-types.ts'
import { Topology } from './topology.ts'

/** The fewest voters of which one may fail. Dead voters are not removed below this number. */
const FAULT_TOLERANT_VOTERS = 3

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

/** 1 voter for up to two live peers, 3 for up to four, otherwise 5. More would only slow commits down. */
export function votersTarget(live: number): number {
  if (live >= 5) return 5
  return live >= 3 ? 3 : 1
}

/** The number of voters that these live peers should have. */
export function votersTargetOf(live: readonly LivePeer[]): number {
  return votersTarget(live.filter(isStaying).length)
}

/**
 * Chooses the voters, like Consul's autopilot. Their number grows to its target in pairs of single-server changes, so
 * an even count, which adds no fault tolerance, is only transient. A voter that is dead or lost its log is removed when
 * a learner is ready to replace it. The removal comes first, so that the promotion does not need the failed voter. A
 * dead voter is also removed without a replacement, if at least three remain and no fewer than the target. A draining
 * voter can still vote, so its replacement is promoted first; so is a learner that spreads the voters more evenly over
 * zones or hosts.
 */
export class VotersMachine {
  readonly #options: VotersOptions
  /** Since when each learner has kept up with the log. */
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
      voters.length !== votersTargetOf(live) ||
      this.#goneSinceMs.size + this.#forgot.size > 0 ||
      leavingVoters(view).length > 0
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
    const ranked = live
      .filter(peer => isPromotable(peer) && !voters.includes(peer.peerId))
      .map(({ peerId }) => ({
        peerId,
        spread: topology.spread([...voters, peerId]),
        crowd: topology.sameHostCount(voters, peerId),
      }))
      .sort((a, b) => b.spread - a.spread || a.crowd - b.crowd || (a.peerId < b.peerId ? -1 : 1))
      .map(({ peerId }) => peerId)
    // The best learner to add is not always the best one to swap for a voter.
    const first = topology.bestSwap(voters, ranked, self)?.learner
    const learners = first === undefined ? ranked : [first, ...ranked.filter(peer => peer !== first)]
    this.#ranking = { voters, live, learners, spreads: first !== undefined }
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
      } else if (keepsUp) {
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
    const target = votersTargetOf(live)
    const leaving = leavingVoters(view)
    const draining = leaving.find(voter => voter !== self) ?? leaving[0]
    const without = (voter: PeerId, reason: string): ProposeVoters =>
      propose(
        voters.filter(other => other !== voter),
        reason,
      )

    // A leader that drains hands over first, so it never removes itself.
    if (draining !== undefined && draining !== self && voters.length > target)
      return without(draining, `${draining} is draining, and ${target} voters are wanted of the others`)
    // Dead voters that nobody replaces would use up the failures that the quorum tolerates.
    const dead = this.#deadVoter(view, nowMs)
    if (dead !== undefined && voters.length > Math.max(FAULT_TOLERANT_VOTERS, target))
      return without(
        dead,
        `${dead} is gone, and the live peers need no more than ${voters.length - 1} voters`,
      )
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
    if (dead !== undefined && voters.length > 1)
      return without(dead, `${dead} is gone and ${best} stands ready`)
    if (draining !== undefined) return propose([...voters, best], `${best} takes the place of ${draining}`)
    if (voters.length < target && ready.length >= 2 && this.#goneSinceMs.size === 0)
      return propose([...voters, best], `the live peers want ${target} voters`)
    if (voters.length >= 3 && voters.length === target && this.#goneSinceMs.size === 0) {
      const swap = topology.bestSwap(voters, ready, self)
      return swap && propose([...voters, swap.learner], `${swap.learner} is elsewhere than ${swap.voter}`)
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
    { voters, progress, live, slowdown = 1 }: VotersView,
    topology: Topology,
    nowMs: number,
  ): PeerId[] {
    const matches = new Map(progress.map(({ peer, match }) => [peer, match]))
    const matchOf = (peer: PeerId): number => matches.get(peer) ?? 0
    const spreadWith = (peer: PeerId): number => topology.spread([...voters, peer])
    const sameHostCount = (peer: PeerId): number => topology.sameHostCount(voters, peer)
    const lost = (peer: PeerId): number => Number(this.#lostLogLearners.has(peer))
    const promotable = new Set(live.filter(isPromotable).map(({ peerId }) => peerId))
    return [...this.#fitSinceMs]
      .filter(([peer, since]) => promotable.has(peer) && nowMs - since >= this.#options.stableMs / slowdown)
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

function leavingVoters({ voters, live }: VotersView): PeerId[] {
  return live.filter(peer => !isStaying(peer) && voters.includes(peer.peerId)).map(({ peerId }) => peerId)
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
  const promotable = new Set(live.filter(isPromotable).map(({ peerId }) => peerId))
  return progress
    .filter(peer => peer.voter && peer.match >= matchMin && !peer.forgot && !peer.unfit)
    .filter(peer => promotable.has(peer.peer))
    .sort((a, b) => a.silentMs - b.silentMs)[0]?.peer
}
