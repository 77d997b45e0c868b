import type { ApiResponses } from '../../api/api-types.ts'

/** Longer than a peer spends trying the holders of a partition. */
const TIMEOUT_MS = 40_000

interface ErrorBody {
  message: string
  code?: string
  details?: Record<string, unknown>
  /** WebHDFS has this instead of a code. */
  exception?: string
}

/** An error response from a peer. */
export class ApiError extends Error {
  readonly status: number
  /** An error code of the mesh, or the exception of WebHDFS. */
  readonly code: string | undefined
  readonly details: Record<string, unknown>

  /** @param body an error of the API or of WebHDFS, or a line of text */
  constructor(status: number, body: string) {
    const { message, code, exception, details = {} } = errorIn(body)
    super(message || `The peer answered with status ${status}.`)
    this.status = status
    this.code = code ?? exception
    this.details = details
  }
}

/** Calls the API of the peer that served the page. @throws ApiError, and what `fetch` throws */
export async function getJson<Path extends keyof ApiResponses>(
  path: Path,
  query: string,
  signal: AbortSignal = new AbortController().signal,
): Promise<ApiResponses[Path]> {
  const response = await fetch(`/api/v1/${path}?${query}`, {
    signal: AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)]),
  })
  if (!response.ok) throw new ApiError(response.status, await response.text())
  return await response.json()
}

/** Reads a response of JSON lines in batches, for as long as it lasts. @throws ApiError, and what `fetch` throws */
export async function* getLines<Line>(path: string, signal: AbortSignal): AsyncGenerator<Line[]> {
  const response = await fetch(`/api/v1/${path}`, { signal })
  if (!response.ok || response.body === null) throw new ApiError(response.status, await response.text())
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const lines = (rest + chunk.value).split('\n')
    rest = lines.pop() ?? ''
    yield lines.map((line): Line => JSON.parse(line))
  }
}

export interface SendOptions {
  json?: unknown
  /** @default application/json */
  accept?: string
  /** Replaces the default timeout, as a query may take hours. */
  signal?: AbortSignal
}

/** Sends a change or a query, with the CSRF header that cookie authentication requires for these. @throws ApiError */
export async function send(
  method: 'POST' | 'PUT' | 'DELETE',
  href: string,
  { json, accept = 'application/json', signal }: SendOptions = {},
): Promise<Response> {
  const response = await fetch(href, {
    method,
    headers: { 'x-shoal': 'page', accept, ...(json !== undefined && { 'content-type': 'application/json' }) },
    body: json === undefined ? null : JSON.stringify(json),
    signal: signal ?? AbortSignal.timeout(TIMEOUT_MS),
  }).catch((cause: unknown) => {
    signal?.throwIfAborted()
    throw new Error('The peer did not answer. If this was a change, it may have taken effect.', { cause })
  })
  if (!response.ok) throw new ApiError(response.status, await response.text())
  return response
}

function errorIn(body: string): ErrorBody {
  try {
    const parsed: Partial<Record<'error' | 'RemoteException', ErrorBody>> = JSON.parse(body)
    return parsed.error ?? parsed.RemoteException ?? { message: body }
  } catch {
    return { message: body.trim() }
  }
}
