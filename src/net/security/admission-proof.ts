import { createHmac, timingSafeEqual } from 'node:crypto'

/** Beginning of the message of every failed admission. libp2p keeps nothing of an error but its message. */
export const ADMISSION_FAILED = 'mesh admission failed'

export const NONCE_BYTES = 32
export const PROOF_BYTES = 32
/** The listener's reply to a wrong proof, so that the dialler can report why it was refused. */
export const REFUSAL = Buffer.alloc(PROOF_BYTES)
/** How long an admission may take. A silent remote holds a slot for that long. */
export const ADMISSION_TIMEOUT_MS = 5_000
const LABEL = 'shoal admission 1'

/** One end of a connection: its authenticated id, and the nonce that it drew for this connection. */
export interface ProvingEnd {
  peer: string
  nonce: Uint8Array
}

/** Computes the proofs that the two ends exchange. */
export function proofsOf(
  secret: Uint8Array,
  dialler: ProvingEnd,
  listener: ProvingEnd,
): Record<'dialler' | 'listener', Buffer> {
  const parts = [dialler.peer, listener.peer, dialler.nonce, listener.nonce]
  return { dialler: hmac(secret, ['dialler', ...parts]), listener: hmac(secret, ['listener', ...parts]) }
}

/** The dialler checks the listener's proof. @throws Refused */
export function checkListener(given: Uint8Array, wanted: Uint8Array, listener: string): void {
  if (timingSafeEqual(given, wanted)) return
  const refused = Buffer.compare(given, REFUSAL) === 0
  throw new Refused(
    `${listener} ${refused ? 'says that we do not hold the secret of its mesh' : 'does not hold the secret of this mesh'}`,
  )
}

/** The remote does not belong to this mesh, or this peer does not belong to the remote's. */
export class Refused extends Error {
  constructor(reason: string) {
    super(`${ADMISSION_FAILED}: ${reason}`)
  }
}

/** HMAC-SHA256 over length-prefixed parts: no two lists of parts give the same input. */
function hmac(secret: Uint8Array, parts: readonly (string | Uint8Array)[]): Buffer {
  const mac = createHmac('sha256', secret)
  for (const part of [LABEL, ...parts]) {
    const bytes = typeof part === 'string' ? Buffer.from(part) : part
    const length = Buffer.alloc(4)
    length.writeUInt32BE(bytes.byteLength)
    mac.update(length).update(bytes)
  }
  return mac.digest()
}
