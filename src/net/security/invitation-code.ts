import { createHash } from 'node:crypto'
import { isIPv4 } from 'node:net'
import { base58btc } from 'multiformats/bases/base58'
import { ShoalError, type PeerId } from '../../base/index.ts'
import { peerIdOfPublicKey, publicKeyBytesOf } from './identity.ts'
import { INVITATION_SECRET_BYTES } from './invitation.ts'
import { SECRET_BYTES } from './secret-file.ts'

export interface Endpoint {
  host: string
  port: number
}

/** What the code of `shoal join` holds. */
export interface Invitation {
  /** See `meshTagOf`. */
  meshTag: string
  inviter: PeerId
  secret: Uint8Array
  endpoints: Endpoint[]
}

const FORMAT = 1
const TAG_BYTES = 4
const CHECKSUM_BYTES = 4
/** Far above any real code. Decoding base58 takes quadratic time. */
const CHARS_MAX = 4_096

/** A prefix of the mesh id, by which a joiner detects that it belongs to another mesh before it spends the code. */
export function meshTagOf(meshId: string): string {
  return meshId.slice(0, 2 * TAG_BYTES)
}

/**
 * Format, mesh tag, the inviter's public key, secret, endpoints, checksum. In base58, which no shell interprets and a double
 * click selects whole.
 */
export function encodeInvitation({ meshTag, inviter, secret, endpoints }: Invitation): string {
  const body = Buffer.concat([
    Uint8Array.of(FORMAT),
    Buffer.from(meshTag, 'hex'),
    publicKeyBytesOf(inviter),
    secret,
    ...endpoints.map(encodeEndpoint),
  ])
  return base58btc.baseEncode(Buffer.concat([body, checksumOf(body)]))
}

/** Ignores white space, which mail and terminals add to long lines. No error quotes the code. @throws CONFIG_INVALID */
export function decodeInvitation(code: string): Invitation {
  let rest = checkedBody(code.replaceAll(/\s/g, ''))
  const take = (bytes: number): Buffer => {
    if (rest.length < bytes) throw damaged()
    const taken = rest.subarray(0, bytes)
    rest = rest.subarray(bytes)
    return taken
  }
  if (take(1).readUInt8() !== FORMAT)
    throw invalid('the code is from a newer Shoal: install the version that the inviting machine has')
  const meshTag = take(TAG_BYTES).toString('hex')
  const inviter = peerIdOfPublicKey(take(SECRET_BYTES))
  const secret = take(INVITATION_SECRET_BYTES)
  const endpoints: Endpoint[] = []
  do {
    const length = take(1).readUInt8()
    const host = length === 0 ? take(4).join('.') : take(length).toString()
    endpoints.push({ host, port: take(2).readUInt16BE() })
  } while (rest.length > 0)
  return { meshTag, inviter, secret, endpoints }
}

/** A zero and the four bytes of an IPv4 address, or any other host as text behind its length. Then the port. */
function encodeEndpoint({ host, port }: Endpoint): Uint8Array {
  const text = Buffer.from(host)
  const address = isIPv4(host) ? [0, ...host.split('.').map(Number)] : [text.length, ...text]
  return Uint8Array.of(...address, port >> 8, port & 0xff)
}

function checkedBody(code: string): Buffer {
  if (code.length > CHARS_MAX || !/^[1-9A-HJ-NP-Za-km-z]+$/.test(code)) throw damaged()
  const bytes = Buffer.from(base58btc.baseDecode(code))
  const body = bytes.subarray(0, -CHECKSUM_BYTES)
  if (!checksumOf(body).equals(bytes.subarray(-CHECKSUM_BYTES))) throw damaged()
  return body
}

function checksumOf(body: Uint8Array): Buffer {
  return createHash('sha256').update(body).digest().subarray(0, CHECKSUM_BYTES)
}

function damaged(): ShoalError {
  return invalid('the code is mistyped or incomplete: copy the whole line that `shoal invite` printed')
}

function invalid(reason: string): ShoalError {
  return new ShoalError('CONFIG_INVALID', { option: 'code', reason }, reason)
}
