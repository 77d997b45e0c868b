import type { Socket } from 'node:net'

/**
 * Limits open connections. Those without an authorized request share a small pool in which a new one evicts the oldest,
 * so stalled connections (Slowloris) cannot lock clients out. Admitted connections have a separate limit.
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

  /** @returns false if the limit on admitted connections is reached */
  admit(socket: Socket): boolean {
    const key = keyOf(socket)
    if (this.#admitted.has(key)) return true
    if (this.#admitted.size >= this.#admittedMax) return false
    // The connection may have closed while the request was being checked.
    if (this.#pending.delete(key)) this.#admitted.add(key)
    return true
  }
}

/** Keyed by remote address, because with TLS a request's socket is not the object that was accepted. */
function keyOf({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}
