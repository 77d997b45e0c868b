import { open, rename, unlink } from 'node:fs/promises'
import path from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import { syncDirectory } from '../../base/process/sync-directory.ts'

/** Bytes checksummed per turn of the event loop: about 1 ms of work. */
const SLICE_BYTES = 1024 * 1024

/** Marks files that a crash may leave behind; they are deleted on load. */
export const TEMPORARY_SUFFIX = '.tmp'

/** CRC-32 over the parts, in slices that let heartbeats through. */
export async function checksumInSlices(parts: readonly Uint8Array[]): Promise<number> {
  let sum = 0
  for (const part of parts) {
    for (let at = 0; at < part.byteLength; at += SLICE_BYTES) {
      sum = crc32(part.subarray(at, at + SLICE_BYTES), sum)
      if (part.byteLength > SLICE_BYTES) await setImmediate()
    }
  }
  return sum
}

/** Creates or replaces a file atomically and durably. */
export async function replaceFile(
  file: string,
  parts: readonly Uint8Array[],
  openFile: typeof open = open,
): Promise<void> {
  await prepareFile(file, parts, openFile)
  await commitFile(file)
}

/** The slow half of `replaceFile`: writes and syncs the temporary file. */
export async function prepareFile(
  file: string,
  parts: readonly Uint8Array[],
  openFile: typeof open = open,
): Promise<void> {
  const temporary = file + TEMPORARY_SUFFIX
  try {
    await using handle = await openFile(temporary, 'w', 0o600)
    for (const part of parts) await handle.appendFile(part)
    await handle.datasync()
  } catch (error) {
    await unlink(temporary).catch(() => undefined)
    throw error
  }
}

/** The second half of `replaceFile`: renames the temporary file into place. */
export async function commitFile(file: string): Promise<void> {
  await rename(file + TEMPORARY_SUFFIX, file)
  await syncDirectory(path.dirname(file))
}
