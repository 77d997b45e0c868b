import type { Connection } from '@libp2p/interface'
import {
  asPeerId,
  raceAbort,
  withDeadline,
  adaptiveTimeout,
  Backoff,
  sleep,
  slowdown,
  type AdaptiveTimeout,
} from '../../base/index.ts'
import type { PeerId } from '../../base/index.ts'
import { closeConnection } from './abort-connection.ts'
import { parseAddress, withoutPeer, withPeer, type AddressBook } from './address-book.ts'
import type { RelayFinder } from '../circuit/relay-finder.ts'
import { type TransportLimits, HANDSHAKES } from '../config.ts'
import { dialError } from '../dial-error.ts'
import { dialFirst } from '../dial-first.ts'
import type { FrameChannel } from '../rpc/frame-channel.ts'
import type { Host } from './libp2p-host.ts'
import { HandshakeQueue, type HandshakePermit } from './tls/handshake-queue.ts'
import { ANSWERED } from './mesh-tls.ts'
import { dialsFirst } from './connection-policy.ts'

export interface PeerDiallerInit {
  self: PeerId
  host: Host
  addresses: AddressBook
  limits: TransportLimits
  /** Undefined when this peer uses no relays. */
  relays: RelayFinder | undefined
  /** Aborts when the transport closes. */
  closing: AbortSignal
  /** An open connection with the peer that carries no channel. */
  unused(peer: PeerId): Connection | undefined
  /** True if the peer's best channel is on this connection, and needs no replacement. */
  isCurrent(peer: PeerId, connection: Connection): boolean
  /** Opens a channel on a connection. */
  open(connection: Connection, signal: AbortSignal): Promise<FrameChannel>
}

/** libp2p's progress event of a dial whose TCP connection is established. */
const ACCEPTED = 'upgrader:encrypt-outbound-connection'

/** All attempts to connect to one peer. It fails when the last attempt does. */
interface Dial {
  result: PromiseWithResolvers<FrameChannel>
  cancel: AbortController
  tried: Set<string>
  attempts: number
  /** The errors of the direct attempts. */
  errors: unknown[]
  /** Begins the search for a relay; undefined before the first attempt, and once that has happened. */
  relayTimer?: AdaptiveTimeout | undefined
  /** Ends the backoff before the first attempt. */
  hurry: AbortController
  /** Undefined while the dial is queued. */
  started?: { permit: HandshakePermit; atMs: number }
  /** Addresses at which a process has answered, and the handshake has not failed. */
  answering: Set<string>
  wasAnswered: boolean
  /** Addresses whose host has accepted the TCP connection, each with the function that counts it as answered. */
  accepted: Map<string, () => void>
}

/** The failed dials of a peer since its last channel opened. */
interface Failures {
  firstMs: number
  lastMs: number
  retryAtMs: number
  backoff: Backoff
}

/**
 * Dials peers directly, and through a relay if that fails or nothing answers. It deduplicates and paces dials, and
 * backs off after failures.
 */
export class PeerDialler {
  readonly #init: PeerDiallerInit
  readonly #queue = new HandshakeQueue()
  readonly #dials = new Map<PeerId, Dial>()
  readonly #failures = new Map<PeerId, Failures>()
  /** Peers whose newest path was a relayed one. */
  readonly #relayed = new Set<PeerId>()

  constructor(init: PeerDiallerInit) {
    this.#init = init
  }

  get failures(): ReadonlyMap<PeerId, Readonly<Pick<Failures, 'firstMs' | 'lastMs'>>> {
    return this.#failures
  }

  /** True when a recent dial failed, and no channel has opened since. */
  hasFailed(peer: PeerId): boolean {
    const lastMs = this.#failures.get(peer)?.lastMs ?? -Infinity
    return performance.now() - lastMs < HANDSHAKES.failureExpiryMs * slowdown()
  }

  /** How long the peer has left its dial unanswered. Time in the queue does not count. */
  unansweredMs(peer: PeerId): number {
    const dial = this.#dials.get(peer)
    return dial?.started === undefined || dial.answering.size > 0 ? 0 : performance.now() - dial.started.atMs
  }

