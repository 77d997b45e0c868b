import { Command, Option, type Command as CommandType } from 'commander'
import { PEER } from '../../node/config.ts'
import { byteCount, settingsOf, shared, wholeNumber } from '../settings.ts'
import type { UpOptions } from '../mesh/mesh-up.ts'

export function upCommand(): CommandType {
  const command = new Command('up')
    .description(
      'Start a mesh of peers on this machine, or what is missing of one. Each counts as a host of its own, so that copies are spread as over machines.',
    )
    .option('--peers <n>', 'how many (default: as many as there were, else 3)', wholeNumber('--peers', 1, 64))
    .option(
      '--workers <n>',
      'threads of each (default: the cores, shared out; fewer where memory is scarce)',
      wholeNumber('--workers', 1, 1024),
    )
    .addOption(
      new Option(
        '--tasks <place>',
        'run tasks in processes of their own, or in threads of the peer (default: processes on Linux, elsewhere threads)',
      ).choices(['processes', 'threads']),
    )
    .option(
      '--memory <size>',
      'memory of each, such as 512mb, beside that of an idle peer (default: as the machine has)',
      byteCount('--memory', PEER.memoryBytesMin),
    )
    .option(
      '--cache-memory <size>',
      'memory for cached partitions of each, such as 256mb (default: a quarter of --memory, or an eighth of what the machine has for its workers)',
      byteCount('--cache-memory', 0),
    )
    .option(
      '--cache-disk <size>',
      'disk for them, for levels such as DISK_ONLY (default: 8gb)',
      byteCount('--cache-disk', 0),
    )
    .option(
      '--packages <dir>',
      'folder with the node_modules of packages that closures use (default: the folder that holds .shoal)',
    )
    .option('--dir <dir>', 'folder that holds .shoal (default: the nearest above that has one, else here)')
    .option(
      '--http <address>',
      'where each serves HTTP, such as 0.0.0.0 (default: 127.0.0.1, at the first free port from 4040 on)',
    )
    .option('--no-http', 'serve no HTTP')
    .option('--allow-chaos', 'let `shoal chaos` cut these peers off and fill their disks')
    .option('--foreground', 'stay, and stop them all on Ctrl-C')
  return shared(command, 'shoal up --peers 5', 'shoal up --peers 2 --memory 512mb').action(
    async (options: UpOptions, self: CommandType) => {
      const { up } = await import('../mesh/mesh-up.ts')
      await up(options, settingsOf(self))
    },
  )
}
