import { raceAbort, ShoalError, slowdown, withExactDeadline } from '../../base/index.ts'
import type { AbortOptions, PeerId } from '../../base/index.ts'
import { notLeader } from './log-proposals.ts'
import type { ElectionHistory, LeaderView, LogStatus } from './log-status.ts'
import type { LogPosition } from '../messages.ts'
import { RaftDriver, type ReplicatedLogInit } from './raft-driver.ts'
import type { RaftRole } from '../raft/raft-types.ts'
import type { RaftMachine } from '../raft/raft.machine.ts'
import type { LivePeer } from '../raft/live-peer.ts'

export interface WaitOptions extends AbortOptions {
  timeoutMs?: number
}

/** The replicated log's API for the rest of a peer: proposes commands, waits for committed ones and reports the leader. */
export class ReplicatedLog implements AsyncDisposable {
  readonly #driver: RaftDriver
  readonly #machine: RaftMachine

  /** Loads the log, restores the newest snapshot, and starts taking part. Rejects with LOG_CORRUPT. */
  static async start(init: ReplicatedLogInit): Promise<ReplicatedLog> {
    return new ReplicatedLog(await RaftDriver.start(init))
  }

  private constructor(driver: RaftDriver) {
    this.#driver = driver
    this.#machine = driver.machine
  }

  /**
   * Appends a command and waits until it is committed and applied here. Only the leader can; elsewhere it rejects
   * with NOT_LEADER, whose details say whom to ask. UNKNOWN_OUTCOME means it may yet be committed or not: commands
   * must be safe to repeat. Others: BUSY, TOO_LARGE.
   */
  async propose(command: Uint8Array, options: WaitOptions = {}): Promise<{ index: number; result: unknown }> {
    options.signal?.throwIfAborted()
    this.#driver.throwIfStopped()
    const { leader, term, role, self } = this.#machine
    if (role !== 'leader') throw notLeader(leader, term)
    if (this.#driver.voters.space === 'full') throw diskFull(self)
    const settled = this.#driver.proposals.add(command, options)
    if (!this.#driver.effects.isWriting) this.#driver.proposals.flushSoon()
    return await settled
  }

  /**
   * The log index that a linearizable read must have applied, at any peer. Rejects with NO_QUORUM when no leader
   * with a majority is found in time.
   */
  async readIndex(options: WaitOptions = {}): Promise<number> {
    options.signal?.throwIfAborted()
    this.#driver.throwIfStopped()
    return await this.#driver.reads.read(options)
  }

  /** Waits until this peer has applied the committed entry of that index. A learner in the tree fetches it at once. */
  async waitApplied(index: number, options: WaitOptions = {}): Promise<void> {
    this.#driver.throwIfStopped()
    if (index > this.#machine.commitIndex) this.#driver.step({ type: 'index-awaited', index })
    await this.#driver.applier.wait(index, options.timeoutMs ?? this.#driver.limits.proposeTimeoutMs, options)
  }

  /** What a learner sends with a proposal, for the leader's `updateProposer`. */
  position(): LogPosition | undefined {
    return this.#machine.position
  }

  /** Sends a learner in the tree the entries up to its committed proposal, which saves it a round trip. */
  updateProposer(peer: PeerId, position: LogPosition | undefined): void {
    if (!this.#machine.voters.includes(peer)) this.#driver.step({ type: 'proposer-answered', peer, position })
  }

  /**
   * Staleness of the local state: the applied index, and the time since the last contact with a leader that had a
   * quorum.
   */
  asOf(): { index: number; ageMs?: number } {
    const heardMs = this.#machine.heardLeaderMs
    const index = this.#driver.applier.index
    // A peer restored from a backup hears the leader long before it has caught up.
    return heardMs === undefined || this.#machine.forgot
      ? { index }
      : { index, ageMs: Math.max(0, this.#driver.clock.nowMs() - heardMs) }
  }

  leader(): { peerId: PeerId; term: number } | undefined {
    const { leader, term } = this.#machine
    return leader === undefined ? undefined : { peerId: leader, term }
  }

  role(): RaftRole {
    return this.#machine.role
  }

  status(): LogStatus {
    const machine = this.#machine
    return {
      ...this.#driver.leaderView(),
      voters: [...machine.voters],
      votersCommitted: !machine.configPending,
      votersTarget: this.#driver.voters.target,
      commitIndex: machine.commitIndex,
      appliedIndex: this.#driver.applier.index,
      lastIndex: machine.log.lastIndex,
      snapshotIndex: machine.snapshotMeta?.index ?? 0,
      progress: machine.progress(),
      space: this.#driver.voters.space,
      forgot: machine.forgot,
      damages: this.#driver.damages,
    }
  }

  electionHistory(): ElectionHistory {
    return this.#driver.electionHistory()
  }

  /** Sets the live peers, including this one: the possible voters and learners. */
  setPeers(live: readonly LivePeer[]): void {
    this.#driver.voters.peersChanged(live)
  }

  /** Called immediately and on each change of leader, term, role or readiness. Returns an unsubscribe function. */
  onLeader(listener: (view: LeaderView) => void): () => void {
    return this.#driver.onLeader(listener)
  }

  /** Called when the log fails. The process must exit, because the state of its disk is unknown. */
  onFatal(listener: (error: ShoalError) => void): void {
    this.#driver.onFatal(listener)
  }

  /** Prevents this peer from becoming leader, ahead of a clean shutdown. */
  retire(): void {
    this.#driver.voters.retire()
  }

  /** Transfers leadership to the best other voter before a clean shutdown. False if none took over in time. */
  async transferLeadership(options: WaitOptions = {}): Promise<boolean> {
    if (this.#machine.role !== 'leader') return true
    const transferee = this.#driver.voters.shutdownTransferee
    if (transferee === undefined) return false
    const over = Promise.withResolvers<void>()
    // A stopping process has a fixed time, so overload stretches this wait only a little.
    const timeoutMs = (options.timeoutMs ?? 1_000) * Math.min(slowdown(), 3)
    using deadline = withExactDeadline('handing leadership over', timeoutMs, options.signal)
    const stop = this.onLeader(({ role }) => {
      if (role !== 'leader') over.resolve()
    })
    try {
      this.#driver.step({ type: 'transfer-requested', to: transferee })
      await raceAbort(over.promise, deadline)
      return true
    } catch {
      return false
    } finally {
      stop()
    }
  }

  /** Stops after the write in progress. Pending proposals reject with UNKNOWN_OUTCOME. */
  async close(): Promise<void> {
    await this.#driver.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

function diskFull(peer: PeerId): ShoalError<'DISK_FULL'> {
  return new ShoalError(
    'DISK_FULL',
    { peer, freeBytes: 0 },
    `the disk of ${peer}, which leads, is full, and no other voter can take over: free some space on it, and it resumes by itself`,
  )
}
