import { Command, type Command as CommandType } from 'commander'
import { settingsOf, shared } from '../settings.ts'

export function leaderCommand(): CommandType {
  const command = new Command('leader')
    .description('Show the current leader.')
    .option('--why', 'also show its votes, the progress of its followers, and earlier elections')
  return shared(command, 'shoal leader', 'shoal leader --why').action(
    async ({ why }: { why?: boolean }, self: CommandType) => {
      if (why === true) {
        const { showElection } = await import('../mesh/election-report.ts')
        await showElection(settingsOf(self))
        return
      }
      const { showLeader } = await import('../mesh/mesh-status.ts')
      await showLeader(settingsOf(self))
    },
  )
}
