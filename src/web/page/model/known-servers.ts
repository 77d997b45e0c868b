import type { MeshState, OtherServers } from '../../api/api-types.ts'

/** The HTTP server of a peer. */
export interface Server {
  name: string
  url: string
  /**
   * Whether the peer that serves the page has reported it. Otherwise it comes from the page's URL, which anybody can write, so
   * the page must not send it a login ticket.
   */
  isTrusted: boolean
}

type Member = Pick<MeshState['members'][number], 'name' | 'state' | 'host' | 'addresses'>

/**
 * All servers that the web UI has heard of, to which it can move when its own peer fails. A peer reports only those that are
 * up, but after an outage of all peers, any may return first.
 */
export class KnownServers {
  readonly #byName: Map<string, Server>

  /** @param fromUrl Those that the page knew on its previous peer, and has passed on in the URL. */
  constructor(fromUrl: readonly Server[]) {
    this.#byName = new Map(fromUrl.map(server => [server.name, server]))
  }

  /** Remembers the servers that the serving peer reports. One without a URL is out of the browser's reach. */
  add(reported: OtherServers['doors']): void {
    for (const { name, url } of reported)
      if (url !== undefined) this.#byName.set(name, { name, url, isTrusted: true })
  }

  /**
   * The servers of the members that have not left the mesh. An untrusted one must be on a machine of the mesh, or a forged
   * link could send the user to any site.
   * @param ownHost The host name in the page's URL.
   */
  of(members: readonly Member[], ownHost: string): Server[] {
    return members.flatMap(member => {
      const server = member.state === 'left' ? undefined : this.#byName.get(member.name)
      return server && (server.isTrusted || isHostedBy(server.url, member, ownHost)) ? server : []
    })
  }
}

/** Whether the URL is on the member's machine, on that of the page's peer, or on the browser's own. */
function isHostedBy(url: string, { host, addresses }: Member, ownHost: string): boolean {
  const { protocol = '', hostname = '' } = URL.parse(url) ?? {}
  if (protocol !== 'http:' && protocol !== 'https:') return false
  // The addresses are multiaddrs, such as /ip4/192.0.2.1/tcp/4001.
  const hosts = [host.toLowerCase(), ...addresses.map(address => address.split('/')[2])]
  return hostname === ownHost || isLoopback(hostname) || hosts.includes(hostname.replace(/^\[|\]$/g, ''))
}

/** @param hostname As `URL` gives it, with brackets around an IPv6 address. */
export function isLoopback(hostname: string): boolean {
  return /^(?:127\.[\d.]+|localhost|\[::1\])$/.test(hostname)
}
