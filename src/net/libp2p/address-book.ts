import { networkInterfaces } from 'node:os'
import { CODE_P2P, multiaddr, type Multiaddr } from '@multiformats/multiaddr'
import { ShoalError, type PeerId } from '../../base/index.ts'
import { asMultiaddr, isLoopback } from '../address-text.ts'
import { textOf } from '../security/secret-file.ts'

interface Entry {
  /** The best is last. */
  addresses: Set<string>
  /** Where it was last dialled with success. That may be a tunnel on loopback. */
  reached?: string
  /** Whether its last connection came from this host; undefined before the first. */
  isLocal?: boolean
}

/** The most recent addresses of each peer. */
export class AddressBook {
  readonly #entries = new Map<PeerId, Entry>()
  readonly #perPeerMax: number
  /** IP addresses that this host had earlier. */
  readonly #formerIps = new Set<string>()

  constructor(perPeerMax: number) {
    this.#perPeerMax = perPeerMax
  }

  /** Adds second-hand addresses. They may be stale, so known addresses keep their rank. */
  add(peer: PeerId, addresses: readonly string[]): void {
    if (addresses.length === 0) return
    const known = this.#entry(peer).addresses
    for (const address of addresses) {
      known.add(address)
      if (known.size > this.#perPeerMax) known.delete(known.values().next().value!)
    }
  }

  /** Adds the addresses of a peer's hello. `isLocal` is undefined for a relayed connection. */
  announced(peer: PeerId, addresses: readonly string[], isLocal: boolean | undefined): void {
    if (isLocal !== undefined) this.#entry(peer).isLocal = isLocal
    this.#prefer(peer, isLocal === true ? addresses : addresses.filter(address => !isLoopback(address)))
  }

  /** The peer has answered at this address. */
  reached(peer: PeerId, address: string): void {
    this.#entry(peer).reached = address
    this.#prefer(peer, [address])
  }

  /** Records this peer's former addresses. Peers that shared them are on this host. */
  addOwn(addresses: readonly string[]): void {
    for (const address of addresses)
      if (this.#formerIps.size < this.#perPeerMax) this.#formerIps.add(ipOf(address))
  }

  /** The best is last. Loopback addresses of another host are left out: they lead nowhere from here. */
  of(peer: PeerId): string[] {
    const entry = this.#entries.get(peer)
    if (entry === undefined) return []
    const all = [...entry.addresses]
    const outer = all.filter(address => !isLoopback(address))
    if (outer.length === all.length) return all
    const isHere = (address: string): boolean => this.#formerIps.has(ipOf(address)) || isOfThisHost(address)
    const isLocal = entry.isLocal ?? (outer.length === 0 || outer.some(isHere))
    return isLocal ? all : all.filter(address => !isLoopback(address) || address === entry.reached)
  }

  has(peer: PeerId): boolean {
    return this.#entries.has(peer)
  }

  peers(): Iterable<PeerId> {
    return this.#entries.keys()
  }

  /** These addresses of a peer are out of date. */
  drop(peer: PeerId, addresses: readonly string[]): void {
    for (const address of addresses) this.#entries.get(peer)?.addresses.delete(address)
  }

  forget(peer: PeerId): void {
    this.#entries.delete(peer)
  }

  #prefer(peer: PeerId, addresses: readonly string[]): void {
    this.drop(peer, addresses)
    this.add(peer, addresses)
  }

  #entry(peer: PeerId): Entry {
    return this.#entries.getOrInsertComputed(peer, () => ({ addresses: new Set<string>() }))
  }
}

/** Reads a multiaddr, or host and port. @throws CONFIG_INVALID */
export function parseAddress(address: string): Multiaddr {
  try {
    return multiaddr(asMultiaddr(address))
  } catch (cause) {
    const reason = `it is not an address such as /ip4/127.0.0.1/tcp/4040 or 127.0.0.1:4040: ${textOf(cause)}`
    throw new ShoalError('CONFIG_INVALID', { option: 'address', reason }, `${address}: ${reason}`, { cause })
  }
}

/** Appends the peer id, so that a dial fails if another peer answers. */
export function withPeer(address: Multiaddr, peer: PeerId): Multiaddr {
  const present = address.getComponents().some(({ name }) => name === 'p2p')
  return present ? address : address.encapsulate(`/p2p/${peer}`)
}

/** The address alone: any peer may answer there. */
export function withoutPeer(address: Multiaddr): Multiaddr {
  return address.decapsulateCode(CODE_P2P)
}

/** True for a multiaddr on loopback or on one of this host's interfaces. */
export function isOfThisHost(address: string): boolean {
  if (isLoopback(address)) return true
  const ip = ipOf(address)
  return Object.values(networkInterfaces()).some(infos => infos?.some(info => info.address === ip))
}

function ipOf(address: string): string {
  return address.split('/')[2] ?? ''
}
