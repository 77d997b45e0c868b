import type { MeshState, OtherServers } from '../../api/api-types.ts'

/** The HTTP server of a peer. */
export interface Server {
  name: string
  url: string
  /** The serving peer has named it. Others come from the page's URL, which anybody can write, and get no login ticket. */
  isTrusted: boolean
}

type Member = Pick<MeshState['members'][number], 'name' | 'state' | 'host' | 'addresses'>

/** A peer names only the servers that are up. A page that has lost all of those needs the others too, as any may return first. */
export class KnownServers {
  readonly #byName: Map<string, Server>

  constructor(brought: readonly Server[]) {
    this.#byName = new Map(brought.map(server => [server.name, server]))
  }

  add(doors: OtherServers['doors']): void {
    for (const { name, url } of doors)
      if (url !== undefined) this.#byName.set(name, { name, url, isTrusted: true })
  }

  /** Those of the present members. An untrusted one must be on its member's machine. @param ownHost That of the page. */
  of(members: readonly Member[], ownHost: string): Server[] {
    return members.flatMap(member => {
      const server = member.state === 'left' ? undefined : this.#byName.get(member.name)
      return server && (server.isTrusted || isHostedBy(server.url, member, ownHost)) ? server : []
    })
  }
}

function isHostedBy(url: string, { host, addresses }: Member, ownHost: string): boolean {
  const { protocol = '', hostname = '' } = URL.parse(url) ?? {}
  if (protocol !== 'http:' && protocol !== 'https:') return false
  const hosts = [host.toLowerCase(), ...addresses.map(address => address.split('/')[2])]
  return hostname === ownHost || isLoopback(hostname) || hosts.includes(hostname.replace(/^\[|\]$/g, ''))
}

export function isLoopback(hostname: string): boolean {
  return /^(?:127\.[\d.]+|localhost|\[::1\])$/.test(hostname)
}
