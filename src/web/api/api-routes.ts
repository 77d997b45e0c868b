import { setImmediate } from 'node:timers/promises'
import { ShoalError } from '../../base/index.ts'
import { json, type Route, type RouteParts, type Visit } from '../route.ts'
import type { Answers, JobEvent } from './api-types.ts'
import { PAGE } from './config.ts'
import { beginningOf, listingOf } from './file-answers.ts'
import { liveStream } from './live-stream.ts'
import { meshNow, MeshWatch } from './mesh-watch.ts'

/** What the page shows, as JSON. All of it is what this peer knows, so it is answered without a leader too. */
export function apiRoutes({ mesh, ticket }: Pick<RouteParts, 'mesh' | 'ticket'>): Route[] {
  const watch = new MeshWatch(mesh)
  return [
    route('mesh', ({ signal }) => meshNow(mesh, signal)),
    route('history', ({ signal }) => mesh.history({ signal })),
    route('placement', ({ url: { searchParams }, signal }) =>
      mesh.placement(searchParams.has('path') ? searchParams.getAll('path') : ['/'], { signal }),
    ),
    route('jobs', ({ signal }) => mesh.jobs({ signal })),
    route('files', ({ url, signal }) =>
      listingOf(mesh, pathIn(url), url.searchParams.get('after') ?? '', signal),
    ),
    route('files/locate', ({ url, signal }) => mesh.fs.locate(pathIn(url), { consistency: 'stale', signal })),
    route('files/head', ({ url, signal }) => beginningOf(mesh, pathIn(url), signal)),
    {
      method: 'GET',
      // The id of a job has a slash in it.
      path: '/api/v1/jobs/*',
      answer: async ({ url, params, signal }) => {
        const [, jobId] = /^(.+)\/events$/.exec(params['*'] ?? '') ?? []
        if (jobId === undefined)
          throw new ShoalError(
            'NOT_FOUND',
            { path: url.pathname },
            'the events of a job are at /api/v1/jobs/ID/events',
          )
        const { events } = await mesh.jobHistory(jobId, { signal })
        return { headers: { 'content-type': 'application/x-ndjson; charset=utf-8' }, body: jsonLines(events) }
      },
    },
    {
      method: 'GET',
      path: '/api/v1/live',
      answer: visit => ({
        // The second header keeps nginx from holding events back.
        headers: { 'content-type': 'text/event-stream; charset=utf-8', 'x-accel-buffering': 'no' },
        body: liveStream({ mesh, ticket, watch }, visit),
      }),
    },
  ]
}

function route<Path extends keyof Answers>(
  path: Path,
  answer: (visit: Visit) => Promise<Answers[Path]>,
): Route {
  return { method: 'GET', path: `/api/v1/${path}`, answer: async visit => json(await answer(visit)) }
}

function pathIn(url: URL): string {
  return url.searchParams.get('path') ?? '/'
}

async function* jsonLines(events: readonly JobEvent[]): AsyncGenerator<string> {
  for (let at = 0; at < events.length; at += PAGE.eventsAtOnce) {
    yield events
      .slice(at, at + PAGE.eventsAtOnce)
      .map(event => `${JSON.stringify(event)}\n`)
      .join('')
    await setImmediate()
  }
}
