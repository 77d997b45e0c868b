import { addAbortListener } from 'node:events'
import { get as httpGet, STATUS_CODES, type IncomingMessage } from 'node:http'
import { get as httpsGet } from 'node:https'
import { pipeline, type Readable } from 'node:stream'
import { createBrotliDecompress, createUnzip, createZstdDecompress } from 'node:zlib'
import { raceAbort, type AbortOptions } from '../../../base/time/deadline.ts'
import { invalidPath, ShoalError } from '../../../base/errors.ts'
import { isWebPath, shownPath } from '../../plan/remote-access.ts'
import { REMOTE } from './config.ts'
import {
  changed,
  isTransientStatus,
  networkFailure,
  remoteFailure,
  withRetries,
  TransientError,
} from './requests.ts'
import { bodyChunks, type RangeRequest, type RemoteObject } from './response-body.ts'

/** Files on web servers. It uses node:http, because `fetch` decodes bodies and so hides which bytes a range has. */

const REDIRECTS = new Set([301, 302, 303, 307, 308])
const DECODERS = new Map<string, () => NodeJS.ReadWriteStream & Readable>([
  ['gzip', createUnzip],
  ['x-gzip', createUnzip],
  ['deflate', createUnzip],
  ['br', createBrotliDecompress],
  ['zstd', createZstdDecompress],
])

/** A version that supports range requests, or a one-shot download, which throws TransientError if it is interrupted. */
export type WebFile = { object: RemoteObject } | { chunks: AsyncGenerator<Uint8Array, void> }

/**
 * Probes with GET, not HEAD, because a signed URL is valid for one method. @throws NOT_FOUND, REMOTE_FILE, INVALID_PATH
 */
export async function openWebFile(url: string, options: AbortOptions): Promise<WebFile> {
  const path = shownPath(url)
  if (!URL.canParse(url)) throw invalidPath(path.replace(/(?<=\/\/).*@/, ''), 'it is not a URL')
  return await withRetries(path, options, async signal => {
    let response = await get(url, { range: 'bytes=0-0' }, signal)
    if (response.statusCode === 206 || response.statusCode === 416) {
      response.destroy()
      const version = versionOf(response)
      const [, size] = /^bytes 0-0\/(\d+)$/.exec(response.headers['content-range'] ?? '') ?? []
      if (version !== undefined && size !== undefined && encodingOf(response) === 'identity')
        return { object: { path, version, sizeBytes: Number(size) } }
      response = await get(url, {}, signal)
    }
    if (response.statusCode !== 200) throw refusal(path, response)
    // The caller may fail before it reads.
    const listener = options.signal && addAbortListener(options.signal, () => response.destroy())
    response.once('close', () => listener?.[Symbol.dispose]())
    return { chunks: bodyChunks(path, decoded(path, response), options) }
  })
}

export function webRanges(url: string, { path, version }: RemoteObject): RangeRequest {
  const isTag = version.startsWith('"')
  return async (range, signal) => {
    const response = await get(url, { range, [isTag ? 'if-match' : 'if-unmodified-since']: version }, signal)
    const { statusCode = 0, headers } = response
    if ((statusCode === 200 || statusCode === 206) && encodingOf(response) === 'identity')
      return {
        body: response,
        version: isTag ? headers.etag : headers['last-modified'],
        contentRange: headers['content-range'],
      }
    const error = refusal(path, response)
    throw [404, 410, 412, 416].includes(statusCode) ? changed(path) : error
  }
}

/** A weak ETag does not promise equal bytes. */
function versionOf({ headers }: IncomingMessage): string | undefined {
  return headers.etag?.startsWith('"') === true ? headers.etag : headers['last-modified']
}

function encodingOf({ headers }: IncomingMessage): string {
  return headers['content-encoding']?.toLowerCase() || 'identity'
}

/** Some servers compress although they were asked not to. */
function decoded(path: string, response: IncomingMessage): Readable {
  const encoding = encodingOf(response)
  if (encoding === 'identity') return response
  const decoder = DECODERS.get(encoding)?.()
  if (decoder !== undefined) return pipeline(response, decoder, () => {})
  response.destroy()
  throw remoteFailure(path, `the server sent it in the unknown Content-Encoding ${encoding}`)
}

function refusal(path: string, response: IncomingMessage): ShoalError | TransientError {
  response.destroy()
  const { statusCode = 0, headers } = response
  const reason = `the server answered ${statusCode} ${STATUS_CODES[statusCode] ?? ''}`.trim()
  if (isTransientStatus(statusCode)) return new TransientError(reason, { retryAfter: headers['retry-after'] })
  if (statusCode === 404 || statusCode === 410)
    return new ShoalError('NOT_FOUND', { path }, `${path}: ${reason}`)
  return remoteFailure(path, statusCode < 300 ? `${reason}, but not with the file's bytes` : reason)
}

/** Follows redirects on every request, because their targets are often signed for only a few minutes. */
async function get(
  url: string,
  headers: Record<string, string>,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  const path = shownPath(url)
  let target = new URL(url)
  for (let redirects = 0; redirects <= REMOTE.redirectsMax; redirects++) {
    const response = await send(target, headers, signal).catch((error: unknown) =>
      Promise.reject(networkFailure(path, error)),
    )
    const { location } = response.headers
    if (!REDIRECTS.has(response.statusCode ?? 0) || location === undefined) return response
    response.destroy()
    const next = URL.parse(location, target.href)
    if (next === null || !isWebPath(next.href))
      throw remoteFailure(path, 'the server redirects to an invalid address')
    if (target.protocol === 'https:' && next.protocol !== 'https:')
      throw remoteFailure(path, 'the server redirects from https to http')
    target = next
  }
  throw remoteFailure(path, `the server redirects more than ${REMOTE.redirectsMax} times`)
}

async function send(url: URL, given: Record<string, string>, signal: AbortSignal): Promise<IncomingMessage> {
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>()
  const headers = { ...given, 'accept-encoding': 'identity', 'user-agent': 'shoal' }
  const request = (url.protocol === 'https:' ? httpsGet : httpGet)(url, { headers }, resolve).on(
    'error',
    reject,
  )
  try {
    return await raceAbort(promise, signal)
  } catch (error) {
    request.destroy()
    throw error
  }
}
