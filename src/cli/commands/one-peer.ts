import { Command, type Command as CommandType } from 'commander'
import { settingsOf, shared } from '../settings.ts'

const DIR = 'folder that holds .shoal (default: the nearest above that has one)'

export function stopCommand(): CommandType {
  const command = new Command('stop')
    .description('Stop one peer that runs here. Its data stays: `shoal start` brings it back.')
    .argument('<peer>', 'its name')
    .option('--kill', 'end its process at once, as when a machine loses its power')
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
    .description('Start one peer that has data here, with its options of last time.')
    .argument('<peer>', 'its name')
    .option('--dir <dir>', DIR)
  return shared(command, 'shoal start p2').action(
    async (peer: string, options: { dir?: string }, self: CommandType) => {
      const { startOne } = await import('../peer/one-peer.ts')
      await startOne(peer, options, settingsOf(self))
    },
  )
}
