import type { Command } from 'commander'
import { several } from '../settings.ts'
import { command } from './command-builder.ts'

const CHANGES = {
  pause: 'Pause a schedule. A run that has already started continues.',
  resume: 'Resume a paused schedule. Runs that were due during the pause are skipped.',
  remove: 'Remove a schedule. A run that has already started continues.',
} as const

export function scheduleCommand(): Command {
  const list = command('list', 'List the schedules, with their next and last runs.')
    .examples('shoal schedule list --json')
    .runs(async () => (await import('../submit/schedules.ts')).showSchedules)
  return command(
    'schedule',
    'List, pause, trigger, remove or back up schedules. `shoal submit --schedule` adds one.',
  )
    .examples('shoal schedule', 'shoal schedule trigger nightly --wait')
    .runs(async () => (await import('../submit/schedules.ts')).showSchedules)
    .addCommand(list)
    .addCommand(triggerCommand())
    .addCommand(changeCommand('pause'))
    .addCommand(changeCommand('resume'))
    .addCommand(changeCommand('remove'))
    .addCommand(exportCommand())
    .addCommand(importCommand())
}

function changeCommand(change: keyof typeof CHANGES): Command {
  return command(change, CHANGES[change])
    .argument('<name>', 'name of the schedule')
    .examples(`shoal schedule ${change} nightly`)
    .action(async (name, settings) => {
      const { changeSchedule } = await import('../submit/schedules.ts')
      await changeSchedule(name, change, settings)
    })
}

function triggerCommand(): Command {
  return command(
    'trigger',
    'Start a run of a schedule now, and print its id. This works while the schedule is paused, but not while it already has a run.',
  )
    .argument('<name>', 'name of the schedule')
    .option('--wait', "print the run's output until it ends, and exit with its exit code")
    .option('--at <time>', 'run a past due time, or those of a date, and wait: 2027-01-04T03:00 in its zone')
    .option('--from <time>', 'run the due times from this date or time in order, until one fails')
    .option('--to <time>', 'the last date or time for --from')
    .examples('shoal schedule trigger nightly --wait')
    .runs(async () => (await import('../submit/schedules.ts')).triggerSchedule)
}

function exportCommand(): Command {
  return command(
    'export',
    'Back up all schedules with their programs. The values of their variables are left out.',
  )
    .argument('<folder>', 'local folder; an earlier export in it is replaced')
    .examples('shoal schedule export schedules')
    .runs(async () => (await import('../submit/back-up-schedules.ts')).exportSchedules)
}

function importCommand(): Command {
  return command('import', 'Restore exported schedules, into this mesh or another.')
    .argument('<folder>', 'local folder that `shoal schedule export` has written')
    .argument('[names...]', 'schedules to restore (default: all)')
    .option(
      '--env <name[=value]>',
      'value of a variable that they had, by default the local one (repeatable)',
      several,
    )
    .option('--paused', 'restore them paused')
    .option('--overwrite', 'replace schedules of the same names')
    .examples('shoal schedule import schedules --env DATABASE_URL')
    .runs(async () => (await import('../submit/back-up-schedules.ts')).importSchedules)
}
