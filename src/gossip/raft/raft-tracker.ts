import type { PeerId } from '../../base/index.ts'
import type { RaftContext } from './raft-context.ts'
import { RaftProgress } from './raft-progress.ts'
import type { PeerProgress } from './raft-types.ts'

/**
 * The peers that a leader replicates to itself. Without a tree these are all. With one they are the voters, the
 * learners that may be promoted, and for a while those that the tree cannot serve.
 */
export class RaftTracker {
  readonly #context: RaftContext
  readonly #progress = new Map<PeerId, RaftProgress>()
  /** The learners that `VotersMachine` wants to observe. */
  nominees: readonly PeerId[] = []

  constructor(context: RaftContext) {
    this.#context = context
  }

  get progress(): ReadonlyMap<PeerId, RaftProgress> {
    return this.#progress
  }

  report(): PeerProgress[] {
    const { log, awakeMs } = this.#context
    return [...this.#progress].map(([peer, progress]) => ({
      peer,
      voter: log.voters.includes(peer),
      match: progress.match,
      silentMs: awakeMs - progress.heardAwakeMs,
      answered: progress.answered,
      state: progress.state,
      forgot: progress.life?.forgot === true,
      unfit: progress.unfit,
    }))
  }

  /** Tracks the required peers and `others`, as far as they vote or are live. Returns those that are new. */
  track(others: readonly PeerId[]): PeerId[] {
    const { self, log, options, peers, hasTree } = this.#context
    const isMember = (peer: PeerId): boolean => peers.has(peer) || log.voters.includes(peer)
    for (const peer of this.#progress.keys()) if (!isMember(peer)) this.#progress.delete(peer)
    const wanted = new Set([...log.voters, ...(hasTree ? [...this.nominees, ...others] : peers)])
    const added = [...wanted].filter(peer => peer !== self && isMember(peer) && !this.#progress.has(peer))
    for (const peer of added)
      this.#progress.set(peer, new RaftProgress(log.lastIndex + 1, this.#context, options.inflightMax))
    return added
  }

  /** Called after each heartbeat to the learners. Leaves those to the tree that have caught up, or are silent. */
  release(): void {
    const { log, hasTree, awakeMs, options } = this.#context
    if (!hasTree || log.configPending) return
    for (const [peer, progress] of this.#progress) {
      if (log.voters.includes(peer) || this.nominees.includes(peer) || progress.state === 'snapshot') continue
      const hasCaughtUp =
        progress.match >= Math.max(progress.goal, log.configIndex) && progress.life?.forgot !== true
      if (hasCaughtUp || awakeMs - progress.heardAwakeMs > 2 * options.announceMs) this.#progress.delete(peer)
      progress.goal = log.commitIndex
    }
  }
}
