import type { Schedule } from '../../node/control.ts'
import { attached } from '../attached.ts'
import { followRun } from '../job/follow-run.ts'
import { STATUS_COLORS } from '../job/status-colors.ts'
import type { Settings } from '../settings.ts'
import { compactTable } from '../terminal/table.ts'
import { colors, note, print, printJson } from '../terminal/terminal.ts'
import { humanTime } from '../terminal/units.ts'

/** `shoal schedule list`. */
export async function showSchedules(settings: Settings): Promise<void> {
  const schedules = await attached(settings, (mesh, signal) => mesh.schedules({ signal }))
  if (settings.json) printJson(schedules)
  else if (schedules.length === 0) print('no schedules yet; `shoal submit --schedule` adds one')
  else print(scheduleTable(schedules, Date.now()))
}

export function scheduleTable(schedules: readonly Schedule[], nowMs: number): string {
  const rows = schedules.map(({ name, program, cron, timeZone, nextMs, running, last, missed }) => [
    name,
    cron,
    timeZone,
    nextMs === undefined
      ? colors.yellow('paused')
      : `${humanTime(nextMs)}${nextMs < nowMs ? ' (overdue)' : ''}`,
    running ?? '',
    last === undefined ? '' : `${last.jobId} ${STATUS_COLORS[last.status](last.status)}`,
    missed === 0 ? '' : String(missed),
    program.file,
  ])
  const titles = ['NAME', 'SCHEDULE', 'TIME ZONE', 'NEXT', 'CURRENT RUN', 'LAST RUN', 'MISSED', 'FILE']
  return compactTable(
    titles.map(title => ({ title })),
    rows,
  )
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

/** `shoal schedule trigger`. @throws NOT_FOUND, ALREADY_EXISTS while the schedule has a run */
export async function triggerSchedule(name: string, wait: boolean, settings: Settings): Promise<void> {
  await attached(settings, async (mesh, signal) => {
    const jobId = await mesh.triggerSchedule(name, { signal })
    if (wait) {
      note(`run ${jobId}`)
      process.exitCode = await followRun(mesh, jobId, settings, signal)
    } else if (settings.json) printJson({ jobId })
    else print(jobId)
  })
}
