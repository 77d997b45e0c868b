import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import {
  closeSync,
  constants,
  fstatSync,
  openSync,
  readSync,
  realpathSync,
  statSync,
  type Stats,
} from 'node:fs'
import { open, rename, rm, stat } from 'node:fs/promises'
import { basename, dirname, join, posix } from 'node:path'
import { finished } from 'node:stream/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { markSingleWrite, ShoalError } from '../../../base/index.ts'
import { forbiddenCharacter, isWindows, slashed } from '../../../base/paths/machine-paths.ts'

/** The size of one read. Each chunk costs every peer of a write pipeline the same overhead, so it fills the largest frame. */
const CHUNK_BYTES = 2 ** 20
/** The size of the write buffer. */
const QUEUED_BYTES = 2 ** 20

/** Local data to upload. A chunk that was sent to a peer must not be read again. */
export interface LocalSource {
  /** For messages: the file's path, or 'standard input'. */
  label: string
  /** Undefined for standard input and pipes. */
  sizeBytes?: number
  modifiedMs?: number
  /** Opens the source at an offset; undefined if it can be read only once. */
  openAt: ((start: number) => AsyncIterable<Uint8Array>) | undefined
  /** The bytes from the beginning. They can be read once. */
  bytes: AsyncIterable<Uint8Array>
}

/** Opens a local file, or standard input (`-`), so that errors surface before any request. @throws LOCAL_FILE */
export async function readLocal(path: string): Promise<LocalSource> {
  if (path === '-') {
    const label = 'standard input'
    return { label, openAt: undefined, bytes: localBytes(label, () => process.stdin) }
  }
  try {
    const file = await open(path)
    const found = await file.stat()
    if (found.isDirectory()) {
      await file.close()
      throw new Error('it is a directory, and one file is wanted here')
    }
    if (!found.isFile()) {
      const stream = file.createReadStream({ highWaterMark: CHUNK_BYTES })
      return { label: path, openAt: undefined, bytes: localBytes(path, () => stream) }
    }
    await file.close()
    const openAt = (start: number): AsyncIterable<Uint8Array> =>
      localBytes(path, () => readUnchanged(path, found, start))
    return {
      label: path,
      sizeBytes: found.size,
      modifiedMs: Math.floor(found.mtimeMs),
      openAt,
      bytes: openAt(0),
    }
  } catch (error) {
    throw localFailure(path, 'read', error)
  }
}

/** How long synchronous calls may block the event loop. */
const SLICE_MS = 5

/**
 * Maps with a blocking function, yielding to the event loop periodically. For a small file, going through the thread
 * pool costs several times as much as the system call.
 */
export async function mapBlocking<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Result,
): Promise<Result[]> {
  const results: Result[] = []
  let sinceMs = performance.now()
  for (const item of items) {
    results.push(work(item))
    if (performance.now() - sinceMs < SLICE_MS) continue
    await nextTurn()
    sinceMs = performance.now()
  }
  return results
}

/**
 * Reads a small file synchronously. Returns undefined unless it is a regular file of this size that did not change
 * meanwhile; use `readLocal` then.
 */
export function readSmallLocal(path: string, sizeBytes: number): Uint8Array | undefined {
  try {
    // Even opening a pipe disturbs its writer.
    if (sizeBytes === 0 && !statSync(path).isFile()) return undefined
    const file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK)
    try {
      const found = fstatSync(file)
      if (!found.isFile() || found.size !== sizeBytes) return undefined
      const bytes = Buffer.allocUnsafe(sizeBytes + 1)
      const isWhole = readSync(file, bytes, 0, bytes.length, 0) === sizeBytes
      return isWhole && fstatSync(file).mtimeMs === found.mtimeMs ? bytes.subarray(0, sizeBytes) : undefined
    } finally {
      closeSync(file)
    }
  } catch {
    return undefined
  }
}

/**
 * Reads a file up to the size in `found`, ignoring later appends, such as those to a log.
 * @throws Error if it changed in any other way, because the bytes could mix two versions
 */
async function* readUnchanged(path: string, found: Stats, start: number): AsyncGenerator<Uint8Array, void> {
  const file = await open(path)
  try {
    const options = { start, highWaterMark: CHUNK_BYTES, autoClose: false }
    // Virtual files, such as those in /proc, report a size of 0.
    if (found.size === 0) yield* file.createReadStream(options)
    else if (start < found.size) {
      for await (const chunk of file.createReadStream({ ...options, end: found.size - 1 })) {
        // A full chunk has a buffer of its own. Freeing that once it is sent avoids major garbage collections.
        if (chunk.length === CHUNK_BYTES) markSingleWrite(chunk)
        yield chunk
      }
    }
    const now = await file.stat()
    const isGrown = now.size > found.size
    if (found.size > 0 && !isGrown && (now.size !== found.size || now.mtimeMs !== found.mtimeMs))
      throw new Error('it changed while it was read; try again when nobody writes to it')
  } finally {
    await file.close()
  }
}

async function* localBytes(
  path: string,
  open: () => AsyncIterable<unknown> | Promise<AsyncIterable<unknown>>,
): AsyncGenerator<Uint8Array, void> {
  try {
    for await (const chunk of await open()) yield chunk as Uint8Array
  } catch (error) {
    throw localFailure(path, 'read', error)
  }
}

