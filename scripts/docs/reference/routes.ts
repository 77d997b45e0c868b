import { silentLogger } from '../../../src/base/index.ts'
import type { Mesh } from '../../../src/node/index.ts'
import type { LiveEvents } from '../../../src/web/api/api-types.ts'
import { allRoutes } from '../../../src/web/http-server.ts'
import type { Route } from '../../../src/web/route.ts'
import { OFFERED_TYPES } from '../../../src/queries/formats.ts'
import { QueryPool } from '../../../src/queries/query-pool.ts'
import type { QueryRequest } from '../../../src/queries/query-request.ts'
import { blocks, code, table } from './markdown.ts'
import { operationsTable, WEBHDFS_INTRO } from './webhdfs.ts'

/** A route belongs to the last area whose pattern matches its path. */
const AREAS = [
  { heading: 'Web UI', paths: /^\//, intro: '' },
  { heading: 'Probes and metrics', paths: /^\/(healthz|readyz|metrics)$/, intro: '' },
  {
    heading: 'JSON API',
    paths: /^\/api\//,
    intro:
      'The web UI uses these routes, and so can scripts. Most reads come from the local state of the peer, so they need no leader, but may briefly lag behind a write through another peer. An error has the body `{"error": {"code", "message", "details"}}`.',
  },
  { heading: 'SQL', paths: /^\/api\/v1\/(sql|tables)$/, intro: '' },
  { heading: 'WebHDFS', paths: /^\/webhdfs\//, intro: WEBHDFS_INTRO },
]

const QUERY_KEYS: Record<keyof QueryRequest, string> = {
  sql: 'A statement, or a script of several. Each commits on its own, and the response is the result of the last. Required.',
  values:
    'An array for `$1`, `$2` or `?`, or an object for `$name`. Each value is `null`, a boolean, a number, a string or an array of these. Integers are exact up to 128 bits. Pass dates as strings.',
  timeZone: 'The time zone of `TIMESTAMPTZ` values and `current_date`. The default is `UTC`.',
  escapeFormulas: '`true` puts an apostrophe before CSV values that a spreadsheet would evaluate.',
  jobGroup:
    "A label of up to 200 characters. The request's jobs have it as `query.group` in `GET /api/v1/jobs`.",
}

const LIVE_EVENTS: Record<keyof LiveEvents, string> = {
  beat: 'A heartbeat with `nowMs`, every 2 s.',
  mesh: 'The response of `/api/v1/mesh`, every 2 s. Above 20 members it comes less often, unless a member or the leader changes.',
  news: 'The recent part of `/api/v1/history`, as often as `mesh`. Consecutive events overlap.',
  placement: 'The response of `/api/v1/placement`, when it changes.',
  jobs: 'The response of `/api/v1/jobs`, when it changes. A job may have an `outline` of its stages.',
  doors:
    'The HTTP addresses of the other peers, and a login `ticket` for them if the request had a token. Sent on change, and every 30 s.',
  job: 'A list of job events. Its id is `TERM.SEQ`; the header `Last-Event-ID` or the parameter `after` resumes from there, on any peer.',
  'job-end': 'No more job events will come. It has an `error` if they could not be read.',
}

const DETAILS: Partial<Record<string, string>> = {
  '/api/v1/sql': blocks(
    'The body is a JSON object, whatever its `Content-Type`. Unknown keys are refused.',
    keysTable('Key', QUERY_KEYS),
    `\`Accept\` selects the format of the result: ${OFFERED_TYPES.map(code).join(', ')}. The default is a JSON object with \`command\`, \`columns\`, \`rows\` and \`warnings\`. The header \`Shoal-Warnings\` is a JSON array of the warnings that are known when the response begins.`,
    'An error has the body and the status of the JSON API, except that a missing or expired token and a foreign `Host` or `Origin` get status 401 or 403 in plain text. Status 406 means that `Accept` allows none of the formats. After status 429 or 503 with `Retry-After`, nothing has run.',
    'A failure after the response has begun breaks the connection, and the peer logs the cause. If it can still be sent, a JSON result then ends with the line `],"error":{…}`.',
  ),
  '/api/v1/live': blocks(
    keysTable('Event', LIVE_EVENTS),
    'A slow client skips mesh states, but never job events.',
  ),
}

/** The routes of a peer's HTTP server. */
export function servedRoutes(): Route[] {
  return allRoutes({
    // Only the handlers use the mesh, and none is called.
    mesh: {} as Mesh,
    ticket: () => '',
    queries: new QueryPool(),
    addresses: () => [],
    meshKey: () => new Uint8Array(),
    log: silentLogger,
  })
}

export function routesPage(): string {
  const byArea = Map.groupBy(servedRoutes(), ({ path }) => AREAS.findLast(({ paths }) => paths.test(path)))
  return blocks(
    '# HTTP routes',
    'Every peer serves these routes, by default on 127.0.0.1 and the first free port from 4040. Pass the token of `shoal token` as `Authorization: Bearer TOKEN`.',
    '*Access* is the least scope that the token needs: `read` includes `metrics`, and the full token includes both. `--http-open read` opens the `GET` routes of those two scopes to everyone. Each `GET` route also answers `HEAD`.',
    ...AREAS.flatMap(area => {
      const alike = Map.groupBy(
        byArea.get(area) ?? [],
        ({ method, description }) => `${method} ${description}`,
      )
      return [`## ${area.heading}`, area.intro, ...[...alike.values()].map(section)]
    }),
  )
}

/** One section for routes that differ only in their paths. */
function section(routes: readonly Route[]): string {
  const { method, path, description, open, scope = 'full' } = routes[0]!
  const [usage, ...others] = new Set(routes.map(route => route.usage ?? route.path))
  const access = scope === 'full' ? 'the full token' : `scope ${code(scope)}`
  return blocks(
    `### ${code(`${method} ${usage}`)}`,
    others.length === 0 ? description : `${description} Also at ${others.map(code).join(', ')}.`,
    `**Access:** ${open === true ? 'no token needed' : access}.`,
    path.startsWith('/webhdfs/') ? operationsTable(method) : (DETAILS[path] ?? ''),
  )
}

function keysTable(heading: string, descriptions: Record<string, string>): string {
  return table(
    [heading, 'Description'],
    Object.entries(descriptions).map(([key, text]) => [code(key), text]),
  )
}
