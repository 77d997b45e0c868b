import { randomBytes } from 'node:crypto'
import { expect, onTestFinished, test, vi } from 'vitest'
import { z } from 'zod'
import { bodyOf, collect, message, silentLogger } from '../../../../src/base/index.ts'
import { openAccess } from '../../../../src/node/client/client-access.ts'
import { CHANNEL_LIMITS } from '../../../../src/net/config.ts'
import { PeerTransport } from '../../../../src/net/index.ts'
import { ephemeralIdentity } from '../../../../src/net/security/identity.ts'

const put = message({ name: 'test.put', from: 'everyone', request: z.object({}), reply: z.number() })

test('a program that was paused until its peer dropped it can still write', async () => {
  const secret = randomBytes(32)
  const { key } = ephemeralIdentity()
  await using peer = await PeerTransport.open({ key, secret, name: 'peer', logger: silentLogger })
  peer.handle(put, async ({ body }) => (await collect(body, 100)).length)
  const { access, close } = await openAccess({ peers: peer.addresses(), meshKey: secret })
  onTestFinished(close)

  // The event loop does not run, so the client does not see the connection close.
  const now = Date.now
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + CHANNEL_LIMITS.clientRestLimitMs)
  onTestFinished(() => clock.mockRestore())
  peer.refuse([access.requester().client])
  peer.refuse([])

  expect((await access.callAttached(put, {}, { body: bodyOf(randomBytes(7)) })).head).toBe(7)
})
