import { Command, Option, type Command as CommandType } from 'commander'
import { PEER } from '../../node/config.ts'
import { byteCount, settingsOf, several, shared, wholeNumber, numberFrom } from '../settings.ts'
import { givenOptions } from '../option-sources.ts'
import type { PeerProcessOptions } from '../peer/peer-process.ts'

/** A smaller log would not hold what a peer says at its start. */
const LOG_BYTES_MIN = 64 * 1024

export function peerCommand(): CommandType {
  const command = new Command('peer')
    .description('Run one peer in the foreground, until Ctrl-C.')
    .option('--data <dir>', 'its data directory, of one peer at a time', '.shoal/peers/NAME')
    .option(
      '--join <address>',
      'a peer of the mesh to join (again for more); without any, a new mesh begins',
      several,
    )
    .option('--mesh-key <file>', "the mesh's secret, needed to join", '.shoal/mesh.key')
    .option('--name <name>', 'shown to people', 'p1')
    .option(
      '--listen <address>',
      'where to listen (again for more), such as 10.0.0.1:4001 (default: 127.0.0.1, at the port of last time)',
      several,
    )
    .option(
      '--announce <address>',
      'what others are told to dial instead (again for more): behind NAT, or in a container',
      several,
    )
    .option('--host <label>', "copies are spread over hosts first (default: the machine's name)")
    .option('--zone <label>', 'and over zones before that')
    .option(
      '--weight <n>',
      'share of the data it takes, relative to the others (default: as it was, else 1)',
      numberFrom('--weight', 0, 1_000),
    )
    .option(
      '--copy-rate <mib>',
      'MiB per second that it pulls for repair and slot moves (default: 32)',
      numberFrom('--copy-rate', 1, 100_000),
    )
    .option(
      '--workers <n>',
      'threads for tasks (default: one for each core; fewer where memory is scarce)',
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
      'what it may take beside that of an idle peer, such as 512mb: for tasks, cached partitions and outputs (default: as the machine has)',
      byteCount('--memory', PEER.memoryBytesMin),
    )
    .option(
      '--cache-memory <size>',
      'memory for cached partitions, such as 256mb (default: a quarter of --memory, or an eighth of what the machine has for its workers)',
      byteCount('--cache-memory', 0),
    )
    .option(
      '--cache-disk <size>',
      'disk for them, for levels such as DISK_ONLY (default: 8gb)',
      byteCount('--cache-disk', 0),
    )
    .option(
      '--packages <dir>',
      'folder with the node_modules of packages that closures use (default: the working directory)',
    )
    .option(
      '--http <address>',
      'where to serve HTTP, such as 10.0.0.1:4040 (default: 127.0.0.1, at the port of last time, else the first free one from 4040 on)',
    )
    .option('--no-http', 'serve no HTTP')
    .addOption(
      new Option('--http-open <whom>', 'let readers in without a token, in a closed network').choices([
        'read',
      ]),
    )
    .option(
      '--http-host <name>',
      'a name by which clients call it, beside its own addresses (again for more)',
      several,
    )
    .option('--http-cert <file>', 'certificate (PEM), to serve HTTPS')
    .option('--http-key <file>', 'and its private key')
    .option('--allow-chaos', 'obey `shoal chaos` when it cuts this peer off or fills its disk')
    .option('--log <file>', 'append the log to a file, which SIGHUP opens anew (default: stderr)')
    .option(
      '--log-size <size>',
      'put the file aside as FILE.1 when it has this size, such as 10mb, and keep three of them (default: never)',
      byteCount('--log-size', LOG_BYTES_MIN),
    )
  const own = [...command.options]
  command
    .option(
      '--config <file>',
      'take options that are not given here from a file with lines such as SHOAL_LISTEN=10.0.0.1:4001',
    )
    .addHelpText(
      'after',
      '\nEach of its own options may also stand in the environment: SHOAL_MESH_KEY is --mesh-key.',
    )
  return shared(
    command,
    'shoal peer --name p1 --listen 10.0.0.1:4001',
    'shoal peer --name p2 --join 10.0.0.1:4001 --mesh-key mesh.key --listen 0.0.0.0:4001',
    'shoal peer --config /etc/shoal/peer.conf',
  ).action(async ({ config }: { config?: string }, self: CommandType) => {
    const options: PeerProcessOptions = givenOptions(self, own, config)
    const { runPeer } = await import('../peer/peer-process.ts')
    await runPeer(options, settingsOf(self))
  })
}
