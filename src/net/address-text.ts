import { isIP } from 'node:net'

const HOST_AND_PORT = /^(?:\[([^\]/]+)\]|([^\s:/[\]]+)):(\d{1,5})$/

/**
 * Converts `10.0.0.1:4001`, `[::1]:4001` or `name.example:4001` to a multiaddr. Other text is returned unchanged for
 * the parser to validate.
 */
export function asMultiaddr(text: string): string {
  const [, bracketed, plain, port] = HOST_AND_PORT.exec(text) ?? []
  const host = bracketed ?? plain
  if (host === undefined || port === undefined) return text
  const kind = isIP(host)
  return `/${kind === 4 ? 'ip4' : kind === 6 ? 'ip6' : 'dns'}/${host}/tcp/${port}`
}

/** True for a multiaddr or `host:port`, as opposed to a peer name. */
export function isAddress(text: string): boolean {
  return text.startsWith('/') || HOST_AND_PORT.test(text)
}

const LOOPBACK = /^\/(?:ip4\/127\.|ip6\/::1(?:\/|$)|dns[46]?\/localhost(?:\/|$))/

export function isLoopback(address: string): boolean {
  return LOOPBACK.test(address)
}

/** True for a multiaddr that stands for all interfaces, such as 0.0.0.0 or `::`. */
export function isWildcard(address: string): boolean {
  return /^\/ip[46]\/[0.:]+\//.test(address)
}

/** The multiaddrs to advertise and display. Loopback addresses are used only if there are no others. */
export function advertisable(addresses: readonly string[]): string[] {
  const routable = addresses.filter(address => !isLoopback(address))
  return routable.length > 0 ? routable : [...addresses]
}
