import type { Connection } from '@libp2p/interface'
import { asPeerId, raceAbort, withDeadline } from '../../base/index.ts'
import type { PeerId } from '../../base/index.ts'
import { closeConnection } from './abort-connection.ts'
import { parseAddress, withoutPeer, withPeer } from './address-book.ts'
import type { AddressBook } from './address-book.ts'
import type { RelayFinder } from '../circuit/relay-finder.ts'
import type { TransportLimits } from '../config.ts'
import { dialError } from '../dial-error.ts'
import { dialFirst } from '../dial-first.ts'
import type { FrameChannel } from '../rpc/frame-channel.ts'
import type { Host } from './libp2p-host.ts'

export interface PeerDiallerInit {
  host: Host
  addresses: AddressBook
  limits: TransportLimits
  /** Undefined when this peer uses no relays. */
  relays: RelayFinder | undefined
  /** Aborts when the transport closes. */
  closing: AbortSignal
  /** An open connection with the peer that carries no channel. */
  unused(peer: PeerId): Connection | undefined
  /** Opens a channel on a connection. */
  open(connection: Connection, signal: AbortSignal): Promise<FrameChannel>
}

/** All attempts to connect to one peer. It fails when the last attempt does. */
interface Dial {
  result: PromiseWithResolvers<FrameChannel>
  cancel: AbortController
  tried: Set<string>
  attempts: number
  /** The errors of the direct attempts. */
  errors: unknown[]
  /** Begins the search for a relay; undefined once that has happened. */
  relayTimer: NodeJS.Timeout | undefined
}

/**
 * Dials peers directly, and through a relay if that fails or hangs. It deduplicates concurrent dials and records
 * failures.
 */
export class PeerDialler {
  readonly #init: PeerDiallerInit
  readonly #dials = new Map<PeerId, Dial>()
  readonly #failed = new Set<PeerId>()
  /** Peers whose newest path was a relayed one. */
  readonly #relayed = new Set<PeerId>()

  constructor(init: PeerDiallerInit) {
    this.#init = init
  }

  /** Number of peers that are being dialled. */
  get size(): number {
    return this.#dials.size
  }

  /** True when the last dial failed, and no channel has opened since. */
  hasFailed(peer: PeerId): boolean {
    return this.#failed.has(peer)
  }

  /** Dials an address. @returns the id of the peer that answers there */
  async dialAddress(address: string, signal: AbortSignal | undefined): Promise<PeerId> {
    const { host, limits, addresses } = this.#init
    using deadline = withDeadline(`dial of ${address}`, limits.dialTimeoutMs, signal)
    try {
      const connection = await raceAbort(host.dial(parseAddress(address), { signal: deadline }), deadline)
      await this.#init.open(connection, deadline)
      const peer = asPeerId(connection.remotePeer.toString())
      addresses.reached(peer, withPeer(parseAddress(address), peer).toString())
      return peer
    } catch (error) {
      throw dialError(address, [address], error)
    }
  }

  /** Resolves with a new channel. It joins a dial that is under way, and takes a channel that the peer opens meanwhile. */
  connect(peer: PeerId): Promise<FrameChannel> {
    const present = this.#dials.get(peer)
    if (present !== undefined) return present.result.promise
    const dial: Dial = {
      result: Promise.withResolvers(),
      cancel: new AbortController(),
      tried: new Set(),
      attempts: 0,
      errors: [],
      relayTimer: setTimeout(
        () => this.#attemptRelay(peer, dial),
        this.#relayed.has(peer) ? 0 : this.#init.limits.relayAfterMs,
      ).unref(),
    }
    this.#dials.set(peer, dial)
    this.#attempt(peer, dial, this.#init.unused(peer))
    return dial.result.promise
  }

