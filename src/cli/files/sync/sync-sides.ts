import { randomUUID } from 'node:crypto'
import { mkdir, readdir, rename, rm, rmdir } from 'node:fs/promises'
import { join, posix, relative } from 'node:path'
import { hasCode, ShoalError } from '../../../base/errors.ts'
import { inParallel } from '../../../base/index.ts'
import { slashed } from '../../../base/paths/machine-paths.ts'
import { FileClient, namespaceRm, type Located } from '../../../dht/client.ts'
import { downloadFiles, hasContent, type DownloadItem } from '../../../node/files/download.ts'
import { listingAhead } from '../../../node/files/listing-ahead.ts'
import { draftOf, localFailure, unfitName, type LocalSource } from '../../../node/files/local/local-file.ts'
import { localKeys, type KeyOf } from '../../../node/files/local/local-names.ts'
import { scanLocal, type LocalEntry } from '../../../node/files/local/local-tree.ts'
import { makeDirectories } from '../../../node/files/make-directories.ts'
import { unlessMissing, walkTree } from '../../../node/files/tree.ts'
import type { IsLeftOut } from './sync-names.ts'
import type { Entries, Listing } from './sync-plan.ts'

/** Comparisons, deletions, or logs of tables at a time. */
export const AT_ONCE = 16

/** A directory that a sync reads or writes. Names are relative to it. */
export interface Side {
  /** Undefined if the directory does not exist. */
  listing: Listing | undefined
  pathOf(name: string): string
  /** Creates directories with their parents. `onFailed` gets the error of one, and may throw it. */
  mkdir(names: readonly string[], onFailed: (name: string, error: unknown) => void): Promise<void>
  /** Logs and directories are removed in order. A directory stays if it is not empty, as when it has excluded files. */
  remove(names: readonly string[], kind: keyof Entries): Promise<void>
  /** For a side that may take different names for the same one. */
  spelling?: {
    /** The error for a name that this side cannot have. */
    unfit: (name: string) => ShoalError | undefined
    keysOf(names: string[]): Promise<KeyOf>
    rename(from: string, to: string): Promise<unknown>
  }
}

export interface CopyEvents {
  onBytes: (bytes: number, before?: boolean) => void
  /** `path` is the one in the mesh. */
  onFile: (file: { path: string; bytes: number }) => void
  onFailed: (path: string, error: unknown) => void
}

/** The side outside the mesh. */
export interface OuterSide extends Side {
  /** Entries that cannot be copied, such as links. */
  skipped: { local: string; what: string }[]
  /** Entries of a source that cannot be read. `listing` lacks them and their contents. */
  unreadable?: { name: string; error: ShoalError }[]
  /** Keys and the data of peers, which are neither copied nor deleted. `listing` may lack their contents. */
  secrets: { name: string; label: string }[]
  /** @param file A file of the mesh with the same size. */
  isEqual(name: string, file: Located & { modifiedMs: number }): Promise<boolean>
  /** Copies files of the mesh to their `local` paths, which are those of `pathOf`. */
  download(files: DownloadItem[], events: CopyEvents): Promise<void>
  /** For a file that is not on this machine. Its copy in the mesh gets its modification time. */
  sourceOf?(name: string): LocalSource
}

export async function meshSide(
  fs: FileClient,
  root: string,
  signal: AbortSignal,
): Promise<Side & { modifiedMs: Map<string, number> }> {
  const pathOf = (name: string): string => posix.join(root, name)
  const isThere = (await unlessMissing(fs.stat(root, { signal }))) !== undefined
  const listing: Listing = new Map()
  const modifiedMs = new Map<string, number>()
  if (isThere) {
    for await (const entry of walkTree(listingAhead(fs), root, { signal })) {
      const name = entry.path.slice(root === '/' ? 1 : root.length + 1)
      listing.set(name, entry.type === 'file' ? entry.sizeBytes : 'directory')
      modifiedMs.set(name, entry.modifiedMs)
    }
    // The walk ends quietly if its snapshot is deleted, and `--delete` must not act on half a listing.
    if ((await fs.stat(root, { signal })).type === 'file') throw notADirectory(root)
  }
  return {
    listing: isThere ? listing : undefined,
    modifiedMs,
    pathOf,
    mkdir: (names, onFailed) =>
      makeDirectories(fs, names.map(pathOf), {
        signal,
        onFailed: (index, error) => onFailed(names[index]!, error),
      }),
    async remove(names) {
      const requests = names.map(name => ({ path: pathOf(name) }))
      const ignored = ['NOT_FOUND', 'NOT_A_DIRECTORY', 'DIRECTORY_NOT_EMPTY'] as const
      for await (const _ of FileClient.changeEach(fs, namespaceRm, requests, { signal, ignored }));
    },
  }
}

