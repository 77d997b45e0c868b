import { Command } from 'commander'
import { RUN_LIMITS, RUNS } from '../../node/run-config.ts'
import { byteCount, duration, settingsOf, several, shared, wholeNumber } from '../settings.ts'
import type { SubmitOptions } from '../submit/submit-job.ts'

export function submitCommand(): Command {
  const command = new Command('submit')
    .description(
      'Run a program in the mesh, once or on a schedule. The file is one that `shoal run` takes. It runs on a peer, ' +
        'and starts again on another if that peer is lost. Put arguments that begin with a dash after `--`.',
    )
    .argument('<file>', 'job module')
    .argument('[args...]', 'arguments for the program')
    .option('--name <name>', 'name of the run or schedule (default: the file name)')
    .option('--schedule <cron>', 'run it at these times instead of now; replaces the schedule of that name')
    .option('--time-zone <zone>', 'time zone of the schedule and the program (default: the local one)')
    .option(
      '--retries <n>',
      'start it again up to n times if it fails (default: 0)',
      wholeNumber('--retries', 0, RUN_LIMITS.retriesMax),
    )
    .option(
      '--memory <size>',
      'memory limit of its process (default: 2g)',
      byteCount('--memory', RUNS.memoryBytesMin),
    )
    .option(
      '--timeout <time>',
      'fail an attempt that takes longer, such as 90m (default: no limit)',
      duration('--timeout'),
    )
    .option('--env <name[=value]>', 'environment variable for it and its tasks; repeatable', several)
    .option('--files <pattern>', 'further files to send, which no import names; repeatable', several)
    .option('--packages <name>', 'further package to send, which no import names; repeatable', several)
  shared(
    command,
    'shoal submit nightly.ts 2027-01-04',
    'shoal submit --wait --env DATABASE_URL nightly.ts -- --dry-run',
    "shoal submit nightly.ts --name nightly --schedule '0 3 * * *' --time-zone Europe/Berlin",
  )
  return command
    .option('--wait', 'print its output until it ends, and exit with its exit code')
    .action(
      async (file: string, args: string[], options: SubmitOptions & { wait: boolean }, self: Command) => {
        // The value is also true by default, as the opposite of --no-wait.
        const follow = options.wait && self.getOptionValueSource('wait') === 'cli'
        const { submitJob } = await import('../submit/submit-job.ts')
        await submitJob(file, args, { ...options, follow }, settingsOf(self))
      },
    )
}
