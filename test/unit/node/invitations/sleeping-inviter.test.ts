import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createPeer } from '../../../../src/node/index.ts'
import { invite } from '../../../../src/node/invitations.ts'
import { INVITATIONS } from '../../../../src/net/config.ts'
import { decodeInvitation, redeemInvitation } from '../../../../src/net/invitations.ts'
import { ephemeralIdentity } from '../../../../src/net/security/identity.ts'
import { tempFolder } from '../../../support/temp-folder.ts'

test('an invitation expires while the inviting machine is suspended', async () => {
  await using folder = await tempFolder('sleeping-inviter')
  await using peer = await createPeer({ dataDirectory: folder.path, workers: 1, tasks: 'threads' })
  await peer.ready()
  const addresses = peer.addresses()
  const keyFile = join(folder.path, 'mesh.key')
  const { code } = await invite({ peer: addresses[0]!, keyFile, from: folder.path, addresses })

  // A suspended machine's wall clock goes on, and its monotonic clock does not.
  const now = Date.now
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + INVITATIONS.validMs)
  onTestFinished(() => clock.mockRestore())

  await expect(redeemInvitation(decodeInvitation(code), ephemeralIdentity())).rejects.toMatchObject({
    code: 'INVITATION_REFUSED',
    details: { reason: 'expired' },
  })
})
