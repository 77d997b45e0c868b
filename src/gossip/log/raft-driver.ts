import { randomUUID } from 'node:crypto'
import {
  hasCode,
  raceAbort,
  ShoalError,
  shortPeer,
  silentLogger,
  slowdown,
  systemClock,
  systemRandom,
  withExactDeadline,
} from '../../base/index.ts'
import type { AbortOptions, Clock, Logger, MeshId, PeerId, Random, Transport } from '../../base/index.ts'
import { raftDefaults, replicatedLogDefaults, votersDefaults } from '../config.ts'
import type { RaftOptions, ReplicatedLogOptions, VotersOptions } from '../config.ts'
import { inSlices } from './in-slices.ts'
import { LogApplier } from './log-applier.ts'
import type { StateMachine } from './log-applier.ts'
import type { LogDamage } from '../disk/log-damage.ts'
import { LogProposals, notLeader } from './log-proposals.ts'
import { LogReads } from './log-reads.ts'
import { type ElectionHistory, type LeaderView, type LogStatus, LeaderHistory } from './log-status.ts'
import type { LogStore } from '../disk/log-store.ts'
import type { DirectRaftMessage, LogPosition } from '../messages.ts'
import { internal, RaftEffects } from './raft-effects.ts'
import type { PerformedEffect } from './raft-effects.ts'
import { RaftMessenger } from './raft-messenger.ts'
import { genesisRaftState } from '../raft/raft-types.ts'
import type { RaftEvent, RaftRole, Snapshot } from '../raft/raft-types.ts'
import { RaftMachine } from '../raft/raft.machine.ts'
import { Snapshotter } from './snapshotter.ts'
import { SnapshotTransfer } from './snapshot-transfer.ts'
import { VotersDriver } from './voters-driver.ts'
import type { LivePeer } from '../raft/voters.machine.ts'
import { TickTimer } from './tick-timer.ts'

export interface ReplicatedLogInit {
  transport: Transport
  store: LogStore
  stateMachine: StateMachine
  meshId: MeshId
  /** Found the mesh with this peer as its sole voter, if the store is blank. A joiner must not. @default false */
  genesis?: boolean
  raft?: Partial<RaftOptions>
  voters?: Partial<VotersOptions>
  limits?: Partial<ReplicatedLogOptions>
  clock?: Clock
  /** Milliseconds since the epoch; anchors log time once a term. @default Date.now */
  wallMs?: () => number
  random?: Random
  logger?: Logger
}

export interface WaitOptions extends AbortOptions {
  timeoutMs?: number
}

/**
 * The replicated log's API for the rest of a peer: proposes commands, applies committed ones and reports the leader. It
 * drives `RaftMachine` over a transport and a store, and performs its effects in order (`RaftEffects`). A failed write
 * or a broken invariant is fatal: the log stops sending and calls the `onFatal` listeners.
 */
export class ReplicatedLog implements AsyncDisposable {
  readonly #store: LogStore
  readonly #machine: RaftMachine
  readonly #voters: VotersDriver
  readonly #limits: ReplicatedLogOptions
  readonly #raft: RaftOptions
  readonly #clock: Clock
  readonly #wallMs: () => number
  readonly #logger: Logger
  readonly #timer: TickTimer
  #tickedMs = -Infinity
  readonly #stopped = new AbortController()
  readonly #proposals: LogProposals
  readonly #reads: LogReads
  readonly #snapshots: SnapshotTransfer
  readonly #applier: LogApplier
  readonly #messenger: RaftMessenger
  readonly #snapshotter: Snapshotter
  readonly #effects: RaftEffects

  readonly #history = new LeaderHistory()
  readonly #damages: readonly LogDamage[]
  #leaderListeners = new Set<(view: LeaderView) => void>()
  #fatalListeners = new Set<(error: ShoalError) => void>()
  #fatal: ShoalError | undefined
  /** The last term in which this peer, as leader, has applied its own first entry, and so all earlier ones. */
  #readyTerm: number | undefined

