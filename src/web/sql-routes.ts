import type { OutgoingHttpHeaders } from 'node:http'
import {
  collect,
  hasCode,
  ShoalError,
  toWire,
  untilAborted,
  withDeadline,
  type Logger,
} from '../base/index.ts'
import { SQL_API } from '../queries/config.ts'
import { json, type Reply, type Route, type RequestContext } from './route.ts'
import { errorReply } from './send-reply.ts'
import { acceptedFormat, contentTypeOf, OFFERED_TYPES } from '../queries/formats.ts'
import type { Question } from '../queries/messages.ts'
import type { Answer } from '../queries/query-process.ts'
import { startCachedQuery, startQuery, type Requester, type SqlParts } from '../queries/start-query.ts'

const PATH = '/api/v1/sql'
const RETRY_AFTER_S = '5'
const UPLOAD = 'the upload of the query'

/** `POST /api/v1/sql`, and the list of tables. The peer only moves bytes: even the body is parsed in the query process. */
export function sqlRoutes(parts: SqlParts): Route[] {
  /** The running requests that have an id. */
  const cancellable = new Map<string, AbortController>()
  return [
    {
      method: 'POST',
      path: PATH,
      description:
        'Runs SQL and streams the result. Statements that write need the full token. Disconnecting cancels the query. With the full token, the URL parameter `id` names the request for the next route, and bypasses the result cache.',
      scope: 'read',
      allowsReaders: true,
      handle: context => handleQuery(parts, context, register(cancellable, context)),
      onError,
    },
    {
      method: 'POST',
      path: `${PATH}/cancel`,
      usage: `${PATH}/cancel?id=ID`,
      description:
        'Cancels the SQL request that runs on this peer with that `id`, or returns status 404. Its error then lists the statements that took effect, unless its rows have begun to arrive.',
      handle: ({ url }) => {
        const id = url.searchParams.get('id') ?? ''
        const request = cancellable.get(id)
        if (request === undefined)
          throw new ShoalError('JOB_UNKNOWN', { job: id }, `no SQL request runs here with the id "${id}"`)
        request.abort(new ShoalError('CANCELLED', { what: 'the query' }, 'the query was cancelled'))
        return json({ id, cancelled: true })
      },
    },
    // POST, because anonymous readers may GET, and must not start processes.
    {
      method: 'POST',
      path: '/api/v1/tables',
      description:
        'Lists the stored tables and views, each with `name`, `type` and `columns`, or with `error` if its columns cannot be read. Takes no body.',
      scope: 'read',
      handle: context => jsonAnswer(parts, context, { kind: 'tables' }, SQL_API.tableListBytes),
      onError,
    },
  ]
}

/** Replies with the whole answer of a query process, which is JSON. */
export async function jsonAnswer(
  parts: SqlParts,
  requester: Requester,
  question: Question,
  limitBytes: number,
): Promise<Reply> {
  const { pieces } = await startQuery(parts, requester, async () => question)
  return { headers: { 'content-type': contentTypeOf('json') }, body: await collect(pieces, limitBytes) }
}

/** Lists a request under its id, if it has one, until it ends. @returns the signal of its cancellation @throws BAD_MESSAGE */
function register(
  cancellable: Map<string, AbortController>,
  { url, isRestricted, signal }: RequestContext,
): AbortSignal | undefined {
  const id = url.searchParams.get('id')
  if (id === null || isRestricted || signal.aborted) return undefined
  if (cancellable.has(id)) {
    const reason = `a request with the id "${id}" is running already; choose another`
    throw new ShoalError('BAD_MESSAGE', { type: `POST ${PATH}`, reason }, reason)
  }
  const request = new AbortController()
  cancellable.set(id, request)
  signal.addEventListener('abort', () => cancellable.delete(id), { once: true })
  return request.signal
}

