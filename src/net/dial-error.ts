import { ShoalError } from '../base/index.ts'
import { ADMISSION_FAILED } from './security/admission-proof.ts'
import { MESH_KEY_FILE } from './security/mesh-key.ts'
import { textOf } from './security/secret-file.ts'

/** Error codes that are more specific than UNREACHABLE. */
const PASSED_ON: ReadonlySet<string> = new Set([
  'MESH_MISMATCH',
  'NOT_ADMITTED',
  'TOO_OLD',
  'BAD_MESSAGE',
  'BUSY',
  'IDENTITY_TAKEN',
  'CANCELLED',
  'CONFIG_INVALID',
])

/**
 * Makes the error of a failed dial. Refusals keep their code. Everything else is UNREACHABLE, with what libp2p says.
 */
export function dialError(peer: string, addresses: string[], error: unknown): ShoalError {
  const texts = textsOf(error)
  const refusal = texts.find(text => text.includes(ADMISSION_FAILED))
  if (refusal !== undefined) {
    const text = `not admitted by ${peer}: ${refusal}. Is ${MESH_KEY_FILE} the same on both? After \`shoal key rotate\`, earlier copies open nothing`
    return new ShoalError('NOT_ADMITTED', { peer, reason: refusal }, text, { cause: error })
  }
  if (error instanceof ShoalError && PASSED_ON.has(error.code)) return error
  const reason = texts.join('; ')
  const text = `cannot reach ${peer}: ${reason}`
  return new ShoalError('UNREACHABLE', { peer, addresses, reason }, text, { cause: error })
}

function textsOf(error: unknown): string[] {
  return error instanceof AggregateError ? error.errors.flatMap(textsOf) : [textOf(error)]
}
