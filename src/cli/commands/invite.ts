import { Command, Option } from 'commander'
import { parseResources } from '../../base/resources.ts'
import { PEER } from '../../node/config.ts'
import type { JoinOptions } from '../mesh/mesh-join.ts'
import { byteCount, settingsOf, several, shared, wholeNumber } from '../settings.ts'

export function inviteCommand(): Command {
  const command = new Command('invite')
    .description(
      'Print a command that adds another machine. Run it there. Its invitation code works once, within an hour.',
    )
    .option(
      '--address <address>',
      'host and port at which the new machine reaches this peer (repeatable; default: its advertised addresses)',
      several,
    )
  return shared(command, 'shoal invite', 'ssh new-machine "$(shoal invite)"').action(
    async ({ address }: { address?: string[] }, self: Command) => {
      const { printInvitation } = await import('../mesh/mesh-invite.ts')
      await printInvitation(address, settingsOf(self))
    },
  )
}

export function joinCommand(): Command {
  const peerOptions = [
    new Option(
      '--peers <n>',
      'number of peers, for a large machine; they divide --workers and --memory, use consecutive ports, and the first gets all --resources (default: the previous number, or 1)',
    ).argParser(wholeNumber('--peers', 1, 64)),
    new Option(
      '--name <name>',
      'peer name; further peers are NAME-2, NAME-3 and so on (default: the hostname)',
    ),
    new Option(
      '--data <dir>',
      'data directory, or the parent of those of several peers (default: ~/.shoal/peers/NAME)',
    ),
    new Option(
      '--listen <address>',
      'listen address (default: 0.0.0.0:4001, or a free port if that is taken)',
    ),
    new Option(
      '--announce <address>',
      'address to advertise instead of the listen address, behind NAT or in a container (repeatable)',
    ).argParser(several),
    new Option('--host <label>', 'failure domain: replicas are spread across hosts (default: the hostname)'),
    new Option('--zone <label>', 'wider failure domain, such as a rack'),
    new Option(
      '--workers <n>',
      'number of task workers (default: one per core, fewer if memory is low)',
    ).argParser(wholeNumber('--workers', 1, 1024)),
    new Option('--memory <size>', 'memory budget, such as 512mb (default: based on system memory)').argParser(
      byteCount('--memory', PEER.memoryBytesMin),
    ),
    new Option(
      '--resources <labels>',
      'custom resources that tasks can request, such as gpu=1,ssd=2 (repeatable)',
    ).argParser(parseResources),
    new Option(
      '--http <address>',
      'HTTP server address (default: 127.0.0.1 and the first free port from 4040)',
    ),
    new Option('--no-http', 'disable the HTTP server'),
  ]
  const names = peerOptions.map(option => option.attributeName())
  const command = new Command('join')
    .description(
      'Join a mesh with a code from `shoal invite`. Starts a peer in the background. Without a code, restarts that peer with its last options, as after a reboot, and updates the stored addresses of the members. If joining is interrupted, run the same command again.',
    )
    .argument('[code...]', 'invitation code')
    .addOption(
      new Option('--client', 'store the key and addresses of the mesh, but start no peer').conflicts(names),
    )
    .option('--dir <dir>', 'directory that contains .shoal (default: SHOAL_HOME, or the home directory)')
  for (const option of peerOptions) command.addOption(option)
  const own = new Set([...names, 'client', 'dir'])
  return shared(
    command,
    'shoal join CODE',
    'shoal join CODE --peers 4',
    'shoal join CODE --client',
    'shoal join',
  ).action(async (words: string[], all: JoinOptions, self: Command) => {
    const options: JoinOptions = Object.fromEntries(Object.entries(all).filter(([name]) => own.has(name)))
    const { joinMesh } = await import('../mesh/mesh-join.ts')
    // A code that was line-wrapped arrives as several words.
    await joinMesh(words.length === 0 ? undefined : words.join(''), options, settingsOf(self))
  })
}
