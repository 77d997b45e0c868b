import type { Schedule } from '../../api/api-types.ts'
import { linkTo } from '../data/address.ts'
import { clock, plural } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { panel, statusPill } from '../parts/frames.ts'
import { useApi } from '../parts/hooks.ts'
import { table, type Column } from '../parts/table.ts'

const REFRESH_MS = 2_000
const EXPLAIN =
  'Each due time starts one run. Runs of a schedule do not overlap, and after downtime only the latest missed one is made up.'

/** The schedules of submitted programs; nothing if there are none. */
export function SchedulesPanel({ nowMs }: { nowMs: number }): Child {
  const { answer = [] } = useApi('schedules', [], Math.floor(nowMs / REFRESH_MS))
  if (answer.length === 0) return false
  const nextCell = ({ nextMs, missed }: Schedule): Child => [
    nextMs === undefined ? 'paused' : clock(nextMs, nowMs),
    nextMs !== undefined && nextMs < nowMs && el('small', 'overdue'),
    missed > 0 && el('small', plural(missed, 'missed run')),
  ]
  const columns: Column<Schedule>[] = [
    [
      'Schedule',
      ({ name, program, cron, timeZone }) => [
        el('b', name),
        el('small', el('code', cron), ` · ${timeZone} · ${program.file}`),
      ],
    ],
    ['Runs', runsCell],
    ['Next', nextCell, 'num'],
  ]
  return panel(
    { title: 'Schedules', explain: EXPLAIN },
    table(answer, columns, { kind: 'jobs schedules', keyOf: ({ name }) => name }),
  )
}

function runsCell({ running, last }: Schedule): Child {
  return [
    last !== undefined && el('a', { href: linkTo('jobs', last.jobId) }, 'last', statusPill(last.status)),
    running !== undefined && el('a', { href: linkTo('jobs', running) }, 'current'),
  ]
}
