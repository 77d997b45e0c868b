import { createHash, createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import { HTTP_SERVER } from './config.ts'

/**
 * What opens the HTTP doors of a mesh: 32 hexadecimal digits. Whoever has the mesh's key can compute them; they do not tell the
 * key.
 */
export function doorToken(meshKey: Uint8Array): string {
  return sign(meshKey, 'shoal http door')
}

/**
 * Opens one door once, and not for long: for addresses that others may see, as those in the list of processes. A browser gets the
 * cookie for it.
 */
export function loginTicket(meshKey: Uint8Array, nowMs: number): string {
  const text = `${(nowMs + HTTP_SERVER.ticketMs).toString(36)}.${randomBytes(8).toString('hex')}`
  return `${text}.${sign(meshKey, `shoal http ticket ${text}`)}`
}

/** Takes each ticket once. */
export class TicketValidator {
  /** Used ones with their ends. */
  readonly #used = new Map<string, number>()

  redeem(ticket: string, meshKey: Uint8Array, nowMs: number): boolean {
    const [, text = '', end = '', signature = ''] = /^(([\da-z]+)\.\w+)\.(\w+)$/.exec(ticket) ?? []
    const endMs = Number.parseInt(end, 36)
    for (const [used, untilMs] of this.#used) if (untilMs < nowMs) this.#used.delete(used)
    if (!constantTimeEqual(signature, sign(meshKey, `shoal http ticket ${text}`))) return false
    // A peer whose clock is behind takes it for longer, but not for ever.
    if (!(endMs > nowMs && endMs < nowMs + 10 * HTTP_SERVER.ticketMs) || this.#used.has(ticket)) return false
    this.#used.set(ticket, endMs)
    return true
  }
}

/** Takes the same time whatever is given. */
export function constantTimeEqual(given: string, wanted: string): boolean {
  return timingSafeEqual(digest(given), digest(wanted))
}

function sign(meshKey: Uint8Array, text: string): string {
  return createHmac('sha256', meshKey).update(text).digest('hex').slice(0, 32)
}

function digest(value: string): Uint8Array {
  return createHash('sha256').update(value).digest()
}
