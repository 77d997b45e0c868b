import { z } from 'zod'
import { message } from '../../base/index.ts'

/** Makes a peer generate an invitation secret. It replies once the secret's hash is committed. Not idempotent. */
export const createInvitation = message({
  name: 'node.invitation.create',
  from: 'everyone',
  request: z.object({}),
  reply: z.object({ secret: z.string().regex(/^[0-9a-f]{32}$/), validMs: z.int().positive() }),
})
