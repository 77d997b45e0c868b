import { Command, Option } from 'commander'
import type { TokenOptions } from '../mesh/web-access.ts'
import { duration, settingsOf, shared } from '../settings.ts'

export function openCommand(): Command {
  const command = new Command('open')
    .description('Open the web UI. Prints the URL if there is no browser.')
    .argument('[peer]', 'peer name (default: the connected peer)')
    .option('--print', 'print the URL, including the access token')
  return shared(command, 'shoal open', 'shoal open p2', 'shoal open --print').action(
    async (peer: string | undefined, options: { print?: true }, self: Command) => {
      const { openWebUi } = await import('../mesh/web-access.ts')
      await openWebUi(peer, options, settingsOf(self))
    },
  )
}

export function tokenCommand(): Command {
  const command = new Command('token')
    .description(
      'Print the HTTP access token. Without --scope, it grants read and write access to all files.',
    )
    .addOption(
      new Option(
        '--scope <scope>',
        'metrics allows only /metrics; read also allows the web UI, downloads and queries',
      ).choices(['metrics', 'read']),
    )
    .option(
      '--expires <time>',
      'with --scope: the lifetime, such as 12h or 30d (default: until the key is rotated)',
      duration('--expires'),
    )
    .option(
      '--hadoop <file>',
      'write a token file for HADOOP_TOKEN_FILE_LOCATION that covers the running peers',
    )
    .option(
      '--address <address...>',
      'with --hadoop: also cover this HOST:PORT, such as a proxy, or this HA nameservice',
    )
  return shared(
    command,
    'shoal token',
    'shoal token --scope read --expires 30d',
    'curl -H "Authorization: Bearer $(shoal token --scope metrics)" http://127.0.0.1:4040/metrics',
    'shoal token --hadoop shoal.token',
  ).action(async (options: TokenOptions, self: Command) => {
    if (options.address !== undefined && options.hadoop === undefined)
      self.error('error: --address needs --hadoop')
    if (options.expires !== undefined && options.scope === undefined)
      self.error('error: --expires needs --scope; the full token lasts until `shoal key rotate`')
    const { showToken } = await import('../mesh/web-access.ts')
    await showToken(options, settingsOf(self))
  })
}
