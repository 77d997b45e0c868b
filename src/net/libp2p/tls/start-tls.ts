import type { SocketConstructorOpts } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect, TLSSocket, type ConnectionOptions } from 'node:tls'

export type TlsOptions = ConnectionOptions & { isServer: boolean }

/** Begins the handshake on the calling thread. Both ends show a certificate. */
export function startTls(inner: Duplex, { isServer, ...options }: TlsOptions): TLSSocket {
  return isServer
    ? new TLSSocket(inner, { ...options, isServer, requestCert: true })
    : connect({ socket: inner, ...options })
}

/** The first message on a channel to a TLS thread. */
export interface TlsHandover {
  /** Node's native handle of the TCP socket. */
  handle: SocketConstructorOpts['handle']
  /** Bytes of the handshake that were read already. */
  early: Uint8Array | null
  options: TlsOptions
}
