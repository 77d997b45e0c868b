import type { MessageStream, StreamMuxerFactory } from '@libp2p/interface'
import { AbstractStream, AbstractStreamMuxer } from '@libp2p/utils'
import { FRAME_PROTOCOL } from '../hello.ts'

/** A muxer for connections that need none. */
export function soleStream(protocol: string): StreamMuxerFactory {
  return { protocol, createStreamMuxer: connection => new SoleStreamMuxer(connection, protocol) }
}

/** A trivial muxer whose only stream is the connection itself. Both ends treat that stream as inbound. */
class SoleStreamMuxer extends AbstractStreamMuxer<SoleStream> {
  readonly #stream: SoleStream

  constructor(connection: MessageStream, protocol: string) {
    super(connection, { protocol, name: 'sole' })
    this.#stream = new SoleStream(this, connection)
    this.onRemoteStream(this.#stream)
  }

  /** libp2p's identify tries to open a stream on every connection. */
  onCreateStream(): never {
    throw new Error('this connection takes no streams')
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
