import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'

const BLOCK_BYTES = 512
const FOLDER = '5'

/**
 * Unpacks a tar archive of regular files and folders. It does not call `tar`, which behaves differently on Linux and macOS.
 */
export async function unpackTar(archive: Uint8Array, folder: string): Promise<void> {
  const bytes = Buffer.from(archive.buffer, archive.byteOffset, archive.byteLength)
  const textAt = (from: number, length: number): string =>
    bytes
      .toString('utf8', from, from + length)
      .split('\0', 1)[0]!
      .trim()
  // Each entry starts with a header block, and an empty block ends the archive.
  for (let at = 0; at < bytes.length && bytes[at] !== 0;) {
    const path = join(folder, textAt(at + 345, 155), textAt(at, 100))
    const mode = Number.parseInt(textAt(at + 100, 8), 8)
    const sizeBytes = Number.parseInt(textAt(at + 124, 12), 8)
    const isFolder = textAt(at + 156, 1) === FOLDER
    at += BLOCK_BYTES
    await mkdir(isFolder ? path : dirname(path), { recursive: true })
    if (!isFolder) await writeFile(path, bytes.subarray(at, at + sizeBytes), { mode })
    at += Math.ceil(sizeBytes / BLOCK_BYTES) * BLOCK_BYTES
  }
}
