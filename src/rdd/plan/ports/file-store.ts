import type { AbortOptions } from '../../../base/time/deadline.ts'
import type { Revision } from '../../../base/revision.ts'

export interface StoreEntry {
  name: string
  isDirectory: boolean
  sizeBytes: number
  modifiedMs: number
}

export interface PlaceOptions extends AbortOptions {
  /** A file replaces a file, and a directory an empty directory. @default false: ALREADY_EXISTS */
  overwrite?: boolean
  /** Makes missing directories. @default false: NOT_FOUND */
  parents?: boolean
}

/** Small files and atomic changes of the namespace, for table logs and the catalog. Paths are literal paths of the mesh. */
export interface FileStore {
  /** Sorted by name. Empty if the directory does not exist. */
  list(directory: string, options?: AbortOptions): Promise<StoreEntry[]>
  /** Undefined if there is no such file. */
  read(path: string, options?: AbortOptions): Promise<Uint8Array | undefined>
  /** Not repeated after a lost connection, when it may or may not have taken effect. */
  put(path: string, content: Uint8Array, options?: PlaceOptions): Promise<void>
  /** @throws NOT_FOUND for a missing source, before any other error; ALREADY_EXISTS; DIRECTORY_NOT_EMPTY; NOT_A_DIRECTORY */
  rename(from: string, to: string, options?: PlaceOptions): Promise<void>
  /** Moves a file or a whole directory to the trash. @returns false if it was not there */
  remove(path: string, options?: AbortOptions & { skipTrash?: boolean }): Promise<boolean>
  /** Like `remove` for each path, in order, but with few requests. */
  removeAll(paths: readonly string[], options?: AbortOptions & { skipTrash?: boolean }): Promise<void>
  /**
   * Waits until something below a directory may have changed. The directory need not exist.
   * @param since The result of an earlier call. Without it, the call returns at once.
   */
  watch(directory: string, since: Revision | undefined, options?: AbortOptions): Promise<Revision>
  /** A linearizable read of an id that changes with every file below a directory. Undefined if there is none. */
  revisionOf?(directory: string, options?: AbortOptions): Promise<string | undefined>
  /** When an entry was last added to a directory or removed from it. Undefined if there is none. */
  modifiedMsOf?(directory: string, options?: AbortOptions): Promise<number | undefined>
  /** Whether the program that got this path from `newResultPath` has died or is cut off. Waits until that is known. */
  hasSessionEnded?(path: string, options?: AbortOptions): Promise<boolean>
  /** The checkpoints whose submitted run has failed. */
  failedStreams?(options?: AbortOptions): Promise<{ name: string; jobId: string; endedMs: number }[]>
  /** What was removed, and where it is now; oldest first. */
  trash?(options?: AbortOptions): Promise<{ path: string; trashPath: string }[]>
}
