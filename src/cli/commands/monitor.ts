import { Command } from 'commander'
import type { LogsOptions } from '../log/show-logs.ts'
import type { StatusOptions } from '../mesh/mesh-status.ts'
import { numberFrom, settingsOf, shared, wholeNumber } from '../settings.ts'

export function statusCommand(): Command {
  const command = new Command('status')
    .description(
      'Show the health of the mesh. Lists the peers, the leader, the replication state, slow or broken links and any problems.',
    )
    .option(
      '--watch [seconds]',
      'refresh until Ctrl-C (default: every 2 s)',
      numberFrom('--watch', 0.1, 86_400),
    )
    .option('--all', 'list every peer (default: a summary if there are more than 20)')
    .option(
      '--check',
      'print only problems, for monitoring; exits with 0 if healthy, 3 if degraded, 4 if there is no leader or partitions are missing, and 1 if no peer answers',
    )
  return shared(
    command,
    'shoal status',
    'shoal status --check',
    'shoal status --watch',
    'shoal status --peer p2 --json',
  ).action(async ({ check, ...options }: StatusOptions & { check?: true }, self: Command) => {
    if (check === true) {
      const { showCheck } = await import('../mesh/mesh-check.ts')
      await showCheck(settingsOf(self))
      return
    }
    const { showStatus } = await import('../mesh/mesh-status.ts')
    await showStatus(options, settingsOf(self))
  })
}

export function reportCommand(): Command {
  const command = new Command('report').description(
    'Show details of each peer. Lists its version, disk, replicas, scrub progress, log position and load.',
  )
  return shared(command, 'shoal report', 'shoal report --json').action(
    async (_options: unknown, self: Command) => {
      const { showReport } = await import('../mesh/mesh-report.ts')
      await showReport(settingsOf(self))
    },
  )
}

export function leaderCommand(): Command {
  const command = new Command('leader')
    .description('Show the current leader.')
    .option('--why', 'also show its votes, the progress of its followers, and earlier elections')
  return shared(command, 'shoal leader', 'shoal leader --why').action(
    async ({ why }: { why?: boolean }, self: Command) => {
      if (why === true) {
        const { showElection } = await import('../mesh/election-report.ts')
        await showElection(settingsOf(self))
        return
      }
      const { showLeader } = await import('../mesh/mesh-status.ts')
      await showLeader(settingsOf(self))
    },
  )
}

export function logsCommand(): Command {
  const command = new Command('logs')
    .description('Show the logs of local peers. With --json, print the raw JSON lines.')
    .argument('[peer]', 'peer name (default: all peers, merged by time)')
    .option('-f, --follow', 'print new lines until Ctrl-C')
    .option('-n, --lines <n>', 'number of lines (default: 100)', wholeNumber('--lines', 0, 1_000_000))
    .option('--dir <dir>', 'directory that contains .shoal (default: search upwards from here)')
  return shared(command, 'shoal logs', 'shoal logs p2 --follow').action(
    async (peer: string | undefined, options: LogsOptions, self: Command) => {
      const { showLogs } = await import('../log/show-logs.ts')
      await showLogs(peer, options, settingsOf(self))
    },
  )
}
