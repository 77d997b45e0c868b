import type { MeshEvent } from '../../api/api-types.ts'
import type { MeshEventOf, Presence } from './mesh-snapshot.ts'
import type { Level } from './health-summary.ts'
import { plural } from './format.ts'

/** A line of the "What happened" panel. */
export interface LogLine {
  atMs: number
  level: Level
  text: string
}

type Line = [Level, string]

const OF_PEER: Record<Presence, Line> = {
  up: ['ok', 'is back'],
  silent: ['warn', 'does not answer'],
  gone: ['bad', 'is gone'],
  stopped: ['warn', 'was stopped'],
  left: ['ok', 'has left the mesh'],
}

/** Formats mesh events as sentences, oldest first. Those of the initial state are skipped, unless they have a time of their own. */
export function eventLogOf(events: readonly MeshEvent[]): LogLine[] {
  const names = new Map<string, string>()
  let copies: MeshEventOf<'copies'> | undefined
  // Until a restarted peer has applied its log again, it may take a peer that has left for a silent one.
  const corrections = new Map(
    events.flatMap(event =>
      event.type === 'peer' && event.happenedMs !== undefined ? [[event.peerId, event]] : [],
    ),
  )
  const log = events.flatMap(event => {
    const lines: Line[] = []
    if (event.type === 'peer') {
      const correction = corrections.get(event.peerId)
      if (event.timeMs < (correction?.timeMs ?? 0) && event.state !== 'up') return []
      const [level, text] = OF_PEER[event.state]
      const isNew = event.state === 'up' && !names.has(event.peerId)
      const isTemporary = event.temporary === true
      const joins = isTemporary ? 'joins as a temporary peer' : 'joins'
      lines.push([isTemporary ? 'ok' : level, `${event.name} ${isNew ? joins : text}.`])
      names.set(event.peerId, event.name)
      if (event.happenedMs !== undefined) return linesAt(event.happenedMs, lines)
    } else if (event.type === 'leader') {
      const { leader, term } = event
      lines.push(
        leader === undefined
          ? ['warn', 'No leader: an election begins.']
          : ['ok', `${names.get(leader) ?? leader.slice(-6)} leads, in term ${term}.`],
      )
    } else if (event.type === 'copies') {
      if (copies !== undefined) lines.push(...replicationLines(copies, event))
      copies = event
    }
    return event.timeMs === events[0]?.timeMs ? [] : linesAt(event.timeMs, lines)
  })
  return log.sort((a, b) => a.atMs - b.atMs)
}

function linesAt(atMs: number, lines: readonly Line[]): LogLine[] {
  return lines.map(([level, text]) => ({ atMs, level, text }))
}

function* replicationLines(before: MeshEventOf<'copies'>, now: MeshEventOf<'copies'>): Generator<Line> {
  const lacks = ({ underReplicated, isShort }: typeof now): boolean => underReplicated > 0 || isShort
  if (now.underReplicated > before.underReplicated)
    yield ['warn', `${plural(now.underReplicated, 'partition lacks', 'partitions lack')} a replica.`]
  if (now.missing > before.missing) yield ['bad', `${plural(now.missing, 'partition')} cannot be read.`]
  if (now.isShort && !before.isShort)
    yield ['warn', 'There are fewer live peers than the replication factor.']
  if (now.isMoving && !before.isMoving)
    yield [
      'ok',
      now.underReplicated > 0
        ? 'Re-replication is in progress.'
        : 'Slots of the ring move to their new owners.',
    ]
  if (lacks(before) && !lacks(now)) yield ['ok', 'Every partition has all its replicas again.']
  else if (before.isMoving && !now.isMoving) yield ['ok', 'Rebalancing has finished.']
}
