import type { Redeem } from './invitation.ts'

/** An encrypted connection whose remote has proved a key. */
interface AdmittedConnection {
  abort(error: Error): void
  addEventListener(type: 'close', listener: () => void): void
}

/** The keys by which a peer admits others, and the connections that came in by them. Outside of a rotation it has one key. */
export class KeyRing {
  /** The key that this peer dials with. */
  current: Uint8Array
  /** The keys that others may dial with. */
  accepted: readonly Uint8Array[]
  /** Exchanges an invitation for the current key. Undefined until the peer has its log. */
  redeem: Redeem | undefined
  readonly #admitted = new Map<AdmittedConnection, { remote: string; key: Uint8Array }>()

  constructor(key: Uint8Array) {
    this.current = key
    this.accepted = [key]
  }

  accepts(key: Uint8Array): boolean {
    return this.accepted.some(each => Buffer.compare(each, key) === 0)
  }

  /** Remembers a connection until it closes. */
  admit(connection: AdmittedConnection, remote: string, key: Uint8Array): void {
    this.#admitted.set(connection, { remote, key })
    connection.addEventListener('close', () => this.#admitted.delete(connection))
  }

  /** Aborts the connections whose key is no longer accepted, except those to the `spared` remotes. */
  expel(spared: ReadonlySet<string>): void {
    for (const [connection, { remote, key }] of this.#admitted) {
      if (!spared.has(remote) && !this.accepts(key)) connection.abort(new Error('the mesh key was replaced'))
    }
  }
}
