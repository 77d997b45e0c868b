import type { ConnectionOptions } from 'node:tls'

/** The plaintext that a socket buffers before backpressure starts: a few DATA frames. */
const HIGH_WATER_MARK_BYTES = 512 * 1024

/** TLS as both ends of a connection speak it: 1.3, as in the libp2p TLS specification. */
export const TLS_OPTIONS: ConnectionOptions & { highWaterMark: number } = {
  minVersion: 'TLSv1.3',
  maxVersion: 'TLSv1.3',
  // Self-signed: certificates are checked after the handshake (certificate.ts).
  rejectUnauthorized: false,
  // Muxers are negotiated afterwards, behind the admission.
  ALPNProtocols: ['libp2p'],
  // Not in the types, but passed on to the stream.
  highWaterMark: HIGH_WATER_MARK_BYTES,
}

/**
 * Offered by ALPN, and never selected. A TLS session cannot move between threads, so the listener has to learn from the
 * first bytes that a connection will be busy.
 */
export const THREAD_HINT = 'shoal-tls-thread'

/** The options of a dial that asks the listener to encrypt in a thread. */
export const THREADED_TLS_OPTIONS: ConnectionOptions = {
  ...TLS_OPTIONS,
  ALPNProtocols: ['libp2p', THREAD_HINT],
}