  /** Loads the log, restores the newest snapshot, and starts taking part. Rejects with LOG_CORRUPT. */
  static async start(init: ReplicatedLogInit): Promise<ReplicatedLog> {
    const { store, stateMachine, transport } = init
    const stored = await store.load()
    let { state } = stored
    if (stored.snapshot !== undefined)
      await inSlices(stateMachine.restore(stored.snapshot.data), init.clock ?? systemClock)
    const blank = state.entries.length === 0 && state.snapshot === undefined && state.hardState.term <= 1
    if (init.genesis === true && blank && state.life === undefined) {
      state = genesisRaftState([transport.self], (init.wallMs ?? Date.now)())
      const { hardState, entries } = state
      await store.write([{ type: 'persist', seq: 0, hardState, entries }])
    }
    const machine = new RaftMachine({
      self: transport.self,
      state,
      random: init.random ?? systemRandom,
      options: { ...raftDefaults, ...init.raft },
      nowMs: (init.clock ?? systemClock).nowMs(),
      wallMs: (init.wallMs ?? Date.now)(),
    })
    const log = new ReplicatedLog(init, machine, stored.damages ?? [])
    log.#snapshotter.sizeBytes = stored.snapshot?.data.byteLength ?? 0
    return log
  }

  private constructor(init: ReplicatedLogInit, machine: RaftMachine, damages: readonly LogDamage[]) {
    this.#damages = damages
    this.#raft = { ...raftDefaults, ...init.raft }
    this.#store = init.store
    this.#machine = machine
    this.#limits = { ...replicatedLogDefaults, ...init.limits }
    this.#clock = init.clock ?? systemClock
    this.#wallMs = init.wallMs ?? Date.now
    this.#logger = init.logger ?? silentLogger
    this.#timer = new TickTimer(this.#clock, this.#raft.tickMs, () => this.#onTick())
    this.#voters = new VotersDriver({
      machine,
      options: { ...votersDefaults, ...init.voters },
      logger: this.#logger,
      step: event => this.#step(event),
    })
    this.#proposals = new LogProposals(this.#limits, proposals => {
      this.#step({ type: 'proposed', proposals, wallMs: this.#wallMs() })
    })
    this.#reads = new LogReads(this.#limits, {
      ask: id => this.#step({ type: 'read-requested', id }),
      noQuorum: () => this.#noQuorum(),
      // Unique across restarts: a reply to an earlier run's request would cause a stale read.
      prefix: randomUUID(),
    })
    this.#snapshots = new SnapshotTransfer({
      transport: init.transport,
      store: init.store,
      meshId: init.meshId,
      limits: this.#limits,
      timeoutMs: this.#raft.snapshotTimeoutMs,
      signal: this.#stopped.signal,
      term: () => this.#machine.term,
      onProgress: () => this.#applier.onProgress(),
      received: (from, term, snapshot) => {
        this.#step({ type: 'received', from, message: { type: 'snapshot', term, snapshot } })
      },
    })
    this.#applier = new LogApplier({
      stateMachine: init.stateMachine,
      appliedIndex: machine.appliedIndex,
      clock: this.#clock,
      signal: this.#stopped.signal,
    })
    this.#snapshotter = new Snapshotter({
      stateMachine: init.stateMachine,
      applier: this.#applier,
      store: init.store,
      logger: this.#logger,
      signal: this.#stopped.signal,
      inlineBytes: this.#limits.snapshotInlineBytes,
      timeoutMs: this.#limits.snapshotMakeTimeoutMs,
      since: index => {
        const base = machine.snapshotMeta
        const from = base?.index ?? 0
        return { base, entries: machine.log.slice(from + 1, index - from, Infinity) }
      },
      metaAt: index => machine.snapshotMetaAt(index),
      taken: (index, data) => this.#step({ type: 'snapshot-taken', index, data }),
    })
    this.#messenger = new RaftMessenger({
      transport: init.transport,
      meshId: init.meshId,
      logger: this.#logger,
      received: (from, message) => this.#receive(from, message),
      connectionClosed: peer => this.#step({ type: 'connection-closed', peer }),
    })
    this.#effects = new RaftEffects({
      self: machine.self,
      store: init.store,
      signal: this.#stopped.signal,
      perform: effect => this.#perform(effect),
      persisted: seq => {
        this.#step({ type: 'persisted', seq })
        this.#proposals.flush()
      },
      failed: error => this.#fail(error),
    })
    this.#timer.set(machine.tickAtMs)
    if (machine.forgot) {
      const { reason, folder } = damages.at(-1) ?? {}
      const what = reason === undefined ? 'is an earlier copy' : 'is damaged and was set aside'
      this.#logger.error({ reason, folder }, `the log ${what}: fetching it again, without a vote`)
    }
    init.store.onSpace?.(space => this.#voters.spaceChanged(space))
  }

  // ---- API

  /**
   * Appends a command and waits until it is committed and applied here. Only the leader can; elsewhere it rejects
   * with NOT_LEADER, whose details say whom to ask. UNKNOWN_OUTCOME means it may yet be committed or not: commands
   * must be safe to repeat. Others: BUSY, TOO_LARGE.
   */
  async propose(command: Uint8Array, options: WaitOptions = {}): Promise<{ index: number; result: unknown }> {
    options.signal?.throwIfAborted()
    this.#throwIfStopped()
    const { leader, term, role, self } = this.#machine
    if (role !== 'leader') throw notLeader(leader, term)
    if (this.#voters.space === 'full') throw diskFull(self)
    const settled = this.#proposals.add(command, options)
    if (!this.#effects.isWriting) this.#proposals.flushSoon()
    return await settled
  }

  /**
   * The log index that a linearizable read must have applied, at any peer. Rejects with NO_QUORUM when no leader
   * with a majority is found in time.
   */
  async readIndex(options: WaitOptions = {}): Promise<number> {
    options.signal?.throwIfAborted()
    this.#throwIfStopped()
    return await this.#reads.read(options)
  }

  /** Waits until this peer has applied the committed entry of that index. A learner in the tree fetches it at once. */
  async waitApplied(index: number, options: WaitOptions = {}): Promise<void> {
    this.#throwIfStopped()
    if (index > this.#machine.commitIndex) this.#step({ type: 'index-awaited', index })
    await this.#applier.wait(index, options.timeoutMs ?? this.#limits.proposeTimeoutMs, options)
  }

  /** Lets learners get the log through a tree, once all live peers know its messages. */
  allowTree(): void {
    this.#step({ type: 'tree-allowed' })
  }

  /** What a learner sends with a proposal, for the leader's `updateProposer`. */
  position(): LogPosition | undefined {
    return this.#machine.position
  }

  /** Sends a learner in the tree the entries up to its committed proposal, which saves it a round trip. */
  updateProposer(peer: PeerId, position: LogPosition | undefined): void {
    if (!this.#machine.voters.includes(peer)) this.#step({ type: 'proposer-answered', peer, position })
  }

  /**
   * Staleness of the local state: the applied index, and the time since the last contact with a leader that had a
   * quorum.
   */
  asOf(): { index: number; ageMs?: number } {
    const heardMs = this.#machine.heardLeaderMs
    const index = this.#applier.index
    // A peer restored from a backup hears the leader long before it has caught up.
    return heardMs === undefined || this.#machine.forgot
      ? { index }
      : { index, ageMs: Math.max(0, this.#clock.nowMs() - heardMs) }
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
      ...this.#leaderView(),
      voters: [...machine.voters],
      votersCommitted: !machine.configPending,
      votersTarget: this.#voters.target,
      commitIndex: machine.commitIndex,
      appliedIndex: this.#applier.index,
      lastIndex: machine.log.lastIndex,
      snapshotIndex: machine.snapshotMeta?.index ?? 0,
      progress: machine.progress(),
      space: this.#voters.space,
      forgot: machine.forgot,
      damages: this.#damages,
    }
  }

  electionHistory(): ElectionHistory {
    return {
      ...this.#machine.election(),
      nowMs: this.#clock.nowMs(),
      changes: this.#history.changes(),
    }
  }

  /** Sets the live peers, including this one: the possible voters and learners. */
  setPeers(live: readonly LivePeer[]): void {
    this.#voters.peersChanged(live)
  }

  /** Called immediately and on each change of leader, term, role or readiness. Returns an unsubscribe function. */
  onLeader(listener: (view: LeaderView) => void): () => void {
    this.#leaderListeners.add(listener)
    listener(this.#leaderView())
    return () => this.#leaderListeners.delete(listener)
  }

  /** Called when the log fails. The process must exit, because the state of its disk is unknown. */
  onFatal(listener: (error: ShoalError) => void): void {
    this.#fatalListeners.add(listener)
    if (this.#fatal !== undefined) listener(this.#fatal)
  }

  /** Prevents this peer from becoming leader, ahead of a clean shutdown. */
  retire(): void {
    this.#voters.retire()
  }

  /** Transfers leadership to the best other voter before a clean shutdown. False if none took over in time. */
  async transferLeadership(options: WaitOptions = {}): Promise<boolean> {
    if (this.#machine.role !== 'leader') return true
    const transferee = this.#voters.shutdownTransferee
    if (transferee === undefined) return false
    const over = Promise.withResolvers<void>()
    // A stopping process has a fixed time, so overload stretches this wait only a little.
    const timeoutMs = (options.timeoutMs ?? 1_000) * Math.min(slowdown(), 3)
    using deadline = withExactDeadline('handing leadership over', timeoutMs, options.signal)
    const stop = this.onLeader(({ role }) => {
      if (role !== 'leader') over.resolve()
    })
    try {
      this.#step({ type: 'transfer-requested', to: transferee })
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
    if (this.#stopped.signal.aborted) return
    this.#stop(new ShoalError('CANCELLED', { what: 'the replicated log' }, 'this peer is stopping'))
    this.#store.stopWaiting?.()
    await this.#effects.done()
    await this.#store.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  // ---- Events in

  #receive(from: PeerId, message: DirectRaftMessage): void {
    // Backpressure from a stalled disk. Peers retransmit what is dropped here.
    if (this.#effects.waiting >= this.#limits.effectsMax) return
    if (message.type === 'append' || message.type === 'batch') {
      // The bytes are views of a network buffer, which must not live as long as the log. (`slice` of a Buffer copies nothing.)
      for (const entry of message.entries)
        if (entry.kind === 'command') entry.data = Uint8Array.from(entry.data)
    }
    this.#step({ type: 'received', from, message })
  }

  #onTick(): void {
    this.#tickedMs = this.#clock.nowMs()
    this.#step({ type: 'ticked' })
    if (this.#stopped.signal.aborted) return
    this.#voters.ticked(this.#clock.nowMs())
  }

  #step(event: RaftEvent): void {
    if (this.#stopped.signal.aborted) return
    const { forgot } = this.#machine
    try {
      this.#effects.add(this.#machine.step(event, this.#clock.nowMs(), slowdown()))
      const votersAtMs = this.#voters.isGrowing ? this.#tickedMs + this.#raft.tickMs : Infinity
      this.#timer.set(Math.min(this.#machine.tickAtMs, votersAtMs))
    } catch (error) {
      this.#fail(hasCode(error, 'LOG_CORRUPT') ? error : internal('the election and log machine', error))
    }
    if (!forgot && this.#machine.forgot)
      this.#logger.error({}, 'the log is an earlier copy: fetching it again, without a vote')
  }

  // ---- Effects out

  async #restore(snapshot: Snapshot): Promise<void> {
    await this.#applier.restore(snapshot)
    this.#snapshotter.sizeBytes = snapshot.data.byteLength
  }

  /** Returns a promise when the next effect must wait for this one. */
  #perform(effect: PerformedEffect): Promise<void> | undefined {
    switch (effect.type) {
      case 'apply':
        return this.#applier.apply(effect.entries, this.#proposals.awaited)
      case 'restore':
        return this.#restore(effect.snapshot)
      case 'send':
        this.#messenger.send(effect.to, effect.message)
        break
      case 'publish':
        this.#messenger.publish(effect.topic, effect.message)
        break
      case 'send-snapshot':
        void this.#sendSnapshot(effect.to, effect.term)
        break
      case 'take-snapshot':
        this.#snapshotter.take(effect.index)
        break
      case 'proposal-committed':
        this.#proposals.committed(effect.id, {
          index: effect.index,
          result: this.#applier.resultOf(effect.index),
        })
        break
      case 'proposal-refused':
        this.#proposals.refused(effect.id, effect.code, effect.leader, effect.term, this.#raft.entryBytesMax)
        break
      case 'read-ready':
        this.#reads.answered(effect.id, effect.index)
        break
      case 'read-refused':
        this.#reads.answered(effect.id, undefined)
        break
      case 'voters-committed':
        this.#logger.info({ voters: effect.voters, index: effect.index }, 'voters changed')
        break
      case 'voters-refused':
        this.#logger.debug({ voters: effect.voters }, `voters stay: ${effect.reason}`)
        break
      case 'role-changed':
        this.#history.record({ atMs: this.#wallMs(), ...roleOf(effect), reason: effect.reason })
        this.#notifyLeaderChange(effect)
        break
    }
    return undefined
  }

  #notifyLeaderChange(view: LeaderView): void {
    const { role, term, leader, ready } = view
    if (ready) this.#readyTerm = term
    const name = leader === undefined ? 'nobody' : shortPeer(leader)
    this.#logger.info({ role, term, leader, ready }, `term ${term}: ${name} leads, this peer is ${role}`)
    for (const listener of this.#leaderListeners) listener({ role, term, leader, ready })
  }

  #leaderView(): LeaderView {
    const { leader, term, role, ready } = this.#machine
    // The machine is ahead of its effects: what it has committed may still wait to be applied.
    return { leader, term, role, ready: ready && term === this.#readyTerm }
  }

  #noQuorum(): ShoalError<'NO_QUORUM'> {
    const { leader, term, voters } = this.#machine
    const details = { term, voters: [...voters] }
    return new ShoalError(
      'NO_QUORUM',
      leader === undefined ? details : { ...details, lastLeader: leader },
      `no leader with a majority of the ${voters.length} voters answered: try again when more peers are back`,
    )
  }

  async #sendSnapshot(to: PeerId, term: number): Promise<void> {
    const ok = await this.#snapshots.send(to, term).catch((error: unknown) => {
      this.#logger.debug({ to, error: String(error) }, 'a snapshot did not arrive')
      return false
    })
    this.#step({ type: 'snapshot-sent', to, ok })
  }

  // ---- Shutdown

  #fail(error: ShoalError): void {
    if (this.#stopped.signal.aborted) return
    this.#fatal = error
    this.#logger.error({ error: error.message, code: error.code }, 'the replicated log stops')
    this.#stop(error)
    for (const listener of this.#fatalListeners) listener(error)
  }

  #stop(reason: ShoalError): void {
    this.#stopped.abort(reason)
    this.#timer.clear()
    this.#effects.drop()
    this.#proposals.failAll(reason)
    this.#reads.failAll(reason)
    this.#applier.failAll(reason)
  }

  #throwIfStopped(): void {
    this.#stopped.signal.throwIfAborted()
  }
}

function roleOf({ role, term, leader }: LeaderView): Pick<LeaderView, 'role' | 'term' | 'leader'> {
  return { role, term, leader }
}

function diskFull(peer: PeerId): ShoalError<'DISK_FULL'> {
  return new ShoalError(
    'DISK_FULL',
    { peer, freeBytes: 0 },
    `the disk of ${peer}, which leads, is full, and no other voter can take over: free some space on it, and it resumes by itself`,
  )
}
