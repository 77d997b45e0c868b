import { hash } from 'node:crypto'
import { posix } from 'node:path'
import { invalidPath } from '../../../base/errors.ts'
import { asFileId, ignoring, inParallel, type AbortOptions } from '../../../base/index.ts'
import {
  FileClient,
  namespaceMoveUnchanged,
  normalisePath,
  type FileEntry,
  type Located,
} from '../../../dht/client.ts'
import type { FileVersion, FileVersions, MoveOutcome } from '../../../rdd/client.ts'
import { sha256Of } from '../../files/checksum.ts'
import { isInternalPath } from '../../files/internal-paths.ts'
import { unlessMissing } from '../../files/tree.ts'
import { FIND_CONCURRENCY, visibleFiles } from './file-search.ts'

/** Detects new and changed files in the mesh. A file's id serves as its stamp, which changes when it is replaced. */
export function meshVersions(client: FileClient): FileVersions {
  return {
    async list(pattern, { changed, onSkipped, ...options }) {
      const ls = (path: string) => entriesOf(client, normalisePath(path), changed, options)
      const found = unlessMissing(
        visibleFiles({ ls, stat: client.stat.bind(client) }, pattern, { ...options, onSkipped }),
      )
      return ((await found) ?? [])
        .filter(({ path }) => !path.startsWith('/.trash/') && !(path[1] === '.' && isInternalPath(path)))
        .map(({ path, sizeBytes, modifiedMs, fileId }) => ({ path, sizeBytes, modifiedMs, stamp: fileId! }))
    },
    identify: (files, options) => identify(client, files, options),
    async removeUnchanged(file, options) {
      const [source] = await identify(client, [file], options)
      if (source === undefined) return 'done'
      if (source.digest !== file.digest) return 'changed'
      const outcome = await move(client, source, undefined, options)
      return outcome === 'done' ? 'done' : 'changed'
    },
    async moveUnchanged(file, target, options) {
      if (normalisePath(target) === file.path) throw invalidPath(target, 'it is the file that is to be moved')
      const [source, occupant] = await identify(client, [file, { ...file, path: target }], options)
      if (source === undefined) return 'done'
      const isUnchanged = source.digest === file.digest
      if (occupant === undefined) return isUnchanged ? await move(client, source, target, options) : 'changed'
      if (occupant.digest !== file.digest) return 'taken'
      if (isUnchanged) await move(client, source, undefined, options)
      return 'done'
    },
    async moveAllUnchanged(moves, { signal }) {
      const sources = await identify(
        client,
        moves.map(({ file }) => file),
        { signal },
      )
      const requests = moves.flatMap(({ file, target }, index) => {
        const source = sources[index]
        return source?.digest === file.digest ? [moveRequest(source, target)] : []
      })
      const done = new Set<string>()
      const moving = FileClient.changeEach(client, namespaceMoveUnchanged, requests, { signal })
      for await (const [{ path }, { outcome }] of moving) if (outcome === 'done') done.add(path)
      return done
    },
  }
}

async function identify(
  client: FileClient,
  files: FileVersion[],
  options: AbortOptions,
): Promise<(Required<FileVersion> | undefined)[]> {
  const paths = files.map(({ path }) => path)
  const small = await FileClient.locateSmall(client, paths, options)
  const found: (Required<FileVersion> | undefined)[] = []
  await inParallel(files.entries(), FIND_CONCURRENCY, options.signal, async ([index, file]) => {
    const isGone = ignoring('NOT_FOUND', 'NOT_A_DIRECTORY', 'IS_A_DIRECTORY')
    const now = small.get(file.path) ?? (await client.locate(file.path, options).catch(isGone))
    const digest = now && (await digestOf(client, now, file, options))
    if (digest) found[index] = { path: file.path, sizeBytes: now.sizeBytes, stamp: now.fileId, digest }
  })
  return found
}

/** Checks the version and moves the file with one log entry. @param to Undefined for the trash. */
async function move(
  client: FileClient,
  file: FileVersion,
  to: string | undefined,
  options: AbortOptions,
): Promise<MoveOutcome> {
  return await FileClient.moveUnchanged(client, moveRequest(file, to), options)
}

function moveRequest(
  { path, stamp, sizeBytes }: FileVersion,
  to: string | undefined,
): Parameters<typeof FileClient.moveUnchanged>[1] {
  return { path, fileId: asFileId(stamp), sizeBytes, ...(to !== undefined && { to }) }
}

/** The entries of a directory that lead to a changed path. One that is removed meanwhile must not hide the others. */
async function entriesOf(
  client: FileClient,
  directory: string,
  changed: readonly string[] | undefined,
  options: AbortOptions,
): Promise<FileEntry[]> {
  const prefix = posix.join(directory, '/')
  if (changed === undefined || changed.some(path => prefix.startsWith(`${path}/`)))
    return (await unlessMissing(client.ls(directory, options))) ?? []
  const below = changed.filter(path => path.startsWith(prefix))
  const paths = new Set(below.map(path => prefix + path.slice(prefix.length).split('/')[0]))
  const entries = await Promise.all([...paths].map(path => unlessMissing(client.stat(path, options))))
  return entries.filter(entry => entry !== undefined)
}

/**
 * A digest of the content: a hash of the block hashes in the log, followed by the block sizes. If the file has the
 * known size but other block boundaries, it is read and hashed along the known ones, so that the digests compare.
 */
async function digestOf(
  client: FileClient,
  { fileId, sizeBytes, partitions }: Located,
  { path, ...known }: FileVersion,
  options: AbortOptions,
): Promise<string> {
  const digest = known.sizeBytes === sizeBytes ? known.digest : undefined
  if (digest !== undefined && known.stamp === fileId) return digest
  const sizes = digest?.split(' ').slice(1).map(Number) ?? partitions.map(({ bytes }) => bytes)
  let [start, hashes] = [0, '']
  for (const [index, bytes] of sizes.entries()) {
    const [block, range] = [partitions[index], { start, end: (start += bytes) }]
    const isStored = block?.offset === range.start && block.bytes === bytes
    hashes += isStored ? block.sha256 : await sha256Of(client.get(path, { ...options, fileId, ...range }))
  }
  return [hash('sha256', hashes, 'base64url').slice(0, 22), ...sizes].join(' ')
}
