import { Command, type Command as CommandType } from 'commander'
import { settingsOf, shared, wholeNumber } from '../settings.ts'
import type { LogsOptions } from '../log/show-logs.ts'

export function logsCommand(): CommandType {
  const command = new Command('logs')
    .description('Show the logs of local peers. With --json, print the raw JSON lines.')
    .argument('[peer]', 'peer name (default: all peers, merged by time)')
    .option('-f, --follow', 'print new lines until Ctrl-C')
    .option('-n, --lines <n>', 'number of lines (default: 100)', wholeNumber('--lines', 0, 1_000_000))
    .option('--dir <dir>', 'directory that contains .shoal (default: search upwards from here)')
  return shared(command, 'shoal logs', 'shoal logs p2 --follow').action(
    async (peer: string | undefined, options: LogsOptions, self: CommandType) => {
      const { showLogs } = await import('../log/show-logs.ts')
      await showLogs(peer, options, settingsOf(self))
    },
  )
}
