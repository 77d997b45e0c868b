import { randomBytes } from 'node:crypto'
import { expect, test } from 'vitest'
import { silentLogger } from '../../../../src/base/index.ts'
import { openAccess } from '../../../../src/node/client/client-access.ts'
import { PeerTransport } from '../../../../src/net/index.ts'
import { ephemeralIdentity } from '../../../../src/net/security/identity.ts'

function openPeer(): Promise<PeerTransport> {
  const { key } = ephemeralIdentity()
  return PeerTransport.open({ key, secret: randomBytes(32), name: 'peer', logger: silentLogger })
}

test('a client with the wrong key gets NOT_ADMITTED, even if its last address is unreachable', async () => {
  await using living = await openPeer()
  const gone = await openPeer()
  const peers = [...living.addresses(), ...gone.addresses()]
  await gone.close()
  await expect(openAccess({ peers, meshKey: randomBytes(32) })).rejects.toMatchObject({
    code: 'NOT_ADMITTED',
  })
})
