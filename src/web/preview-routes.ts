import { ShoalError, withDeadline } from '../base/index.ts'
import type { FileEntry } from '../dht/client.ts'
import { refuseInternalPath } from '../node/files/internal-paths.ts'
import type { Mesh } from '../node/index.ts'
import { fileHead } from './api/file-browser.ts'
import { formatOf } from './api/table-format.ts'
import { PREVIEW } from './config.ts'
import type { Reply, Route, RouteParts, RequestContext } from './route.ts'
import { jsonAnswer } from './sql-routes.ts'
import type { SqlParts } from '../queries/start-query.ts'

/** The first rows of a file or directory. As a POST it needs a token, so anonymous readers start no query process. */
export function previewRoutes(parts: RouteParts & SqlParts): Route[] {
  return [
    {
      method: 'POST',
      path: '/api/v1/files/preview',
      usage: '/api/v1/files/preview?path=PATH',
      description:
        'The first rows of a file or table: `columns`, `rows` as text, `moreRows`, `moreColumns`, `warnings`, and the `delimiter` of a CSV file.',
      scope: 'read',
      handle: context => handlePreview(parts, context),
    },
  ]
}

async function handlePreview(
  parts: RouteParts & SqlParts,
  { url, isRestricted, signal }: RequestContext,
): Promise<Reply> {
  using deadline = withDeadline('the preview', PREVIEW.timeoutMs, signal)
  const path = url.searchParams.get('path') ?? '/'
  if (isRestricted) refuseInternalPath(path)
  // Only paths of the mesh pass: the query process would also read those of this machine, and URLs.
  const entry = await parts.mesh.fs.stat(path, { signal: deadline })
  await refuseCostly(parts.mesh, entry, deadline)
  const question = { kind: 'preview', path: entry.path } as const
  return await jsonAnswer(parts, { isRestricted, signal: deadline }, question, PREVIEW.responseBytes)
}

/** Refuses inputs whose schema inference would read much more than their first part. */
async function refuseCostly(mesh: Mesh, entry: FileEntry, signal: AbortSignal): Promise<void> {
  const { path, type, sizeBytes } = entry
  const format = await formatOf(mesh.fs, entry, signal)
  if (type === 'directory') {
    const { files } = await mesh.fs.usage(path, { signal })
    if (format !== 'delta' && files > PREVIEW.filesMax)
      throw noPreview(path, `the schema depends on all of its ${files.toLocaleString('en-US')} files`)
  } else if (format === 'xlsx') throw noPreview(path, 'a workbook can only be read whole')
  else if ((format === 'json' || format === undefined) && sizeBytes > PREVIEW.documentBytes) {
    const { text = '' } = await fileHead(mesh, path, signal, PREVIEW.firstLineBytes)
    if (isDocument(text)) throw noPreview(path, 'a JSON document can only be read whole, unlike JSON lines')
  }
}

/** JSON whose first value does not end with the first line. */
function isDocument(beginning: string): boolean {
  const [first = '', second] = beginning.trimStart().split('\n', 2)
  const brackets = `${first[0]}${second === undefined ? '' : first.trimEnd().at(-1)}`
  return /^[[{]/.test(first) && brackets !== '{}' && !(brackets === '[]' && second?.trimStart()[0] === '[')
}

function noPreview(path: string, reason: string): ShoalError<'SQL_REFUSED'> {
  return new ShoalError(
    'SQL_REFUSED',
    { reason },
    `${path} has no preview, because ${reason}; SQL can query it`,
  )
}
