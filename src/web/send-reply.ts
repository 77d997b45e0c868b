import { once } from 'node:events'
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http'
import { ShoalError, toWire, withDeadline } from '../base/index.ts'
import { HTTP_SERVER } from './config.ts'
import { discardBody } from './request-body.ts'
import { json, type Reply } from './route.ts'

/** Default security headers. Stored files must never execute in the web UI's origin. */
const HEADERS = {
  'cache-control': 'no-store',
  'content-security-policy': "default-src 'none'; frame-ancestors 'none'",
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
} as const

/** Sends a reply, with backpressure for streams. @throws the stream's error, and TIMEOUT if the client stops reading */
export async function sendReply(
  request: IncomingMessage,
  response: ServerResponse,
  { status = 200, headers = {}, body = '' }: Reply,
  signal: AbortSignal,
): Promise<void> {
  const isWhole = typeof body === 'string' || body instanceof Uint8Array
  const length = isWhole && status !== 204 ? { 'content-length': Buffer.byteLength(body) } : {}
  response.writeHead(status, { ...HEADERS, ...length, ...headers })
  if (request.method === 'HEAD') response.end()
  else if (isWhole) response.end(body)
  else {
    response.flushHeaders()
    for await (const chunk of body) {
      signal.throwIfAborted()
      if (!response.write(chunk)) await drained(response, signal)
    }
    response.end()
  }
  discardBody(request)
}

async function drained(response: ServerResponse, signal: AbortSignal): Promise<void> {
  using deadline = withDeadline('the reader of an answer', HTTP_SERVER.readerIdleMs, signal)
  await once(response, 'drain', { signal: deadline })
}

/** The HTTP status of each error code. The others get 500. */
export const ERROR_STATUS: Partial<Record<string, number>> = {
  NOT_FOUND: 404,
  JOB_UNKNOWN: 404,
  CONFIG_INVALID: 400,
  INVALID_PATH: 400,
  BAD_MESSAGE: 400,
  NOT_A_DIRECTORY: 400,
  IS_A_DIRECTORY: 400,
  SQL_INVALID: 400,
  SQL_REFUSED: 400,
  READ_ONLY: 403,
  ACCESS_DENIED: 403,
  ALREADY_EXISTS: 409,
  HAS_SNAPSHOTS: 409,
  WRITE_CONFLICT: 409,
  TOO_LARGE: 413,
  SQL_FAILED: 422,
  BAD_CONTENT: 422,
  TASK_MEMORY: 422,
  TASK_OOM: 422,
  BUSY: 429,
  NO_QUORUM: 503,
  NOT_LEADER: 503,
  UNREACHABLE: 503,
  CONNECTION_LOST: 503,
  CANCELLED: 503,
  JOB_CANCELLED: 503,
  UNKNOWN_OUTCOME: 503,
  BLOCK_UNAVAILABLE: 503,
  UNDER_REPLICATED: 503,
  TOO_OLD: 503,
  TIMEOUT: 504,
  DISK_FULL: 507,
  QUOTA_EXCEEDED: 507,
}

/** The status of an error that a route threw. */
function statusOf(error: unknown): number {
  return (error instanceof ShoalError ? ERROR_STATUS[error.code] : undefined) ?? 500
}

/** The error as `--json` prints it. */
export function errorReply(error: unknown, status = statusOf(error), headers?: OutgoingHttpHeaders): Reply {
  const { code, message, details } = toWire(error)
  const reply = json({ error: { code, message, details } }, status)
  return { ...reply, headers: { ...reply.headers, ...headers } }
}
