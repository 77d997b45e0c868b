import type { IncomingMessage } from 'node:http'
import { networkInterfaces } from 'node:os'
import { doorToken, isSame, TicketTaker } from './door-token.ts'
import { delegatedToken } from './hadoop-token.ts'
import { hostAndPort } from './http-address.ts'
import { text, type Answer, type Route } from './route.ts'

export interface AdmissionOptions {
  meshKey: () => Uint8Array
  meshId: string
  /** `read`: readers need no token. */
  open?: 'read'
  /** Names and addresses by which clients may call this door, beside its own. */
  hosts: readonly string[]
  isSecure: boolean
}

/** Who sends this with a request is a program, or a script of our own page: pages of others cannot. */
const OWN_HEADER = 'x-shoal'
const LOOPBACK = ['localhost', '127.0.0.1', '[::1]']

/**
 * Decides who may come in. Whoever may attach to a mesh can run code on it, so the door is as closed as the mesh is: for the
 * token, as which it comes, or for the cookie that a browser got for it.
 */
export class Admission {
  readonly #options: AdmissionOptions
  readonly #tickets = new TicketTaker()
  readonly #cookie: string

  constructor(options: AdmissionOptions) {
    this.#options = options
    // Browsers send cookies to all ports of a host: two meshes on one machine must not take each other's.
    this.#cookie = `shoal-${options.meshId.slice(0, 16)}`
  }

  get #token(): string {
    return doorToken(this.#options.meshKey())
  }

  /** Whether a request shows the token, or the cookie for it. */
  knows(request: IncomingMessage, url: URL): boolean {
    return this.#hasToken(request, url) || this.#hasCookie(request)
  }

  /** @returns what somebody hears who is not let in, or has to come again; undefined lets the request in */
  answer(request: IncomingMessage, url: URL, route: Route | undefined): Answer | undefined {
    const { host = '' } = request.headers
    const refuse = route?.refusal ?? text
    if (!this.#isOurs(host)) {
      return refuse(
        `This peer does not know itself as ${host}. Start it with --http-host ${host.replace(/:\d+$/, '')}, or use its address.`,
        403,
      )
    }
    if (route?.open === true) return undefined
    const welcome = this.#welcome(request, url)
    if (welcome !== undefined) return welcome
    const changes = !isRead(request)
    const { origin } = request.headers
    if (changes && origin !== undefined && URL.parse(origin)?.host !== host)
      return refuse('A page of another server may change nothing here.', 403)
    if (this.#hasToken(request, url)) return undefined
    if (this.#hasCookie(request)) {
      return changes && request.headers[OWN_HEADER] === undefined
        ? refuse(`A request that changes something needs the token, or the header ${OWN_HEADER}.`, 403)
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
  #welcome(request: IncomingMessage, url: URL): Answer | undefined {
    const token = url.searchParams.get('token')
    const isPage = request.method === 'GET' && request.headers.accept?.includes('text/html') === true
    if (token === null || !isPage) return undefined
    if (!isSame(token, this.#token) && !this.#tickets.take(token, this.#options.meshKey(), Date.now()))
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
  #isOurs(host: string): boolean {
    const name = host.replace(/:\d+$/, '').toLowerCase()
    return LOOPBACK.includes(name) || this.#options.hosts.includes(name) || isOwnAddress(name)
  }

  #hasToken({ headers: { authorization = '' } }: IncomingMessage, url: URL): boolean {
    const [, scheme = '', given = ''] = /^(\w+) +(\S+)$/.exec(authorization) ?? []
    if (/^bearer$/i.test(scheme)) return isSame(given, this.#token)
    if (/^basic$/i.test(scheme)) {
      const pair = Buffer.from(given, 'base64').toString()
      return isSame(pair.slice(pair.indexOf(':') + 1), this.#token)
    }
    const token = url.searchParams.get('token') ?? delegatedToken(url.searchParams.get('delegation') ?? '')
    return isSame(token, this.#token)
  }

  #hasCookie({ headers: { cookie = '' } }: IncomingMessage): boolean {
    const start = `${this.#cookie}=`
    const own = cookie.split(/; */).find(pair => pair.startsWith(start))
    return own !== undefined && isSame(own.slice(start.length), this.#token)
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