  /** Dials an address. @returns the id of the peer that answers there */
  async dialAddress(address: string, signal: AbortSignal | undefined): Promise<PeerId> {
    const { host, limits, addresses } = this.#init
    using deadline = withDialTimeout(address, limits.dialTimeoutMs, signal)
    try {
      const options = { signal: deadline, onProgress: onEvents({ [ANSWERED]: deadline.onAnswer }) }
      const connection = await raceAbort(host.dial(parseAddress(address), options), deadline)
      const peer = asPeerId(connection.remotePeer.toString())
      // libp2p returns an existing connection, where a second channel would only add keep-alives.
      if (!this.#init.isCurrent(peer, connection)) await this.#init.open(connection, deadline)
      addresses.reached(peer, withPeer(parseAddress(address), peer).toString())
      return peer
    } catch (error) {
      throw dialError(address, [address], error)
    }
  }

  /**
   * Resolves with a new channel. It joins a dial that is under way, and takes a channel that the peer opens meanwhile.
   * @param backsOff False for calls, whose callers back off themselves and want to hear of a failure at once.
   */
  connect(peer: PeerId, { backsOff }: { backsOff: boolean }): Promise<FrameChannel> {
    let dial = this.#dials.get(peer)
    if (dial === undefined) {
      dial = {
        result: Promise.withResolvers(),
        cancel: new AbortController(),
        hurry: new AbortController(),
        tried: new Set(),
        attempts: 0,
        errors: [],
        answering: new Set(),
        wasAnswered: false,
        accepted: new Map(),
      }
      this.#dials.set(peer, dial)
      this.#start(peer, dial).catch(dial.result.reject)
    }
    if (!backsOff) dial.hurry.abort()
    return dial.result.promise
  }

  /** Dials new addresses at once, without waiting for attempts at the old ones. */
  onAddresses(peer: PeerId): void {
    const dial = this.#dials.get(peer)
    if (dial?.started !== undefined && this.#untried(peer, dial).length > 0)
      this.#attempt(peer, dial, undefined)
  }

  /** Dials a peer without a relay. A channel that opens is taken like any other, and a failure is ignored. */
  async tryDirect(peer: PeerId): Promise<void> {
    using _ = await this.#queue.acquire({ isDeferred: true })
    await this.#dial(peer, this.#init.addresses.of(peer).toReversed()).catch(() => undefined)
  }

  /** Called when a channel opens in either direction. */
  onOpen(peer: PeerId, channel: FrameChannel, isRelayed: boolean): void {
    if (isRelayed) this.#relayed.add(peer)
    else this.#relayed.delete(peer)
    const dial = this.#dials.get(peer)
    if (!isRelayed && dial?.wasAnswered === false) dial.cancel.abort(new Error('the peer has dialled first'))
    this.#onConnected(peer, channel)
  }

  /** Cancels the replacement of a suspect channel that has recovered. */
  onRecovered(peer: PeerId, channel: FrameChannel): void {
    this.#dials.get(peer)?.cancel.abort(new Error('the old connection answers again'))
    this.#onConnected(peer, channel)
  }

  forget(peer: PeerId): void {
    this.#failures.delete(peer)
  }

  #onConnected(peer: PeerId, channel: FrameChannel): void {
    this.#failures.delete(peer)
    this.#init.relays?.onOpen(peer)
    const dial = this.#dials.get(peer)
    if (dial !== undefined) this.#end(peer, dial).resolve(channel)
  }

  async #start(peer: PeerId, dial: Dial): Promise<void> {
    const { limits, closing } = this.#init
    const pauseMs = (this.#failures.get(peer)?.retryAtMs ?? 0) - performance.now()
    if (pauseMs > 0)
      await sleep(pauseMs, { signal: AbortSignal.any([closing, dial.hurry.signal]) }).catch(() => {})
    // When all dial all, as in a shuffle, the deferred half arrives as inbound connections before its turn.
    const isDeferred = this.hasFailed(peer) || !dialsFirst(this.#init.self, peer)
    const permit = await this.#queue.acquire({ isDeferred })
    if (this.#dials.get(peer) !== dial) return permit[Symbol.dispose]()
    dial.started = { permit, atMs: performance.now() }
    const wasRelayed = this.#relayed.has(peer)
    const onSlow = (): void => {
      // A peer that has answered is slow, not out of reach. A relay would only add to its work.
      if (dial.answering.size > 0 && !wasRelayed) dial.relayTimer?.refresh()
      else this.#attemptRelay(peer, dial)
    }
    dial.relayTimer = adaptiveTimeout(onSlow, wasRelayed ? 0 : limits.relayAfterMs).unref()
    this.#attempt(peer, dial, this.#init.unused(peer))
  }

  #onFailed(peer: PeerId, { wasAnswered }: Dial): void {
    const lastMs = performance.now()
    const { firstMs, backoff } = this.#failures.get(peer) ?? {
      firstMs: lastMs,
      backoff: new Backoff({ minMs: HANDSHAKES.retryMinMs, maxMs: HANDSHAKES.retryMaxMs }),
    }
    const pauseMs = backoff.nextMs() * (wasAnswered ? HANDSHAKES.costlyRetryFactor : slowdown())
    this.#failures.set(peer, { firstMs, lastMs, backoff, retryAtMs: lastMs + pauseMs })
  }

  /** The best first. */
  #untried(peer: PeerId, { tried }: Dial): string[] {
    return this.#init.addresses
      .of(peer)
      .filter(address => !tried.has(address))
      .toReversed()
  }

