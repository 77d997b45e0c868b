import type { Connection } from '@libp2p/interface'
import { sleep, slowdown, type PeerId } from '../../base/index.ts'
import type { TransportLimits } from '../config.ts'
import { ECHO } from '../rpc/call-timer.ts'
import type { RawAnswer } from '../rpc/dispatcher.ts'
import { surplusOf } from './connection-policy.ts'
import type { Path, PeerPaths } from './peer-paths.ts'

/** Proposes to close the channel that carries it. The reply is one byte, 1 for yes. */
export const CLOSE_IDLE = 'rpc.close'

const EMPTY = new Uint8Array()
const CALL = { bodyClass: 'fetch', timeoutMs: 10_000 } as const
/** How often a retired channel is checked for the end of its last exchanges. */
const DRAIN_CHECK_MS = 250

export interface IdleCloserInit {
  paths: PeerPaths
  limits: TransportLimits
  closing: AbortSignal
  /** True for a peer that stays connected without traffic. */
  isKept(peer: PeerId): boolean
}

/**
 * Closes surplus idle connections by agreement. Each end *retires* the path: it starts nothing new there, but serves
 * what arrives. The proposer is the last to do so, and closes the channel when all that it sent has been read.
 */
export class IdleCloser {
  readonly #init: IdleCloserInit
  readonly #retired = new WeakSet<Connection>()
  /** The process of each peer whose connection was closed as idle. */
  readonly #processes = new Map<PeerId, string | undefined>()

  constructor(init: IdleCloserInit) {
    this.#init = init
  }

  /** True for a connection that ends with its channels. */
  isRetired(connection: Connection): boolean {
    return this.#retired.has(connection)
  }

  /** Call it once for each new path. True if its peer has restarted since an idle close. */
  noticeRestart({ peer, hello }: Path): boolean {
    const before = this.#processes.get(peer)
    return this.#processes.delete(peer) && before !== hello.run?.id
  }

  sweep(): void {
    const { paths, limits } = this.#init
    const nowMs = performance.now()
    const closable = paths.all().filter(path => this.#isClosable(path))
    for (const path of closable) if (path.channel.exchanges > 0) path.usedMs = nowMs
    // Overload lengthens the pauses between the stages of a job, and new handshakes would add to it.
    const idleAfterMs = limits.idleAfterMs * slowdown()
    for (const path of surplusOf(closable, nowMs, { ...limits, idleAfterMs })) {
      // A refused proposal is repeated only after another idle period.
      path.usedMs = nowMs
      this.#propose(path).catch(() => undefined)
    }
  }

  /** Answers the remote's proposal, which is the one exchange that an idle channel has. */
  onProposal(path: Path): RawAnswer {
    const { idleAfterMs } = this.#init.limits
    const isIdle = path.channel.exchanges === 1 && performance.now() - path.usedMs >= idleAfterMs / 2
    if (!isIdle || !this.#isClosable(path)) return { head: Uint8Array.of(0) }
    this.#retire(path)
    // The proposer may have given up before this reply arrives.
    setTimeout(() => this.#drain(path).catch(() => undefined), idleAfterMs + CALL.timeoutMs).unref()
    return { head: Uint8Array.of(1) }
  }

  #isClosable({ peer, hello, connection }: Path): boolean {
    if (hello.role !== 'peer' || this.#init.isKept(peer)) return false
    return !connection.streams.some(({ protocol }) => protocol.startsWith('/libp2p/circuit/'))
  }

  async #propose(path: Path): Promise<void> {
    const { head } = await path.channel.call(CLOSE_IDLE, EMPTY, CALL)
    if (head[0] !== 1) return
    this.#retire(path)
    await this.#drain(path)
  }

  #retire({ peer, hello, channel, connection }: Path): void {
    this.#processes.set(peer, hello.run?.id)
    this.#retired.add(connection)
    this.#init.paths.remove(peer, channel)
  }

  async #drain({ channel }: Path): Promise<void> {
    try {
      // The echo follows the last one-way messages.
      await channel.call(ECHO, EMPTY, CALL)
      while (channel.exchanges > 0) await sleep(DRAIN_CHECK_MS, { signal: this.#init.closing })
    } finally {
      if (!channel.closed) channel.close()
    }
  }
}
