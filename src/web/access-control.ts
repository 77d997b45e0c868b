import type { IncomingMessage } from 'node:http'
import { networkInterfaces } from 'node:os'
import { accessToken, constantTimeEqual, TicketValidator } from './access-token.ts'
import { delegatedToken } from './hadoop-token.ts'
import { hostAndPort } from './http-address.ts'
import { text, type Reply, type Route } from './route.ts'

export interface AccessControlOptions {
  meshKey: () => Uint8Array
  meshId: string
  /** `read`: readers need no token. */
  open?: 'read'
  /** Allowed Host header values, in addition to the machine's addresses. */
  hosts: readonly string[]
  isSecure: boolean
}

/** CSRF protection: a cross-origin page cannot set a custom header. */
const CSRF_HEADER = 'x-shoal'
const LOOPBACK = ['localhost', '127.0.0.1', '[::1]']

/**
 * Authenticates and authorizes requests. Access to a mesh allows running code on it, so HTTP is closed by default too:
 * a request needs the token, or the cookie that a browser got in exchange for it.
 */
export class AccessControl {
  readonly #options: AccessControlOptions
  readonly #tickets = new TicketValidator()
  readonly #cookie: string

  constructor(options: AccessControlOptions) {
    this.#options = options
    // Cookies are shared by all ports of a host, so two meshes on one machine need different cookie names.
    this.#cookie = `shoal-${options.meshId.slice(0, 16)}`
  }

  get #token(): string {
    return accessToken(this.#options.meshKey())
  }

  /** Whether a request carries the token or its cookie. */
  isAuthenticated(request: IncomingMessage, url: URL): boolean {
    return this.#hasToken(request, url) || this.#hasCookie(request)
  }

  /** @returns a denial or a login redirect, or undefined if the request is allowed */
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
    // With Basic, browsers would prompt for a password and then attach it to cross-site requests.
    return { ...refusal, headers: { ...refusal.headers, 'www-authenticate': 'Bearer realm="shoal"' } }
  }

  /**
   * Exchanges the token or ticket in a page's `?token=` for the cookie, and redirects to the URL without it, because
   * URLs end up in histories and get shared.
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
        // Two leading slashes would make this an open redirect.
        location: `${url.pathname.replace(/^\/+/, '/')}${query}`,
        // A Strict cookie would not be sent after a failover from a peer on another host.
        'set-cookie': `${this.#cookie}=${this.#token}; Path=/; HttpOnly; SameSite=Lax${secure}`,
      },
    }
  }

  /**
   * Prevents DNS rebinding: a hostile page can point its own name at this peer, but the Host header then has that name.
   */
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
