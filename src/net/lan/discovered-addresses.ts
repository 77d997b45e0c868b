import { asPeerId, type PeerId } from '../../base/index.ts'
import { MDNS } from '../config.ts'
import type { PeerTransport } from '../libp2p/peer-transport.ts'

type AddressBook = Pick<PeerTransport, 'addressesOf' | 'addAddresses' | 'forgetAddresses' | 'linkTo'>

/** RFC 1918, and the shared range of RFC 6598. */
const PRIVATE = /^(?:10|192\.168|172\.(?:1[6-9]|2\d|3[01])|100\.(?:6[4-9]|[7-9]\d|1[01]\d|12[0-7]))\./

/** The IP address of a multiaddr, if that is plain TCP in a private IPv4 network. */
export function privateIpv4(address: string): string | undefined {
  const [, ip = ''] = /^\/ip4\/([\d.]+)\/tcp\/\d+(?:\/p2p\/\w+)?$/.exec(address) ?? []
  return PRIVATE.test(ip) ? ip : undefined
}

/**
 * Adds mDNS results to the address book. Any host on the LAN can reply, so they are only hints that TLS and admission
 * verify. They add no peers, and are limited so as not to evict the addresses that members announce.
 */
export class DiscoveredAddresses {
  readonly #book: AddressBook
  /** The addresses that are known only from each peer's last mDNS reply. */
  readonly #added = new Map<PeerId, string[]>()

  constructor(book: AddressBook) {
    this.#book = book
  }

  take(id: string, addresses: readonly string[]): void {
    const peer = asPeerId(id)
    const book = this.#book
    if (book.addressesOf(peer).length === 0) return
    const link = book.linkTo(peer)
    if (link !== undefined && link.relay === undefined) return
    const found = addresses
      .filter(address => privateIpv4(address) !== undefined)
      .slice(0, MDNS.addressesMax)
      .map(address => `${address}/p2p/${peer}`)
    if (found.length === 0) return
    const before = this.#added.get(peer) ?? []
    const known = book.addressesOf(peer)
    const stale = before.filter(address => !found.includes(address))
    const added = found.filter(address => before.includes(address) || !known.includes(address))
    book.forgetAddresses(peer, stale)
    book.addAddresses(peer, added)
    this.#added.set(peer, added)
  }
}
