import { Command, type Command as CommandType } from 'commander'
import { settingsOf, shared } from '../settings.ts'

export function planCommand(): CommandType {
  const command = new Command('plan')
    .description('Predict the effect of a peer failure. Changes nothing.')
    .requiredOption(
      '--if-peer-dies <peer>',
      'peer name or id: show what would be re-replicated, between which peers, how long it would take, and which files would be at risk',
    )
  return shared(command, 'shoal plan --if-peer-dies p2').action(
    async ({ ifPeerDies }: { ifPeerDies: string }, self: CommandType) => {
      const { showFailurePlan } = await import('../mesh/mesh-plan.ts')
      await showFailurePlan(ifPeerDies, settingsOf(self))
    },
  )
}
