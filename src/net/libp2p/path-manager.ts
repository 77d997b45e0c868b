import { type Logger, type PeerId, slowdown } from '../../base/index.ts'
import { closeConnection } from './abort-connection.ts'
import type { AddressBook } from './address-book.ts'
import type { ChannelLimits, TransportLimits } from '../config.ts'
import type { FrameChannel } from '../rpc/frame-channel.ts'
import type { PeerDialler } from './peer-dialler.ts'
import type { Path, PeerPaths } from './peer-paths.ts'
import { neighboursOf } from './connection-policy.ts'
import { isInGossipMesh, startGossip } from './gossip-topics.ts'
import { IdleCloser } from './idle-closer.ts'
import type { Host } from './libp2p-host.ts'

export interface PathManagerInit {
  self: PeerId
  host: Host
  usesRelays: boolean
  /** Aborts when the transport closes. */
  closing: AbortSignal
  paths: PeerPaths
  addresses: AddressBook
  dialler: PeerDialler
  limits: TransportLimits
  channelLimits: ChannelLimits
  logger: Logger
}

/** A missing neighbour is redialled after this share of the time for which it has been failing. */
const REDIAL_SHARE = 0.1
/** The longest such pause, in redial intervals. A peer that restarts does not wait for it, but dials itself. */
const REDIAL_INTERVALS_MAX = 4

/** Maintains a peer's connections: redials missing neighbours, replaces silent and relayed paths, and closes idle ones. */
export class PathManager {
  readonly #init: PathManagerInit
  readonly #sweepTimer: NodeJS.Timeout
  /** Runs only after a change, and while a neighbour is missing or a path is relayed. */
  #timer: NodeJS.Timeout | undefined
  /** When a direct dial was last tried for each relayed path. */
  readonly #triedMs = new WeakMap<Path, number>()
  #kept = new Set<PeerId>()
  readonly idle: IdleCloser
  /** The peers among which neighbours are chosen; undefined: all whose addresses are known. */
  wanted: (() => Iterable<PeerId>) | undefined
  /** Peers to keep connected besides the neighbours. */
  pinned: () => Iterable<PeerId> = () => []

  constructor(init: PathManagerInit) {
    this.#init = init
    this.idle = new IdleCloser({
      ...init,
      isKept: peer => this.#kept.has(peer) || isInGossipMesh(init.host, peer),
    })
    this.#sweepTimer = setInterval(() => {
      this.#maintain()
      this.idle.sweep()
    }, init.limits.idleAfterMs / 8).unref()
  }

  close(): void {
    clearInterval(this.#sweepTimer)
    clearTimeout(this.#timer)
  }

  /** Schedules maintenance. The delay is random, so that two peers seldom dial each other at once. */
  wake(delayMs = Math.random() * this.#init.limits.redialIntervalMs): void {
    if (!this.#init.closing.aborted) this.#timer ??= setTimeout(() => this.#maintain(), delayMs).unref()
  }

  /** Gossip uses a peer's neighbours and its first connections. The others are spared its streams and messages. */
  onOpen({ peer, connection }: Path): void {
    const { host, paths, limits } = this.#init
    if (this.#kept.has(peer) || paths.peers().length < limits.fullMeshMax) startGossip(host, connection)
    this.wake()
  }

  /** The peers that `peer` keeps connected, as far as this one can tell. */
  neighboursOf(peer: PeerId): Set<PeerId> {
    const { self, addresses, dialler, limits, usesRelays } = this.#init
    return neighboursOf(peer, this.wanted?.() ?? addresses.peers(), {
      fullMeshMax: usesRelays ? limits.fullMeshMax : limits.fullMeshWithoutRelaysMax,
      hasFailed: each => each !== self && (!addresses.has(each) || dialler.hasFailed(each)),
    })
  }

  /** Drops the connections with a peer that do not answer a ping. */
  disconnect(peer: PeerId): void {
    const timeoutMs = this.#init.channelLimits.livenessTimeoutMs
    for (const { channel } of this.#init.paths.of(peer)) {
      void channel.isAlive(timeoutMs).then(isAlive => (isAlive ? undefined : channel.abortSilent(timeoutMs)))
    }
  }

  checkAll(): void {
    for (const { peer, hello } of this.#init.paths.newest()) if (hello.role === 'peer') this.check(peer)
  }

  check(peer: PeerId): void {
    for (const { channel } of this.#init.paths.of(peer)) channel.check()
  }

  /**
   * The connection may be dead, or the remote may only lack processor time. A new connection tells the two apart: the silent
   * one is dropped when the remote answers on another.
   */
  onSuspect(peer: PeerId, silent: FrameChannel): void {
    const { suspectMs, pingIntervalMs } = this.#init.channelLimits
    const others = this.#init.paths.of(peer).filter(({ channel }) => channel !== silent && !channel.isSuspect)
    for (const { channel } of others) channel.check()
    const silentMs = Math.min(...others.map(({ channel }) => channel.silentMs))
    if (silentMs >= suspectMs) this.#dial(peer)
    else if (silent.exchanges === 0 && silentMs < 2 * pingIntervalMs) silent.abortSilent(suspectMs)
  }

  #maintain(): void {
    const { self, host, paths, addresses, limits } = this.#init
    clearTimeout(this.#timer)
    this.#timer = undefined
    this.#kept = new Set([...this.neighboursOf(self), ...this.pinned()])
    for (const peer of this.#kept) {
      const path = paths.best(peer)
      if (path !== undefined) {
        if (!path.channel.isSuspect) startGossip(host, path.connection)
      } else if (peer !== self && addresses.has(peer)) {
        if (this.#isRedialDue(peer)) this.#dial(peer)
        this.wake(limits.redialIntervalMs * slowdown())
      }
    }
    for (const path of paths.all().filter(({ relay }) => relay !== undefined)) {
      this.#leaveRelay(path)
      this.wake(limits.redialIntervalMs)
    }
  }

  #isRedialDue(peer: PeerId): boolean {
    const { dialler, limits } = this.#init
    const { firstMs = 0, lastMs = 0 } = dialler.failures.get(peer) ?? {}
    const pauseMs = Math.min(
      (lastMs - firstMs) * REDIAL_SHARE,
      limits.redialIntervalMs * REDIAL_INTERVALS_MAX,
    )
    return performance.now() - lastMs >= pauseMs
  }

  /** Periodically tries a direct connection. Once one exists, the relayed path is closed after its transfers end. */
  #leaveRelay(path: Path): void {
    const { paths, dialler, limits, channelLimits } = this.#init
    const nowMs = performance.now()
    const best = paths.best(path.peer)
    if (best === path) {
      if (nowMs - (this.#triedMs.get(path) ?? path.openedMs) < limits.directRetryMs * slowdown()) return
      this.#triedMs.set(path, nowMs)
      void dialler.tryDirect(path.peer)
    } else if (best !== undefined && best.relay === undefined && path.channel.exchanges === 0) {
      // By then the remote uses the direct path, too, and what it sent before has arrived.
      if (nowMs - best.openedMs < channelLimits.idleLimitMs) return
      // It may be this path that works, and the older direct one that is dead and not yet suspect.
      if (best.channel.silentMs > nowMs - path.openedMs) return
      path.channel.close()
      closeConnection(path.connection)
    }
  }

  #dial(peer: PeerId): void {
    const { dialler, logger } = this.#init
    dialler
      .connect(peer, { backsOff: true })
      .catch((error: unknown) => logger.debug({ peer, error }, 'peer not reached'))
  }
}
