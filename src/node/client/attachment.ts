import { messageOf } from '../../base/caught-value.ts'
import {
  exponentialBackoff,
  hasCode,
  ShoalError,
  shuffled,
  slowdown,
  systemRandom,
  withDeadline,
  type PeerId,
} from '../../base/index.ts'
import { peerStatus, type PeerStatus } from '../messages/log-messages.ts'
import { missesLeader } from '../messages/report-messages.ts'
import { dialAny } from './dial-any.ts'
import type { ClientTransport } from '../../net/client.ts'
import { CHANNEL_LIMITS } from '../../net/config.ts'

/** The delay between a failover and the refresh of the peer list. */
const DISCOVER_AFTER_MS = 1_000
/** How long a peer may take to list the other peers. */
const DISCOVER_TIMEOUT_MS = 10_000
const DISCOVER_INTERVAL_MS = 60_000
/** The initial backoff between discoveries while no other peer is known, and the client therefore cannot fail over. */
const DISCOVER_RETRY_MS = 250
/** The timeout of the liveness probe that follows an unanswered request. */
const PROBE_TIMEOUT_MS = 3_000
/** The timeout of the second probe, which runs while other peers are dialled. */
const SECOND_PROBE_TIMEOUT_MS = 30_000
const PEERS_MAX = 64
/** The number of random peers that one search asks whether they have a leader. */
const SEARCH_PEERS = 4
const SEARCH_TIMEOUT_MS = 2_500
/** The pause after a search that found no better peer. Each search costs the mesh several handshakes. */
const SEARCH_PAUSE_MS = 1_000

export interface AttachmentOptions {
  transport: Pick<ClientTransport, 'call' | 'connections' | 'dialAddress' | 'disconnect' | 'onConnection'>
  /** The first peer that answered, and its address. */
  peer: PeerId
  address: string
  /** Seed addresses. The client discovers more from the mesh. */
  addresses: readonly string[]
  /** @default false */
  staysWithoutLeader?: boolean
}

/**
 * Chooses the *attached* peer, through which a client sends all its requests. `openAccess` consults it before each
 * call, and reports errors to it. It fails over to another peer when that one stops, disconnects, hangs, is cut off
 * from the leader or has a full disk.
 */
export class Attachment implements Disposable {
  readonly #transport: AttachmentOptions['transport']
  readonly #seeds: readonly string[]
  readonly #staysWithoutLeader: boolean
  /** The peer behind each seed address. Seed addresses need not contain a peer id. */
  readonly #answered = new Map<string, PeerId>()
  #discovered: readonly (readonly string[])[] = []
  #peer: PeerId
  #isLost = false
  /** Connected peers that have announced their stop. */
  readonly #stopping = new Set<PeerId>()
  readonly #probes = new Map<PeerId, Promise<void>>()
  #nextSearchMs = 0
  /** The peer whose full disk has prompted the running search. Its status may hide that while it retries a write. */
  #full: PeerId | undefined
  #failover: Promise<PeerId> | undefined
  #searching: Promise<void> | undefined
  #timer: NodeJS.Timeout | undefined
  #epoch = 0
  /** Uses the wall clock, which advances while the machine sleeps. */
  #checked = { atMs: Date.now(), done: Promise.resolve() }
  #discoverRetries = 0
  readonly #disposed = new AbortController()
  readonly #onMoved: (() => void)[] = []

