import { Command } from 'commander'
import type { TriggerFlags } from '../mesh/schedules.ts'
import { settingsOf, several, shared } from '../settings.ts'
import type { ImportFlags } from '../submit/back-up-schedules.ts'

const CHANGES = {
  pause: 'Pause a schedule. A run that has already started continues.',
  resume: 'Resume a paused schedule. Runs that were due during the pause are skipped.',
  remove: 'Remove a schedule. A run that has already started continues.',
} as const

export function scheduleCommand(): Command {
  const command = new Command('schedule')
    .description('List, pause, trigger, remove or back up schedules. `shoal submit --schedule` adds one.')
    .addCommand(
      listing(new Command('list').description('List the schedules, with their next and last runs.')),
    )
    .addCommand(triggerCommand())
  for (const change of ['pause', 'resume', 'remove'] as const) command.addCommand(changeCommand(change))
  command.addCommand(exportCommand()).addCommand(importCommand())
  return listing(command, 'shoal schedule', 'shoal schedule trigger nightly --wait')
}

function listing(command: Command, example = 'shoal schedule list --json', ...more: string[]): Command {
  return shared(command, example, ...more).action(async (_options: unknown, self: Command) => {
    const { showSchedules } = await import('../mesh/schedules.ts')
    await showSchedules(settingsOf(self))
  })
}

function changeCommand(change: keyof typeof CHANGES): Command {
  const command = new Command(change).description(CHANGES[change]).argument('<name>', 'name of the schedule')
  return shared(command, `shoal schedule ${change} nightly`).action(
    async (name: string, _options: unknown, self: Command) => {
      const { changeSchedule } = await import('../mesh/schedules.ts')
      await changeSchedule(name, change, settingsOf(self))
    },
  )
}

function triggerCommand(): Command {
  const command = new Command('trigger')
    .description(
      'Start a run of a schedule now, and print its id. This works while the schedule is paused, but not while it already has a run.',
    )
    .argument('<name>', 'name of the schedule')
    .option('--wait', "print the run's output until it ends, and exit with its exit code")
    .option('--at <time>', 'run a past due time, or those of a date, and wait: 2027-01-04T03:00 in its zone')
    .option('--from <time>', 'run the due times from this date or time in order, until one fails')
    .option('--to <time>', 'the last date or time for --from')
  return shared(command, 'shoal schedule trigger nightly --wait').action(
    async (name: string, flags: TriggerFlags, self: Command) => {
      const { triggerSchedule } = await import('../mesh/schedules.ts')
      await triggerSchedule(name, flags, settingsOf(self))
    },
  )
}

function exportCommand(): Command {
  const command = new Command('export')
    .description('Back up all schedules with their programs. The values of their variables are left out.')
    .argument('<folder>', 'local folder; an earlier export in it is replaced')
  return shared(command, 'shoal schedule export schedules').action(
    async (folder: string, _options: unknown, self: Command) => {
      const { exportSchedules } = await import('../submit/back-up-schedules.ts')
      await exportSchedules(folder, settingsOf(self))
    },
  )
}

function importCommand(): Command {
  const command = new Command('import')
    .description('Restore exported schedules, into this mesh or another.')
    .argument('<folder>', 'local folder that `shoal schedule export` has written')
    .argument('[names...]', 'schedules to restore (default: all)')
    .option(
      '--env <name[=value]>',
      'value of a variable that they had, by default the local one (repeatable)',
      several,
    )
    .option('--paused', 'restore them paused')
    .option('--overwrite', 'replace schedules of the same names')
  return shared(command, 'shoal schedule import schedules --env DATABASE_URL').action(
    async (folder: string, names: string[], flags: ImportFlags, self: Command) => {
      const { importSchedules } = await import('../submit/back-up-schedules.ts')
      await importSchedules(folder, names, flags, settingsOf(self))
    },
  )
}
