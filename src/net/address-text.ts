import { isIP } from 'node:net'

const HOST_AND_PORT = /^(?:\[([^\]/]+)\]|([^\s:/[\]]+)):(\d{1,5})$/

/**
 * Makes a multiaddr of an address as people write it: `10.0.0.1:4001`, `[::1]:4001`, `name.example:4001`. Everything else is
 * left as it is, for whoever parses it to judge.
 */
export function asMultiaddr(text: string): string {
  const [, bracketed, plain, port] = HOST_AND_PORT.exec(text) ?? []
  const host = bracketed ?? plain
  if (host === undefined || port === undefined) return text
  const kind = isIP(host)
  return `/${kind === 4 ? 'ip4' : kind === 6 ? 'ip6' : 'dns'}/${host}/tcp/${port}`
}

/** True for what can be no name of a peer: a multiaddr, or host and port. */
export function isAddress(text: string): boolean {
  return text.startsWith('/') || HOST_AND_PORT.test(text)
}

const LOOPBACK = /^\/(?:ip4\/127\.|ip6\/::1(?:\/|$)|dns[46]?\/localhost(?:\/|$))/

/** True for a multiaddr that leads to the machine of whoever dials it. */
export function isLoopback(address: string): boolean {
  return LOOPBACK.test(address)
}

/** Those of a peer's multiaddrs to tell others and to show. Loopback addresses count only where it has no others. */
export function advertisable(addresses: readonly string[]): string[] {
  const routable = addresses.filter(address => !isLoopback(address))
  return routable.length > 0 ? routable : [...addresses]
}
