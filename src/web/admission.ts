import type { IncomingMessage } from 'node:http'
import { networkInterfaces } from 'node:os'
import { doorToken, constantTimeEqual, TicketValidator } from './door-token.ts'
import { delegatedToken } from './hadoop-token.ts'
import { hostAndPort } from './http-address.ts'
import { text, type Reply, type Route } from './route.ts'

export interface AccessControlOptions {
  meshKey: () => Uint8Array
  meshId: string
  /** `read`: readers need no token. */
  open?: 'read'
  /** Names and addresses by which clients may call this door, beside its own. */
  hosts: readonly string[]
  isSecure: boolean
}

/** Who sends this with a request is a program, or a script of our own page: pages of others cannot. */
const CSRF_HEADER = 'x-shoal'
const LOOPBACK = ['localhost', '127.0.0.1', '[::1]']

/**
 * Decides who may come in. Whoever may attach to a mesh can run code on it, so the door is as closed as the mesh is: for the
 * token, as which it comes, or for the cookie that a browser got for it.
 */
export class AccessControl {
  readonly #options: AccessControlOptions
  readonly #tickets = new TicketValidator()
  readonly #cookie: string

  constructor(options: AccessControlOptions) {
    this.#options = options
    // Browsers send cookies to all ports of a host: two meshes on one machine must not take each other's.
    this.#cookie = `shoal-${options.meshId.slice(0, 16)}`
  }

  get #token(): string {
    return doorToken(this.#options.meshKey())
  }

  /** Whether a request shows the token, or the cookie for it. */
  isAuthenticated(request: IncomingMessage, url: URL): boolean {
    return this.#hasToken(request, url) || this.#hasCookie(request)
  }

  /** @returns what somebody hears who is not let in, or has to come again; undefined lets the request in */
  check(request: IncomingMessage, url: URL, route: Route | undefined): Reply | undefined {
    const { host = '' } = request.headers
    const refuse = route?.onDenied ?? text
    if (!this.#isAllowedHost(host)) {
      return refuse(
        `This peer does not know itself as ${host}. Start it with --http-host ${host.replace(/:\d+$/, '')}, or use its address.`,
        403,
      )
    }
    if (route?.open === true) return undefined
    const redirect = this.#logIn(request, url)
    if (redirect !== undefined) return redirect
    const changes = !isRead(request)
    const { origin } = request.headers
    if (changes && origin !== undefined && URL.parse(origin)?.host !== host)
      return refuse('A page of another server may change nothing here.', 403)
    if (this.#hasToken(request, url)) return undefined
    if (this.#hasCookie(request)) {
      return changes && request.headers[CSRF_HEADER] === undefined
        ? refuse(`A request that changes something needs the token, or the header ${CSRF_HEADER}.`, 403)
        : undefined
    }
    if (!changes && this.#options.open === 'read') return undefined
    const refusal = refuse(
      'This needs the token of the mesh: `shoal open` opens the web UI with it, `shoal token` prints it.',
      401,
    )
    // Basic would make browsers ask for a password, and send it for pages of others from then on.
    return { ...refusal, headers: { ...refusal.headers, 'www-authenticate': 'Bearer realm="shoal"' } }
  }

  /**
   * A person who opens a page with `?token=` (a token or a ticket) gets the cookie for it, and the address without it: addresses are kept in histories and
   * sent to others.
   */
  #logIn(request: IncomingMessage, url: URL): Reply | undefined {
    const token = url.searchParams.get('token')
    const isPage = request.method === 'GET' && request.headers.accept?.includes('text/html') === true
    if (token === null || !isPage) return undefined
    if (
      !constantTimeEqual(token, this.#token) &&
      !this.#tickets.redeem(token, this.#options.meshKey(), Date.now())
    )
      return undefined
    const clean = new URLSearchParams(url.searchParams)
    clean.delete('token')
    const query = clean.size === 0 ? '' : `?${clean.toString()}`
    const secure = this.#options.isSecure ? '; Secure' : ''
    return {
      status: 303,
      headers: {
        // With two slashes in front it would be an address of somebody else.
        location: `${url.pathname.replace(/^\/+/, '/')}${query}`,
        // A browser that comes from the page of a peer on another host would not send a strict cookie.
        'set-cookie': `${this.#cookie}=${this.#token}; Path=/; HttpOnly; SameSite=Lax${secure}`,
      },
    }
  }

  /** A page of somebody else may reach this peer through a name that it controls, but then it calls it by that name. */
  #isAllowedHost(host: string): boolean {
    const name = host.replace(/:\d+$/, '').toLowerCase()
    return LOOPBACK.includes(name) || this.#options.hosts.includes(name) || isOwnAddress(name)
  }

  #hasToken({ headers: { authorization = '' } }: IncomingMessage, url: URL): boolean {
    const [, scheme = '', given = ''] = /^(\w+) +(\S+)$/.exec(authorization) ?? []
    if (/^bearer$/i.test(scheme)) return constantTimeEqual(given, this.#token)
    if (/^basic$/i.test(scheme)) {
      const pair = Buffer.from(given, 'base64').toString()
      return constantTimeEqual(pair.slice(pair.indexOf(':') + 1), this.#token)
    }
    const token = url.searchParams.get('token') ?? delegatedToken(url.searchParams.get('delegation') ?? '')
    return constantTimeEqual(token, this.#token)
  }

  #hasCookie({ headers: { cookie = '' } }: IncomingMessage): boolean {
    const start = `${this.#cookie}=`
    const own = cookie.split(/; */).find(pair => pair.startsWith(start))
    return own !== undefined && constantTimeEqual(own.slice(start.length), this.#token)
  }
}

export function isRead({ method }: IncomingMessage): boolean {
  return method === 'GET' || method === 'HEAD'
}

/** Looked up each time: a machine may get another address while the peer runs. */
function isOwnAddress(host: string): boolean {
  return Object.values(networkInterfaces()).some(
    addresses =>
      addresses?.some(({ address }) => hostAndPort(address, 0).replace(/:0$/, '') === host) === true,
  )
}
