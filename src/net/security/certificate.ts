import { generateKeyPairSync, randomBytes, sign, verify, X509Certificate, type KeyObject } from 'node:crypto'
import {
  BitString,
  Boolean as Asn1Boolean,
  Constructed,
  fromBER,
  GeneralizedTime,
  Integer,
  ObjectIdentifier,
  OctetString,
  Sequence,
} from 'asn1js'
import type { PeerId } from '../../base/index.ts'
import { peerIdOf, protobufOf, publicKeyOf } from './identity.ts'

/** The extension that carries the peer's public key and its signature of the certificate's key. */
const KEY_EXTENSION = '1.3.6.1.4.1.53594.1.1'
/** What the peer's key signs: this, and the certificate's public key. */
const SIGNED_PREFIX = Buffer.from('libp2p-tls-handshake:')
const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2'
const VERSION_3 = 2
const SERIAL_BYTES = 8

/** In PEM format. */
export interface Certificate {
  cert: string
  key: string
}

/**
 * Makes a certificate with a key of its own, and has the peer's key sign that key (libp2p TLS specification, "Peer
 * Authentication"). It is valid for ever: only the signature proves anything, and clocks may be wrong.
 */
export function makeCertificate(peerKey: KeyObject): Certificate {
  const own = generateKeyPairSync('ec', { namedCurve: 'P-256' })
  const spki = own.publicKey.export({ type: 'spki', format: 'der' })
  const vouched = sign(null, Buffer.concat([SIGNED_PREFIX, spki]), peerKey)
  const signedKey = new Sequence({ value: [octets(protobufOf(peerKey)), octets(vouched)] })
  const extension = new Sequence({
    value: [
      new ObjectIdentifier({ value: KEY_EXTENSION }),
      new Asn1Boolean({ value: true }),
      new OctetString({ valueHex: signedKey.toBER() }),
    ],
  })
  const algorithm = new Sequence({ value: [new ObjectIdentifier({ value: ECDSA_WITH_SHA256 })] })
  const emptyName = new Sequence()
  const signed = new Sequence({
    value: [
      tagged(0, new Integer({ value: VERSION_3 })),
      // The leading 1 makes the serial number positive and minimally encoded.
      new Integer({ valueHex: bufferOf(Buffer.concat([Uint8Array.of(1), randomBytes(SERIAL_BYTES)])) }),
      algorithm,
      emptyName,
      new Sequence({ value: [at('1970-01-01T00:00:00Z'), at('9999-12-31T23:59:59Z')] }),
      emptyName,
      fromBER(spki).result,
      tagged(3, new Sequence({ value: [extension] })),
    ],
  })
  const signature = sign('sha256', Buffer.from(signed.toBER()), own.privateKey)
  const whole = new Sequence({
    value: [signed, algorithm, new BitString({ valueHex: bufferOf(signature) })],
  })
  return {
    cert: new X509Certificate(Buffer.from(whole.toBER())).toString(),
    key: own.privateKey.export({ type: 'pkcs8', format: 'pem' }),
  }
}

/**
 * Finds the peer whose key has signed a certificate. The handshake has proved that the remote has the certificate's
 * own key. Dates are ignored.
 * @throws when there is no certificate, when it is malformed, or when it is not the expected peer's
 */
export function certifiedPeer(given: X509Certificate | undefined, expected?: string): PeerId {
  if (given === undefined) throw new Error('the remote sent no certificate')
  if (!given.checkIssued(given) || !given.verify(given.publicKey))
    throw new Error('the certificate is not signed by its own key')
  const [protobuf, signature] = signedKeyOf(given)
  const certificateKey = given.publicKey.export({ type: 'spki', format: 'der' })
  if (!verify(null, Buffer.concat([SIGNED_PREFIX, certificateKey]), publicKeyOf(protobuf), signature))
    throw new Error("the certificate's key is not signed by the peer that it names")
  const peer = peerIdOf(protobuf)
  if (expected !== undefined && expected !== peer) throw new Error(`the remote is ${peer}, not ${expected}`)
  return peer
}

/** SignedKey ::= SEQUENCE { publicKey OCTET STRING, signature OCTET STRING } */
function signedKeyOf(certificate: X509Certificate): [Uint8Array, Uint8Array] {
  const [signed] = partsOf(fromBER(certificate.raw).result)
  const extensions = partsOf(partsOf(signed).find(part => part.idBlock.tagNumber === 3 && isTagged(part)))
  for (const extension of partsOf(extensions[0])) {
    const parts = partsOf(extension)
    const value = parts.at(-1)
    if (!(parts[0] instanceof ObjectIdentifier) || parts[0].getValue() !== KEY_EXTENSION) continue
    if (!(value instanceof OctetString)) break
    const [key, signature] = partsOf(fromBER(value.getValue()).result)
    if (key instanceof OctetString && signature instanceof OctetString)
      return [new Uint8Array(key.getValue()), new Uint8Array(signature.getValue())]
  }
  throw new Error('the certificate names no peer')
}

type Part = ReturnType<typeof fromBER>['result']

function partsOf(part: Part | undefined): Part[] {
  return part instanceof Constructed ? part.valueBlock.value : []
}

const CONTEXT_SPECIFIC = 3

function isTagged(part: Part): boolean {
  return part.idBlock.tagClass === CONTEXT_SPECIFIC
}

function tagged(tagNumber: number, value: Part): Constructed {
  return new Constructed({ idBlock: { tagClass: CONTEXT_SPECIFIC, tagNumber }, value: [value] })
}

function octets(bytes: Uint8Array): OctetString {
  return new OctetString({ valueHex: bufferOf(bytes) })
}

function at(date: string): GeneralizedTime {
  return new GeneralizedTime({ valueDate: new Date(date) })
}

/** asn1js wants whole buffers. */
function bufferOf(bytes: Uint8Array): ArrayBuffer {
  return new Uint8Array(bytes).buffer
}
