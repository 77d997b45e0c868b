import type { Command } from 'commander'
import { hasWaitFlag } from '../settings.ts'
import { command } from './command-builder.ts'

export function jobCommand(): Command {
  const result = command(
    'result',
    'Wait for a detached job and print its result. Prints one element per line, then deletes the result from the mesh. Ctrl-C does not cancel the job. For a run, prints its output and exits with its exit code.',
  )
    .argument('<job>', 'job id from `shoal run --detach` or `shoal jobs`')
    .option('--keep', 'leave the result in the mesh until it expires')
    .examples('shoal job result 1f0c9a2b3d4e/1')
    .runs(async () => (await import('../job/job-result.ts')).showResult)
  const resume = command(
    'resume',
    'Resume a failed detached save. Computes only the missing parts, and exits as soon as the job is running again.',
  )
    .argument('<job>', 'job id from `shoal jobs`')
    .examples('shoal job resume 1f0c9a2b3d4e/1')
    .runs(async () => (await import('../job/resume-job.ts')).resumeJob)
  return command(
    'job',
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
    .examples('shoal job 1f0c9a2b3d4e/7 --timeline', 'shoal job --follow')
    .action(async (job, options, settings, self) => {
      const { showJob } = await import('../mesh/jobs/show-job.ts')
      await showJob(job, hasWaitFlag(self) ? { ...options, follow: true } : options, settings)
    })
    .option('--wait', 'the same as --follow')
    .addCommand(result)
    .addCommand(resume)
    .addCommand(cancelCommand())
}

export function jobsCommand(): Command {
  return command(
    'jobs',
    'List running and recent jobs, queries and runs. The newest is last. A run is one execution of a submitted program.',
  )
    .examples('shoal jobs', 'shoal jobs --json')
    .runs(async () => (await import('../mesh/jobs/mesh-jobs.ts')).showJobs)
}

export function cancelCommand(): Command {
  return command(
    'cancel',
    'Cancel a running job, query or run. It may belong to any client. A cancelled run is not retried, but its schedule stays. For a failed detached save, removes the finished parts.',
  )
    .argument('<job>', 'job, query or run id from `shoal jobs`')
    .option('--reason <text>', 'reason reported to clients that wait for the job')
    .examples('shoal cancel 1f0c9a2b3d4e/7')
    .runs(async () => (await import('../mesh/jobs/mesh-jobs.ts')).cancelRunning)
}
