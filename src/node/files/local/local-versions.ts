import { hash } from 'node:crypto'
import {
  createReadStream,
  existsSync,
  linkSync,
  lstatSync,
  renameSync,
  statSync,
  unlinkSync,
  type BigIntStats,
  type Stats,
} from 'node:fs'
import { link, lstat, mkdir, open, realpath, rm, stat, writeFile } from 'node:fs/promises'
import { basename, dirname, join, parse } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { invalidPath } from '../../../base/errors.ts'
import { syncDirectory, type AbortOptions } from '../../../base/index.ts'
import type { FileVersion, FileVersions, MoveOutcome } from '../../../rdd/client.ts'
import { sha256Of } from '../checksum.ts'
import { localFailure } from './local-file.ts'
import { localFiles, versionOf } from './local-paths.ts'

type Identified = Required<FileVersion>

/** The versions of `file:` files. A file is read once for its digest, and again if its version changes or it is to be removed. */
export const localVersions: FileVersions = {
  async list(pattern, { onSkipped }) {
    const files = await localFiles(pattern, { mayBeMissing: true, onSkipped })
    return files.map(file => ({ ...file, path: pathToFileURL(file.path).href, stamp: file.version }))
  },
  async identify(files, options) {
    const found: (Identified | undefined)[] = []
    for (const file of files) found.push(await identify(file, options))
    return found
  },
  async removeUnchanged(file, options) {
    resumeRemoval(file)
    const source = await reread(file, options)
    if (source === undefined) return removeDanglingLink(file)
    return source.digest === file.digest ? removeVersion(source) : 'changed'
  },
  async moveUnchanged(file, target, options) {
    try {
      return await move(file, fileURLToPath(target), options)
    } catch (error) {
      options.signal?.throwIfAborted()
      if (isMissing(error) && !existsSync(fileURLToPath(file.path))) return removeDanglingLink(file)
      throw localFailure(fileURLToPath(target), 'write', error)
    }
  },
}

/** A file that changes while it is read gets its new stamp, and a digest that matches no content. */
async function identify(
  { path: url, stamp, digest }: FileVersion,
  { signal }: AbortOptions,
): Promise<Identified | undefined> {
  const path = fileURLToPath(url)
  const described = (found: Stats): FileVersion => ({
    path: url,
    sizeBytes: found.size,
    stamp: versionOf(found),
  })
  try {
    const before = await stat(path)
    if (!before.isFile()) return undefined
    if (digest !== undefined && versionOf(before) === stamp) return { ...described(before), digest }
    const sha256 = await sha256Of(createReadStream(path, { signal }))
    const after = described(await stat(path))
    return { ...after, digest: after.stamp === versionOf(before) ? sha256.slice(0, 32) : after.stamp }
  } catch (error) {
    signal?.throwIfAborted()
    if (isMissing(error)) return undefined
    throw localFailure(path, 'read', error)
  }
}

/** Ignores the known digest: a file keeps its stamp if it is overwritten with the same size and time, as by `cp -p`. */
function reread(
  { path, sizeBytes, stamp }: FileVersion,
  options: AbortOptions,
): Promise<Identified | undefined> {
  return identify({ path, sizeBytes, stamp }, options)
}

/** A file that seems gone may be a symbolic link to another input, which was removed first. */
function removeDanglingLink(file: FileVersion): 'done' {
  const path = fileURLToPath(file.path)
  try {
    if (lstatSync(path).isSymbolicLink() && !existsSync(path)) unlinkSync(path)
  } catch (error) {
    if (!isMissing(error)) throw localFailure(path, 'remove', error)
  }
  return 'done'
}

/** File systems have no conditional removal. So the file is first hidden, where no writer opens it, and checked there. */
function removeVersion(file: Identified): 'done' | 'changed' {
  const path = fileURLToPath(file.path)
  try {
    if (versionOf(statSync(path)) !== file.stamp) return 'changed'
    renameSync(path, hiddenPath(path))
    return removeHidden(path, file.stamp)
  } catch (error) {
    if (!isMissing(error)) throw localFailure(path, 'remove', error)
    return removeDanglingLink(file)
  }
}

/** A program may have been killed while the file was hidden. */
function resumeRemoval(file: FileVersion): void {
  const path = fileURLToPath(file.path)
  try {
    removeHidden(path, file.stamp)
  } catch (error) {
    if (!isMissing(error)) throw localFailure(path, 'remove', error)
  }
}

