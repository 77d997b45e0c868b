import { createHash } from 'node:crypto'
import {
  chmodSync,
  closeSync,
  constants,
  copyFileSync,
  createReadStream,
  linkSync,
  mkdirSync,
  openSync,
  readdirSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join, sep } from 'node:path'
import { entries } from 'tar'

/**
 * Unpacks archives and lays out bundles, with synchronous calls, because this runs in an `UnpackThread`. Nothing is
 * written outside the given folder: every path is checked, archives hold only regular files, and a layout gets its
 * symbolic links after all its folders and files exist.
 */

export interface Extraction {
  file: string
  hash: string
  bytesMax: number
  /** Must not exist. */
  folder: string
}

export interface Layout {
  /** Must not exist. All first paths below are relative to it. */
  folder: string
  /** Where each unpacked archive appears. The files of a writable one are copies. */
  archives: [path: string, unpacked: string, isWritable?: boolean][]
  folders: string[]
  links: [path: string, target: string][]
}

/** A corrupt or malformed archive or manifest. */
export class BadArchive extends Error {}

const READING = { highWaterMark: 2 ** 20 }

/** Verifies an archive, then unpacks it. Its files are read-only, because all bundles with the archive share them. */
export async function extract({ file, hash, bytesMax, folder }: Extraction): Promise<void> {
  const actual = createHash('sha256')
  const chunks: AsyncIterable<Buffer> = createReadStream(file, READING)
  for await (const chunk of chunks) actual.update(chunk)
  if (actual.digest('hex') !== hash) throw new BadArchive('its content does not match its hash')
  const makeFolder = folderMaker(folder)
  let bytes = 0
  const input = createReadStream(file, READING)
  try {
    for await (const entry of entries(input, { strict: true, maxDecompressionRatio: Infinity })) {
      if (entry.type !== 'File') throw new BadArchive(`${entry.path} is not a regular file`)
      bytes += Math.max(1, entry.size)
      if (bytes > bytesMax) throw new BadArchive('it is larger than its manifest says')
      const path = inside(folder, entry.path)
      makeFolder(dirname(path))
      const descriptor = openSync(path, 'wx', ((entry.mode ?? 0) & 0o100) === 0 ? 0o444 : 0o555)
      try {
        if (entry.size <= READING.highWaterMark) writeFileSync(descriptor, await entry.bytes())
        else for await (const chunk of entry.body) writeFileSync(descriptor, chunk)
      } finally {
        closeSync(descriptor)
      }
    }
  } finally {
    input.destroy()
  }
}

/** Uses hard links, since Node would look for the dependencies of a symlinked package beside the link's target. */
export function layOut({ folder, archives, folders, links }: Layout): void {
  const makeFolder = folderMaker(folder)
  for (const [path, unpacked, isWritable = false] of archives) {
    const place = isWritable ? copyWritable : linkOrCopy
    const top = inside(folder, path)
    for (const entry of readdirSync(unpacked, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue
      const parent = top + entry.parentPath.slice(unpacked.length)
      makeFolder(parent)
      place(join(entry.parentPath, entry.name), join(parent, entry.name))
    }
  }
  for (const path of folders) makeFolder(inside(folder, path))
  for (const [path] of links) makeFolder(dirname(inside(folder, path)))
  // A link never replaces a folder, so none of these is made through another.
  for (const [path, target] of links) symlinkSync(target, inside(folder, path), 'junction')
}

function inside(folder: string, relative: string): string {
  const path = join(folder, relative)
  if (!path.startsWith(folder + sep)) throw new BadArchive(`the path ${relative} leaves its folder`)
  return path
}

function folderMaker(top: string): (folder: string) => void {
  mkdirSync(top, { mode: 0o700 })
  const made = new Set([top])
  return folder => {
    if (!made.has(folder)) mkdirSync(folder, { recursive: true })
    made.add(folder)
  }
}

function copyWritable(from: string, to: string): void {
  copyFileSync(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE)
  chmodSync(to, statSync(to).mode | 0o200)
}

function linkOrCopy(from: string, to: string): void {
  try {
    linkSync(from, to)
  } catch {
    // Some file systems have no hard links. Any other cause fails here again.
    copyFileSync(from, to, constants.COPYFILE_EXCL)
  }
}
