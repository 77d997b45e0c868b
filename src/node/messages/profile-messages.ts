import { z } from 'zod'
import { message } from '../../base/index.ts'

/** Ends the CPU profiles of a session's tasks. The body is a packed `workerProfiles`, the same until they expire. */
export const fetchProfiles = message({
  name: 'node.profiles',
  from: 'everyone',
  bodyClass: 'result',
  request: z.object({ session: z.string() }),
  reply: z.object({ lost: z.int().nonnegative() }),
})

/** The names become parts of file names. */
export const workerProfiles = z.array(
  z.object({ worker: z.string().regex(/^[\w-]{1,64}$/), gzipped: z.instanceof(Uint8Array) }),
)
