import { createHash } from 'node:crypto'
import { existsSync, statSync } from 'node:fs'
import { mkdir, stat, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { bodyOf, ShoalError, inParallel } from '../../base/index.ts'
import { FileClient, SMALL_BLOCK_BYTES, SMALL_READS, TRASH_NAME } from '../../dht/client.ts'
import type { LocatedBlock, ReadOptions } from '../../dht/index.ts'
import {
  appendLocal,
  commitDraft,
  draftOf,
  readLocal,
  readSmallLocal,
  refuseExisting,
  writeLocal,
  written,
} from './local/local-file.ts'
import { listingAhead } from './listing-ahead.ts'
import { withoutCollisions } from './local/local-names.ts'
import { writeSmall } from './local/small-local-file.ts'
import { walkTree } from './tree.ts'

/**
 * Downloads files and directories for `FileSystem`, `shoal fs get` and `shoal fs sync`. Each file is written to a
 * temporary *draft* and then renamed, so its final name never shows partial content.
 */

/** The options of `fs.download`. */
export interface DownloadOptions extends ReadOptions {
  /** Replaces existing local files. @default false */
  overwrite?: boolean
  /**
   * Leaves an interrupted download as `<name>.<version>.part`, which the next call verifies and continues. A local file
   * that already has the same content is skipped.
   * @default false
   */
  resume?: boolean
  /** Called with the size of each chunk. `before` is true for bytes from an earlier attempt. */
  onBytes?: (bytes: number, before?: boolean) => void
}

/** A file that was downloaded. */
export interface Downloaded {
  /** Its path in the mesh. */
  path: string
  /** Its local path. */
  local: string
  /** Its size. */
  bytes: number
  /** Bytes reused from an earlier attempt. */
  resumedAt?: number
  /** True if the local file already had the same content, so nothing was written. */
  unchanged?: true
}

/** Downloads a file. The local file appears atomically. */
export async function downloadFile(
  files: FileClient,
  path: string,
  local: string,
  options: DownloadOptions = {},
): Promise<Downloaded> {
  const { overwrite = false, resume = false, onBytes = () => {}, ...reading } = options
  if (!resume) {
    const bytes = await writeLocal(local, counted(files.get(path, reading), onBytes), { overwrite })
    return { path, local, bytes }
  }
  const { fileId, sizeBytes, partitions: blocks } = await files.locate(path, reading)
  if (await hasContent(local, blocks)) {
    onBytes(sizeBytes, true)
    return { path, local, bytes: sizeBytes, unchanged: true }
  }
  await refuseExisting(local, { overwrite })
  const draft = draftOf(local, fileId.slice(0, 8))
  const resumedAt = await truncateToVerified(draft, blocks)
  onBytes(resumedAt, true)
  const rest = files.get(path, { ...reading, start: resumedAt, fileId })
  await appendLocal(draft, counted(rest, onBytes))
  const good = await truncateToVerified(draft, blocks)
  if (good !== sizeBytes) {
    throw new ShoalError(
      'LOCAL_FILE',
      { path: draft, reason: `only ${good} of its ${sizeBytes} bytes are right` },
      `${draft} is not what ${path} is: only the first ${good} of ${sizeBytes} bytes are right; run the same command again`,
    )
  }
  await commitDraft(draft, local, { overwrite })
  return resumedAt > 0 ? { path, local, bytes: sizeBytes, resumedAt } : { path, local, bytes: sizeBytes }
}

/** Whether a local file consists of these blocks. False if it cannot be read. */
export async function hasContent(
  local: string,
  blocks: readonly { bytes: number; sha256: string }[],
): Promise<boolean> {
  const sizeBytes = blocks.reduce((sum, { bytes }) => sum + bytes, 0)
  try {
    const found = statSync(local)
    if (!found.isFile() || found.size !== sizeBytes) return false
    const small = sizeBytes <= SMALL_BLOCK_BYTES ? readSmallLocal(local, sizeBytes) : undefined
    return (await matchingBytes(small ? bodyOf(small) : (await readLocal(local)).bytes, blocks)) === sizeBytes
  } catch {
    return false
  }
}

/** Truncates a partial download to its whole, verified blocks. @returns the remaining size */
async function truncateToVerified(draft: string, blocks: readonly LocatedBlock[]): Promise<number> {
  const { size } = (await stat(draft).catch(() => undefined)) ?? {}
  if (size === undefined) return 0
  const whole = blocks.filter(({ offset, bytes }) => offset + bytes <= size)
  const { bytes } = await readLocal(draft)
  const good = await matchingBytes(bytes, whole)
  if (good < size) await written(draft, truncate(draft, good))
  return good
}

/** The length in bytes of the longest prefix of the blocks whose checksums match the source. */
export async function matchingBytes(
  source: AsyncIterable<Uint8Array>,
  blocks: readonly { bytes: number; sha256: string }[],
): Promise<number> {
  const pending = blocks.filter(({ bytes }) => bytes > 0)
  let matched = 0
  let next = pending.shift()
  let hash = createHash('sha256')
  let missing = next?.bytes ?? 0
  if (next === undefined) return 0
  for await (const chunk of source) {
    let at = 0
    while (at < chunk.length) {
      const part = chunk.subarray(at, at + missing)
      hash.update(part)
      at += part.length
      missing -= part.length
      if (missing > 0) continue
      if (hash.digest('hex') !== next.sha256) return matched
      matched += next.bytes
      next = pending.shift()
      if (next === undefined) return matched
      hash = createHash('sha256')
      missing = next.bytes
    }
  }
  return matched
}

/** The options of `fs.downloadTree`. */
export interface TreeDownloadOptions extends DownloadOptions {
  /** Files, or batches of small files, downloaded concurrently. @default 8 */
  parallel?: number
  /** Called for each downloaded file. */
  onFile?: (file: Downloaded) => void
  /** Called for an error that affects only one file or directory. Without it, such an error aborts the download. */
  onFailed?: (path: string, error: unknown) => void
}

/**
 * Downloads a directory recursively, creating the local one. For `/`, the trash is skipped. Of names that the local
 * disk cannot tell apart, all but the first fail.
 */
export async function downloadTree(
  files: FileClient,
  directory: string,
  local: string,
  options: TreeDownloadOptions = {},
): Promise<void> {
  const { onFailed, signal, consistency } = options
  const root = await files.stat(directory, { signal })
  const prefix = root.path === '/' ? 1 : root.path.length + 1
  const localOf = (path: string): string => join(local, path.slice(prefix))
  await makeFolder(local)
  const fail = (path: string, error: unknown): void => {
    if (onFailed === undefined || !isPerFileError(error)) throw error
    onFailed(path, error)
  }
  const unwanted = new Set(root.path === '/' ? [`/${TRASH_NAME}`] : [])
  const ahead = listingAhead(files)
  const reader: Pick<FileClient, 'ls' | 'stat'> = {
    stat: (path, how) => files.stat(path, how),
    ls: async (path, how) =>
      unwanted.has(path) ? [] : await withoutCollisions(localOf(path), await ahead.ls(path, how), fail),
  }
  // The mesh lists folders before their entries, so each folder exists before its first file comes.
  const found = async function* (): AsyncGenerator<DownloadItem> {
    const reading = { signal, ...(consistency && { consistency }) }
    for await (const { type, path, sizeBytes } of walkTree(reader, root.path, reading)) {
      if (type === 'file') yield { path, sizeBytes, local: localOf(path) }
      else if (!unwanted.has(path))
        await makeFolder(localOf(path)).catch((error: unknown) => {
          unwanted.add(path)
          fail(path, error)
        })
    }
  }
  await downloadFiles(files, found(), { ...options, onFailed: fail })
}

/** A file of the mesh, and its local path. */
export interface DownloadItem {
  path: string
  sizeBytes: number
  local: string
}

/** Downloads files into existing directories, small ones in batches. With `parallel: 1` they appear in order. */
export async function downloadFiles(
  files: FileClient,
  wanted: Iterable<DownloadItem> | AsyncIterable<DownloadItem>,
  options: TreeDownloadOptions,
): Promise<void> {
  const { parallel = 8, onFile, onFailed, signal, ...rest } = options
  const { consistency, overwrite = false, resume = false, onBytes } = rest
  await inParallel(batches(wanted, parallel === 1), parallel, signal, async (batch, stop) => {
    const paths = batch.length > 1 ? batch.map(({ path }) => path) : []
    const read = FileClient.readSmall(files, paths, { signal: stop, ...(consistency && { consistency }) })
    for (const { path, local } of batch) {
      stop.throwIfAborted()
      const { value: fetched } = await read.next()
      // `downloadFile` compares a file that exists.
      const small = resume && existsSync(local) ? undefined : fetched
      try {
        if (small) {
          // Reuse the partial file of an interrupted attempt, so that it is not left behind.
          const draft = resume ? draftOf(local, small.fileId.slice(0, 8)) : undefined
          await writeSmall(local, small.bytes, { overwrite, draft })
          onBytes?.(small.bytes.length)
        }
        const got = small
          ? { path, local, bytes: small.bytes.length }
          : await downloadFile(files, path, local, { ...rest, signal: stop })
        onFile?.(got)
      } catch (error) {
        stop.throwIfAborted()
        if (onFailed === undefined) throw error
        onFailed(path, error)
      }
    }
  })
}

/** Groups small files into batches that fit one request. Each larger file is its own batch. */
async function* batches(
  wanted: Iterable<DownloadItem> | AsyncIterable<DownloadItem>,
  isOrdered: boolean,
): AsyncGenerator<DownloadItem[], void> {
  const batch: DownloadItem[] = []
  let bytes = 0
  for await (const file of wanted) {
    const isSmall = file.sizeBytes <= SMALL_BLOCK_BYTES
    const isFull = batch.length === SMALL_READS.files || bytes + file.sizeBytes > SMALL_READS.bytes
    if (batch.length > 0 && (isSmall ? isFull : isOrdered)) {
      yield batch.splice(0)
      bytes = 0
    }
    if (!isSmall) yield [file]
    else {
      batch.push(file)
      bytes += file.sizeBytes
    }
  }
  if (batch.length > 0) yield batch
}

async function makeFolder(path: string): Promise<void> {
  await written(path, mkdir(path, { recursive: true }))
}

const PER_FILE_CODES: ReadonlySet<string> = new Set([
  'LOCAL_FILE',
  'ALREADY_EXISTS',
  'NOT_FOUND',
  'NOT_A_DIRECTORY',
  'IS_A_DIRECTORY',
  'INVALID_PATH',
  'BLOCK_UNAVAILABLE',
  'CORRUPT_REPLICA',
  'WRITE_CONFLICT',
  'READ_ONLY',
])

/** True when the error concerns this file alone, so that others may succeed. */
export function isPerFileError(error: unknown): boolean {
  return error instanceof ShoalError && PER_FILE_CODES.has(error.code)
}

export async function* counted(
  source: AsyncIterable<Uint8Array>,
  onBytes: (bytes: number) => void,
): AsyncGenerator<Uint8Array, void> {
  for await (const chunk of source) {
    onBytes(chunk.length)
    yield chunk
  }
}
