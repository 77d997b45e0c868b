import { X509Certificate } from 'node:crypto'
import { Socket } from 'node:net'
import { availableParallelism } from 'node:os'
import type { Duplex } from 'node:stream'
import { MessageChannel, type MessagePort } from 'node:worker_threads'
import { HelperThread } from '../../../base/process/helper-thread.ts'
import { moduleBeside, raceAbort } from '../../../base/index.ts'
import { THREAD_HINT, THREADED_TLS_OPTIONS } from '../../security/tls-options.ts'
import { PortStream } from './port-stream.ts'
import { startTls, type TlsHandover, type TlsOptions } from './start-tls.ts'

/** TLS costs about as much as all that remains on the main thread, so a third thread would find no work. */
const threads = Array.from(
  { length: availableParallelism() > 4 ? 2 : 1 },
  () => new HelperThread(moduleBeside(import.meta.url, 'tls-worker')),
)

/** What a connection needs of a `TLSSocket`. It emits `secure` after the handshake. */
export interface SecureSocket extends Duplex {
  getPeerX509Certificate(): X509Certificate | undefined
  destroySoon(): void
}

/**
 * Begins the handshake on a paused stream: in a TLS thread if the dialler asks for that and the socket can be
 * handed over, and otherwise here. A listener first waits for the dialler's bytes, until the signal aborts.
 */
export async function openTls(
  inner: Duplex,
  options: TlsOptions,
  { isThreaded, signal }: { isThreaded: boolean; signal: AbortSignal },
): Promise<SecureSocket> {
  if (!(inner instanceof Socket) || !(options.isServer ? await hasHint(inner, signal) : isThreaded))
    return startTls(inner, options)
  const hinted = options.isServer ? options : { ...options, ...THREADED_TLS_OPTIONS }
  return handOver(inner, hinted) ?? startTls(inner, hinted)
}

/** Peeks at the ClientHello, whose first segment has the ALPN list. */
async function hasHint(socket: Socket, signal: AbortSignal): Promise<boolean> {
  const first = Promise.withResolvers<boolean>()
  const onData = (bytes: Buffer): void => {
    socket.pause().unshift(bytes)
    first.resolve(bytes.includes(THREAD_HINT))
  }
  const onClose = (): void => first.reject(new Error('the connection closed during the TLS handshake'))
  if (socket.destroyed) onClose()
  socket.once('data', onData).once('close', onClose).resume()
  try {
    return await raceAbort(first.promise, signal)
  } finally {
    socket.off('data', onData).off('close', onClose)
  }
}

/**
 * Transfers the socket's native handle, because Node transfers a `Socket` only while it is unused. libp2p keeps the
 * empty socket, and destroying that still ends the connection.
 * @returns undefined if the socket has to stay
 */
function handOver(
  socket: Socket,
  { secureContext: _ofThisThread, ...options }: TlsOptions,
): SecureSocket | undefined {
  const thread = threads.reduce((best, each) => (each.channels < best.channels ? each : best))
  if (thread.state === 'unavailable' || socket.destroyed || socket.writableLength > 0) return undefined
  const handle = Reflect.get(socket, '_handle')
  const early: Buffer | null = socket.read(socket.readableLength)
  const channel = new MessageChannel()
  channel.port1.postMessage({ handle, early, options } satisfies TlsHandover, [handle])
  Reflect.set(socket, '_handle', null)
  // It sees no more traffic. The connection's own pings notice silence.
  socket.setTimeout(0)
  const threaded = new ThreadedSocket(channel.port1)
  socket.once('close', () => threaded.destroy())
  threaded.once('close', () => socket.destroy())
  thread.serve(channel)
  return threaded
}

/** The main thread's end of a connection that a TLS thread encrypts. */
class ThreadedSocket extends PortStream implements SecureSocket {
  #certificate: Uint8Array | undefined

  constructor(port: MessagePort) {
    super(port)
    port.once('message', (first: Error | { certificate: Uint8Array | undefined }) => {
      if (!('certificate' in first)) return
      this.#certificate = first.certificate
      this.emit('secure')
    })
  }

  getPeerX509Certificate(): X509Certificate | undefined {
    return this.#certificate && new X509Certificate(this.#certificate)
  }

  /**
   * Chunks wait for the garbage collector here. The allocator keeps the peak of each thread apart, so holding on to the
   * TLS thread's memory would cost about 50 MB more than this copy.
   */
  protected override chunkOf(received: ArrayBuffer): Buffer {
    const copy = Buffer.concat([new Uint8Array(received)])
    received.transfer(0)
    return copy
  }

  /** The thread closes the channel when it has written everything. */
  destroySoon(): void {
    this.end()
  }
}