/**
 * @param options.source What is downloaded, if this side is the target. Only a target may be missing.
 */
export async function localSide(
  fs: FileClient,
  root: string,
  { source, isLeftOut }: { source: Side | undefined; isLeftOut: IsLeftOut },
  signal: AbortSignal,
): Promise<OuterSide> {
  const pathOf = (name: string): string => join(root, name)
  const nameOf = (entry: LocalEntry): string => entry.relative.slice(entry.relative.indexOf('/') + 1)
  const isSource = source === undefined
  // The copy of a key that the mesh stores as a file must stay up to date.
  const includes = (secret: LocalEntry): boolean => source?.listing?.has(nameOf(secret)) === true
  const tree = await scanLocal(root, { signal, includes }).catch((error: unknown) => {
    if (isSource || !hasCode(error, 'LOCAL_FILE')) throw error
  })
  if (tree?.isFolder === false) throw notADirectory(root)
  const unreadable = (isSource ? (tree?.failed ?? []) : [])
    .map(({ local, error }) => ({ name: slashed(relative(root, local)), error }))
    .filter(({ name }) => !isLeftOut(name, true))
  const listing: Listing = new Map()
  for (const folder of tree?.folders.slice(1) ?? []) listing.set(nameOf(folder), 'directory')
  for (const file of tree?.files ?? []) listing.set(nameOf(file), file.sizeBytes)
  for (const secret of tree?.secrets ?? []) listing.set(nameOf(secret), secret.isFolder ? 'directory' : 0)
  const change = (name: string, work: (path: string) => Promise<unknown>): Promise<unknown> =>
    work(pathOf(name)).catch((error: unknown) => Promise.reject(localFailure(pathOf(name), 'write', error)))
  return {
    listing: tree ? listing : undefined,
    skipped: tree?.skipped.filter(({ local }) => !isLeftOut(slashed(relative(root, local)), false)) ?? [],
    unreadable,
    secrets: tree?.secrets.map(secret => ({ name: nameOf(secret), label: secret.local })) ?? [],
    pathOf,
    mkdir: (names, onFailed) =>
      inParallel(names, AT_ONCE, signal, async name => {
        await change(name, path => mkdir(path, { recursive: true })).catch((error: unknown) =>
          onFailed(name, error),
        )
      }),
    remove: removingEach(signal, (name, isDirectory) =>
      change(name, path => (isDirectory ? removeIfEmpty(path) : rm(path, { force: true }))),
    ),
    spelling: {
      unfit: unfitName,
      keysOf: names => localKeys(root, names),
      // In two steps, because some disks ignore a rename to what they take for the same name.
      rename: (from, to) =>
        change(to, async path => {
          const draft = draftOf(path, randomUUID().slice(0, 8))
          await rename(pathOf(from), draft)
          await rename(draft, path)
        }),
    },
    isEqual: (name, file) => hasContent(pathOf(name), file.partitions),
    download: (files, events) =>
      downloadFiles(fs, files, { ...events, overwrite: true, resume: true, signal }),
  }
}

/** `Side.remove` for a side that removes one entry with each call. */
export function removingEach(
  signal: AbortSignal,
  remove: (name: string, isDirectory: boolean) => Promise<unknown>,
): Side['remove'] {
  return (names, kind) =>
    inParallel(names, kind === 'data' ? AT_ONCE : 1, signal, async name => {
      await remove(name, kind === 'directories')
    })
}

async function removeIfEmpty(path: string): Promise<void> {
  if ((await readdir(path)).length === 0) await rmdir(path)
}

function notADirectory(path: string): ShoalError {
  return new ShoalError('NOT_A_DIRECTORY', { path }, `${path} is a file, and sync takes directories`)
}
