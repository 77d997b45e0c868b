import { X509Certificate } from 'node:crypto'
import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { generateCertificate, verifyPeerCertificate } from '@libp2p/tls/utils'
import { describe, expect, test } from 'vitest'
import { certifiedPeer, makeCertificate } from '../../../../src/net/security/certificate.ts'
import { ephemeralIdentity } from '../../../../src/net/security/identity.ts'

function certificate(): { made: X509Certificate; id: string } {
  const { key, id } = ephemeralIdentity()
  return { made: new X509Certificate(makeCertificate(key).cert), id }
}

describe('a certificate', () => {
  test('names the peer whose key vouches for it, to us and to libp2p', async () => {
    const { made, id } = certificate()
    expect(certifiedPeer(made)).toBe(id)
    expect(certifiedPeer(made, id)).toBe(id)
    expect((await verifyPeerCertificate(made.raw)).toString()).toBe(id)
  })

  test("of libp2p's making is read, too", async () => {
    const key = await generateKeyPair('Ed25519')
    const made = new X509Certificate((await generateCertificate(key)).cert)
    expect(certifiedPeer(made)).toBe(peerIdFromPrivateKey(key).toString())
  })

  test('of another peer than the one dialled is refused', () => {
    const { id } = ephemeralIdentity()
    expect(() => certifiedPeer(certificate().made, id)).toThrow(`not ${id}`)
  })

  test('that is missing, altered in any byte, or names nobody is refused', () => {
    expect(() => certifiedPeer(undefined)).toThrow('no certificate')
    const { made, id } = certificate()
    for (let at = 0; at < made.raw.byteLength; at++) {
      const altered = Buffer.from(made.raw)
      altered[at]! ^= 1
      let named: string | undefined
      try {
        named = certifiedPeer(new X509Certificate(altered))
      } catch {
        continue
      }
      expect.unreachable(`byte ${at} altered, and ${named === id ? 'the same' : 'another'} peer is named`)
    }
  })
})
