import { Command, type Command as CommandType } from 'commander'
import { settingsOf, shared } from '../settings.ts'

export function downCommand(): CommandType {
  const command = new Command('down')
    .description('Stop all local peers. Their data stays on disk, and `shoal up` restarts them.')
    .option('--dir <dir>', 'directory that contains .shoal (default: search upwards from here)')
  return shared(command, 'shoal down').action(async (options: { dir?: string }, self: CommandType) => {
    const { down } = await import('../mesh/mesh-down.ts')
    await down(options, settingsOf(self))
  })
}
