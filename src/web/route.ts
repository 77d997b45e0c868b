import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http'
import type { Mesh } from '../node/index.ts'

/** A request that was let in, as a route sees it. */
export interface RequestContext {
  readonly request: IncomingMessage
  /** As the client wrote it. Its path is still percent-encoded. */
  readonly url: URL
  /** Decoded parts of the path that the route names: `:id`, `*`. */
  readonly params: Readonly<Record<string, string | undefined>>
  /**
   * Whether the visitor shows the token or its cookie; false for a reader whom only `--http-open read` let in. It turns false when
   * the mesh's key is replaced, so an answer without end asks again from time to time.
   */
  readonly hasToken: () => boolean
  /** Aborts when the answer is over, the client is gone, or the peer stops. */
  readonly signal: AbortSignal
  /**
   * The body, once. Only reading it makes a client send it that asked first (`Expect: 100-continue`), so a route may answer
   * without. @throws TIMEOUT when the body stands still
   */
  readonly body: AsyncIterable<Uint8Array>
}

export interface Reply {
  /** @default 200 */
  status?: number
  headers?: OutgoingHttpHeaders
  /** A stream is sent as fast as the client takes it. When it fails, the client sees a broken connection. */
  body?: string | Uint8Array | AsyncIterable<string | Uint8Array>
}

/**
 * One thing that the door answers. GET needs the token, or a door that is open for readers; everything else needs the token.
 */
export interface Route {
  method: 'GET' | 'PUT' | 'POST' | 'DELETE'
  /** `/jobs/:id/events`, `/files/*` */
  path: string
  /** Anybody may ask. @default false */
  open?: true
  /** What it throws becomes an answer with a fitting status and the error as `--json` prints it. */
  handle(context: RequestContext): Reply | Promise<Reply>
  /** Answers what was thrown, where a protocol has its own form for that. */
  onError?: (error: unknown, request: IncomingMessage) => Reply
  /** Answers a visitor who is not let in, likewise. @default a line of text */
  onDenied?: (message: string, status: number) => Reply
}

/** What routes may use. */
export interface RouteParts {
  mesh: Mesh
  /** Makes a ticket for `?token=` at any door of the mesh. It is worth the token, so only a visitor who `hasToken` may get one. */
  ticket: () => string
}

export function json(value: unknown, status = 200): Reply {
  return {
    status,
    headers: { 'content-type': 'application/json; charset=utf-8' },
    body: `${JSON.stringify(value)}\n`,
  }
}

export function text(body: string, status = 200): Reply {
  return { status, headers: { 'content-type': 'text/plain; charset=utf-8' }, body: `${body}\n` }
}
