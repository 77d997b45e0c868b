import type { Command } from 'commander'
import { command } from './command-builder.ts'

export function streamsCommand(): Command {
  const remove = command(
    'remove',
    'Move a checkpoint that no program holds to the trash. Its loop then starts from scratch.',
  )
    .argument('<name>', 'name of the checkpoint')
    .examples('shoal streams remove load-events')
    .runs(async () => (await import('../submit/streams.ts')).removeStream)
  const files = command(
    'files',
    'List the files that a stream has set aside, and those of its unfinished batch.',
  )
    .argument('<name>', 'name of the checkpoint')
    .option('--all', 'list processed files too')
    .examples('shoal streams files load-events')
    .runs(async () => (await import('../submit/stream-files.ts')).showFiles)
  const skip = command('skip', 'Set a file aside until it is retried or its content changes.')
    .argument('<name>', 'name of the checkpoint')
    .argument('<path>', 'literal path of the file')
    .examples('shoal streams skip load-events /inbox/17.jsonl')
    .runs(async () => (await import('../submit/stream-files.ts')).skipFile)
  const retry = command('retry', 'Let a stream take a file again that it has set aside.')
    .argument('<name>', 'name of the checkpoint')
    .argument('<path>', 'literal path of the file')
    .option('--force', 'also if the file was loaded; its earlier rows stay')
    .examples('shoal streams retry load-events /inbox/17.jsonl')
    .runs(async () => (await import('../submit/stream-files.ts')).retryFile)
  return command('streams', 'List streams with their backlogs, and manage their files.')
    .examples('shoal streams')
    .runs(async () => (await import('../submit/streams.ts')).showStreams)
    .addCommand(files)
    .addCommand(skip)
    .addCommand(retry)
    .addCommand(remove)
}
