import { Command, type Command as CommandType } from 'commander'
import type { RecoverOptions } from '../peer/recover.ts'
import { settingsOf, shared } from '../settings.ts'

export function recoverCommand(): CommandType {
  const command = new Command('recover')
    .description(
      'Recover from quorum loss or from a backup. Use it when a majority of the voters is permanently lost, or after restoring a data directory. The peers must be stopped.',
    )
    .argument('<dir...>', 'peer data directories, such as .shoal/peers/p1')
    .option('--inspect', 'only show what is readable in each directory, and which has the longest log')
    .option('--unsafe', 'make this peer the only voter of a new generation of the mesh')
    .option('--rejoin <mesh>', 'move these peers, with their blocks, to that generation')
    .option(
      '--restored',
      'mark the directories as restored from a backup: their peers catch up before they vote',
    )
    .option('--yes', 'do not ask for confirmation')
  return shared(
    command,
    'shoal recover --inspect .shoal/peers/*',
    'shoal recover --unsafe .shoal/peers/p2',
    'shoal recover --rejoin 0123…cdef .shoal/peers/p4',
    'shoal recover --restored .shoal/peers/p3',
  ).action(async (directories: string[], options: RecoverOptions, self: CommandType) => {
    const { recover } = await import('../peer/recover.ts')
    await recover(directories, options, settingsOf(self))
  })
}
