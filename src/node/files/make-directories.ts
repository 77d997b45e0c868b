import type { AbortOptions } from '../../base/index.ts'
import { FileClient, namespaceMkdir } from '../../dht/client.ts'

/**
 * Creates directories with their parents, many with one log entry.
 * @param options.onFailed Gets the error of one directory, and may throw it. Without it, the first is thrown.
 */
export async function makeDirectories(
  files: FileClient,
  paths: readonly string[],
  { signal, onFailed }: AbortOptions & { onFailed?: (index: number, error: unknown) => void },
): Promise<void> {
  const requests = paths.map(path => ({ path, parents: true }))
  for (let done = 0; done < requests.length;) {
    try {
      for await (const _ of FileClient.changeEach(files, namespaceMkdir, requests.slice(done), { signal }))
        done++
    } catch (error) {
      if (onFailed === undefined) throw error
      onFailed(done++, error)
    }
  }
}
