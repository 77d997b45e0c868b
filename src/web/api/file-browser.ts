import { posix } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { textBytes } from '../../base/content/text-bytes.ts'
import { hasCode, pushAll } from '../../base/index.ts'
import { FileClient, namespaceUsage, TRASH_NAME, type FileEntry } from '../../dht/client.ts'
import { TRASH_AGE_MS } from '../../dht/index.ts'
import { isInternalPath } from '../../node/files/internal-paths.ts'
import type { Mesh } from '../../node/index.ts'
import { isTemporary } from '../protected-paths.ts'
import type { RequestContext } from '../route.ts'
import type { ApiResponses, Listing, ListingOrder } from './api-types.ts'
import { PAGE } from './config.ts'
import { formatOf } from './table-format.ts'

type Files = Mesh['fs']
type Read = { consistency: 'stale'; signal: AbortSignal }

const SCANNED_AT_ONCE = 1_000
/** Enough for the first block of any compression. */
const COMPRESSED_BYTES = 2 ** 20

/** @throws NOT_FOUND, INVALID_PATH */
export async function listingOf(
  { fs }: Mesh,
  path: string,
  order: ListingOrder,
  signal: AbortSignal,
): Promise<Listing> {
  const read = { consistency: 'stale', signal } as const
  const entry = await fs.stat(path, read)
  const folder = entry.type === 'file' ? posix.dirname(entry.path) : entry.path
  const { found, isPartial } = await entriesOf(fs, folder, order, read)
  const entries = found.slice(0, PAGE.entriesAtOnce)
  if (order.sort !== 'size') await addFolderSizes(fs, entries, read)
  const format = await formatOf(fs, entry, signal)
  const removal = await removalOf(fs, entry.path, read)
  return {
    entry,
    usage: await fs.usage(folder, read),
    entries,
    more: found.length > entries.length,
    ...(isPartial && { isPartial }),
    ...(format !== undefined && { format }),
    ...(removal !== undefined && { removal }),
  }
}

async function removalOf(fs: Files, path: string, read: Read): Promise<Listing['removal']> {
  if (!path.startsWith(`/${TRASH_NAME}/`)) return undefined
  const found = (await fs.trash(read)).find(({ trashPath }) => `${path}/`.startsWith(`${trashPath}/`))
  if (found === undefined) return undefined
  const { deletedMs } = found
  return {
    path: found.path + path.slice(found.trashPath.length),
    deletedMs,
    expiresMs: deletedMs + TRASH_AGE_MS,
  }
}

/** The entries following `after`. In name order the scan stops at a full page; any other order needs a full scan. */
async function entriesOf(
  fs: Files,
  folder: string,
  { after, filter, sort, isDescending }: ListingOrder,
  read: Read,
): Promise<{ found: FileEntry[]; isPartial: boolean }> {
  const isNative = sort === 'name' && !isDescending
  const limit = isNative && filter === '' ? PAGE.entriesAtOnce + 1 : SCANNED_AT_ONCE
  const found: FileEntry[] = []
  let startAfter = isNative && after !== '' ? after : undefined
  let isPartial = false
  const enough = isNative ? PAGE.entriesAtOnce + 1 : Infinity
  for (let scanned = 0; found.length < enough; scanned += limit) {
    const page = await fs.ls(folder, { ...read, limit, startAfter })
    isPartial = scanned >= PAGE.scannedMax && page.length > 0
    if (isPartial) break
    const matches = page.filter(
      ({ name, path }) => hasText(name, filter) && !(folder === '/' && isTemporary(path)),
    )
    if (sort === 'size') await addFolderSizes(fs, matches, read)
    pushAll(found, matches)
    if (page.length < limit) break
    startAfter = page.at(-1)?.name
    await setImmediate()
  }
  if (isNative) return { found, isPartial }
  const key = sort === 'size' ? 'sizeBytes' : 'modifiedMs'
  if (sort === 'name') found.reverse()
  else found.sort((a, b) => (isDescending ? b[key] - a[key] : a[key] - b[key]))
  return { found: found.slice(found.findIndex(({ name }) => name === after) + 1), isPartial }
}

async function addFolderSizes(fs: Files, entries: readonly FileEntry[], read: Read): Promise<void> {
  const folders = new Map(entries.filter(({ type }) => type === 'directory').map(each => [each.path, each]))
  const requests = Array.from(folders.keys(), path => ({ path }))
  // One may have been deleted since it was listed.
  const options = { ...read, ignored: ['NOT_FOUND'] } as const
  for await (const [{ path }, { sizeBytes }] of FileClient.askEach(fs, namespaceUsage, requests, options))
    folders.get(path)!.sizeBytes = sizeBytes
}

/** The latest removals whose path contains the filter. */
export async function trashOf(
  { fs }: Mesh,
  filter: string,
  { isRestricted, signal }: RequestContext,
): Promise<ApiResponses['trash']> {
  const found = (await fs.trash({ consistency: 'stale', signal })).filter(
    ({ path }) => hasText(path, filter) && !(isRestricted && isInternalPath(path)),
  )
  const latest = found.slice(-PAGE.entriesAtOnce).reverse()
  return {
    entries: latest.map(each => ({ ...each, expiresMs: each.deletedMs + TRASH_AGE_MS })),
    more: found.length > PAGE.entriesAtOnce,
  }
}

/** macOS decomposes the accents in the names that it uploads. */
function hasText(name: string, filter: string): boolean {
  return filter === '' || name.normalize().toLowerCase().includes(filter.normalize().toLowerCase())
}

/** The first bytes of a file, decompressed, if they are text. */
export async function fileHead(
  { fs }: Mesh,
  path: string,
  signal: AbortSignal,
  bytesMax: number = PAGE.headBytes,
): Promise<ApiResponses['files/head']> {
  const stored = fs.get(path, { end: COMPRESSED_BYTES, consistency: 'stale', signal })
  const chunks: Uint8Array[] = []
  let bytes = 0
  try {
    for await (const chunk of textBytes(path, stored)) {
      chunks.push(chunk)
      bytes += chunk.length
      if (bytes >= bytesMax) break
    }
  } catch (error) {
    if (!hasCode(error, 'BAD_CONTENT')) throw error
    if (bytes === 0) return {}
  }
  // In streaming mode the decoder omits a truncated last character.
  const text = new TextDecoder().decode(Buffer.concat(chunks).subarray(0, bytesMax), { stream: true })
  return text.includes('\0') ? {} : { text }
}
