import { setTimeout as delay } from 'node:timers/promises'
import { ignoring, invalidOption } from '../../base/errors.ts'
import type { Schedule } from '../../node/control.ts'
import { attached } from '../attached.ts'
import { followRun } from '../job/follow-run.ts'
import { STATUS_COLORS } from '../job/status-colors.ts'
import type { Settings } from '../settings.ts'
import { quoted } from '../terminal/shell-quote.ts'
import { compactTable } from '../terminal/table.ts'
import { colors, note, print, printJson } from '../terminal/terminal.ts'
import { humanTime } from '../../base/units.ts'

/** `shoal schedule list`. */
export async function showSchedules(settings: Settings): Promise<void> {
  const schedules = await attached(settings, (mesh, signal) => mesh.schedules({ signal }))
  if (settings.json) printJson(schedules)
  else if (schedules.length === 0) print('no schedules yet; `shoal submit --schedule` adds one')
  else print(scheduleTable(schedules, Date.now()))
}

export function scheduleTable(schedules: readonly Schedule[], nowMs: number): string {
  const next = ({ nextMs }: Schedule): string =>
    nextMs === undefined
      ? colors.yellow('paused')
      : `${humanTime(nextMs)}${nextMs < nowMs ? ' (overdue)' : ''}`
  return compactTable(schedules, [
    ['NAME', ({ name }) => name],
    ['SCHEDULE', ({ cron }) => cron],
    ['TIME ZONE', ({ timeZone }) => timeZone],
    ['NEXT', next],
    ['CURRENT RUN', ({ running }) => running],
    ['LAST RUN', ({ last }) => last && `${last.jobId} ${STATUS_COLORS[last.status](last.status)}`],
    ['MISSED', ({ missed }) => missed || ''],
    ['FILE', ({ program }) => program.file],
  ])
}

/** `shoal schedule pause`, `resume` and `remove`. @throws NOT_FOUND */
export async function changeSchedule(
  name: string,
  change: 'pause' | 'resume' | 'remove',
  settings: Settings,
): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const running = (await mesh.schedules({ signal })).find(each => each.name === name)?.running
    await mesh.changeSchedule(name, change, { signal })
    if (settings.json) return printJson({ name, [`${change}d`]: true })
    print(`schedule ${name} is ${change}d`)
    if (running !== undefined && change !== 'resume')
      note(`its run goes on; \`shoal cancel ${running}\` stops it`)
  })
}

export type TriggerFlags = { wait?: boolean; at?: string; from?: string; to?: string }

/** `shoal schedule trigger`. @throws NOT_FOUND, ALREADY_EXISTS while the schedule has a run */
export async function triggerSchedule(name: string, flags: TriggerFlags, settings: Settings): Promise<void> {
  const { wait, at, from = at, to = at } = flags
  if (at === undefined ? (from === undefined) !== (to === undefined) : from !== at || to !== at)
    throw invalidOption('--from', 'pass either --at, or both --from and --to')
  if (from !== undefined && to !== undefined) return await backfill(name, from, to, settings)
  await attached(settings, async (mesh, signal) => {
    const jobId = await mesh.triggerSchedule(name, { signal })
    if (wait) {
      note(`run ${jobId}`)
      process.exitCode = await followRun(mesh, jobId, settings, signal)
    } else if (settings.json) printJson({ jobId })
    else print(jobId)
  })
}

/** Starts each run when the previous one has succeeded, so the mesh needs no queue and regular runs go in between. */
async function backfill(name: string, from: string, to: string, settings: Settings): Promise<void> {
  const { pastDueTimes } = await import('../../node/submit.ts')
  await attached(settings, async (mesh, signal) => {
    const schedule = (await mesh.schedules({ signal })).find(each => each.name === name)
    if (schedule === undefined) throw invalidOption(name, 'it is no schedule; `shoal schedule` lists them')
    const left = pastDueTimes(schedule, from, to, Date.now()).map(dueMs => new Date(dueMs).toISOString())
    try {
      for (; left[0] !== undefined; left.shift()) {
        note(`next: ${left[0]} (${left.length} left), as soon as ${name} has no other run`)
        const options = { at: new Date(left[0]), signal }
        let jobId: string | undefined
        while (!(jobId = await mesh.triggerSchedule(name, options).catch(ignoring('ALREADY_EXISTS'))))
          await delay(1_000, undefined, { signal })
        process.exitCode = await followRun(mesh, jobId, settings, signal)
        if (process.exitCode !== 0) return
      }
    } finally {
      const command = `shoal schedule trigger ${quoted(name)} --from ${left[0]} --to ${left.at(-1)}`
      if (left.length > 0) note(`the backfill has stopped, though a run may go on; to continue: ${command}`)
    }
  })
}
