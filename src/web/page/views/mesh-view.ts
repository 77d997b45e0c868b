import { h } from 'preact'
import { useMemo } from 'preact/hooks'
import type { MeshHistory } from '../../api/api-types.ts'
import { snapshotAt, HISTORY_MS } from '../model/mesh-snapshot.ts'
import { entriesOf } from '../model/queries.ts'
import { eventLogOf } from '../model/event-log.ts'
import { healthSummary, type HealthSummary } from '../model/health-summary.ts'
import { clock } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { eventList, headline, panel } from '../parts/frames.ts'
import { usePlayer } from '../parts/player.ts'
import { DataPanel } from './data-panel.ts'
import { jobTable } from './jobs-view.ts'
import { LinksPanel } from './links-panel.ts'
import { PeersPanel } from './peers-panel.ts'
import type { ViewProps } from './view-props.ts'

const JOBS_SHOWN = 5
const EVENTS_SHOWN = 100
const WARNINGS_SHOWN = 6

/** The overview of mesh health, now or at a past time. */
export function MeshView({
  mesh,
  history,
  placements,
  jobs,
  nowMs,
}: ViewProps & { history: MeshHistory }): Child {
  const { events, nowMs: endMs } = history
  const eventLog = useMemo(() => eventLogOf(events).slice(-EVENTS_SHOWN).reverse(), [history])
  const startMs = Math.min(endMs - 10_000, Math.max(endMs - HISTORY_MS, events[0]?.timeMs ?? 0))
  const player = usePlayer(
    [startMs, endMs],
    endMs,
    eventLog.map(({ atMs }) => atMs),
  )
  const { atMs, isAtEnd, seek } = player
  const moment = snapshotAt(events, isAtEnd ? Infinity : atMs)
  const warnings = mesh.worries.toSorted((a, b) => a.level.localeCompare(b.level))
  const firstMs = events[0]?.timeMs ?? endMs
  const isRecorded = isAtEnd || atMs >= firstMs
  const verdict: HealthSummary = isRecorded
    ? healthSummary(moment, mesh.files.files === 0, isAtEnd ? mesh.connectivity : undefined)
    : {
        level: 'warn',
        head: `${mesh.name} has no record of that time.`,
        text: `Its history begins at ${clock(firstMs, nowMs)}, after its last start. A peer that has been up for longer may have more.`,
      }
  const hasWarnings = isAtEnd && verdict.level === 'ok' && warnings.length > 0
  const warningLines = [
    warnings.slice(0, WARNINGS_SHOWN).map(({ level, text }) => el('li', { class: level }, text)),
    warnings.length > WARNINGS_SHOWN &&
      el('li.warn', `and ${warnings.length - WARNINGS_SHOWN} more: “shoal status --check” lists them`),
  ]
  const { level, head } = hasWarnings
    ? ({ level: 'warn', head: 'The mesh works, but needs attention.' } as const)
    : verdict
  const then = !isAtEnd && [' ', el('span.pill', `at ${clock(atMs, nowMs)}`)]
  const entries = entriesOf(jobs, nowMs)
  const latest = entries
    .toReversed()
    .sort((a, b) => Number(b.status === 'running') - Number(a.status === 'running'))
    .slice(0, JOBS_SHOWN)
  return [
    headline(
      { level, head: [head, then], text: verdict.text },
      warnings.length > 0 && el('ul.worries', { class: isAtEnd ? '' : 'unseen' }, warningLines),
      mesh.notes &&
        el(
          'ul.worries.quiet',
          { class: isAtEnd ? '' : 'unseen' },
          mesh.notes.map(note => el('li.remark', `Note: ${note}`)),
        ),
    ),
    el(
      'div.pair.overview',
      el(
        'div.column',
        isRecorded && h(DataPanel, { mesh, moment, placements, atMs: isAtEnd ? nowMs : atMs }),
        panel(
          {
            title: 'Latest jobs',
            kind: 'of-jobs',
            beside: jobs.length > 0 && el('a.far', { href: '/jobs' }, `all ${entries.length}`),
          },
          jobTable(latest, nowMs, 'short'),
        ),
      ),
      el(
        'div.column',
        h(PeersPanel, { mesh, history, moment, player, startMs }),
        h(LinksPanel, { mesh, isPresent: isAtEnd }),
        panel(
          { title: 'What happened', kind: 'of-news' },
          eventLog.length === 0
            ? el('p.quiet', `Nothing since ${mesh.name} was started.`)
            : eventList(eventLog, atMs, timeMs => clock(timeMs, nowMs), seek),
        ),
      ),
    ),
  ]
}
