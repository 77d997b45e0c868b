import { z } from 'zod'
import { message } from '../../base/index.ts'

/** Has a peer draw the secret of an invitation. The answer comes when the log has its hash. */
export const createInvitation = message({
  name: 'node.invitation.create',
  from: 'everyone',
  request: z.object({}),
  reply: z.object({ secret: z.string().regex(/^[0-9a-f]{32}$/), validMs: z.int().positive() }),
})
