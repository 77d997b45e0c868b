import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { HTTP_SERVER } from './config.ts'

/** Each scope includes those before it. */
const SCOPES = ['metrics', 'read', 'full'] as const
export type Scope = (typeof SCOPES)[number]

/** What a token allows, and until when. The full token does not expire. */
export type Grant = { scope: 'full'; expiresMs?: never } | { scope: 'metrics' | 'read'; expiresMs?: number }

const FULL: Grant = { scope: 'full' }

export function includesScope(granted: Scope, needed: Scope): boolean {
  return SCOPES.indexOf(granted) >= SCOPES.indexOf(needed)
}

/**
 * An HTTP access token of a mesh. It ends with 32 hex digits of an HMAC, so it reveals neither the mesh key nor another
 * token. Changing the label would invalidate all issued tokens.
 */
export function accessToken(meshKey: Uint8Array, grant = FULL): string {
  const claims = claimsOf(grant)
  return claims + sign(meshKey, `shoal http door${claims}`)
}

/** The grant of a token of this mesh, even an expired one. */
export function verifyToken(token: string, meshKey: Uint8Array): Grant | undefined {
  const grant = claimedGrant(token)
  return constantTimeEqual(token, accessToken(meshKey, grant)) ? grant : undefined
}

/**
 * A short-lived credential that a browser exchanges for the cookie, once per server. It is for URLs that others may
 * see, as in the process list.
 */
export function loginTicket(meshKey: Uint8Array, nowMs: number, grant = FULL): string {
  const text = `${claimsOf(grant)}${(nowMs + HTTP_SERVER.ticketMs).toString(36)}.${randomBytes(8).toString('hex')}`
  return `${text}.${sign(meshKey, `shoal http ticket ${text}`)}`
}

/** Checks a ticket's signature and expiry, and rejects replays. */
export class TicketValidator {
  /** Redeemed ticket → its expiry time. */
  readonly #used = new Map<string, number>()

  redeem(ticket: string, meshKey: Uint8Array, nowMs: number): Grant | undefined {
    const [, text = '', end = '', signature = ''] = /^((?:\w+\.\w+\.)?(\w+)\.\w+)\.(\w+)$/.exec(ticket) ?? []
    const endMs = Number.parseInt(end, 36)
    for (const [used, untilMs] of this.#used) if (untilMs < nowMs) this.#used.delete(used)
    if (!constantTimeEqual(signature, sign(meshKey, `shoal http ticket ${text}`))) return undefined
    // The upper bound limits how much longer a peer with a slow clock accepts a ticket.
    if (!(endMs > nowMs && endMs < nowMs + 10 * HTTP_SERVER.ticketMs) || this.#used.has(ticket))
      return undefined
    this.#used.set(ticket, endMs)
    return claimedGrant(text)
  }
}

/** The prefix of a scoped token or ticket: `read.1800000000000.` or `metrics.never.`. */
function claimsOf({ scope, expiresMs }: Grant): string {
  return scope === 'full' ? '' : `${scope}.${expiresMs ?? 'never'}.`
}

function claimedGrant(text: string): Grant {
  const [scope, expiry] = text.split('.', 2)
  if (scope !== 'metrics' && scope !== 'read') return FULL
  return expiry === 'never' ? { scope } : { scope, expiresMs: Number(expiry) }
}

/** Compares digests, so that the time does not depend on where the strings differ. */
function constantTimeEqual(given: string, wanted: string): boolean {
  return timingSafeEqual(digest(given), digest(wanted))
}

function sign(meshKey: Uint8Array, text: string): string {
  return createHmac('sha256', meshKey).update(text).digest('hex').slice(0, 32)
}

function digest(value: string): Uint8Array {
  return createHash('sha256').update(value).digest()
}
