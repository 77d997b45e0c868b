import { z } from 'zod'
import { asPeerId, message } from '../../base/index.ts'

const peerId = z.string().max(128).transform(asPeerId)
/** False is a dry run, which loads and reserves nothing. */
const open = z.boolean()
/** Whether the target lacks processor time. */
const isOverloaded = z.boolean()

/** Asks a member to relay to another. The reply describes its link to the target. */
export const askRelay = message({
  name: 'node.circuit.ask',
  request: z.object({ to: peerId, open }),
  reply: z.object({
    rttMs: z.number().nonnegative().optional(),
    bytesPerSecond: z.number().positive().optional(),
    /** Relayed connections that it carries already. */
    circuits: z.int().nonnegative(),
    isOverloaded,
  }),
  from: 'peers',
})

/** A relay announces a caller to the target, which then makes its reservation. */
export const expectCircuit = message({
  name: 'node.circuit.expect',
  request: z.object({ from: peerId, open }),
  reply: z.object({ isOverloaded }),
  from: 'peers',
})
