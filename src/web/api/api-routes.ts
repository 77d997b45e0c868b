import { json, type Route, type RouteParts, type RequestContext } from '../route.ts'
import type { StreamCache } from '../stream-cache.ts'
import type { ApiResponses, StreamStatus } from './api-types.ts'
import { fileRoutes } from './file-routes.ts'
import { jobRoutes } from './job-routes.ts'
import { liveStream } from './live-stream.ts'
import { meshState, MeshPoller, placementOf } from './mesh-poller.ts'

/** The JSON API of the web UI. Most routes read this peer's local state, and so work without a leader. */
export function apiRoutes({ mesh, ticket }: RouteParts, streams: StreamCache): Route[] {
  const poller = new MeshPoller(mesh)
  return [
    route('mesh', 'The output of `shoal status --json`, with its warnings in `worries`.', ({ signal }) =>
      meshState(mesh, signal),
    ),
    route('history', 'Recent mesh events and load samples, as from `mesh.history()`.', ({ signal }) =>
      mesh.history({ signal }),
    ),
    route(
      'placement',
      'Replica locations below each `path` parameter (default `/`), as from `mesh.placement()`.',
      ({ url: { searchParams }, isRestricted, signal }) => {
        const paths = searchParams.has('path') ? searchParams.getAll('path') : ['/']
        return isRestricted ? placementOf(mesh, paths, signal) : mesh.placement(paths, { signal })
      },
    ),
    route(
      'jobs',
      'The output of `shoal jobs --json`. The jobs of one statement or save have the same `statement.id`.',
      ({ signal }) => mesh.jobs({ signal }),
    ),
    route('schedules', 'The output of `shoal schedule --json`.', ({ signal }) => mesh.schedules({ signal })),
    route('streams', 'The output of `shoal streams --json`, cached. Needs a leader.', async context =>
      (await streams.read(mesh)).map(stream => (context.isRestricted ? redacted(stream) : stream)),
    ),
    ...fileRoutes(mesh),
    ...jobRoutes(mesh),
    {
      method: 'GET',
      path: '/api/v1/live',
      description:
        'Server-sent events with the state of the mesh. With `job=ID`, they include the events of that job.',
      scope: 'read',
      isEndless: true,
      handle: context => ({
        // The second header disables nginx's response buffering.
        headers: { 'content-type': 'text/event-stream; charset=utf-8', 'x-accel-buffering': 'no' },
        body: liveStream({ mesh, ticket, poller }, context),
      }),
    },
  ]
}

/** A holder's process is named in a session's files, which need the full token. An error may quote them. */
function redacted({ holder, error, ...rest }: StreamStatus): StreamStatus {
  const shown = holder && { holder: holder.startsWith('run ') ? holder : 'a process' }
  return { ...rest, ...shown, ...(error && { error: 'it cannot be read; `shoal streams` shows why' }) }
}

function route<Path extends keyof ApiResponses>(
  path: Path,
  description: string,
  handle: (context: RequestContext) => Promise<ApiResponses[Path]>,
): Route {
  return {
    method: 'GET',
    path: `/api/v1/${path}`,
    description,
    scope: 'read',
    handle: async context => json(await handle(context)),
  }
}
