import { open } from 'node:fs/promises'
import { isWindows } from '../paths/machine-paths.ts'

/** Makes creations, renames and deletions in a directory durable. Windows refuses to sync a directory. */
export async function syncDirectory(directory: string): Promise<void> {
  if (isWindows()) return
  await using handle = await open(directory, 'r')
  await handle.sync()
}
