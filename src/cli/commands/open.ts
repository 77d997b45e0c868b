import { Command } from 'commander'
import { settingsOf, shared } from '../settings.ts'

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
    .description('Print the HTTP access token. It grants read and write access to all files.')
    .option(
      '--hadoop <file>',
      'write a token file for HADOOP_TOKEN_FILE_LOCATION that covers the running peers',
    )
    .option(
      '--address <address...>',
      'with --hadoop: also cover this HOST:PORT (a proxy, a published port) or name service',
    )
  return shared(
    command,
    'shoal token',
    'curl -H "Authorization: Bearer $(shoal token)" http://127.0.0.1:4040/metrics',
    'shoal token --hadoop shoal.token',
  ).action(async (options: { hadoop?: string; address?: string[] }, self: Command) => {
    if (options.address !== undefined && options.hadoop === undefined)
      self.error('error: --address needs --hadoop')
    const { showToken } = await import('../mesh/web-access.ts')
    await showToken(options, settingsOf(self))
  })
}
