import type { Command } from 'commander'
import { numberFrom, wholeNumber } from '../settings.ts'
import { command } from './command-builder.ts'

export function statusCommand(): Command {
  return command(
    'status',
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
    .examples('shoal status', 'shoal status --check', 'shoal status --watch', 'shoal status --peer p2 --json')
    .action(async (options, settings) => {
      if (options.check) await (await import('../mesh/mesh-check.ts')).showCheck(settings)
      else await (await import('../mesh/mesh-status.ts')).showStatus(options, settings)
    })
}

export function reportCommand(): Command {
  return command(
    'report',
    'Show details of each peer. Lists its version, disk, replicas, scrub progress, log position and load.',
  )
    .examples('shoal report', 'shoal report --json')
    .runs(async () => (await import('../mesh/mesh-report.ts')).showReport)
}

export function leaderCommand(): Command {
  return command('leader', 'Show the current leader.')
    .option('--why', 'also show its votes, the progress of its followers, and earlier elections')
    .examples('shoal leader', 'shoal leader --why')
    .action(async ({ why }, settings) => {
      if (why) await (await import('../mesh/election-report.ts')).showElection(settings)
      else await (await import('../mesh/mesh-status.ts')).showLeader(settings)
    })
}

export function logsCommand(): Command {
  return command('logs', 'Show the logs of local peers. With --json, print the raw JSON lines.')
    .argument('[peer]', 'peer name (default: all peers, merged by time)')
    .option('-f, --follow', 'print new lines until Ctrl-C')
    .option('-n, --lines <n>', 'number of lines (default: 100)', wholeNumber('--lines', 0, 1_000_000))
    .option('--dir <dir>', 'directory that contains .shoal (default: search upwards from here)')
    .examples('shoal logs', 'shoal logs p2 --follow')
    .runs(async () => (await import('../log/show-logs.ts')).showLogs)
}
