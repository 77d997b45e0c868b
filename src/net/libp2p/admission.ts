import { randomBytes, timingSafeEqual } from 'node:crypto'
import type {
  ConnectionEncrypter,
  MessageStream,
  PeerId as Libp2pPeerId,
  SecureConnectionOptions,
  SecuredConnection,
} from '@libp2p/interface'
import { byteStream } from '@libp2p/utils'
import { asError } from '../../base/caught-value.ts'
import { shortPeer, withDeadline, type Logger } from '../../base/index.ts'
import {
  ADMISSION_TIMEOUT_MS,
  checkListener,
  NONCE_BYTES,
  PROOF_BYTES,
  proofsOf,
  REFUSAL,
  Refused,
} from '../security/admission-proof.ts'
import { PEER_PROTOCOL } from '../hello.ts'
import type { KeyRing } from '../security/key-ring.ts'
import { lenientWrites } from './lenient-writes.ts'

/** How long writing the refusal may take before the connection is torn down. */
const REFUSAL_TIMEOUT_MS = 500
const TLS_RECORD_BYTES_MAX = 16 * 1024

export interface AdmissionComponents {
  peerId: Libp2pPeerId
}

type EncrypterFactory<Components> = (components: Components) => ConnectionEncrypter

/**
 * Wraps an encrypter so that both ends prove the mesh's secret over the encrypted stream before there is a muxer: an
 * outsider gets no protocol, no identify, no gossip. The proof is an HMAC over the prover's role, both authenticated
 * peer ids and both nonces, so that it can be neither relayed nor reflected nor replayed. The listener proves itself
 * only after it has checked the dialler.
 */
export function withAdmission<Components>(
  inner: EncrypterFactory<Components>,
  keys: KeyRing,
  logger: Logger,
): EncrypterFactory<Components & AdmissionComponents> {
  return components => {
    const encrypter = inner(components)
    const self = components.peerId.toString()
    const gate = (secured: SecuredConnection, dialler: boolean, options?: SecureConnectionOptions) =>
      prove(secured, { keys, self, dialler, logger, signal: options?.signal })
    const withoutMuxer = (options?: SecureConnectionOptions) => ({
      ...options,
      skipStreamMuxerNegotiation: true,
    })
    return {
      protocol: PEER_PROTOCOL,
      secureInbound: async (connection, options) =>
        gate(await encrypter.secureInbound(connection, withoutMuxer(options)), false, options),
      secureOutbound: async (connection, options) =>
        gate(await encrypter.secureOutbound(connection, withoutMuxer(options)), true, options),
    }
  }
}

interface ProofContext {
  keys: KeyRing
  self: string
  dialler: boolean
  logger: Logger
  signal: AbortSignal | undefined
}

async function prove(secured: SecuredConnection, context: ProofContext): Promise<SecuredConnection> {
  const { keys, self, dialler, logger } = context
  const remote = secured.remotePeer.toString()
  using signal = withDeadline(`admission of ${remote}`, ADMISSION_TIMEOUT_MS, context.signal)
  inOneRecord(secured.connection)
  lenientWrites(secured.connection)
  const stream = byteStream(secured.connection, { maxBufferSize: 1 << 20 })
  try {
    const nonce = randomBytes(NONCE_BYTES)
    await stream.write(nonce, { signal })
    const us = { peer: self, nonce }
    const them = { peer: remote, nonce: (await stream.read({ bytes: NONCE_BYTES, signal })).subarray() }
    const { current } = keys
    if (dialler) await stream.write(proofsOf(current, us, them).dialler, { signal })
    const given = (await stream.read({ bytes: PROOF_BYTES, signal })).subarray()
    const key = dialler
      ? current
      : keys.accepted.find(each => timingSafeEqual(given, proofsOf(each, them, us).dialler))
    if (key === undefined) {
      await stream.write(REFUSAL, { signal })
      await secured.connection.close({ signal: AbortSignal.timeout(REFUSAL_TIMEOUT_MS) })
      throw new Refused(`${remote} does not hold the secret of this mesh`)
    }
    if (dialler) checkListener(given, proofsOf(key, us, them).listener, remote)
    else await stream.write(proofsOf(key, them, us).listener, { signal })
    if (!keys.accepts(key)) throw new Refused('the secret was replaced during the handshake')
    keys.admit(secured.connection, remote, key)
    stream.unwrap()
    return secured
  } catch (error) {
    const failure = asError(error)
    // libp2p reports few details, so the reason is logged here.
    logger.warn(
      { peer: remote, dialler, reason: failure.message },
      `connection with ${shortPeer(remote)} not admitted`,
    )
    secured.connection.abort(failure)
    throw failure
  }
}

/** Coalesces a small message and its muxer header into one TLS record. */
function inOneRecord(stream: MessageStream): void {
  const send = stream.send.bind(stream)
  stream.send = data => {
    const small = !(data instanceof Uint8Array) && data.byteLength <= TLS_RECORD_BYTES_MAX
    return send(small ? data.subarray() : data)
  }
}
