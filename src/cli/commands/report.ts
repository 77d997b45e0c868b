import { Command, type Command as CommandType } from 'commander'
import { settingsOf, shared } from '../settings.ts'

export function reportCommand(): CommandType {
  const command = new Command('report').description(
    'Show details of each peer. These are its disk, replicas, scrub progress, log position and load.',
  )
  return shared(command, 'shoal report', 'shoal report --json').action(
    async (_options: unknown, self: CommandType) => {
      const { showReport } = await import('../mesh/mesh-report.ts')
      await showReport(settingsOf(self))
    },
  )
}
