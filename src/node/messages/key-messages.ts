import { z } from 'zod'
import { message } from '../../base/index.ts'

/** Asks a peer for the latest round of key rotation that it knows. */
export const keyRound = message({
  name: 'node.key.round',
  from: 'everyone',
  request: z.object({}),
  reply: z.object({ round: z.int().nonnegative() }),
})

/** Makes a peer apply a step of a key rotation (key-rotation.machine.ts). A step of an earlier round is refused. */
export const keyStep = message({
  name: 'node.key.step',
  from: 'everyone',
  request: z.object({
    step: z.enum(['offer', 'use', 'retire']),
    round: z.int().positive(),
    key: z.string().regex(/^[0-9a-f]{64}$/),
    /** The peers and the client that have the new key. Their connections stay open when the old key is retired. */
    spared: z.array(z.string().max(128)),
  }),
  reply: z.object({}),
})
