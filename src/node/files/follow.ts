import { hasCode, sleep, type AbortOptions, type FileId } from '../../base/index.ts'
import type { FileClient } from '../../dht/index.ts'

/** What `fs.follow` yields. */
export type FollowEvent =
  | {
      /** The file has grown. */
      type: 'bytes'
      /** The new bytes. */
      bytes: Uint8Array
    }
  | {
      /** The file was replaced. The new file's bytes follow from offset 0. */
      type: 'replaced'
    }
  | {
      /** There is no file at the path now. */
      type: 'gone'
    }

/** The options of `fs.follow`. */
export interface FollowOptions extends AbortOptions {
  /** The offset to start at. @default the end of the file */
  start?: number
  /** The file version that `start` refers to. A replacement is read from offset 0. @default the current version */
  fileId?: FileId
  /** The polling interval. @default 1_000 */
  pollMs?: number
}

/**
 * Yields the bytes appended to a file, like `tail -F`. It ends only by throwing the signal's reason.
 * @throws NOT_FOUND, IS_A_DIRECTORY if the path is not a file at the start
 */
export async function* followFile(
  files: Pick<FileClient, 'stat' | 'get'>,
  path: string,
  options: FollowOptions = {},
): AsyncGenerator<FollowEvent, never> {
  const { signal, pollMs = 1_000 } = options
  const first = await files.stat(path, { signal })
  let version: FileId | undefined = options.fileId ?? first.fileId
  let at = options.start ?? first.sizeBytes
  for (;;) {
    try {
      const { fileId, sizeBytes } = await files.stat(path, { signal })
      if (fileId !== version) {
        if (version !== undefined) yield { type: 'replaced' }
        version = fileId
        at = 0
      }
      if (fileId !== undefined && sizeBytes > at) {
        for await (const bytes of files.get(path, { start: at, fileId, signal })) {
          at += bytes.length
          yield { type: 'bytes', bytes }
        }
        continue
      }
    } catch (error) {
      signal?.throwIfAborted()
      if (!hasCode(error, 'NOT_FOUND')) throw error
      if (version !== undefined) yield { type: 'gone' }
      version = undefined
      at = 0
    }
    await sleep(pollMs, { signal })
  }
}
