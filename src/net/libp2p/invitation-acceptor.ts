import type { ConnectionEncrypter, MessageStream } from '@libp2p/interface'
import { asPeerId, raceAbort, withDeadline } from '../../base/index.ts'
import { INVITATIONS } from '../config.ts'
import { encodeAnswer, INVITATION_PROTOCOL, INVITATION_SECRET_BYTES } from '../security/invitation.ts'
import type { KeyRing } from '../security/key-ring.ts'

/**
 * The only protocol that needs no mesh key. It reads a secret, sends one reply, and always fails libp2p's upgrade, so
 * that the connection gets no muxer and no other protocol.
 */
export function invitationAcceptor(tls: () => ConnectionEncrypter, keys: KeyRing): () => ConnectionEncrypter {
  return () => {
    const encrypter = tls()
    return {
      protocol: INVITATION_PROTOCOL,
      async secureInbound(plain, options) {
        using signal = withDeadline('an invitation', INVITATIONS.connectionMs, options?.signal)
        const { connection, remotePeer } = await encrypter.secureInbound(plain, { signal })
        const secret = await raceAbort(secretFrom(connection), signal)
        const attempt = { secret, joiner: asPeerId(remotePeer.toString()), source: sourceOf(plain) }
        connection.send(encodeAnswer((await keys.redeem?.(attempt, signal)) ?? { outcome: 'unavailable' }))
        await connection.close({ signal })
        throw new Error('an invitation connection is never upgraded')
      },
      secureOutbound: () => Promise.reject(new Error('peers do not dial with invitations')),
    }
  }
}

/** Reads the secret. Any further bytes, even later, abort the connection. */
function secretFrom(connection: MessageStream): Promise<Uint8Array> {
  const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>()
  let received = Buffer.alloc(0)
  connection.addEventListener('close', () => reject(new Error('the joiner sent no secret')))
  connection.addEventListener('message', ({ data }) => {
    if (received.length + data.byteLength > INVITATION_SECRET_BYTES) {
      connection.abort(new Error('the joiner sent more than a secret'))
      return
    }
    received = Buffer.concat([received, data.subarray()])
    if (received.length === INVITATION_SECRET_BYTES) resolve(received)
  })
  return promise
}

/** The host in the remote's multiaddr, which every TCP connection has. */
function sourceOf(connection: MessageStream): string {
  return 'remoteAddr' in connection ? (String(connection.remoteAddr).split('/')[2] ?? '') : ''
}
