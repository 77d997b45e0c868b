import { createHmac, hash, pbkdf2, randomBytes, timingSafeEqual } from 'node:crypto'
import { promisify } from 'node:util'
import type { Verifier } from '../node/readers.ts'
import { failure } from './errors.ts'

/** The server's side of SCRAM-SHA-256 (RFC 5802 and 7677), without channel binding. */

export const MECHANISM = 'SCRAM-SHA-256'
/** Stored verifiers depend on it. It is the RFC's minimum, which suffices because all passwords are random. */
const ITERATIONS = 4_096

/** @param password ASCII, which needs no normalization. */
export async function verifierOf(password: string, salt: Buffer = randomBytes(16)): Promise<Verifier> {
  const salted = await promisify(pbkdf2)(password, salt, ITERATIONS, 32, 'sha256')
  return {
    salt: salt.toString('base64'),
    storedKey: hash('sha256', hmac(salted, 'Client Key'), 'base64'),
    serverKey: hmac(salted, 'Server Key').toString('base64'),
    passwordHash: hash('sha256', password, 'base64'),
  }
}

export class ScramExchange {
  /** The server's first message. */
  readonly challenge: string
  /** How the client's last message must begin. */
  readonly #expected: string
  readonly #transcript: string

  constructor(clientFirst: string, salt: string, serverNonce = randomBytes(18).toString('base64')) {
    const parts = /^(?<header>[ny],,)(?<bare>n=[^,]*,r=(?<nonce>[!-+\--~]+))$/.exec(clientFirst)?.groups
    if (parts === undefined) throw failure('protocolViolation', 'the SCRAM message is malformed')
    const nonce = parts['nonce'] + serverNonce
    this.challenge = `r=${nonce},s=${salt},i=${ITERATIONS}`
    this.#expected = `c=${btoa(parts['header']!)},r=${nonce}`
    this.#transcript = `${parts['bare']},${this.challenge},${this.#expected}`
  }

  /** @returns the server's last message, or undefined if the client does not know the password */
  verify(clientFinal: string, verifier: Verifier): string | undefined {
    const start = `${this.#expected},p=`
    if (!clientFinal.startsWith(start)) return undefined
    const proof = Buffer.from(clientFinal.slice(start.length), 'base64')
    const storedKey = Buffer.from(verifier.storedKey, 'base64')
    const clientKey = hmac(storedKey, this.#transcript).map((byte, at) => byte ^ (proof[at] ?? 0))
    if (!timingSafeEqual(hash('sha256', clientKey, 'buffer'), storedKey)) return undefined
    return `v=${hmac(Buffer.from(verifier.serverKey, 'base64'), this.#transcript).toString('base64')}`
  }
}

export function hmac(key: Uint8Array, text: string): Buffer {
  return createHmac('sha256', key).update(text).digest()
}
