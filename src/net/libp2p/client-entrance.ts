import type { ConnectionEncrypter } from '@libp2p/interface'
import { CLIENT_PROTOCOL } from '../hello.ts'
import { soleStream } from './sole-stream.ts'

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
        streamMuxer: soleStream(CLIENT_PROTOCOL),
      }),
      secureOutbound: () => Promise.reject(new Error('peers do not come in as clients')),
    }
  }
}
