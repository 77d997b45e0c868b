import { randomUUID } from 'node:crypto'
import { existsSync, rename, writeFile } from 'node:fs'
import { rm } from 'node:fs/promises'
import { promisify } from 'node:util'
import { draftOf, localFailure, refuseExisting } from './local-file.ts'

// These use plain descriptors. A `FileHandle` or a stream costs more than the bytes of a small file.
const calls = { writeFile: promisify(writeFile), rename: promisify(rename) }

/**
 * As `writeLocal`, for bytes at hand.
 * @param options.draft A draft that may exist, and is replaced. @default a new one
 * @throws LOCAL_FILE
 */
export async function writeSmall(
  path: string,
  bytes: Uint8Array,
  options: { overwrite: boolean; draft?: string | undefined },
): Promise<void> {
  const { overwrite, draft = draftOf(path, randomUUID().slice(0, 8)) } = options
  try {
    await calls.writeFile(draft, bytes, { flag: options.draft === undefined ? 'wx' : 'w' })
    // Asked first, because that makes no error for each file that is absent.
    if (!overwrite && existsSync(path)) await refuseExisting(path, options)
    await calls.rename(draft, path)
  } catch (error) {
    await rm(draft, { force: true }).catch(() => undefined)
    throw localFailure(path, 'write', error)
  }
}
