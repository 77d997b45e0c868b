import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import { z } from 'zod'
import { ShoalError } from '../../base/index.ts'
import type { RuntimeEnv } from '../../rdd/client.ts'

/**
 * The plan of a detached job is a file that HTTP readers can fetch, so its variables are encrypted. The key is in the
 * job's record in the log, which only peers read, and it outlives a rotation of the mesh key.
 */

const CIPHER = 'aes-256-gcm'
const KEY_BYTES = 32
const TAG_BYTES = 16
/** Each key encrypts one message. */
const NONCE = new Uint8Array(12)

export function encryptVariables({ variables, ...rest }: RuntimeEnv): {
  runtimeEnv: RuntimeEnv
  variablesKey?: string
} {
  if (variables === undefined) return { runtimeEnv: rest }
  const key = randomBytes(KEY_BYTES)
  const cipher = createCipheriv(CIPHER, key, NONCE)
  const encryptedVariables = Buffer.concat([
    cipher.update(JSON.stringify(variables)),
    cipher.final(),
    cipher.getAuthTag(),
  ])
  return { runtimeEnv: { ...rest, encryptedVariables }, variablesKey: key.toString('hex') }
}

/** @throws PLAN_INVALID */
export function decryptVariables({ encryptedVariables, ...rest }: RuntimeEnv, variablesKey = ''): RuntimeEnv {
  if (encryptedVariables === undefined) return rest
  try {
    const decipher = createDecipheriv(CIPHER, Buffer.from(variablesKey, 'hex'), NONCE, {
      authTagLength: TAG_BYTES,
    })
    decipher.setAuthTag(encryptedVariables.subarray(-TAG_BYTES))
    const text = Buffer.concat([
      decipher.update(encryptedVariables.subarray(0, -TAG_BYTES)),
      decipher.final(),
    ])
    return { ...rest, variables: z.record(z.string(), z.string()).parse(JSON.parse(text.toString())) }
  } catch {
    throw new ShoalError('PLAN_INVALID', {
      reason: 'the environment variables of the job cannot be decrypted',
    })
  }
}
