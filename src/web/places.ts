import type { Socket } from 'node:net'

/**
 * Who has a connection. Those of which no request was admitted yet share a few places, so that connections that hang keep nobody
 * out: a new one closes the oldest of them. Admitted ones have places of their own.
 */
export class ConnectionLimits {
  readonly #pending = new Map<string, Socket>()
  readonly #admitted = new Set<string>()
  readonly #pendingMax: number
  readonly #admittedMax: number

  constructor(limits: { pendingConnectionsMax: number; admittedConnectionsMax: number }) {
    this.#pendingMax = limits.pendingConnectionsMax
    this.#admittedMax = limits.admittedConnectionsMax
  }

  get count(): number {
    return this.#pending.size + this.#admitted.size
  }

  add(socket: Socket): void {
    const key = keyOf(socket)
    const [oldest] = this.#pending
    if (oldest !== undefined && this.#pending.size >= this.#pendingMax) {
      this.#pending.delete(oldest[0])
      oldest[1].destroy()
    }
    this.#pending.set(key, socket)
    socket.once('close', () => {
      if (this.#pending.get(key) === socket) this.#pending.delete(key)
      this.#admitted.delete(key)
    })
  }

  /** @returns false when all places of guests are taken */
  admit(socket: Socket): boolean {
    const key = keyOf(socket)
    if (this.#admitted.has(key)) return true
    if (this.#admitted.size >= this.#admittedMax) return false
    // Its connection may have ended while the request was looked at.
    if (this.#pending.delete(key)) this.#admitted.add(key)
    return true
  }
}

/** With TLS, requests come from another object than the connection that was accepted, but from the same address. */
function keyOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}
