import { slowdown, type Logger, type PeerId } from '../../base/index.ts'
import type { VotersOptions } from '../config.ts'
import type { SpaceState } from '../disk/disk-space.ts'
import { isStaying, peersChanged, type LivePeer } from '../raft/live-peer.ts'
import type { Fitness, RaftEvent } from '../raft/raft-types.ts'
import type { RaftMachine } from '../raft/raft.machine.ts'
import { VotersMachine, votersTargetOf, transfereeOf } from '../raft/voters.machine.ts'

export interface VotersDriverInit {
  machine: RaftMachine
  options: VotersOptions
  logger: Logger
  step: (event: RaftEvent) => void
}

/** Delay between attempts to transfer leadership. */
const TRANSFER_RETRY_MS = 2_000

const FITNESS: Record<SpaceState, Fitness> = {
  ok: 'fit',
  low: 'reluctant',
  reserve: 'reluctant',
  full: 'unfit',
}

const SPACE_TEXTS: Record<Exclude<SpaceState, 'ok'>, string> = {
  low: 'the disk of the log is nearly full: a voter with more free space should lead',
  reserve: 'the disk of the log is full: its reserve was released for metadata; free some space',
  full: 'the disk of the log is full, and nothing can be written: this peer is read-only until space is freed',
}

/**
 * Runs `VotersMachine` on the leader and proposes its configuration changes. Also transfers leadership away from a
 * leader that is draining or short of disk space.
 */
export class VotersDriver {
  readonly #machine: RaftMachine
  readonly #voters: VotersMachine
  readonly #options: VotersOptions
  readonly #logger: Logger
  readonly #step: VotersDriverInit['step']
  #live: readonly LivePeer[] = []
  #space: SpaceState = 'ok'
  #transferAtMs = -Infinity
  #retired = false
  #target = 1
  /** The term of the last tick. Leadership may be lost and won again between two ticks. */
  #term = 0

  constructor({ machine, options, logger, step }: VotersDriverInit) {
    this.#machine = machine
    this.#voters = new VotersMachine(options)
    this.#options = options
    this.#logger = logger
    this.#step = step
  }

  /** Free-space state of the log's disk. */
  get space(): SpaceState {
    return this.#space
  }

  /** The desired number of voters. */
  get target(): number {
    return this.#target
  }

  /** This peer leads, and is adding voters. That is worth ticks between the heartbeats. */
  get isGrowing(): boolean {
    return this.#machine.ready && this.#machine.voters.length < this.#target
  }

  /** The successor when this leader must stop; if need be, a voter whose disk is nearly full. */
  get shutdownTransferee(): PeerId | undefined {
    const progress = this.#machine.progress()
    const { lastIndex } = this.#machine.log
    return (
      this.#transferee ?? progress.find(peer => peer.voter && peer.match === lastIndex && !peer.forgot)?.peer
    )
  }

  /** Under steady writes no voter has the last entry, so one that keeps up will do. */
  get #transferee(): PeerId | undefined {
    const { silentMs, trailingMax } = this.#options
    const { lastIndex } = this.#machine.log
    const heard = this.#machine.progress().filter(peer => peer.answered && peer.silentMs <= silentMs)
    return (
      transfereeOf(heard, this.#live, lastIndex) ?? transfereeOf(heard, this.#live, lastIndex - trailingMax)
    )
  }

  peersChanged(live: readonly LivePeer[]): void {
    this.#live = [...live]
    this.#target = votersTargetOf(live)
    this.#step(peersChanged(live))
  }

  /** This peer is about to stop: it asks for no votes, and no leader hands over to it. */
  retire(): void {
    this.#retired = true
    this.#step({ type: 'fitness-changed', fitness: 'unfit' })
  }

  spaceChanged(space: SpaceState): void {
    if (space === 'ok') this.#logger.info({}, 'the disk of the log has free space again')
    else this.#logger.warn({ space }, SPACE_TEXTS[space])
    this.#space = space
    this.#step({ type: 'fitness-changed', fitness: this.#retired ? 'unfit' : FITNESS[space] })
  }

  ticked(nowMs: number): void {
    const machine = this.#machine
    const { awakeMs } = machine
    if (machine.term !== this.#term) this.#voters.step({ type: 'leadership-lost' }, awakeMs)
    this.#term = machine.term
    if (!machine.ready) return
    this.#transferIfUnfit(nowMs)
    const view = {
      self: machine.self,
      mayChange: !machine.configPending,
      voters: machine.voters,
      lastIndex: machine.log.lastIndex,
      progress: machine.progress(),
      live: this.#live,
      slowdown: slowdown(),
    }
    for (const { voters, settles, reason } of this.#voters.step({ type: 'ticked', view }, awakeMs)) {
      this.#logger.info({ voters, was: view.voters }, `voters change: ${reason}`)
      this.#step({ type: 'voters-proposed', voters, settles })
    }
    if (machine.hasTree) this.#step({ type: 'learners-nominated', learners: this.#voters.nominees(view) })
  }

  /** Transfers leadership if this peer is draining or its disk is nearly full. */
  #transferIfUnfit(nowMs: number): void {
    const machine = this.#machine
    const draining = this.#live.some(peer => peer.peerId === machine.self && !isStaying(peer))
    if ((this.#space === 'ok' && !draining) || nowMs < this.#transferAtMs) return
    const transferee = this.#transferee
    if (transferee === undefined) return
    this.#transferAtMs = nowMs + TRANSFER_RETRY_MS
    this.#logger.warn({ transferee, space: this.#space, draining }, 'handing leadership over')
    this.#step({ type: 'transfer-requested', to: transferee })
  }
}
