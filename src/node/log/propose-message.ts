import { z } from 'zod'
import { message } from '../../base/index.ts'
import { dhtCommandSchema } from '../../dht/index.ts'
import { logPosition, memberCommand } from '../../gossip/index.ts'
import { jobsCommand } from '../../rdd/index.ts'
import { invitationCommand } from './invitations.machine.ts'
import type { VersionCommand } from './mesh-version.machine.ts'
import type { LogCommand } from './replicated-state.machine.ts'
import { runsCommand } from './runs/runs-command.ts'
import { readersCommand } from '../messages/reader-messages.ts'
import { smallQueriesCommand } from '../messages/small-query-messages.ts'

const versionCommand: z.ZodType<VersionCommand> = z.object({
  type: z.literal('raise-version'),
  version: z.int().positive(),
  program: z.string().max(64),
})

/** `position` is how far the proposer's own log reaches. It is not stored in the entry. */
const proposal = z.object({ position: logPosition.optional() })

/** A command for the replicated log. It is validated before it is appended, because every peer must apply it. */
const logCommand: z.ZodType<LogCommand & z.infer<typeof proposal>> = z.discriminatedUnion('part', [
  proposal.extend({ part: z.literal('gossip'), command: memberCommand }),
  proposal.extend({ part: z.literal('dht'), command: dhtCommandSchema }),
  proposal.extend({ part: z.literal('rdd'), command: jobsCommand }),
  proposal.extend({ part: z.literal('mesh'), command: versionCommand }),
  proposal.extend({ part: z.literal('invitations'), command: invitationCommand }),
  proposal.extend({ part: z.literal('readers'), command: readersCommand }),
  proposal.extend({ part: z.literal('runs'), command: runsCommand }),
  proposal.extend({ part: z.literal('queries'), command: smallQueriesCommand }),
])

/** Asks the leader to commit a command, and returns the result of applying it. It is idempotent if the command is. */
export const proposeCommand = message({
  name: 'node.log.propose',
  from: 'peers',
  request: logCommand,
  reply: z.object({ index: z.int().nonnegative(), result: z.unknown() }),
})
