import { h } from 'preact'
import { useMemo } from 'preact/hooks'
import { byName } from '../../../base/units.ts'
import type { Chapter } from '../model/chapters.ts'
import { inputOf, partitionsOf } from '../model/partitions.ts'
import { isAway, leaderAt, runningAt, type Attempt, type Replay } from '../model/replay.ts'
import { plural, shortName } from '../model/format.ts'
import { el, stageColor, type Child } from '../parts/el.ts'
import { useApi } from '../parts/hooks.ts'
import type { RingPeer } from './ring-peers.ts'
import { Ring, type Flow } from './ring.ts'

/** More lines between peers would be a grey disc. */
const FLOWS_MAX = 60
/** The input paths go into a URL, whose length servers and proxies limit. */
const QUERY_MAX = 6_000

/** The ring at one moment of a job: its input replicas, running tasks and data transfers. */
export function JobRing({
  replay,
  atMs,
  idea,
}: {
  replay: Replay
  atMs: number
  idea?: Chapter['idea'] | undefined
}): Child {
  // Fetched only once, so that a failed peer's replicas stay visible after re-replication.
  const { answer: placement } = useApi('placement', inputPaths(replay), undefined)
  const partitions = useMemo(() => partitionsOf(placement), [placement])
  const names = useMemo(
    () => [...new Set([...replay.peers, ...partitions.flatMap(({ holders }) => holders)])].sort(byName),
    [replay, partitions],
  )
  const producers = useMemo(
    () => replay.stages.map(({ attempts }) => [...new Set(attempts.map(({ peer }) => peer))]),
    [replay],
  )
  const isOver = atMs >= replay.durationMs && replay.status !== 'running'
  const running = atMs > 0 ? runningAt(replay, atMs) : []
  const byPeer = Map.groupBy(isOver ? replay.attempts : running, ({ peer }) => peer)
  const leader = leaderAt(replay, atMs)
  const peers = names.map((name): RingPeer => {
    const own = byPeer.get(name) ?? []
    const caption = isOver ? plural(own.length, 'task') : captionOf(own)
    return {
      name,
      state: isAway(replay, name, atMs) ? 'gone' : 'up',
      leads: name === leader,
      caption,
      amount: own.length,
    }
  })

  const reading = new Map<string, number>()
  const flows = new Map<string, Flow>()
  const flow = (from: string, to: string, kind: string): void => {
    if (flows.size >= FLOWS_MAX || from === to || isAway(replay, from, atMs) || isAway(replay, to, atMs))
      return
    if (!flows.has(`${to} ${from}`)) flows.set(`${from} ${to}`, { from, to, kind })
  }
  const next = replay.failovers.findLast(({ fromMs }) => fromMs <= atMs)?.next
  if (next !== undefined && (idea === 'election' || idea === 'inventory'))
    for (const name of names) flow(idea === 'election' ? name : next, idea === 'election' ? next : name, idea)
  for (const { stage: id, partition, peer, source } of running) {
    const stage = replay.stages[id]!
    const input = inputOf(stage, partition, placement)
    if (input !== undefined) reading.set(`${input}@${source ?? peer}`, id)
    if (flows.size >= FLOWS_MAX) continue
    if (source !== undefined) flow(source, peer, stageColor(id))
    for (const parent of stage.parents)
      for (const producer of producers[parent] ?? []) flow(producer, peer, stageColor(id))
  }
  const note = isOver
    ? [replay.status]
    : [
        leader === undefined ? 'no leader' : `${shortName(leader, 9)} leads`,
        plural(running.length, 'task running', 'tasks running'),
      ]
  const chosen = idea === 'data' ? partitions[0]?.id : undefined
  return h(Ring, { peers, partitions, note, reading, flows: [...flows.values()], chosen })
}

function captionOf(running: readonly Attempt[]): Child {
  const [first] = running
  if (first === undefined) return 'idle'
  const text =
    running.length > 1
      ? plural(running.length, 'task')
      : `task ${first.partition}${first.isRetry ? ' ↻' : ''}`
  return [el('tspan', { class: stageColor(first.stage) }, '■ '), text]
}

function inputPaths({ stages }: Replay): string[][] | undefined {
  let left = QUERY_MAX
  const paths = [...new Set(stages.flatMap(({ reads = [] }) => reads.map(({ path }) => path)))]
  const parameters = paths
    .map(path => ['path', path])
    .filter(pair => (left -= new URLSearchParams([pair]).toString().length) > 0)
  return parameters.length === 0 ? undefined : parameters
}
