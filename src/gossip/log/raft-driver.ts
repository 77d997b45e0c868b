import { randomUUID } from 'node:crypto'
import {
  hasCode,
  ShoalError,
  shortPeer,
  silentLogger,
  slowdown,
  systemClock,
  systemRandom,
} from '../../base/index.ts'
import type { Clock, Logger, MeshId, PeerId, Random, Transport } from '../../base/index.ts'
import { raftDefaults, replicatedLogDefaults, votersDefaults } from '../config.ts'
import type { RaftOptions, ReplicatedLogOptions, VotersOptions } from '../config.ts'
import { inSlices } from './in-slices.ts'
import { LogApplier, type StateMachine } from './log-applier.ts'
import type { LogDamage } from '../disk/log-damage.ts'
import { LogProposals } from './log-proposals.ts'
import { LogReads } from './log-reads.ts'
import { type ElectionHistory, type LeaderView, LeaderHistory } from './log-status.ts'
import type { LogStore } from '../disk/log-store.ts'
import type { DirectRaftMessage } from '../messages.ts'
import { internal, RaftEffects, type PerformedEffect } from './raft-effects.ts'
import { RaftMessenger } from './raft-messenger.ts'
import { genesisRaftState, type RaftEvent, type Snapshot } from '../raft/raft-types.ts'
import { RaftMachine } from '../raft/raft.machine.ts'
import { Snapshotter } from './snapshotter.ts'
import { SnapshotTransfer } from './snapshot-transfer.ts'
import { VotersDriver } from './voters-driver.ts'
import { TickTimer } from '../tick-timer.ts'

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

/**
 * Drives `RaftMachine` over a transport and a store, and performs its effects in order (`RaftEffects`). A failed write
 * or a broken invariant is fatal: the driver stops sending and calls the `onFatal` listeners.
 */
export class RaftDriver {
  readonly machine: RaftMachine
  readonly voters: VotersDriver
  readonly limits: ReplicatedLogOptions
  readonly clock: Clock
  readonly proposals: LogProposals
  readonly reads: LogReads
  readonly applier: LogApplier
  readonly effects: RaftEffects
  readonly damages: readonly LogDamage[]
  readonly #store: LogStore
  readonly #raft: RaftOptions
  readonly #wallMs: () => number
  readonly #logger: Logger
  readonly #timer: TickTimer
  #tickedMs = -Infinity
  readonly #stopped = new AbortController()
  readonly #snapshots: SnapshotTransfer
  readonly #messenger: RaftMessenger
  readonly #snapshotter: Snapshotter

  readonly #history = new LeaderHistory()
  #leaderListeners = new Set<(view: LeaderView) => void>()
  #fatalListeners = new Set<(error: ShoalError) => void>()
  #fatal: ShoalError | undefined
  /** The last term in which this peer, as leader, has applied its own first entry, and so all earlier ones. */
  #readyTerm: number | undefined

  static async start(init: ReplicatedLogInit): Promise<RaftDriver> {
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
    const driver = new RaftDriver(init, machine, stored.damages ?? [])
    driver.#snapshotter.sizeBytes = stored.snapshot?.data.byteLength ?? 0
    return driver
  }