  /** Dials new addresses at once, without waiting for attempts at the old ones. */
  onAddresses(peer: PeerId): void {
    const dial = this.#dials.get(peer)
    if (dial !== undefined && this.#untried(peer, dial).length > 0) this.#attempt(peer, dial, undefined)
  }

  /** Dials a peer that is connected through a relay. A channel that opens is taken like any other. */
  tryDirect(peer: PeerId): void {
    const addresses = this.#init.addresses.of(peer).toReversed()
    this.#dial(peer, addresses, undefined, this.#init.closing).catch(() => undefined)
  }

  /** Called when a channel opens in either direction. */
  onOpen(peer: PeerId, channel: FrameChannel, isRelayed: boolean): void {
    if (isRelayed) this.#relayed.add(peer)
    else this.#relayed.delete(peer)
    this.#onConnected(peer, channel)
  }

  /** Cancels the replacement of a suspect channel that has recovered. */
  onRecovered(peer: PeerId, channel: FrameChannel): void {
    this.#dials.get(peer)?.cancel.abort(new Error('the old connection answers again'))
    this.#onConnected(peer, channel)
  }

  #onConnected(peer: PeerId, channel: FrameChannel): void {
    this.#failed.delete(peer)
    this.#init.relays?.onOpen(peer)
    const dial = this.#dials.get(peer)
    if (dial !== undefined) this.#end(peer, dial).resolve(channel)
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
    const attempt = this.#dial(peer, addresses, present, dial.cancel.signal)
    attempt.catch((error: unknown) => dial.errors.push(error))
    this.#follow(peer, dial, attempt)
  }

  #attemptRelay(peer: PeerId, dial: Dial): void {
    const { relays } = this.#init
    if (dial.relayTimer === undefined) return
    clearTimeout(dial.relayTimer)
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
        if (this.#init.addresses.has(peer)) this.#failed.add(peer)
        this.#end(peer, dial).reject(dialError(peer, [...dial.tried], dial.errors.at(-1)))
      },
    )
  }

  #end(peer: PeerId, dial: Dial): Dial['result'] {
    if (this.#dials.get(peer) === dial) this.#dials.delete(peer)
    clearTimeout(dial.relayTimer)
    dial.relayTimer = undefined
    return dial.result
  }

  async #dialRelayed(peer: PeerId, relays: RelayFinder, dial: Dial): Promise<FrameChannel> {
    const { limits, closing } = this.#init
    using deadline = withDeadline(`relayed dial of ${peer}`, limits.relayDialTimeoutMs, closing)
    const connection = await relays.dial(peer, deadline, () => this.#dials.get(peer) === dial)
    return await this.#init.open(connection, deadline)
  }

  async #dial(
    peer: PeerId,
    addresses: readonly string[],
    present: Connection | undefined,
    cancel: AbortSignal,
  ): Promise<FrameChannel> {
    const { limits, closing } = this.#init
    using deadline = withDeadline(`dial of ${peer}`, limits.dialTimeoutMs, closing)
    if (present !== undefined) return await this.#init.open(present, deadline)
    if (addresses.length === 0) throw new Error('no address of it is known')
    const { connection, address } = await dialFirst(
      addresses,
      async (each, ends) => ({ connection: await this.#dialAt(peer, each, ends), address: each }),
      { signal: AbortSignal.any([deadline, cancel]), nextAfterMs: limits.nextAddressMs },
    )
    const channel = await this.#init.open(connection, deadline)
    this.#init.addresses.reached(peer, address)
    return channel
  }

  async #dialAt(peer: PeerId, address: string, signal: AbortSignal): Promise<Connection> {
    // Omit the peer id, or libp2p would merge all dials to this peer into one sequential dial.
    const target = withoutPeer(parseAddress(address))
    const connection = await raceAbort(this.#init.host.dial(target, { signal }), signal)
    const answering = connection.remotePeer.toString()
    if (answering === peer) return connection
    this.#init.addresses.drop(peer, [address])
    closeConnection(connection)
    throw new Error(`${answering} answers at ${target.toString()}`)
  }
}
