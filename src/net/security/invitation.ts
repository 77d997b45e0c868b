import type { PeerId } from '../../base/index.ts'
import { SECRET_BYTES } from './secret-file.ts'

/**
 * The protocol for invited machines. After the TLS handshake the joiner sends its invitation's secret, the peer sends
 * one reply, and the connection ends.
 */
export const INVITATION_PROTOCOL = '/shoal/invite/1'

export const INVITATION_SECRET_BYTES = 16
/** The outcome, then the mesh key or zeros. */
export const ANSWER_BYTES = 1 + SECRET_BYTES

/** An outcome is sent as its index here: add to the end only. */
const OUTCOMES = ['granted', 'unknown', 'used', 'expired', 'limited', 'unavailable'] as const

export type InvitationRefusal = Exclude<(typeof OUTCOMES)[number], 'granted'>
export type InvitationAnswer = { outcome: 'granted'; meshKey: Uint8Array } | { outcome: InvitationRefusal }

export interface InvitationAttempt {
  secret: Uint8Array
  /** The identity that the joiner has proved by TLS. */
  joiner: PeerId
  /** The IP address that it came from. */
  source: string
}

export type Redeem = (attempt: InvitationAttempt, signal: AbortSignal) => Promise<InvitationAnswer>

export function encodeAnswer(answer: InvitationAnswer): Uint8Array {
  const bytes = Buffer.alloc(ANSWER_BYTES)
  bytes.writeUInt8(OUTCOMES.indexOf(answer.outcome))
  if (answer.outcome === 'granted') bytes.set(answer.meshKey, 1)
  return bytes
}

/** A refusal that only a later version knows counts as `unknown`. */
export function decodeAnswer(bytes: Buffer): InvitationAnswer {
  const outcome = OUTCOMES[bytes.readUInt8()] ?? 'unknown'
  return outcome === 'granted' ? { outcome, meshKey: bytes.subarray(1) } : { outcome }
}