/** Removes the hidden file if it has this stamp. Otherwise it gets its name back, or a similar one if that is taken. */
function removeHidden(path: string, stamp: string): 'done' | 'changed' {
  const hidden = hiddenPath(path)
  const isUnchanged = versionOf(statSync(hidden)) === stamp
  try {
    // Unlike a rename, this replaces no file.
    if (!isUnchanged) linkSync(hidden, path)
  } catch {
    const { dir, name, ext } = parse(path)
    if (!areLinked(hidden, path)) {
      renameSync(hidden, entryAt(path) === undefined ? path : join(dir, `${name}-${Date.now()}${ext}`))
      return 'changed'
    }
  }
  unlinkSync(hidden)
  return isUnchanged ? 'done' : 'changed'
}

function hiddenPath(path: string): string {
  return `${temporaryPath(path, path)}-removed`
}

/** A rename would replace the target, so the file gets a second name or a copy, and then loses its first name. */
async function move(file: Identified, to: string, options: AbortOptions): Promise<MoveOutcome> {
  const from = fileURLToPath(file.path)
  resumeRemoval(file)
  await rm(temporaryPath(from, to), { force: true })
  const source = await reread(file, options)
  if (source === undefined) return removeDanglingLink(file)
  const isUnchanged = source.digest === file.digest
  if (entryAt(to) === undefined) {
    if (!isUnchanged) return 'changed'
    const outcome = await linkOrCopy(source, to, options)
    if (outcome !== 'done') return outcome
  } else {
    await checkDistinct(from, to)
    const occupant = await reread({ ...file, path: pathToFileURL(to).href }, options)
    const hasContent = occupant?.digest === file.digest && entryAt(to)?.isFile() === true
    if (!hasContent && !areLinked(from, to)) return 'taken'
  }
  const outcome = isUnchanged ? removeVersion(source) : 'changed'
  if (outcome === 'done' || !areLinked(from, to)) return 'done'
  // The file was written to while it had both names, so the target has changed with it.
  await rm(to)
  return 'changed'
}

async function linkOrCopy(source: Identified, to: string, options: AbortOptions): Promise<MoveOutcome> {
  const from = fileURLToPath(source.path)
  await mkdir(dirname(to), { recursive: true })
  // A symbolic link may lead nowhere from its new place.
  const isLinked = (await lstat(from)).isFile() && (await tryLink(from, to))
  if (isLinked) return 'done'
  const temporary = temporaryPath(from, to)
  try {
    await copyDurably(from, temporary, options)
    if (versionOf(await stat(from)) !== source.stamp) return 'changed'
    const isPlaced = await tryLink(temporary, to)
    if (!isPlaced && entryAt(to) !== undefined) return 'taken'
    if (!isPlaced) renameSync(temporary, to)
    // Two devices do not order their writes, so a power failure could otherwise keep only the removal.
    await syncDirectory(dirname(to))
    return 'done'
  } finally {
    await rm(temporary, { force: true })
  }
}

/** @returns false if the target exists, is on another device, or its file system has no hard links */
async function tryLink(from: string, to: string): Promise<boolean> {
  return await link(from, to).then(
    () => true,
    () => false,
  )
}

/** The copy keeps the time of the file, by which batches are ordered. */
async function copyDurably(from: string, to: string, { signal }: AbortOptions): Promise<void> {
  const { mode, atime, mtime } = await stat(from)
  await using copy = await open(to, 'wx', mode)
  await writeFile(copy, createReadStream(from, { signal }))
  await copy.utimes(atime, mtime)
  await copy.sync()
}

/** Hidden from readers, and the same in each attempt, so that the next removes what a killed one has left. */
function temporaryPath(from: string, to: string): string {
  return join(dirname(to), `.shoal-${hash('sha256', from).slice(0, 32)}`)
}

/** Through a symbolic link, both paths may be one entry, whose removal would lose the file. @throws INVALID_PATH */
async function checkDistinct(from: string, to: string): Promise<void> {
  if (basename(from) === basename(to) && (await realpath(dirname(from))) === (await realpath(dirname(to))))
    throw invalidPath(to, 'it is the file that is to be moved')
}

function areLinked(from: string, to: string): boolean {
  const source = entryAt(from)
  const target = entryAt(to)
  return source !== undefined && source.nlink > 1 && source.dev === target?.dev && source.ino === target.ino
}

/** The file numbers of Windows are too large for a number. */
function entryAt(path: string): BigIntStats | undefined {
  return lstatSync(path, { bigint: true, throwIfNoEntry: false })
}

function isMissing(error: unknown): boolean {
  return error instanceof Error && 'code' in error && (error.code === 'ENOENT' || error.code === 'ENOTDIR')
}
