import type { IncomingHttpHeaders } from 'node:http'
import { peekStream } from '../../base/content/peek-stream.ts'
import { hasCode, type FileId } from '../../base/index.ts'
import { json, type Reply } from '../route.ts'
import type { Call } from './call.ts'
import { blockBytesOf, fileOf } from './file-status.ts'
import { hdfsChecksum } from './hdfs-checksum.ts'
import { remoteException } from './remote-exception.ts'
import { isDataRequest, redirectToData } from './data-redirect.ts'

interface Range {
  start: number
  /** One past the last byte. */
  end: number
}

export async function open(call: Call): Promise<Reply> {
  const { path, query, context } = call
  const offset = query.integer('offset') ?? 0
  const wanted = query.integer('length') ?? Infinity
  const { fileId, name, sizeBytes, modifiedMs } = await fileOf(call)
  if (offset > sizeBytes)
    return remoteException(
      'EOFException',
      `Offset ${offset} is past the end of ${path}, which has ${sizeBytes} bytes.`,
    )
  if (!isDataRequest(call)) return redirectToData(call, 'OPEN')

  const length = Math.min(wanted, sizeBytes - offset)
  // An append keeps the id and changes the size.
  const version = { etag: `"${fileId}-${sizeBytes}"`, 'last-modified': new Date(modifiedMs).toUTCString() }
  const range = rangeOf(context.request.headers, length, version.etag)
  if (range !== undefined && range.start >= range.end)
    return { status: 416, headers: { 'content-range': `bytes */${length}` } }
  const { start, end } = range ?? { start: 0, end: length }
  const isEmpty = start === end || context.request.method === 'HEAD'
  return {
    status: range === undefined ? 200 : 206,
    headers: {
      'content-type': 'application/octet-stream',
      'content-length': end - start,
      'content-disposition': `attachment; filename*=UTF-8''${headerName(name)}`,
      'accept-ranges': 'bytes',
      ...version,
      ...(range !== undefined && { 'content-range': `bytes ${start}-${end - 1}/${length}` }),
    },
    // Awaiting the first chunk gives an unreadable file an error response, instead of a broken connection.
    body: isEmpty
      ? ''
      : (await peekStream(bytesOf(call, fileId, { start: offset + start, end: offset + end }), 1)).whole,
  }
}

export async function getFileChecksum(call: Call): Promise<Reply> {
  const file = await fileOf(call)
  if (!isDataRequest(call)) return redirectToData(call, 'GETFILECHECKSUM')
  const bytes = bytesOf(call, file.fileId, { start: 0, end: file.sizeBytes })
  return json({ FileChecksum: await hdfsChecksum(bytes, blockBytesOf(file)) })
}

/** Parses a single-range Range header. Multiple ranges, or an If-Range mismatch, get the whole content. */
function rangeOf(headers: IncomingHttpHeaders, length: number, etag: string): Range | undefined {
  const [, first = '', last = ''] = /^bytes=(\d*)-(\d*)$/.exec(headers.range ?? '') ?? []
  if (first + last === '' || (headers['if-range'] ?? etag) !== etag) return undefined
  if (first === '') return { start: Math.max(length - Number(last), 0), end: length }
  return { start: Number(first), end: last === '' ? length : Math.min(Number(last) + 1, length) }
}

/** The mesh times out a paused reader sooner than the HTTP server does, so the read is resumed at its offset. */
async function* bytesOf(
  { fs, path, query: { consistency }, signal }: Call,
  fileId: FileId,
  range: Range,
): AsyncGenerator<Uint8Array, void> {
  for (let at = range.start; at < range.end;) {
    const start = at
    try {
      for await (const chunk of fs.get(path, { fileId, start, end: range.end, consistency, signal })) {
        at += chunk.length
        yield chunk
      }
      return
    } catch (error) {
      if (!hasCode(error, 'TIMEOUT') || at === start) throw error
    }
  }
}

/** RFC 8187 allows fewer characters than a URL does. */
function headerName(name: string): string {
  return encodeURIComponent(name).replaceAll(
    /['()*]/g,
    character => `%${character.charCodeAt(0).toString(16)}`,
  )
}
