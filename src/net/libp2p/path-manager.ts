import type { Logger, PeerId } from '../../base/index.ts'
import { closeConnection } from './abort-connection.ts'
import type { AddressBook } from './address-book.ts'
import type { ChannelLimits, TransportLimits } from '../config.ts'
import type { FrameChannel } from '../rpc/frame-channel.ts'
import type { PeerDialler } from './peer-dialler.ts'
import type { Path, PeerPaths } from './peer-paths.ts'

export interface PathManagerInit {
  self: PeerId
  paths: PeerPaths
  addresses: AddressBook
  dialler: PeerDialler
  limits: TransportLimits
  channelLimits: ChannelLimits
  logger: Logger
}

/** Maintains the connections to wanted peers: redials missing ones, and replaces silent and relayed paths. */
export class PathManager {
  readonly #init: PathManagerInit
  readonly #timer: NodeJS.Timeout
  /** When a direct dial was last tried for each relayed path. */
  readonly #triedMs = new WeakMap<Path, number>()
  /** The peers to keep connected; undefined: all whose addresses are known. */
  wanted: (() => Iterable<PeerId>) | undefined

  constructor(init: PathManagerInit) {
    this.#init = init
    this.#timer = setInterval(() => {
      this.#redial()
      for (const path of init.paths.relayed()) this.#leaveRelay(path)
    }, init.limits.redialIntervalMs).unref()
  }

  close(): void {
    clearInterval(this.#timer)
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

  #redial(): void {
    const { self, paths, addresses, dialler, limits } = this.#init
    for (const peer of this.wanted?.() ?? addresses.peers()) {
      if (paths.size + dialler.size >= limits.redialConnectionsMax) return
      if (peer !== self && paths.best(peer) === undefined && addresses.has(peer)) this.#dial(peer)
    }
  }

  /** Periodically tries a direct connection. Once one exists, the relayed path is closed after its transfers end. */
  #leaveRelay(path: Path): void {
    const { paths, dialler, limits, channelLimits } = this.#init
    const nowMs = performance.now()
    const best = paths.best(path.peer)
    if (best === path) {
      if (nowMs - (this.#triedMs.get(path) ?? path.openedMs) < limits.directRetryMs) return
      this.#triedMs.set(path, nowMs)
      dialler.tryDirect(path.peer)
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
    dialler.connect(peer).catch((error: unknown) => logger.debug({ peer, error }, 'peer not reached'))
  }
}
