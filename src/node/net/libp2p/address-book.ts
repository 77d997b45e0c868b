import { CODE_P2P, multiaddr } from '@multiformats/multiaddr'
import type { Multiaddr } from '@multiformats/multiaddr'
import { ShoalError } from '../../../base/index.ts'
import type { PeerId } from '../../../base/index.ts'
import { asMultiaddr } from '../address-text.ts'
import { textOf } from '../security/secret-file.ts'

/** The known addresses of peers. Of each peer the newest few are kept. */
export class AddressBook {
  /** Peer → its addresses, the oldest first. */
  readonly #addresses = new Map<PeerId, Set<string>>()
  readonly #perPeerMax: number

  constructor(perPeerMax: number) {
    this.#perPeerMax = perPeerMax
  }

  add(peer: PeerId, addresses: Iterable<string>): void {
    const known = this.#addresses.get(peer) ?? new Set<string>()
    for (const address of addresses) {
      // An address that is told again becomes the newest.
      known.delete(address)
      known.add(address)
      if (known.size > this.#perPeerMax) known.delete(known.values().next().value!)
    }
    if (known.size > 0) this.#addresses.set(peer, known)
  }

  /** Empty when the peer is unknown. */
  of(peer: PeerId): string[] {
    return [...(this.#addresses.get(peer) ?? [])]
  }

  has(peer: PeerId): boolean {
    return this.#addresses.has(peer)
  }

  peers(): Iterable<PeerId> {
    return this.#addresses.keys()
  }

  /** One address of a peer is out of date. */
  drop(peer: PeerId, address: string): void {
    const known = this.#addresses.get(peer)
    known?.delete(address)
    if (known?.size === 0) this.#addresses.delete(peer)
  }

  forget(peer: PeerId): void {
    this.#addresses.delete(peer)
  }
}

/** Reads a multiaddr, or host and port. @throws CONFIG_INVALID */
export function parseAddress(address: string): Multiaddr {
  try {
    return multiaddr(asMultiaddr(address))
  } catch (cause) {
    const reason = `it is no address such as /ip4/127.0.0.1/tcp/4040 or 127.0.0.1:4040: ${textOf(cause)}`
    throw new ShoalError('CONFIG_INVALID', { option: 'address', reason }, `${address}: ${reason}`, { cause })
  }
}

/** Names the peer in the address, so that dialling fails when somebody else answers there. */
export function withPeer(address: Multiaddr, peer: PeerId): Multiaddr {
  const present = address.getComponents().some(({ name }) => name === 'p2p')
  return present ? address : address.encapsulate(`/p2p/${peer}`)
}

/** The address alone: any peer may answer there. */
export function withoutPeer(address: Multiaddr): Multiaddr {
  return address.decapsulateCode(CODE_P2P)
}

export function isLoopback(address: string): boolean {
  return address.startsWith('/ip4/127.') || address.startsWith('/ip6/::1/')
}
