import type { Command } from 'commander'
import { parseResources } from '../../base/resources.ts'
import { PEER } from '../../node/config.ts'
import { givenOptions } from '../option-sources.ts'
import { byteCount, numberFrom, several, wholeNumber } from '../settings.ts'
import { command } from './command-builder.ts'
import { withPostgresOptions } from './postgres.ts'
import { withTemporaryOptions } from './temporary-options.ts'

/** The options of `shoal join` that describe a peer, which a client does not start. */
const PEER_OPTIONS =
  'peers name data listen announce host zone weight temporary notice workers memory resources http'.split(' ')
/** The options of `shoal join` that the environment may set too. */
const FROM_ENVIRONMENT = ['--temporary', '--notice']

export function inviteCommand(): Command {
  return command(
    'invite',
    'Print a command that adds another machine. Run it there. Its invitation code works once, within an hour.',
  )
    .option(
      '--address <address>',
      'host and port at which the new machine reaches this peer (repeatable; default: its advertised addresses)',
      several,
    )
    .option('--temporary', 'print a command that adds a temporary peer, which only runs tasks')
    .examples('shoal invite', 'shoal invite --temporary', 'ssh new-machine "$(shoal invite)"')
    .runs(async () => (await import('../mesh/mesh-invite.ts')).printInvitation)
}

export function joinCommand(): Command {
  return command(
    'join',
    'Join a mesh with a code from `shoal invite`. Starts a peer in the background. Without a code, restarts that peer with its last options, as after a reboot, and updates the stored addresses of the members. If joining is interrupted, run the same command again.',
  )
    .argument('[code...]', 'invitation code')
    .option('--client', 'store the key and addresses of the mesh, but start no peer')
    .conflicts(...PEER_OPTIONS)
    .option('--dir <dir>', 'directory that contains .shoal (default: SHOAL_HOME, or the home directory)')
    .option(
      '--peers <n>',
      'number of peers, for a large machine; they divide --workers and --memory, use consecutive ports, and the first gets all --resources (default: the previous number, or 1)',
      wholeNumber('--peers', 1, 64),
    )
    .option('--name <name>', 'peer name; further peers are NAME-2, NAME-3 and so on (default: the hostname)')
    .option(
      '--data <dir>',
      'data directory, or the parent of those of several peers (default: ~/.shoal/peers/NAME)',
    )
    .option('--listen <address>', 'listen address (default: 0.0.0.0:4001, or a free port if that is taken)')
    .option(
      '--announce <address>',
      'address to advertise instead of the listen address, behind NAT or in a container (repeatable)',
      several,
    )
    .option('--host <label>', 'failure domain: replicas are spread across hosts (default: the hostname)')
    .option('--zone <label>', 'wider failure domain, such as a rack')
    .option(
      '--weight <n>',
      'relative share of the data that each peer stores (default: the previous weight, or 1)',
      numberFrom('--weight', 0, 1_000),
    )
    .with(withTemporaryOptions)
    .option(
      '--workers <n>',
      'number of task workers (default: one per core, fewer if memory is low)',
      wholeNumber('--workers', 1, 1024),
    )
    .option(
      '--memory <size>',
      'memory budget, such as 512mb (default: based on system memory)',
      byteCount('--memory', PEER.memoryBytesMin),
    )
    .option(
      '--resources <labels>',
      'custom resources that tasks can request, such as gpu=1,ssd=2 (repeatable)',
      parseResources,
    )
    .option('--http <address>', 'HTTP server address (default: 127.0.0.1 and the first free port from 4040)')
    .option('--no-http', 'disable the HTTP server')
    .with(withPostgresOptions)
    .moreHelp('SHOAL_TEMPORARY sets --temporary, and SHOAL_NOTICE sets --notice.')
    .examples(
      'shoal join CODE',
      'shoal join CODE --temporary',
      'shoal join CODE --peers 4',
      'shoal join CODE --client',
      'shoal join',
    )
    .action(async (words, options, settings, self) => {
      const own = self.options.filter(({ long = '' }) => FROM_ENVIRONMENT.includes(long))
      const { joinMesh } = await import('../mesh/mesh-join.ts')
      await joinMesh(words, { ...options, ...givenOptions(self, own, undefined) }, settings)
    })
}
