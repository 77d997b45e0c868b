import type { ConnectionEncrypter } from '@libp2p/interface'
import { CLIENT_PROTOCOL } from '../hello.ts'
import { soleStream } from './sole-stream.ts'

/**
 * Accepts clients. The handshakes are those of peers, but the connection then carries one frame channel without a
 * muxer, so that a client need not load libp2p (client-dial.ts).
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
