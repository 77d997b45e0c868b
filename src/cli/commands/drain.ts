import { Command, type Command as CommandType } from 'commander'
import { settingsOf, shared } from '../settings.ts'
import type { DrainOptions } from '../mesh/mesh-drain.ts'

export function drainCommand(): CommandType {
  const command = new Command('drain')
    .description(
      'Decommission a peer. Its replicas are copied to other peers and verified, and another peer takes over its vote. Then it leaves the mesh and stops.',
    )
    .argument('<peer>', 'peer name or id')
    .option('--cancel', 'cancel the drain: the peer stays and stores its share of the data again')
    .option('--for-good', 'keep the peer out even if it restarts, until `shoal start` or --cancel')
    .option('--degraded', 'proceed even if too few peers remain for the replication factor')
  return shared(command, 'shoal drain p4', 'shoal drain p4 --cancel').action(
    async (peer: string, options: DrainOptions, self: CommandType) => {
      const { drain } = await import('../mesh/mesh-drain.ts')
      await drain(peer, options, settingsOf(self))
    },
  )
}

export function forgetCommand(): CommandType {
  const command = new Command('forget')
    .description(
      'Remove a dead peer from the mesh. Use it when the peer will not be restarted; it takes effect at once.',
    )
    .argument('<peer>', 'peer name or id')
  return shared(command, 'shoal forget p4').action(
    async (peer: string, _options: unknown, self: CommandType) => {
      const { forget } = await import('../mesh/mesh-drain.ts')
      await forget(peer, settingsOf(self))
    },
  )
}

export function weighCommand(): CommandType {
  const command = new Command('weigh')
    .description(
      'Set the storage weight of a running peer. Its share of the data is proportional to its weight; with 0 it stores none.',
    )
    .argument('<peer>', 'peer name or id')
    .argument('<weight>', '0 to 1000; peers start with 1')
  return shared(command, 'shoal weigh p4 2').action(
    async (peer: string, weight: string, _options: unknown, self: CommandType) => {
      const { weigh } = await import('../mesh/mesh-drain.ts')
      await weigh(peer, weight, settingsOf(self))
    },
  )
}