async function handleQuery(
  parts: SqlParts,
  context: RequestContext,
  interrupt: AbortSignal | undefined,
): Promise<Reply> {
  const { request, signal } = context
  const format = acceptedFormat(request.headers.accept)
  if (format === undefined) return refusal(`Accept must allow one of ${OFFERED_TYPES.join(', ')}`, 406)
  const announcedBytes = Number(request.headers['content-length'])
  if (announcedBytes > SQL_API.bodyBytes) throw tooLarge(announcedBytes)
  const read = async (): Promise<Question> => ({ kind: 'sql', body: await bodyOf(context), format })
  // A body that may be large is read only once it has a slot. A run that may be interrupted cannot be shared with other requests.
  const query =
    announcedBytes <= SQL_API.cachedBodyBytes && interrupt === undefined
      ? await startCachedQuery(parts, context, await read())
      : await startQuery(parts, context, read, { interrupt })
  const { bytes, isWhole } = await bufferHead(query)
  const headers = { 'content-type': contentTypeOf(format), ...warningsHeader(query.warnings) }
  if (isWhole) return { headers, body: bytes }
  if (request.httpVersion === '1.0') {
    const reason =
      'a large result needs HTTP/1.1, where a client can tell that it was cut off (in nginx: proxy_http_version 1.1)'
    return refusal(reason, 505)
  }
  return { headers, body: streamed(bytes, query, parts.log, signal) }
}

async function bodyOf({ body, signal }: RequestContext): Promise<Uint8Array> {
  using deadline = withDeadline(UPLOAD, SQL_API.uploadMs, signal)
  try {
    return await collect(untilAborted(body, deadline), SQL_API.bodyBytes)
  } catch (error) {
    throw hasCode(error, 'TOO_LARGE') ? tooLarge(error.details.bytes) : error
  }
}

/** Buffers the start of a result, so that a query that fails early gets an error status. */
async function bufferHead({ pieces }: Answer): Promise<{ bytes: Uint8Array; isWhole: boolean }> {
  const held: Uint8Array[] = []
  for (let heldBytes = 0; heldBytes <= SQL_API.heldBytes;) {
    const next = await pieces.next()
    if (next.done === true) return { bytes: Buffer.concat(held), isWhole: true }
    held.push(next.value)
    heldBytes += next.value.byteLength
  }
  return { bytes: Buffer.concat(held), isWhole: false }
}

async function* streamed(
  beginning: Uint8Array,
  { pieces }: Answer,
  log: Logger,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void> {
  yield beginning
  try {
    yield* pieces
  } catch (error) {
    // The client sees only a broken connection.
    if (!signal.aborted) log.warn({ error: toWire(error) }, 'a query failed after its response had begun')
    throw error
  }
}

/** A JSON array in ASCII, of as many warnings as fit. */
function warningsHeader(warnings: readonly string[]): OutgoingHttpHeaders {
  const escape = (char: string): string => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`
  for (let count = warnings.length; count > 0; count--) {
    const text = JSON.stringify(warnings.slice(0, count)).replaceAll(/[^ -~]/g, escape)
    if (text.length <= SQL_API.warningHeaderBytes) return { 'shoal-warnings': text }
  }
  return {}
}

function onError(error: unknown): Reply {
  if (hasCode(error, 'TIMEOUT') && error.details.what === UPLOAD)
    return errorReply(error, 408, { connection: 'close' })
  return hasCode(error, 'BUSY') ? errorReply(error, 429, { 'retry-after': RETRY_AFTER_S }) : errorReply(error)
}

function refusal(reason: string, status: number): Reply {
  return errorReply(new ShoalError('BAD_MESSAGE', { type: `POST ${PATH}`, reason }, reason), status)
}

function tooLarge(bytes: number): ShoalError<'TOO_LARGE'> {
  const limitBytes = SQL_API.bodyBytes
  return new ShoalError(
    'TOO_LARGE',
    { what: 'request body', bytes, limitBytes },
    `the body of a query may have ${limitBytes.toLocaleString('en-US')} bytes; upload more data as a file, and query that`,
  )
}