  constructor({ transport, peer, address, addresses, staysWithoutLeader = false }: AttachmentOptions) {
    this.#staysWithoutLeader = staysWithoutLeader
    this.#answered.set(address, peer)
    this.#transport = transport
    this.#peer = peer
    this.#seeds = addresses
    transport.onConnection((closed, state) => {
      if (state === 'closed') this.#stopping.delete(closed)
      if (closed !== this.#peer) return
      this.#isLost = state === 'closed' || this.#stopping.has(closed)
      // Fail over at once: a client that only waits for results sends no request that would trigger it.
      if (this.#isLost) this.#failOverNow()
    })
    // The client may have been given one address only, and that peer can die during the first request.
    void this.#discover()
  }

  /** The attached peer, and the number of failovers so far. */
  current(): { peer: PeerId; epoch: number } {
    return { peer: this.#peer, epoch: this.#epoch }
  }

  /** Calls the listener when the client is attached to another peer. */
  onMoved(listener: () => void): void {
    this.#onMoved.push(listener)
  }

  /** Returns the attached peer, failing over first if it is lost. @throws UNREACHABLE if no known peer answers */
  async peer(): Promise<PeerId> {
    if (!this.#isLost || this.#disposed.signal.aborted) return this.#peer
    this.#failover ??= this.#failOver().finally(() => {
      this.#failover = undefined
    })
    return await this.#failover
  }

  /**
   * Like `peer`, for calls that cannot be retried. It probes the peer from time to time, because a peer drops a client
   * that has blocked or slept for minutes, and the client may not have noticed yet.
   */
  async checkedPeer(): Promise<PeerId> {
    if (Date.now() - this.#checked.atMs >= CHANNEL_LIMITS.clientRestLimitMs / 2)
      this.#checked = { atMs: Date.now(), done: this.probe(this.#peer).catch(() => {}) }
    await this.#checked.done
    return await this.peer()
  }

  /** A call failed. @returns true when the attached peer is gone, so that the next call goes to another one */
  onError(peer: PeerId, error: unknown): boolean {
    const isGone = hasCode(error, 'UNREACHABLE') || hasCode(error, 'CONNECTION_LOST')
    if (isGone && peer === this.#peer && !this.#isConnected()) this.#isLost = true
    return peer !== this.#peer || this.#isLost
  }

  /** Further requests go to another peer. The connection stays open, so that those in flight can finish. */
  onStopping(peer: PeerId, alternatives: readonly (readonly string[])[]): void {
    this.#stopping.add(peer)
    const suggested = new Set(alternatives.flat())
    const others = this.#discovered.filter(addresses => !addresses.some(address => suggested.has(address)))
    this.#discovered = [...alternatives, ...others].slice(0, PEERS_MAX)
    if (peer !== this.#peer) return
    this.#isLost = true
    this.#failOverNow()
  }

  /** Checks that the peer responds, and fails over if it does not. @throws CONNECTION_LOST in that case */
  async probe(peer: PeerId): Promise<void> {
    const probe = this.#probes.get(peer) ?? this.#probe(peer).finally(() => this.#probes.delete(peer))
    this.#probes.set(peer, probe)
    await probe
  }

  async #probe(peer: PeerId): Promise<void> {
    try {
      const { head } = await this.#transport.call(peer, peerStatus, {}, { timeoutMs: PROBE_TIMEOUT_MS })
      // Running jobs must move before their lease ends, however long the open request takes to fail.
      if (!followsLeader(head)) void this.findLeader()
    } catch (error) {
      if (hasCode(error, 'BUSY')) return
      if (peer === this.#peer && !this.#isLost) {
        const epoch = this.#epoch
        this.#isLost = true
        await this.peer().catch(() => {})
        if (!this.#isLost && epoch === this.#epoch) return
      }
      throw new ShoalError('CONNECTION_LOST', { peer }, 'the peer that one was attached to does not answer', {
        cause: error,
      })
    }
  }

  /**
   * Fails over to a peer that follows the leader, if the attached one does not. Never rejects.
   * @param full A peer that has just reported a full disk.
   */
  async findLeader(full?: PeerId): Promise<void> {
    if (this.#staysWithoutLeader || performance.now() < this.#nextSearchMs) return
    this.#full = full ?? this.#full
    this.#searching ??= this.#search()
      // No reachable peer has a leader, or the attached peer is gone, which is handled elsewhere.
      .catch(() => {})
      .finally(() => {
        this.#searching = undefined
        this.#full = undefined
      })
    await this.#searching
  }

  [Symbol.dispose](): void {
    this.#disposed.abort(new ShoalError('CANCELLED', { what: 'the client, which is closed' }))
    clearTimeout(this.#timer)
  }

  #isConnected(): boolean {
    return this.#transport.connections().some(({ peer }) => peer === this.#peer)
  }

  #failOverNow(): void {
    // If no peer answers now, the next call retries.
    this.peer().catch(() => {})
  }

  /**
   * A silent peer may only be slow, and then the others probably are too. So the client stays if it answers before
   * another one does.
   */
  async #failOver(): Promise<PeerId> {
    const dial = async (
      address: string,
      limits: { signal: AbortSignal; timeoutMs: number },
    ): Promise<PeerId> => {
      const stopping = this.#stopping.values().find(peer => this.#leadsTo(address, peer))
      const peer = stopping ?? (await this.#transport.dialAddress(address, limits))
      if (this.#stopping.has(peer)) throw new Error(`${peer} is stopping`)
      return peer
    }
    const over = new AbortController()
    const signal = AbortSignal.any([over.signal, this.#disposed.signal])
    const canStay = (): boolean => this.#isConnected() && !this.#stopping.has(this.#peer)
    const answered = Promise.withResolvers<undefined>()
    if (canStay()) {
      this.#transport.call(this.#peer, peerStatus, {}, { signal, timeoutMs: SECOND_PROBE_TIMEOUT_MS }).then(
        () => canStay() && answered.resolve(undefined),
        () => {},
      )
    }
    let last: unknown
    try {
      const peer = await Promise.race([dialAny(this.#addresses(), dial, signal), answered.promise])
      if (peer === undefined) this.#isLost = !canStay()
      else this.#attachTo(peer)
      return this.#peer
    } catch (error) {
      last = error instanceof AggregateError ? error.errors.at(-1) : error
    } finally {
      over.abort()
    }
    const reason = messageOf(last)
    throw new ShoalError(
      'UNREACHABLE',
      { peer: this.#peer, reason },
      `the peer is gone, and no other one that is known answers (${reason}); is the mesh up?`,
      { cause: last },
    )
  }

  #attachTo(peer: PeerId): void {
    this.#peer = peer
    this.#isLost = this.#stopping.has(peer)
    this.#epoch += 1
    this.#discoverRetries = 0
    this.#scheduleDiscovery(DISCOVER_AFTER_MS)
    for (const listener of this.#onMoved) listener()
  }

  /** The connection to the previous peer stays open, so that its in-flight requests can finish. */
  async #search(): Promise<void> {
    const { peer: from, epoch } = this.current()
    using deadline = withDeadline('a peer that has a leader', SEARCH_TIMEOUT_MS, this.#disposed.signal)
    const statusOf = async (peer: PeerId): Promise<PeerStatus> =>
      (await this.#transport.call(peer, peerStatus, {}, { signal: deadline })).head
    const own = await statusOf(from)
    const isUsable = (status: PeerStatus): boolean => from !== this.#full && followsLeader(status)
    if (isUsable(own)) return
    this.#remember(own)
    const over = new AbortController()
    const dialled = new Set<PeerId>()
    const dial = async (address: string, { signal }: { signal: AbortSignal }): Promise<PeerId> => {
      const connected = this.#transport.connections().find(({ peer }) => this.#leadsTo(address, peer))
      if (connected !== undefined) return connected.peer
      const peer = await this.#transport.dialAddress(address, { signal })
      if (this.#seeds.includes(address)) this.#answered.set(address, peer)
      if (over.signal.aborted && peer !== this.#peer) this.#transport.disconnect(peer)
      else dialled.add(peer)
      return peer
    }
    const ask = async (addresses: readonly string[]): Promise<PeerId> => {
      const signal = AbortSignal.any([deadline, over.signal])
      const peer = await dialAny(addresses, dial, signal)
      if (followsLeader(await statusOf(peer))) return peer
      throw new Error(`${peer} has no leader either`)
    }
    try {
      const found = await Promise.any(this.#others().map(ask))
      // After an election the attached peer has a leader again, too.
      if (!isUsable(await statusOf(from)) && epoch === this.#epoch && !this.#isLost) this.#attachTo(found)
    } finally {
      over.abort()
      if (epoch === this.#epoch) this.#nextSearchMs = performance.now() + SEARCH_PAUSE_MS * slowdown()
      for (const peer of dialled) if (peer !== this.#peer) this.#transport.disconnect(peer)
    }
  }

  /** The addresses of a random sample of other peers. Even those that seem dead from here may reach the leader. */
  #others(): (readonly string[])[] {
    const discovered = new Set(this.#discovered.flat())
    const given = this.#seeds.filter(address => !discovered.has(address)).map(address => [address])
    const others = [...this.#discovered, ...given].filter(
      addresses => !addresses.some(address => this.#leadsTo(address, this.#peer)),
    )
    return shuffled(systemRandom, others).slice(0, SEARCH_PEERS)
  }

  #leadsTo(address: string, peer: PeerId): boolean {
    return address.endsWith(`/p2p/${peer}`) || this.#answered.get(address) === peer
  }

  /** Addresses to try. Those of the lost peer are last, as it may come back. */
  #addresses(): string[] {
    const all = new Set([...this.#discovered.flat(), ...this.#seeds])
    const isLost = (address: string): boolean => address.includes(this.#peer)
    return [...[...all].filter(address => !isLost(address)), ...[...all].filter(isLost)]
  }

  #scheduleDiscovery(afterMs: number): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => void this.#discover(), afterMs)
    this.#timer.unref()
  }

  async #discover(): Promise<void> {
    try {
      const { head } = await this.#transport.call(
        this.#peer,
        peerStatus,
        {},
        { timeoutMs: DISCOVER_TIMEOUT_MS },
      )
      this.#remember(head)
    } catch {
      // Keep the known addresses.
    }
    if (!this.#disposed.signal.aborted) this.#scheduleDiscovery(this.#discoveryDelayMs())
  }

  /** Live members come first. The others are included because a partitioned peer considers all members dead. */
  #remember({ members }: PeerStatus): void {
    const up = members.filter(({ state }) => state === 'up')
    // A peer that has just started knows no members until it has a leader.
    if (up.length === 0) return
    this.#discovered = up
      .sort((a, b) => Number(b.liveness === 'alive') - Number(a.liveness === 'alive'))
      .slice(0, PEERS_MAX)
      .map(({ addresses }) => addresses)
  }

  #discoveryDelayMs(): number {
    const isOther = (address: string): boolean => !address.includes(this.#peer)
    if (this.#discovered.some(addresses => addresses.some(isOther))) return DISCOVER_INTERVAL_MS
    return exponentialBackoff(DISCOVER_RETRY_MS, this.#discoverRetries++, DISCOVER_INTERVAL_MS)
  }
}

/** A peer whose disk is full hears the leader, but cannot store its entries. */
function followsLeader(status: PeerStatus): boolean {
  return status.leader !== undefined && !missesLeader(status) && status.space !== 'full'
}
