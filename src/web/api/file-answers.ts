import { posix } from 'node:path'
import { collect, hasCode } from '../../base/index.ts'
import type { Mesh } from '../../node/index.ts'
import type { Answers, Listing } from './api-types.ts'
import { PAGE } from './config.ts'

/** @param after a name; the page begins behind it. @throws NOT_FOUND, INVALID_PATH */
export async function listingOf(
  { fs }: Mesh,
  path: string,
  after: string,
  signal: AbortSignal,
): Promise<Listing> {
  const read = { consistency: 'stale', signal } as const
  const entry = await fs.stat(path, read)
  const folder = entry.type === 'file' ? posix.dirname(entry.path) : entry.path
  const found = await fs.ls(folder, {
    ...read,
    limit: PAGE.entriesAtOnce + 1,
    ...(after !== '' && { startAfter: after }),
  })
  const entries = found.slice(0, PAGE.entriesAtOnce)
  for (const each of entries) {
    try {
      if (each.type === 'directory') each.sizeBytes = (await fs.usage(each.path, read)).sizeBytes
    } catch (error) {
      // Somebody may have removed it since it was listed.
      if (!hasCode(error, 'NOT_FOUND')) throw error
    }
  }
  return { entry, usage: await fs.usage(folder, read), entries, more: found.length > entries.length }
}

/** The first bytes of a file, if they are text. */
export async function beginningOf(
  { fs }: Mesh,
  path: string,
  signal: AbortSignal,
): Promise<Answers['files/head']> {
  const end = PAGE.beginningBytes
  const bytes = await collect(fs.get(path, { end, consistency: 'stale', signal }), end)
  // As a stream, the decoder keeps back a character that the cut went through.
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes, { stream: true })
  return text.includes('\0') ? {} : { text }
}

function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  return first === 0xfe && second === 0xff ? 'utf-16be' : 'utf-8'
}
