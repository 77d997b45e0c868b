import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { HTTP_SERVER } from './config.ts'

/**
 * The HTTP access token of a mesh: 32 hex digits of an HMAC, so it does not reveal the mesh key. Changing the label
 * would invalidate all issued tokens.
 */
export function accessToken(meshKey: Uint8Array): string {
  return sign(meshKey, 'shoal http door')
}

/**
 * A short-lived credential that a browser exchanges for the cookie, once per server. It is for URLs that others may
 * see, as in the process list.
 */
export function loginTicket(meshKey: Uint8Array, nowMs: number): string {
  const text = `${(nowMs + HTTP_SERVER.ticketMs).toString(36)}.${randomBytes(8).toString('hex')}`
  return `${text}.${sign(meshKey, `shoal http ticket ${text}`)}`
}

/** Checks a ticket's signature and expiry, and rejects replays. */
export class TicketValidator {
  /** Redeemed ticket → its expiry time. */
  readonly #used = new Map<string, number>()

  redeem(ticket: string, meshKey: Uint8Array, nowMs: number): boolean {
    const [, text = '', end = '', signature = ''] = /^(([\da-z]+)\.\w+)\.(\w+)$/.exec(ticket) ?? []
    const endMs = Number.parseInt(end, 36)
    for (const [used, untilMs] of this.#used) if (untilMs < nowMs) this.#used.delete(used)
    if (!constantTimeEqual(signature, sign(meshKey, `shoal http ticket ${text}`))) return false
    // The upper bound limits how much longer a peer with a slow clock accepts a ticket.
    if (!(endMs > nowMs && endMs < nowMs + 10 * HTTP_SERVER.ticketMs) || this.#used.has(ticket)) return false
    this.#used.set(ticket, endMs)
    return true
  }
}

/** Compares digests, so that the time does not depend on where the strings differ. */
export function constantTimeEqual(given: string, wanted: string): boolean {
  return timingSafeEqual(digest(given), digest(wanted))
}

function sign(meshKey: Uint8Array, text: string): string {
  return createHmac('sha256', meshKey).update(text).digest('hex').slice(0, 32)
}

function digest(value: string): Uint8Array {
  return createHash('sha256').update(value).digest()
}
