import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { closeSync, constants, fstatSync, openSync, readSync, statSync, type Stats } from 'node:fs'
import { open, rename, rm, stat } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { finished } from 'node:stream/promises'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { ShoalError } from '../../base/index.ts'

/** Bytes read at once. */
const CHUNK_BYTES = 256 * 1024
/** Bytes that may wait for the disk. */
const QUEUED_BYTES = 2 ** 20

/** Bytes of this machine on their way into the mesh. */
export interface LocalSource {
  /** For people: the file's path, or 'standard input'. */
  label: string
  /** Undefined when it is not known before the end: of standard input and pipes. */
  sizeBytes?: number
  modifiedMs?: number
  /** Opens the source at a byte; undefined when it can be read only once. */
  openAt: ((start: number) => AsyncIterable<Uint8Array>) | undefined
  /** The bytes from the beginning. They can be read once. */
  bytes: AsyncIterable<Uint8Array>
}

/**
 * Opens a file of this machine, or standard input (`-`). It fails before the mesh is asked for anything.
 * @throws LOCAL_FILE
 */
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

/** How long work with blocking calls keeps the event loop. */
const SLICE_MS = 5

/**
 * Maps with a function that makes blocking calls, and lets others run in between. For a small file, a call through the
 * thread pool costs several times the call itself.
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

/** The bytes of a small file, blocking. Undefined unless it is a plain, unchanging file of this size: `readLocal` deals with others. */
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
 * A file as it was when it was looked at: what is written behind its end meanwhile is left out, as of a log.
 * @throws Error when it changed in another way: half of the old and half of the new would be neither
 */
async function* readUnchanged(path: string, found: Stats, start: number): AsyncGenerator<Uint8Array, void> {
  const file = await open(path)
  try {
    const options = { start, highWaterMark: CHUNK_BYTES, autoClose: false }
    // Files that the system makes up as they are read say that they are empty.
    if (found.size === 0) yield* file.createReadStream(options)
    else if (start < found.size) yield* file.createReadStream({ ...options, end: found.size - 1 })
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

/**
 * Writes bytes to a local file that is seen whole or not at all.
 * @throws LOCAL_FILE when it is there and must not be replaced, or cannot be written.
 */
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

/** `NAME.MARK.part`, beside the file. The end of a long name is left out, so that the draft's own is not too long. */
export function draftOf(path: string, mark: string): string {
  const ending = `.${mark}.part`
  const name = Buffer.from(basename(path))
  const bytesMax = NAME_BYTES_MAX - ending.length
  if (name.length <= bytesMax) return path + ending
  // Cut between characters: their later bytes all begin with 10.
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
  // The stream writes what has gathered in one call, while the next bytes come.
  const stream = file.createWriteStream({ highWaterMark: QUEUED_BYTES })
  const closed = written(path, finished(stream))
  closed.catch(() => {})
  try {
    for await (const chunk of source) {
      if (stream.errored !== null) break
      if (!stream.write(chunk)) await once(stream, 'drain')
    }
  } finally {
    // What came before an error of the source is written too: a resumed download goes on behind it.
    stream.end()
    await closed
  }
  return stream.bytesWritten
}

/** Turns errors of the disk into LOCAL_FILE. Errors of the source stay as they are. */
async function written<T>(path: string, work: Promise<T>): Promise<T> {
  try {
    return await work
  } catch (error) {
    throw localFailure(path, 'write', error)
  }
}

/** Gives the finished draft the file's name. @throws LOCAL_FILE */
export async function commitDraft(
  draft: string,
  path: string,
  options: { overwrite: boolean },
): Promise<void> {
  await refuseExisting(path, options)
  await written(path, rename(draft, path))
}

/** The path for a downloaded file: in the folder `local` under its own name, else `local` itself. */
export async function targetIn(local: string, name: string): Promise<string> {
  const isFolder = await stat(local).then(
    found => found.isDirectory(),
    () => local.endsWith('/'),
  )
  return isFolder ? join(local, basename(name)) : local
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
  ENOTDIR: 'a part of the path is no folder',
  ENOSPC: 'the disk is full',
  ELOOP: 'its links lead in a circle',
  EMFILE: 'too many files are open',
}

export function localFailure(path: string, verb: 'read' | 'write', error: unknown): ShoalError {
  if (error instanceof ShoalError) return error
  const { code, message } = error as NodeJS.ErrnoException
  const reason = REASONS[code ?? ''] ?? message
  return new ShoalError('LOCAL_FILE', { path, reason }, `cannot ${verb} the local file ${path}: ${reason}`, {
    cause: error,
  })
}
