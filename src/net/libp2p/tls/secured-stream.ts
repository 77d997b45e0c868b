import type { AbortOptions, MessageStream } from '@libp2p/interface'
import { AbstractMessageStream } from '@libp2p/utils'
import { raceAbort } from '../../../base/index.ts'
import { flushAndDestroy, readRecords, writeCorked } from '../../rpc/tls-records.ts'
import type { SecureSocket } from './threaded-tls.ts'

/**
 * Makes an encrypted socket a connection of libp2p. When either it or the TCP connection below ends, the other one
 * ends, too.
 */
export class SecuredStream extends AbstractMessageStream {
  readonly #below: MessageStream
  readonly #socket: SecureSocket
  readonly #ended = Promise.withResolvers<void>()

  constructor(below: MessageStream, socket: SecureSocket) {
    super({ log: below.log, direction: below.direction, inactivityTimeout: below.inactivityTimeout })
    this.#below = below
    this.#socket = socket
    if (socket.closed) this.#endBelow()
    readRecords(socket, bytes => this.onData(bytes))
    socket.on('drain', () => this.safeDispatchEvent('drain'))
    socket.on('error', error => below.abort(error))
    socket.on('close', () => this.#endBelow())
    below.addEventListener('close', ({ error, local }) => {
      socket.destroy()
      if (error === undefined) this.onTransportClosed()
      else if (local === true) this.abort(error)
      else this.onRemoteReset()
    })
  }

  /** Flushes and closes the stream. */
  async close({ signal }: AbortOptions = {}): Promise<void> {
    this.#socket.destroySoon()
    await (signal === undefined ? this.#ended.promise : raceAbort(this.#ended.promise, signal))
  }

  sendData(data: Iterable<Uint8Array>): { sentBytes: number; canSendMore: boolean } {
    let sentBytes = 0
    for (const bytes of data) {
      sentBytes += bytes.byteLength
      if (!writeCorked(this.#socket, bytes)) return { sentBytes, canSendMore: false }
    }
    return { sentBytes, canSendMore: true }
  }

  sendReset(error: Error): void {
    flushAndDestroy(this.#socket)
    this.#below.abort(error)
  }

  sendPause(): void {
    this.#socket.pause()
  }

  sendResume(): void {
    this.#socket.resume()
  }

  #endBelow(): void {
    const ended = this.#below.close().catch((error: Error) => this.#below.abort(error))
    this.#ended.resolve(ended)
  }
}
