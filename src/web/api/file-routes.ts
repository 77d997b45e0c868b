import { ShoalError } from '../../base/index.ts'
import { refuseInternalPath } from '../../node/files/internal-paths.ts'
import type { Mesh } from '../../node/index.ts'
import { json, type Route, type RequestContext } from '../route.ts'
import type { ListingOrder } from './api-types.ts'
import { fileHead, listingOf, trashOf } from './file-browser.ts'

/** The file browser's API. Uploads, renames and removals go through WebHDFS. */
export function fileRoutes(mesh: Mesh): Route[] {
  const { fs } = mesh
  return [
    route('GET', 'files', (query, { signal }) => listingOf(mesh, pathIn(query), orderIn(query), signal)),
    route('GET', 'files/locate', (query, { signal }) =>
      fs.locate(pathIn(query), { consistency: 'stale', signal }),
    ),
    route('GET', 'files/head', (query, { signal }) => fileHead(mesh, pathIn(query), signal)),
    route('GET', 'trash', (query, context) => trashOf(mesh, query.get('filter') ?? '', context)),
    // Unlike WebHDFS's MKDIRS, it refuses a name that is taken.
    route('POST', 'files/mkdir', (query, { signal }) => fs.mkdir(pathIn(query), { signal })),
    route('POST', 'files/restore', (query, { signal }) => {
      const [deletedMs, to] = [query.get('deletedMs'), query.get('to')]
      if (deletedMs !== null && !/^\d{1,15}$/.test(deletedMs))
        throw badParameter('deletedMs must be that of an entry of /api/v1/trash')
      return fs.undelete(pathIn(query), {
        ...(deletedMs !== null && { deletedMs: Number(deletedMs) }),
        ...(to !== null && { to }),
        signal,
      })
    }),
  ]
}

function route(
  method: Route['method'],
  path: string,
  handle: (query: URLSearchParams, context: RequestContext) => Promise<unknown>,
): Route {
  return {
    method,
    path: `/api/v1/${path}`,
    scope: method === 'GET' ? 'read' : 'full',
    handle: async context => {
      const query = context.url.searchParams
      if (context.isRestricted) refuseInternalPath(pathIn(query))
      return json(await handle(query, context))
    },
  }
}

function pathIn(query: URLSearchParams): string {
  return query.get('path') ?? '/'
}

function orderIn(query: URLSearchParams): ListingOrder {
  const sort = query.get('sort') || 'name'
  const order = query.get('order') || 'asc'
  if (sort !== 'name' && sort !== 'size' && sort !== 'modified')
    throw badParameter('sort must be name, size or modified')
  if (order !== 'asc' && order !== 'desc') throw badParameter('order must be asc or desc')
  return {
    after: query.get('after') ?? '',
    filter: query.get('filter') ?? '',
    sort,
    isDescending: order === 'desc',
  }
}

function badParameter(reason: string): ShoalError<'BAD_MESSAGE'> {
  return new ShoalError('BAD_MESSAGE', { type: '/api/v1/files', reason }, reason)
}
