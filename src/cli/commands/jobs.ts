import { Command, type Command as CommandType } from 'commander'
import { settingsOf, shared } from '../settings.ts'

export function jobsCommand(): CommandType {
  const command = new Command('jobs').description(
    'List running and recent jobs and queries. The newest comes last.',
  )
  return shared(command, 'shoal jobs', 'shoal jobs --json').action(
    async (_options: unknown, self: CommandType) => {
      const { showJobs } = await import('../mesh/mesh-jobs.ts')
      await showJobs(settingsOf(self))
    },
  )
}

export function cancelCommand(): CommandType {
  const command = new Command('cancel')
    .description(
      'Cancel a running job or query. Any client may have submitted it. For a failed detached save, removes the finished parts.',
    )
    .argument('<job>', 'job or query id from `shoal jobs`')
    .option('--reason <text>', 'reason reported to clients that wait for the job')
  return shared(command, 'shoal cancel 1f0c9a2b3d4e/7').action(
    async (job: string, options: { reason?: string }, self: CommandType) => {
      const { cancelRunning } = await import('../mesh/mesh-jobs.ts')
      await cancelRunning(job, options.reason, settingsOf(self))
    },
  )
}
