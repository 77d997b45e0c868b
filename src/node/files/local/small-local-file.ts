import { randomUUID } from 'node:crypto'
import { existsSync, rename, writeFile } from 'node:fs'
import { rm } from 'node:fs/promises'
import { promisify } from 'node:util'
import { draftOf, localFailure, refuseExisting } from './local-file.ts'

// These use plain descriptors. A `FileHandle` or a stream costs more than the bytes of a small file.
const calls = { writeFile: promisify(writeFile), rename: promisify(rename) }

/**
 * Like `writeLocal`, for bytes in memory.
 * @param options.draft The temporary file, which is overwritten if it exists. @default a new one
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
    // `existsSync` avoids constructing an error for each absent file.
    if (!overwrite && existsSync(path)) await refuseExisting(path, options)
    await calls.rename(draft, path)
  } catch (error) {
    await rm(draft, { force: true }).catch(() => undefined)
    throw localFailure(path, 'write', error)
  }
}