/** Writes a local file atomically. @throws LOCAL_FILE if it exists and must not be replaced, or cannot be written */
export async function writeLocal(
  path: string,
  source: AsyncIterable<Uint8Array>,
  options: { overwrite: boolean },
): Promise<number> {
  await refuseExisting(path, options)
  const draft = draftOf(path, randomBytes(4).toString('hex'))
  try {
    const bytes = await appendLocal(draft, source, 'wx')
    await commitDraft(draft, path, options)
    return bytes
  } catch (error) {
    await rm(draft, { force: true })
    throw error
  }
}

/** Longest name of a file on the disks of Linux, macOS and Windows. */
const NAME_BYTES_MAX = 255

/** The path of a *draft*, the temporary file `NAME.MARK.part` beside `path`. A long NAME is truncated to fit. */
export function draftOf(path: string, mark: string): string {
  const ending = `.${mark}.part`
  const name = Buffer.from(basename(path))
  const bytesMax = NAME_BYTES_MAX - ending.length
  if (name.length <= bytesMax) return path + ending
  // Truncate at a character boundary: UTF-8 continuation bytes are 10xxxxxx.
  let end = bytesMax
  while ((name[end]! & 0xc0) === 0x80) end--
  return join(dirname(path), name.toString('utf8', 0, end) + ending)
}

/** Appends to a local file. @returns the bytes written @throws LOCAL_FILE */
export async function appendLocal(
  path: string,
  source: AsyncIterable<Uint8Array>,
  flags: 'a' | 'wx' = 'a',
): Promise<number> {
  const file = await written(path, open(path, flags))
  // The stream writes its buffered chunks in one call, while more arrive.
  const stream = file.createWriteStream({ highWaterMark: QUEUED_BYTES })
  const closed = written(path, finished(stream))
  closed.catch(() => {})
  try {
    for await (const chunk of source) {
      if (stream.errored !== null) break
      if (!stream.write(chunk)) await once(stream, 'drain')
    }
  } finally {
    // Flush even if the source failed, because a resumed download continues after these bytes.
    stream.end()
    await closed
  }
  return stream.bytesWritten
}

/** Turns errors of the disk into LOCAL_FILE. Errors of the source stay as they are. */
export async function written<T>(path: string, work: Promise<T>): Promise<T> {
  try {
    return await work
  } catch (error) {
    throw localFailure(path, 'write', error)
  }
}

/** Renames the finished temporary file to its final name. @throws LOCAL_FILE */
export async function commitDraft(
  draft: string,
  path: string,
  options: { overwrite: boolean },
): Promise<void> {
  await refuseExisting(path, options)
  await written(path, rename(draft, path))
}

/** Identifies a folder, whichever link leads to it. The file numbers of Windows are too large for a number. */
export function folderId(path: string): string {
  const found = statSync(path, { bigint: true, throwIfNoEntry: false })
  // Some of its network drives give all files the number 0.
  return isWindows() && found?.ino === 0n ? realpathSync(path) : `${found?.dev}.${found?.ino}`
}

/** The error for a name or relative path of the mesh that no local file can have. */
export function unfitName(name: string): ShoalError | undefined {
  const character = forbiddenCharacter(name)
  if (character === undefined) return undefined
  const reason = `Windows allows no ${JSON.stringify(character)} in a name; rename it with \`shoal fs mv\``
  return localFailure(name, 'write', new Error(reason))
}

/** Whether a download goes into this path: it is a folder, or is missing and ends with a separator. */
export async function isFolderTarget(local: string): Promise<boolean> {
  return await stat(local).then(
    found => found.isDirectory(),
    () => slashed(local).endsWith('/'),
  )
}

/** The path for a downloaded file: in the folder `local` under its own name, else `local` itself. @throws LOCAL_FILE */
export async function targetIn(local: string, name: string): Promise<string> {
  if (!(await isFolderTarget(local))) return local
  const own = posix.basename(name)
  const unfit = unfitName(own)
  if (unfit !== undefined) throw unfit
  return join(local, own)
}

/** @throws LOCAL_FILE when the path exists and must not be replaced */
export async function refuseExisting(path: string, options: { overwrite: boolean }): Promise<void> {
  if (options.overwrite) return
  const isThere = await stat(path).then(
    () => true,
    () => false,
  )
  if (isThere)
    throw new ShoalError(
      'LOCAL_FILE',
      { path, reason: 'it exists already' },
      `the local file ${path} exists already: choose another name, or replace it with --overwrite`,
    )
}

const REASONS: Record<string, string> = {
  ENOENT: 'no such file or folder',
  EACCES: 'permission denied',
  EPERM: 'permission denied',
  EISDIR: 'it is a directory',
  EEXIST: 'a file of that name is there',
  ENAMETOOLONG: 'its name is too long for this disk',
  ENOTDIR: 'a part of the path is not a folder',
  ENOSPC: 'the disk is full',
  EBUSY: 'another program is using it',
  ELOOP: 'its links lead in a circle',
  EMFILE: 'too many files are open',
}

export function localFailure(path: string, verb: 'read' | 'write' | 'remove', error: unknown): ShoalError {
  if (error instanceof ShoalError) return error
  const { code, message } = error as NodeJS.ErrnoException
  const reason = REASONS[code ?? ''] ?? message
  return new ShoalError('LOCAL_FILE', { path, reason }, `cannot ${verb} the local file ${path}: ${reason}`, {
    cause: error,
  })
}
