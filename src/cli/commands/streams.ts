import type { Command } from 'commander'
import { command } from './command-builder.ts'

export function streamsCommand(): Command {
  const remove = command(
    'remove',
    'Move a checkpoint that no program holds to the trash. Its loop then starts from scratch.',
  )
    .argument('<name>', 'name of the checkpoint')
    .examples('shoal streams remove load-events')
    .runs(async () => (await import('../mesh/streams.ts')).removeStream)
  return command('streams', "List or remove streams' checkpoints, with backlogs.")
    .examples('shoal streams')
    .runs(async () => (await import('../mesh/streams.ts')).showStreams)
    .addCommand(remove)
}
