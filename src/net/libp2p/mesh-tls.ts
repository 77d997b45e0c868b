import { Socket } from 'node:net'
import { Duplex } from 'node:stream'
import { createSecureContext } from 'node:tls'
import type {
  ConnectionEncrypter,
  MessageStream,
  PeerId as Libp2pPeerId,
  SecureConnectionOptions,
  SecuredConnection,
  StreamMessageEvent,
} from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { asError } from '../../base/caught-value.ts'
import { certifiedPeer, type Certificate } from '../security/certificate.ts'
import { SecuredStream } from './tls/secured-stream.ts'
import { openTls, type SecureSocket } from './tls/threaded-tls.ts'
import { TLS_OPTIONS } from '../security/tls-options.ts'
import { abortConnection } from './abort-connection.ts'
import { adaptiveTimeout, withDeadline, type AdaptiveTimeout } from '../../base/index.ts'
import { HANDSHAKES } from '../config.ts'
import { HandshakeQueue } from './tls/handshake-queue.ts'

/** As in the libp2p TLS specification: both ends speak what @libp2p/tls speaks. */
const PROTOCOL = '/tls/1.0.0'
/** The progress event of a dial whose remote process has answered. A kernel or a proxy alone does not cause it. */
export const ANSWERED = 'shoal:answered'

/** Inbound connections that have not yet named a protocol. */
const negotiating = new WeakMap<MessageStream, AdaptiveTimeout>()

/** Aborts an inbound connection unless it asks for TLS in time. libp2p's own timeout would include the queue. */
export function limitNegotiation(connection: MessageStream): void {
  const abort = (): void => abortConnection(connection, new Error('the remote named no protocol in time'))
  const timer = adaptiveTimeout(abort, HANDSHAKES.stepTimeoutMs).unref()
  negotiating.set(connection, timer)
  connection.addEventListener('close', () => timer.clear(), { once: true })
}

/**
 * TLS 1.3 as libp2p specifies it, different from @libp2p/tls in two ways:
 * - The socket itself is encrypted, by Node, where the library goes through a JavaScript stream: twice the throughput.
 * - The dates of certificates carry nothing: peers are known by the signature, and clocks may be wrong by any amount.
 *
 * One certificate serves all connections of a process, as in go-libp2p.
 */
export function meshTls(certificate: Certificate): () => ConnectionEncrypter {
  const settings = { ...certificate, ...TLS_OPTIONS }
  const secured = { ...settings, secureContext: createSecureContext(settings) }
  return () => {
    // Each protocol has its own queue, so that a client does not wait behind a crowd of peers.
    const inbound = new HandshakeQueue()
    const secure = async (
      connection: MessageStream,
      isServer: boolean,
      options: SecureConnectionOptions & { onProgress?: (event: Event) => void } = {},
    ): Promise<SecuredConnection> => {
      negotiating.get(connection)?.clear()
      if (!isServer) options.onProgress?.(new CustomEvent(ANSWERED))
      const inner = await takeSocket(connection)
      using permit = isServer ? await inbound.acquire() : undefined
      if (inner.destroyed) throw new Error('the connection closed before the TLS handshake')
      permit?.onAnswer()
      const isThreaded = 'isThreaded' in options && options.isThreaded === true
      let socket: SecureSocket | undefined
      inner.on('error', error => socket?.destroy(error))
      using signal = withDeadline('TLS handshake', HANDSHAKES.stepTimeoutMs, options.signal)
      try {
        socket = await openTls(inner, { ...secured, isServer }, { isThreaded, signal })
        const remotePeer = await handshake(socket, options.remotePeer, signal)
        return { remotePeer, connection: new SecuredStream(connection, socket) }
      } catch (error) {
        const failure = asError(error)
        socket?.destroy()
        connection.abort(failure)
        throw failure
      }
    }
    return {
      protocol: PROTOCOL,
      secureInbound: async (connection, options) => await secure(connection, true, options),
      secureOutbound: async (connection, options) => await secure(connection, false, options),
    }
  }
}

async function handshake(
  socket: SecureSocket,
  expected: Libp2pPeerId | undefined,
  signal: AbortSignal,
): Promise<Libp2pPeerId> {
  const done = Promise.withResolvers<void>()
  const onAbort = (): void => done.reject(signal.reason)
  const onClose = (): void => done.reject(new Error('the connection closed during the TLS handshake'))
  socket.once('secure', done.resolve)
  // This listener stays. A later error is followed by `close`, which ends the connection.
  socket.on('error', done.reject)
  socket.once('close', onClose)
  signal.addEventListener('abort', onAbort)
  try {
    signal.throwIfAborted()
    await done.promise
  } finally {
    socket.off('close', onClose)
    signal.removeEventListener('abort', onAbort)
  }
  return peerIdFromString(certifiedPeer(socket.getPeerX509Certificate(), expected?.toString()))
}

/**
 * Takes the TCP socket from below a connection, and puts back what has been read from it. libp2p's interface does not
 * have the socket, but all connections of @libp2p/tcp do. A relayed connection has none.
 */
async function takeSocket(connection: MessageStream): Promise<Duplex> {
  if (!('socket' in connection) || !(connection.socket instanceof Socket)) return streamDuplex(connection)
  const { socket } = connection
  socket.pause()
  socket.removeAllListeners('data')
  // The remote may have sent the beginning of its handshake right behind the negotiation. A connection gives such
  // bytes to its first listener.
  const early: Uint8Array[] = []
  const take = ({ data }: StreamMessageEvent): void => void early.push(data.subarray())
  connection.addEventListener('message', take)
  await Promise.resolve()
  connection.removeEventListener('message', take)
  if (early.length > 0) socket.unshift(Buffer.concat(early))
  return socket
}

/**
 * Adapts a relayed connection to a Node stream for TLS. It is never paused, because the inner muxer bounds what
 * arrives. The owner of the TLS socket closes the connection.
 */
function streamDuplex(connection: MessageStream): Duplex {
  const duplex = new Duplex({
    read() {},
    write(bytes: Uint8Array, _, done) {
      try {
        if (connection.send(bytes)) done()
        else connection.addEventListener('drain', () => done(), { once: true })
      } catch (error) {
        done(asError(error))
      }
    },
  })
  connection.addEventListener('message', ({ data }) => void duplex.push(data.subarray()))
  connection.addEventListener('close', () => void duplex.destroy())
  return duplex
}
