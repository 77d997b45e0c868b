import { h, type FunctionComponent } from 'preact'
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import type { Replay } from '../model/replay.ts'
import { sentences } from '../model/format.ts'
import { el, type Child } from '../parts/el.ts'
import { headline, loading, statusPill } from '../parts/frames.ts'
import { namesOf, type ViewProps } from './view-props.ts'

/** Follows the job named in the URL, and renders `view` once its events have arrived. */
export function WithReplay({
  view,
  ...props
}: ViewProps & { view: FunctionComponent<ViewProps & { replay: Replay }> }): Child {
  const {
    address: { rest: jobId },
    mesh,
    jobs,
    nowMs,
    follow,
  } = props
  useEffect(() => follow(jobId), [jobId])
  const job = props.job?.recorder.jobId === jobId ? props.job : undefined
  const listed = jobs.find(each => each.jobId === jobId)
  // Worker counts are cached, because a failed peer no longer reports its own.
  const [workers] = useState(new Map<string, number>())
  for (const { name, vitals } of mesh.peers) if (vitals !== undefined) workers.set(name, vitals.workers)
  // A finished job's events arrive in many batches; render only after the last.
  const wasRunning = useRef(false)
  wasRunning.current ||= listed?.status === 'running'
  const isComing = !wasRunning.current && job?.end === undefined
  const replay = useMemo(
    () =>
      isComing
        ? undefined
        : job?.recorder.replay({
            nameOf: namesOf(mesh),
            workersOf: peer => workers.get(peer) ?? 1,
            listed,
            nowMs,
          }),
    [job, listed?.status, listed?.endedMs, listed?.status === 'running' && nowMs],
  )
  if (replay !== undefined) return h(view, { ...props, replay })
  const all = el('a', { href: '/jobs' }, 'All jobs')
  if (listed?.status === 'running' && mesh.leader === undefined)
    return headline({
      head: [listed.name, ' ', statusPill('running')],
      text: ['It waits for a leader. ', all],
    })
  if (job?.end === undefined) return loading()
  const { error } = job.end
  if (listed === undefined)
    return headline({
      level: 'bad',
      head: 'No such job.',
      text: [`${jobId} is not in the job history. `, all],
    })
  const why =
    error?.message ??
    'No reachable peer has its events. Its leader stores them until newer events replace them.'
  return headline({
    head: [listed.name, ' ', statusPill(listed.status)],
    text: [sentences(listed.reason, why), ' ', all],
  })
}
