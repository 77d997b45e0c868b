import type { ConnectionEncrypter, MessageStream, StreamMuxerFactory } from '@libp2p/interface'
import { AbstractStream, AbstractStreamMuxer } from '@libp2p/utils'
import { CLIENT_PROTOCOL, FRAME_PROTOCOL } from '../hello.ts'

/**
 * The way in for clients. The handshakes are those of peers, but then the connection is one frame channel without a
 * muxer. A client needs nothing else, and so does not have to load libp2p (client-dial.ts).
 */
export function clientEntrance<Components>(
  inner: (components: Components) => ConnectionEncrypter,
): (components: Components) => ConnectionEncrypter {
  return components => {
    const encrypter = inner(components)
    return {
      protocol: CLIENT_PROTOCOL,
      secureInbound: async (connection, options) => ({
        ...(await encrypter.secureInbound(connection, options)),
        streamMuxer: soleStream,
      }),
      secureOutbound: () => Promise.reject(new Error('peers do not come in as clients')),
    }
  }
}

const soleStream: StreamMuxerFactory = {
  protocol: CLIENT_PROTOCOL,
  createStreamMuxer: connection => new SoleStreamMuxer(connection),
}

/** What libp2p takes for a muxer: its one stream, opened by the client, is the connection itself. */
class SoleStreamMuxer extends AbstractStreamMuxer<SoleStream> {
  readonly #stream: SoleStream

  constructor(connection: MessageStream) {
    super(connection, { protocol: CLIENT_PROTOCOL, name: 'client' })
    this.#stream = new SoleStream(this, connection)
    this.onRemoteStream(this.#stream)
  }

  /** libp2p's identify asks every connection for a stream. This one has none to give. */
  onCreateStream(): never {
    throw new Error('a client takes no streams')
  }

  onData(data: Parameters<SoleStream['onData']>[0]): void {
    this.#stream.onData(data)
  }
}

class SoleStream extends AbstractStream {
  readonly #muxer: SoleStreamMuxer
  readonly #connection: MessageStream

  constructor(muxer: SoleStreamMuxer, connection: MessageStream) {
    super({ id: '1', protocol: FRAME_PROTOCOL, direction: 'inbound', log: connection.log })
    this.#muxer = muxer
    this.#connection = connection
  }

  sendData(data: Parameters<SoleStreamMuxer['send']>[0]): { sentBytes: number; canSendMore: boolean } {
    const sentBytes = data.byteLength
    return { sentBytes, canSendMore: this.#muxer.send(data) }
  }

  sendReset(error: Error): void {
    this.#connection.abort(error)
  }

  async sendCloseWrite(): Promise<void> {
    await this.#connection.close()
  }

  async sendCloseRead(): Promise<void> {}

  sendPause(): void {
    this.#connection.pause()
  }

  sendResume(): void {
    this.#connection.resume()
  }
}
