import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { expect, test } from 'vitest'
import { IDENTITY_FILE, loadIdentity, rawKey } from '../../../../src/net/security/identity.ts'

test('the peer ID matches the one libp2p derives from the identity file, and is stable across loads', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'shoal-identity-'))
  try {
    const { id, key } = await loadIdentity(directory)
    const seed = Buffer.from((await readFile(join(directory, IDENTITY_FILE), 'utf8')).trim(), 'hex')
    const derived = await generateKeyPairFromSeed('Ed25519', seed)
    expect(id).toBe(peerIdFromPrivateKey(derived).toString())
    expect(Buffer.from(rawKey(key)).equals(derived.raw)).toBe(true)
    expect((await loadIdentity(directory)).id).toBe(id)
  } finally {
    await rm(directory, { recursive: true })
  }
})
