import { ShoalError } from '../../base/index.ts'
import { refuseInternalPath } from '../../node/files/internal-paths.ts'
import type { Mesh } from '../../node/index.ts'
import { checkPageChange } from '../protected-paths.ts'
import { json, type Route, type RequestContext } from '../route.ts'
import type { ListingOrder } from './api-types.ts'
import { changeTarget } from './change-target.ts'
import { fileHead, listingOf, trashOf } from './file-browser.ts'

/** The file browser's API. Uploads, renames and removals go through WebHDFS. */
export function fileRoutes(mesh: Mesh): Route[] {
  const { fs } = mesh
  return [
    route(
      'GET',
      'files?path=PATH',
      'A page of a directory listing: `entry` (the path itself), its table `format`, `usage`, `entries`, `more`, and in the trash its `removal`. The folders for temporary files, such as `/.sessions`, are left out. Takes `after` (a name), `filter`, `sort` (`name`, `size` or `modified`) and `order` (`asc` or `desc`).',
      (query, { signal }) => listingOf(mesh, pathIn(query), orderIn(query), signal),
    ),
    route(
      'GET',
      'files/locate?path=PATH',
      'The partitions of a file and their replicas, as from `mesh.fs.locate()`.',
      (query, { signal }) => fs.locate(pathIn(query), { consistency: 'stale', signal }),
    ),
    route(
      'GET',
      'files/head?path=PATH',
      'The first 4 KiB of a file, decompressed, in `text`. A binary file has none.',
      (query, { signal }) => fileHead(mesh, pathIn(query), signal),
    ),
    route(
      'GET',
      'files/target?path=PATH',
      'The `entry` at a path, if there is one, and a `refusal` if a change there would break a table, a stream or a running program.',
      (query, { signal }) => changeTarget(mesh, pathIn(query), signal),
    ),
    route(
      'GET',
      'trash',
      'The latest `entries` of the trash whose path contains `filter`, each with `expiresMs`, and `more`.',
      (query, context) => trashOf(mesh, query.get('filter') ?? '', context),
    ),
    // Unlike WebHDFS's MKDIRS, it refuses a name that is taken.
    route(
      'POST',
      'files/mkdir?path=PATH',
      'Creates a directory. Fails if the path exists.',
      async (query, context) => {
        refuseOthers(query, ['path'])
        await checkPageChange(mesh, [pathIn(query)], context)
        return await fs.mkdir(pathIn(query), { signal: context.signal })
      },
    ),
    route(
      'POST',
      'files/restore?path=PATH',
      'Restores a path from the trash. `deletedMs` selects one of several deletions, and `to` another target.',
      async (query, context) => {
        refuseOthers(query, ['path', 'deletedMs', 'to'])
        const { signal } = context
        const path = pathIn(query)
        const [deletedMs, to] = [query.get('deletedMs'), query.get('to')]
        if (deletedMs !== null && !/^\d{1,15}$/.test(deletedMs))
          throw badParameter('deletedMs must be that of an entry of /api/v1/trash')
        const target = to ?? path
        // To put back exactly what was removed repairs a table.
        const isUndo =
          target === path &&
          (await fs.trash({ signal })).some(
            each => each.path === path && (deletedMs === null || each.deletedMs === Number(deletedMs)),
          )
        if (!isUndo) await checkPageChange(mesh, [target], context)
        return await fs.undelete(path, {
          ...(deletedMs !== null && { deletedMs: Number(deletedMs) }),
          ...(to !== null && { to }),
          signal,
        })
      },
    ),
  ]
}

function route(
  method: Route['method'],
  usage: string,
  description: string,
  handle: (query: URLSearchParams, context: RequestContext) => Promise<unknown>,
): Route {
  return {
    method,
    path: `/api/v1/${usage.split('?')[0]}`,
    usage: `/api/v1/${usage}`,
    description,
    scope: method === 'GET' ? 'read' : 'full',
    handle: async context => {
      const query = context.url.searchParams
      if (context.isRestricted) refuseInternalPath(pathIn(query))
      return json(await handle(query, context))
    },
  }
}

/** Without a misspelt parameter, a request would change another path. Every request may have a token. */
function refuseOthers(query: URLSearchParams, names: readonly string[]): void {
  const unknown = query.keys().find(name => ![...names, 'token', 'delegation'].includes(name))
  if (unknown !== undefined) throw badParameter(`there is no parameter ${unknown}, only ${names.join(', ')}`)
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
