import { readdir, stat } from 'node:fs/promises'
import { basename, join, resolve } from 'node:path'
import { lstatSync, type Stats } from 'node:fs'
import type { ShoalError } from '../../../base/index.ts'
import { localFailure, mapBlocking, type LocalSource } from './local-file.ts'
import { secretsBelow } from '../mesh-secrets.ts'

/** An entry below a local directory. `relative` uses slashes, and starts with that directory's name. */
export interface LocalEntry {
  local: string
  relative: string
}

export interface LocalTree {
  /** False for a single file. */
  isFolder: boolean
  name: string
  /** `source` is set for a file that is not on this machine. */
  files: (LocalEntry & { sizeBytes: number; source?: LocalSource })[]
  /** In pre-order, starting with the root. */
  folders: LocalEntry[]
  /** Special files: links, sockets, pipes and devices. */
  skipped: { local: string; what: string }[]
  /** Keys and peers' data, which are left out. A directory stands for all of its contents. */
  secrets: (LocalEntry & { isFolder: boolean })[]
  /** Unreadable entries. A directory stands for all of its contents. */
  failed: { local: string; error: ShoalError }[]
  sizeBytes: number
}

interface ScanOptions {
  signal?: AbortSignal
  /** Whether to scan a secret like any other entry. */
  includes?: (secret: LocalEntry) => boolean
}

/**
 * Scans a local path before an upload. A symlink is followed only if it is the path itself, because one inside a
 * directory could lead anywhere.
 * @throws LOCAL_FILE when the path itself cannot be read
 */
export async function scanLocal(path: string, options: ScanOptions = {}): Promise<LocalTree> {
  const root = await stat(path).catch((error: unknown) => Promise.reject(localFailure(path, 'read', error)))
  // Resolving gives `.` and `..` their real names.
  const name = basename(resolve(path))
  const tree: LocalTree = {
    isFolder: root.isDirectory(),
    name,
    files: [],
    folders: [],
    skipped: [],
    secrets: [],
    failed: [],
    sizeBytes: 0,
  }
  if (!root.isDirectory()) {
    // A pipe or device that is named explicitly is uploaded, as in `put <(zcat x.gz) /x`.
    add(tree, { local: path, relative: name }, root.isFile() ? root.size : 0)
    return tree
  }
  const isSecret = secretsBelow(path)
  const pending: LocalEntry[] = [{ local: path, relative: name }]
  for (let folder = pending.pop(); folder !== undefined; folder = pending.pop()) {
    options.signal?.throwIfAborted()
    const { local } = folder
    const names = await readdir(local).catch((error: unknown) => localFailure(local, 'read', error))
    if (!Array.isArray(names)) {
      if (local === path) throw names
      tree.failed.push({ local, error: names })
      continue
    }
    tree.folders.push(folder)
    const below: LocalEntry[] = []
    await mapBlocking(names.sort(), each => {
      const entry = { local: join(local, each), relative: `${folder.relative}/${each}` }
      const found = statsOf(entry.local, each)
      if (found instanceof Error) tree.failed.push({ local: entry.local, error: found })
      else if (!found.isDirectory() && !found.isFile())
        tree.skipped.push({ local: entry.local, what: describeFileType(found) })
      else if (isSecret(entry.local) && options.includes?.(entry) !== true)
        tree.secrets.push({ ...entry, isFolder: found.isDirectory() })
      else if (found.isDirectory()) below.push(entry)
      else add(tree, entry, found.size)
    })
    for (const directory of below.reverse()) pending.push(directory)
  }
  return tree
}

function statsOf(local: string, name: string): Stats | ShoalError {
  try {
    return lstatSync(local)
  } catch (error) {
    return localFailure(local, 'read', misnamed(name) ?? error)
  }
}

/** Node replaces invalid UTF-8 in a name with U+FFFD, and then cannot find the file. */
function misnamed(name: string): Error | undefined {
  return name.includes('\uFFFD') ? new Error('its name is not UTF-8; give it another one') : undefined
}

function add(tree: LocalTree, entry: LocalEntry, sizeBytes: number): void {
  tree.files.push({ ...entry, sizeBytes })
  tree.sizeBytes += sizeBytes
}

function describeFileType(found: Stats): string {
  if (found.isSymbolicLink()) return 'a link'
  if (found.isSocket()) return 'a socket'
  if (found.isFIFO()) return 'a pipe'
  return 'a device'
}
