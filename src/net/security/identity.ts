import { createPrivateKey, createPublicKey, randomBytes, type KeyObject } from 'node:crypto'
import { join } from 'node:path'
import { base58btc } from 'multiformats/bases/base58'
import { asPeerId, type PeerId } from '../../base/index.ts'
import { createSecretFile, readSecretFile, SECRET_BYTES } from './secret-file.ts'

export const IDENTITY_FILE = 'identity.key'

/** An ed25519 key and the id that follows from it. */
export interface Identity {
  /** The private key. */
  key: KeyObject
  id: PeerId
}

/**
 * Loads the peer's key from its seed in `identity.key`, creating it if needed. Losing the file changes the peer id.
 * @throws DATA_DIR_INVALID if the file is invalid or cannot be written
 */
export async function loadIdentity(directory: string): Promise<Identity> {
  const path = join(directory, IDENTITY_FILE)
  const stored = await readSecretFile(path)
  if (stored !== undefined) return fromSeed(stored)
  const seed = randomBytes(SECRET_BYTES)
  if (await createSecretFile(path, seed)) return fromSeed(seed)
  return loadIdentity(directory)
}

/** A key that lives as long as the process: for clients. */
export function ephemeralIdentity(): Identity {
  return fromSeed(randomBytes(SECRET_BYTES))
}

function fromSeed(seed: Uint8Array): Identity {
  const key = createPrivateKey({
    key: Buffer.concat([ED25519_PKCS8, seed]),
    format: 'der',
    type: 'pkcs8',
  })
  return { key, id: peerIdOf(protobufOf(key)) }
}

/** Its seed and its public half. */
export function rawKey(key: KeyObject): Uint8Array {
  const { d = '', x = '' } = key.export({ format: 'jwk' })
  return Buffer.concat([Buffer.from(d, 'base64url'), Buffer.from(x, 'base64url')])
}

/** The public half of a key, as libp2p writes it: type and length, then the key. */
export function protobufOf(key: KeyObject): Uint8Array {
  const spki = createPublicKey(key).export({ type: 'spki', format: 'der' })
  return Buffer.concat([ED25519_PROTOBUF, spki.subarray(-SECRET_BYTES)])
}

/** @throws when it is not an ed25519 key: peers have no others. */
export function publicKeyOf(protobuf: Uint8Array): KeyObject {
  const isKnown = Buffer.from(protobuf.subarray(0, ED25519_PROTOBUF.length)).equals(ED25519_PROTOBUF)
  if (!isKnown || protobuf.length !== ED25519_PROTOBUF.length + SECRET_BYTES)
    throw new Error("the remote's key is not an ed25519 key")
  const raw = protobuf.subarray(ED25519_PROTOBUF.length)
  return createPublicKey({ key: Buffer.concat([ED25519_SPKI, raw]), format: 'der', type: 'spki' })
}

/** libp2p's peer id: the key itself, as an "identity" multihash. */
export function peerIdOf(protobuf: Uint8Array): PeerId {
  return asPeerId(base58btc.baseEncode(Uint8Array.of(0, protobuf.length, ...protobuf)))
}

/** The 32 bytes of the ed25519 key that a peer id holds. */
export function publicKeyBytesOf(id: PeerId): Uint8Array {
  return base58btc.baseDecode(id).subarray(-SECRET_BYTES)
}

export function peerIdOfPublicKey(bytes: Uint8Array): PeerId {
  return peerIdOf(Buffer.concat([ED25519_PROTOBUF, bytes]))
}

/** The DER prefixes of the seed and the public key (RFC 8410). */
const ED25519_PKCS8 = Buffer.from('302e020100300506032b657004220420', 'hex')
const ED25519_SPKI = Buffer.from('302a300506032b6570032100', 'hex')
/** libp2p's PublicKey message: field 1 says ed25519, field 2 has 32 bytes. */
const ED25519_PROTOBUF = Buffer.from('08011220', 'hex')