  private constructor(init: ReplicatedLogInit, machine: RaftMachine, damages: readonly LogDamage[]) {
    this.damages = damages
    this.#raft = { ...raftDefaults, ...init.raft }
    this.#store = init.store
    this.machine = machine
    this.limits = { ...replicatedLogDefaults, ...init.limits }
    this.clock = init.clock ?? systemClock
    this.#wallMs = init.wallMs ?? Date.now
    this.#logger = init.logger ?? silentLogger
    this.#timer = new TickTimer(this.clock, this.#raft.tickMs, () => this.#onTick())
    this.voters = new VotersDriver({
      machine,
      options: { ...votersDefaults, ...init.voters },
      logger: this.#logger,
      step: event => this.step(event),
    })
    this.proposals = new LogProposals(this.limits, proposals => {
      this.step({ type: 'proposed', proposals, wallMs: this.#wallMs() })
    })
    this.reads = new LogReads(this.limits, {
      ask: id => this.step({ type: 'read-requested', id }),
      noQuorum: () => this.#noQuorum(),
      // Unique across restarts: a reply to an earlier run's request would cause a stale read.
      prefix: randomUUID(),
    })
    this.#snapshots = new SnapshotTransfer({
      transport: init.transport,
      store: init.store,
      meshId: init.meshId,
      limits: this.limits,
      timeoutMs: this.#raft.snapshotTimeoutMs,
      signal: this.#stopped.signal,
      term: () => this.machine.term,
      onProgress: () => this.applier.onProgress(),
      received: (from, term, snapshot) => {
        this.step({ type: 'received', from, message: { type: 'snapshot', term, snapshot } })
      },
    })
    this.applier = new LogApplier({
      stateMachine: init.stateMachine,
      appliedIndex: machine.appliedIndex,
      clock: this.clock,
      signal: this.#stopped.signal,
    })
    this.#snapshotter = new Snapshotter({
      stateMachine: init.stateMachine,
      applier: this.applier,
      store: init.store,
      logger: this.#logger,
      signal: this.#stopped.signal,
      inlineBytes: this.limits.snapshotInlineBytes,
      timeoutMs: this.limits.snapshotMakeTimeoutMs,
      since: index => {
        const base = machine.snapshotMeta
        const from = base?.index ?? 0
        return { base, entries: machine.log.slice(from + 1, index - from, Infinity) }
      },
      metaAt: index => machine.snapshotMetaAt(index),
      taken: (index, data) => this.step({ type: 'snapshot-taken', index, data }),
    })
    this.#messenger = new RaftMessenger({
      transport: init.transport,
      meshId: init.meshId,
      logger: this.#logger,
      received: (from, message) => this.#receive(from, message),
      connectionClosed: peer => this.step({ type: 'connection-closed', peer }),
    })
    this.effects = new RaftEffects({
      self: machine.self,
      store: init.store,
      signal: this.#stopped.signal,
      perform: effect => this.#perform(effect),
      persisted: seq => {
        this.step({ type: 'persisted', seq })
        this.proposals.flush()
      },
      failed: error => this.#fail(error),
    })
    this.#timer.set(machine.tickAtMs)
    if (machine.forgot) {
      const { reason, folder } = damages.at(-1) ?? {}
      const what = reason === undefined ? 'is an earlier copy' : 'is damaged and was set aside'
      this.#logger.error({ reason, folder }, `the log ${what}: fetching it again, without a vote`)
    }
    init.store.onSpace?.(space => this.voters.spaceChanged(space))
  }

  electionHistory(): ElectionHistory {
    return {
      ...this.machine.election(),
      nowMs: this.clock.nowMs(),
      changes: this.#history.changes(),
    }
  }

  onLeader(listener: (view: LeaderView) => void): () => void {
    this.#leaderListeners.add(listener)
    listener(this.leaderView())
    return () => this.#leaderListeners.delete(listener)
  }

  onFatal(listener: (error: ShoalError) => void): void {
    this.#fatalListeners.add(listener)
    if (this.#fatal !== undefined) listener(this.#fatal)
  }

  async close(): Promise<void> {
    if (this.#stopped.signal.aborted) return
    this.#stop(new ShoalError('CANCELLED', { what: 'the replicated log' }, 'this peer is stopping'))
    this.#store.stopWaiting?.()
    await this.effects.done()
    await this.#store.close()
  }

  // ---- Events in

  #receive(from: PeerId, message: DirectRaftMessage): void {
    // Backpressure from a stalled disk. Peers retransmit what is dropped here.
    if (this.effects.waiting >= this.limits.effectsMax) return
    if (message.type === 'append' || message.type === 'batch') {
      // The bytes are views of a network buffer, which must not live as long as the log. (`slice` of a Buffer copies nothing.)
      for (const entry of message.entries)
        if (entry.kind === 'command') entry.data = Uint8Array.from(entry.data)
    }
    this.step({ type: 'received', from, message })
  }

  #onTick(): void {
    this.#tickedMs = this.clock.nowMs()
    this.step({ type: 'ticked' })
    if (this.#stopped.signal.aborted) return
    this.voters.ticked(this.clock.nowMs())
  }

  step(event: RaftEvent): void {
    if (this.#stopped.signal.aborted) return
    const { forgot } = this.machine
    try {
      this.effects.add(this.machine.step(event, this.clock.nowMs(), slowdown()))
      const votersAtMs = this.voters.isGrowing ? this.#tickedMs + this.#raft.tickMs : Infinity
      this.#timer.set(Math.min(this.machine.tickAtMs, votersAtMs))
    } catch (error) {
      this.#fail(hasCode(error, 'LOG_CORRUPT') ? error : internal('the election and log machine', error))
    }
    if (!forgot && this.machine.forgot)
      this.#logger.error({}, 'the log is an earlier copy: fetching it again, without a vote')
  }

  // ---- Effects out

  async #restore(snapshot: Snapshot): Promise<void> {
    await this.applier.restore(snapshot)
    this.#snapshotter.sizeBytes = snapshot.data.byteLength
  }

  /** Returns a promise when the next effect must wait for this one. */
  #perform(effect: PerformedEffect): Promise<void> | undefined {
    switch (effect.type) {
      case 'apply':
        return this.applier.apply(effect.entries, this.proposals.awaited)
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
        this.proposals.committed(effect.id, {
          index: effect.index,
          result: this.applier.resultOf(effect.index),
        })
        break
      case 'proposal-refused':
        this.proposals.refused(effect.id, effect.code, effect.leader, effect.term, this.#raft.entryBytesMax)
        break
      case 'read-ready':
        this.reads.answered(effect.id, effect.index)
        break
      case 'read-refused':
        this.reads.answered(effect.id, undefined)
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

  leaderView(): LeaderView {
    const { leader, term, role, ready } = this.machine
    // The machine is ahead of its effects: what it has committed may still wait to be applied.
    return { leader, term, role, ready: ready && term === this.#readyTerm }
  }

  #noQuorum(): ShoalError<'NO_QUORUM'> {
    const { leader, term, voters } = this.machine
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
    this.step({ type: 'snapshot-sent', to, ok })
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
    this.effects.drop()
    this.proposals.failAll(reason)
    this.reads.failAll(reason)
    this.applier.failAll(reason)
  }

  throwIfStopped(): void {
    this.#stopped.signal.throwIfAborted()
  }
}

function roleOf({ role, term, leader }: LeaderView): Pick<LeaderView, 'role' | 'term' | 'leader'> {
  return { role, term, leader }
}