  #attempt(peer: PeerId, dial: Dial, present: Connection | undefined): void {
    const addresses = this.#untried(peer, dial)
    for (const address of addresses) dial.tried.add(address)
    const attempt = this.#dial(peer, addresses, dial, present)
    attempt.catch((error: unknown) => dial.errors.push(error))
    this.#follow(peer, dial, attempt)
  }

  #attemptRelay(peer: PeerId, dial: Dial): void {
    const { relays } = this.#init
    if (dial.relayTimer === undefined) return
    dial.relayTimer.clear()
    dial.relayTimer = undefined
    if (relays?.isDue(peer) === true) this.#follow(peer, dial, this.#dialRelayed(peer, relays, dial))
  }

  #follow(peer: PeerId, dial: Dial, attempt: Promise<FrameChannel>): void {
    dial.attempts += 1
    attempt.then(
      channel => this.#end(peer, dial).resolve(channel),
      () => {
        dial.attempts -= 1
        if (dial.attempts === 0) this.#attemptRelay(peer, dial)
        if (dial.attempts > 0 || this.#dials.get(peer) !== dial) return
        if (this.#init.addresses.has(peer)) this.#onFailed(peer, dial)
        this.#end(peer, dial).reject(dialError(peer, [...dial.tried], dial.errors.at(-1)))
      },
    )
  }

  #end(peer: PeerId, dial: Dial): Dial['result'] {
    if (this.#dials.get(peer) === dial) this.#dials.delete(peer)
    dial.hurry.abort()
    dial.started?.permit[Symbol.dispose]()
    dial.relayTimer?.clear()
    dial.relayTimer = undefined
    return dial.result
  }

  async #dialRelayed(peer: PeerId, relays: RelayFinder, dial: Dial): Promise<FrameChannel> {
    const { limits, closing } = this.#init
    using deadline = withDeadline(`relayed dial of ${peer}`, limits.relayDialTimeoutMs, closing)
    // A pair that has needed a relay may again get an answer and then no further, as with an MTU black hole.
    const isNeeded = (): boolean =>
      this.#dials.get(peer) === dial && (dial.answering.size === 0 || this.#relayed.has(peer))
    // Node accepts one connection in each turn of its event loop, so an overloaded peer answers a dial much later than a
    // message through a member. After a failed dial, the cause is more likely a proxy that accepts and forwards nothing.
    const onOverloaded = (): void => {
      if (!this.hasFailed(peer)) for (const onAnswer of dial.accepted.values()) onAnswer()
    }
    const connection = await relays.dial(peer, { signal: deadline, isNeeded, onOverloaded })
    return await this.#init.open(connection, deadline)
  }

  async #dial(
    peer: PeerId,
    addresses: readonly string[],
    dial?: Dial,
    present?: Connection,
  ): Promise<FrameChannel> {
    const { limits, closing } = this.#init
    using deadline = withDialTimeout(peer, limits.dialTimeoutMs, closing)
    if (present !== undefined) return await this.#init.open(present, deadline)
    if (addresses.length === 0) throw new Error('no address of it is known')
    const dialAt = async (address: string, ends: AbortSignal) => {
      const onAnswer = (): void => {
        if (ends.aborted) return
        deadline.onAnswer()
        if (dial === undefined) return
        dial.wasAnswered = true
        dial.answering.add(address)
        dial.started?.permit.onAnswer()
      }
      const onAccepted = (): void => void dial?.accepted.set(address, onAnswer)
      try {
        const onProgress = onEvents({ [ACCEPTED]: onAccepted, [ANSWERED]: onAnswer })
        return { connection: await this.#dialAt(peer, address, ends, onProgress), address }
      } catch (error) {
        dial?.answering.delete(address)
        throw error
      } finally {
        dial?.accepted.delete(address)
      }
    }
    const signal = dial === undefined ? deadline : AbortSignal.any([deadline, dial.cancel.signal])
    const { connection, address } = await dialFirst(addresses, dialAt, {
      signal,
      nextAfterMs: limits.nextAddressMs,
    })
    const channel = await this.#init.open(connection, deadline).finally(() => dial?.answering.delete(address))
    this.#init.addresses.reached(peer, address)
    return channel
  }

  async #dialAt(
    peer: PeerId,
    address: string,
    signal: AbortSignal,
    onProgress: (event: { type: string }) => void,
  ): Promise<Connection> {
    // Without the peer id, libp2p dials only this address, and the check below can name whoever answers there.
    const target = withoutPeer(parseAddress(address))
    // Without `force`, libp2p would discard the new connection for a silent or closing one to the same address.
    const options = { signal, force: true, onProgress }
    const connection = await raceAbort(this.#init.host.dial(target, options), signal)
    const answering = connection.remotePeer.toString()
    if (answering === peer) return connection
    this.#init.addresses.drop(peer, [address])
    closeConnection(connection)
    throw new Error(`${answering} answers at ${target.toString()}`)
  }
}

function onEvents(listeners: Record<string, () => void>): (event: { type: string }) => void {
  return ({ type }) => listeners[type]?.()
}

/** The deadline of a dial. It is longer once the remote has answered, because a new dial would only queue again. */
function withDialTimeout(
  target: string,
  timeoutMs: number,
  signal: AbortSignal | undefined,
): AbortSignal & Disposable & { onAnswer: () => void } {
  const what = `dial of ${target}`
  const answered = withDeadline(what, timeoutMs * HANDSHAKES.answeredTimeoutFactor, signal)
  const silent = withDeadline(what, timeoutMs)
  return Object.assign(AbortSignal.any([answered, silent]), {
    onAnswer: () => silent[Symbol.dispose](),
    [Symbol.dispose]() {
      for (const deadline of [answered, silent]) deadline[Symbol.dispose]()
    },
  })
}
