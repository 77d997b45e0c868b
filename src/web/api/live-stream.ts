import { exponentialBackoff } from '../../base/time/backoff.ts'
import { sleep } from '../../base/index.ts'
import type { RouteParts, RequestContext } from '../route.ts'
import { PAGE } from './config.ts'
import { JobFeed } from './job-feed.ts'
import { liveEvent, type MeshPoller } from './mesh-poller.ts'

/**
 * The server-sent events for one page. Nothing is queued for a slow client: it gets only the latest mesh state, and job
 * events are subject to backpressure.
 */
export async function* liveStream(
  { mesh, ticket, poller }: Pick<RouteParts, 'mesh' | 'ticket'> & { poller: MeshPoller },
  { url: { searchParams }, request, grant, signal }: RequestContext,
): AsyncGenerator<string> {
  using _ = poller.subscribe()
  const jobId = searchParams.get('job')
  const after = String(request.headers['last-event-id'] ?? searchParams.get('after'))
  using job = jobId === null ? undefined : new JobFeed(mesh, jobId, after)
  const sent = new Map<string, string>()
  const isNew = (name: string, version: string): boolean => {
    const before = sent.get(name)
    sent.set(name, version)
    return before !== version
  }
  const granted = grant()
  let rounds = 0
  // The stream ends with its token, which may expire or be replaced by a key rotation.
  while (grant()?.scope === granted?.scope) {
    const nowMs = Date.now()
    const { doors, latest } = poller
    let text = isNew('beat', `${Math.floor(nowMs / PAGE.heartbeatEveryMs)}`)
      ? liveEvent('beat', { nowMs })
      : ''
    // Before the mesh, so that a view knows at its first draw whether it has the token.
    if (latest.has('mesh') && isNew('doors', JSON.stringify([doors, Math.floor(nowMs / PAGE.ticketEveryMs)])))
      text += liveEvent('doors', { doors, ...(granted && { ticket: ticket(granted), scope: granted.scope }) })
    for (const [name, event] of latest) if (isNew(name, event)) text += event
    const isBehind = job?.isFull === true
    text += job?.take() ?? ''
    if (text !== '') yield text
    // Start with short pauses, so that the first polls reach the page quickly.
    const pauseMs = exponentialBackoff(PAGE.liveEveryMs / 16, rounds++, PAGE.liveEveryMs)
    await sleep(isBehind ? 0 : pauseMs, { signal })
  }
}
