import { Command, type Command as CommandType } from 'commander'
import { settingsOf, shared } from '../settings.ts'

const DIR = 'directory that contains .shoal (default: search upwards from here)'

export function stopCommand(): CommandType {
  const command = new Command('stop')
    .description('Stop one local peer. Its data stays on disk, and `shoal start` restarts it.')
    .argument('<peer>', 'peer name')
    .option('--kill', 'kill the process at once, to simulate a crash')
    .option('--dir <dir>', DIR)
  return shared(command, 'shoal stop p2', 'shoal stop p2 --kill').action(
    async (peer: string, options: { dir?: string; kill?: boolean }, self: CommandType) => {
      const { stopOne } = await import('../peer/one-peer.ts')
      await stopOne(peer, options, settingsOf(self))
    },
  )
}

export function startCommand(): CommandType {
  const command = new Command('start')
    .description('Restart one local peer. It uses the options of its last start.')
    .argument('<peer>', 'peer name')
    .option('--dir <dir>', DIR)
  return shared(command, 'shoal start p2').action(
    async (peer: string, options: { dir?: string }, self: CommandType) => {
      const { startOne } = await import('../peer/one-peer.ts')
      await startOne(peer, options, settingsOf(self))
    },
  )
}
