import { Command, Option, type Command as CommandType } from 'commander'
import { parseResources } from '../../base/resources.ts'
import { PEER } from '../../node/config.ts'
import { byteCount, settingsOf, shared, wholeNumber } from '../settings.ts'
import type { UpOptions } from '../mesh/mesh-up.ts'

export function upCommand(): CommandType {
  const command = new Command('up')
    .description(
      'Start a mesh on this machine. If one exists, start its stopped peers. Without --listen, each peer counts as a separate host for replica placement.',
    )
    .option(
      '--peers <n>',
      'number of peers (default: the previous number, or 3; with --listen, 1)',
      wholeNumber('--peers', 1, 64),
    )
    .option(
      '--listen <address>',
      'listen address, such as 0.0.0.0, so that other machines can join; ports count up from 4001 (default: the previous address, or 127.0.0.1)',
    )
    .option(
      '--workers <n>',
      'task workers per peer (default: the cores divided among the peers, fewer if memory is low)',
      wholeNumber('--workers', 1, 1024),
    )
    .option(
      '--resources <labels>',
      'counted labels of each peer, which tasks ask for with withResources(), such as gpu=1,ssd=2 (repeatable)',
      parseResources,
    )
    .addOption(
      new Option(
        '--tasks <place>',
        'run tasks in child processes or in threads of the peer (default: processes on Linux, elsewhere threads)',
      ).choices(['processes', 'threads']),
    )
    .option(
      '--memory <size>',
      'memory budget per peer, on top of an idle peer, such as 512mb (default: based on system memory)',
      byteCount('--memory', PEER.memoryBytesMin),
    )
    .option(
      '--cache-memory <size>',
      'memory for cached partitions per peer, such as 256mb (default: a quarter of --memory, or an eighth of the system memory available to its workers)',
      byteCount('--cache-memory', 0),
    )
    .option(
      '--cache-disk <size>',
      'disk space for cached partitions, for storage levels such as DISK_ONLY (default: 8gb)',
      byteCount('--cache-disk', 0),
    )
    .option(
      '--packages-disk <size>',
      'disk space for the packages and files that programs send (default: 16gb)',
      byteCount('--packages-disk', 0),
    )
    .option(
      '--packages <dir>',
      'directory whose node_modules has the npm packages that programs cannot send (default: the directory that contains .shoal)',
    )
    .option('--dir <dir>', 'directory that contains .shoal (default: search upwards, or create it here)')
    .option(
      '--http <address>',
      'HTTP server address of each peer, such as 0.0.0.0 (default: 127.0.0.1 and the first free port from 4040)',
    )
    .option('--no-http', 'disable the HTTP server')
    .option('--allow-chaos', 'let `shoal chaos` inject network partitions and full disks')
    .option('--foreground', 'stay in the foreground, and stop all peers on Ctrl-C')
  return shared(
    command,
    'shoal up --peers 5',
    'shoal up --peers 2 --memory 512mb',
    'shoal up --listen 0.0.0.0',
  ).action(async (options: UpOptions, self: CommandType) => {
    const { up } = await import('../mesh/mesh-up.ts')
    await up(options, settingsOf(self))
  })
}
