import { Command, type Command as CommandType } from 'commander'
import { settingsOf, shared } from '../settings.ts'

export function openCommand(): CommandType {
  const command = new Command('open')
    .description('Open the page that a peer serves in the browser, or print its address where there is none.')
    .argument('[peer]', 'name of the peer (default: the one that answers)')
    .option('--print', 'print the address, with the token')
  return shared(command, 'shoal open', 'shoal open p2', 'shoal open --print').action(
    async (peer: string | undefined, options: { print?: true }, self: CommandType) => {
      const { openPage } = await import('../mesh/open-page.ts')
      await openPage(peer, options, settingsOf(self))
    },
  )
}

export function tokenCommand(): CommandType {
  const command = new Command('token')
    .description(
      'Print what programs need to come in over HTTP. Whoever has it can read and change all files.',
    )
    .option(
      '--hadoop <file>',
      'write it into a file for HADOOP_TOKEN_FILE_LOCATION, for the peers that run now',
    )
    .option(
      '--address <address...>',
      'with --hadoop: also for this HOST:PORT (a proxy, a published port) or name service',
    )
  return shared(
    command,
    'shoal token',
    'curl -H "Authorization: Bearer $(shoal token)" http://127.0.0.1:4040/metrics',
    'shoal token --hadoop shoal.token',
  ).action(async (options: { hadoop?: string; address?: string[] }, self: CommandType) => {
    if (options.address !== undefined && options.hadoop === undefined)
      self.error('error: --address needs --hadoop')
    const { showToken } = await import('../mesh/open-page.ts')
    await showToken(options, settingsOf(self))
  })
}
