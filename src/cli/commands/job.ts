import { Command } from 'commander'
import { settingsOf, shared } from '../settings.ts'

export function jobCommand(): Command {
  const command = new Command('job')
    .description(
      'Show the history or result of a job. The history lists its stages, peers, slowest tasks, failures and skew. For a query it shows the text and steps; for a run of a submitted program, the attempts, jobs and last lines of output.',
    )
    .argument('[job]', 'job, query or run id from `shoal jobs` (default: the latest)')
    .option(
      '--follow',
      'print events as they happen, until the job ends; for a run, print its output and exit with its exit code',
    )
    .option('--output', "print a run's retained output, from all attempts")
    .option('--timeline', 'draw a timeline of tasks by peer')
    .option('--events', 'print the raw job events as JSON lines')
  command.addCommand(resultCommand()).addCommand(resumeCommand()).addCommand(cancelCommand())
  return shared(command, 'shoal job 1f0c9a2b3d4e/7 --timeline', 'shoal job --follow').action(
    async (
      job: string | undefined,
      {
        follow = false,
        timeline = false,
        events = false,
        output = false,
      }: Partial<Record<'follow' | 'timeline' | 'events' | 'output', boolean>>,
      self: Command,
    ) => {
      const { showJob } = await import('../mesh/show-job.ts')
      await showJob(job, { follow, timeline, events, output }, settingsOf(self))
    },
  )
}

function resumeCommand(): Command {
  const command = new Command('resume')
    .description(
      'Resume a failed detached save. Computes only the missing parts, and exits as soon as the job is running again.',
    )
    .argument('<job>', 'job id from `shoal jobs`')
  return shared(command, 'shoal job resume 1f0c9a2b3d4e/1').action(
    async (job: string, _options: unknown, self: Command) => {
      const { resumeJob } = await import('../job/resume-job.ts')
      await resumeJob(job, settingsOf(self))
    },
  )
}

function resultCommand(): Command {
  const command = new Command('result')
    .description(
      'Wait for a detached job and print its result. Prints one element per line, then deletes the result from the mesh. Ctrl-C does not cancel the job. For a run, prints its output and exits with its exit code.',
    )
    .argument('<job>', 'job id from `shoal run --detach` or `shoal jobs`')
    .option('--keep', 'leave the result in the mesh until it expires')
  return shared(command, 'shoal job result 1f0c9a2b3d4e/1').action(
    async (job: string, { keep = false }: { keep?: boolean }, self: Command) => {
      const { showResult } = await import('../job/job-result.ts')
      await showResult(job, keep, settingsOf(self))
    },
  )
}

export function jobsCommand(): Command {
  const command = new Command('jobs').description(
    'List running and recent jobs, queries and runs. The newest is last. A run is one execution of a submitted program.',
  )
  return shared(command, 'shoal jobs', 'shoal jobs --json').action(
    async (_options: unknown, self: Command) => {
      const { showJobs } = await import('../mesh/mesh-jobs.ts')
      await showJobs(settingsOf(self))
    },
  )
}

export function cancelCommand(): Command {
  const command = new Command('cancel')
    .description(
      'Cancel a running job, query or run. It may belong to any client. A cancelled run is not retried, but its schedule stays. For a failed detached save, removes the finished parts.',
    )
    .argument('<job>', 'job, query or run id from `shoal jobs`')
    .option('--reason <text>', 'reason reported to clients that wait for the job')
  return shared(command, 'shoal cancel 1f0c9a2b3d4e/7').action(
    async (job: string, options: { reason?: string }, self: Command) => {
      const { cancelRunning } = await import('../mesh/mesh-jobs.ts')
      await cancelRunning(job, options.reason, settingsOf(self))
    },
  )
}
