import type { Connection, ConnectionEncrypter, Stream } from '@libp2p/interface'
import type { TransportManager } from '@libp2p/interface-internal'
import { select } from '@libp2p/multistream-select'
import { BULK_PROTOCOL } from '../hello.ts'
import { soleStream } from './sole-stream.ts'

/** A bulk connection has the handshakes of peers, and then agrees on this in place of yamux and its window. */
export const bulkMuxer = soleStream(BULK_PROTOCOL)

/** libp2p skips negotiation for a muxer that the dial specifies. This wrapper negotiates it with the remote. */
export function withBulkNegotiation<Components>(
  inner: (components: Components) => ConnectionEncrypter,
): (components: Components) => ConnectionEncrypter {
  return components => {
    const encrypter = inner(components)
    return {
      ...encrypter,
      secureOutbound: async (connection, options = {}) => {
        const secured = await encrypter.secureOutbound(connection, options)
        if ('muxerFactory' in options && options.muxerFactory === bulkMuxer)
          await select(secured.connection, BULK_PROTOCOL, options)
        return secured
      },
    }
  }
}

/** Opens a bulk connection to the address of a control connection. libp2p's own `dial` would answer with that one. */
export async function dialBulk(
  transports: TransportManager,
  control: Connection,
  signal: AbortSignal,
  isThreaded: boolean,
): Promise<Stream> {
  const options = { signal, muxerFactory: bulkMuxer, isThreaded }
  const [stream] = (await transports.dial(control.remoteAddr, options)).streams
  if (stream === undefined) throw new Error('the bulk connection closed at once')
  return stream
}
