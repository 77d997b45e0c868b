import type { Command } from 'commander'
import { RUN_LIMITS, RUNS } from '../../node/run-config.ts'
import { hasWaitFlag, byteCount, duration, several, wholeNumber } from '../settings.ts'
import { command } from './command-builder.ts'

export function submitCommand(): Command {
  return command(
    'submit',
    'Run a program in the mesh, once or on a schedule. It takes the same files as `shoal run`. The program runs on a peer, ' +
      'and restarts on another if that peer is lost. Put arguments that begin with a dash after `--`.',
  )
    .argument('<file>', 'job module')
    .argument('[args...]', 'arguments for the program')
    .option('--name <name>', 'name of the run or schedule (default: the file name)')
    .option(
      '--replace',
      'take the place of the unfinished run of that name, such as a stream with older code',
    )
    .option('--schedule <cron>', 'run it at these times instead of now; replaces the schedule of that name')
    .option('--time-zone <zone>', 'time zone of the schedule and the program (default: the local one)')
    .option(
      '--retries <n>',
      'restart it up to n times (at most 10) if it fails, after a delay that doubles from 5 s to 5 min (default: 0)',
      wholeNumber('--retries', 0, RUN_LIMITS.retriesMax),
    )
    .option(
      '--memory <size>',
      'limit on the resident memory of its process, without subprocesses; three quarters are heap (default: 2g)',
      byteCount('--memory', RUNS.memoryBytesMin),
    )
    .option(
      '--timeout <time>',
      'fail an attempt that takes longer, such as 90m; a run that hangs blocks its schedule (default: no limit)',
      duration('--timeout'),
    )
    .option(
      '--env <name[=value]>',
      'environment variable for the program and its tasks, with the local value if none is given; stored encrypted, unlike arguments (repeatable)',
      several,
    )
    .option(
      '--files <pattern>',
      'also send these files, which the program does not import (repeatable)',
      several,
    )
    .option(
      '--packages <name>',
      'also send this npm package, which the program does not import (repeatable)',
      several,
    )
    .examples(
      'shoal submit nightly.ts 2027-01-04',
      'shoal submit --wait --env DATABASE_URL nightly.ts -- --dry-run',
      'shoal submit clicks.ts --name clicks --replace',
      "shoal submit nightly.ts --name nightly --schedule '0 3 * * *' --time-zone Europe/Berlin",
    )
    .action(async (file, args, options, settings, self) => {
      const { submitJob } = await import('../submit/submit-job.ts')
      await submitJob(file, args, { ...options, follow: hasWaitFlag(self) }, settings)
    })
    .option('--wait', 'print its output until it ends, and exit with its exit code')
}
