import type { StoredFile } from '../../rdd/plan/stored-file.ts'
import type { NativePorts } from '../../rdd/plan/task.ts'
import type { ByteSource } from './parquet/parquet-footer.ts'

/** What a fragment needs of the task that runs it. */
export interface FragmentHost {
  partition: number
  partitions: number
  /** As the user knows it, for errors. */
  operator: string
  native: NativePorts
  /** Reads with checksums verified, from whichever peer has the bytes. */
  open(file: StoredFile): ByteSource
  /**
   * Only so many rows at the start of each row group are going to be read, so later pages of Parquet are not fetched.
   * Not with `native.copiesDirectory`, whose copies other tasks read.
   */
  firstRows?: number | undefined
  /** Hands over the elements of a partition of a parent. */
  readParent(parent: number, partition: number, take: (piece: Uint8Array) => void): Promise<void>
  /** Asks the peer for so much memory in all. @param isNeeded As of `TaskPorts.reserveMemory`. */
  reserve(totalBytes: number, isNeeded?: boolean): boolean
  /** DuckDB is going to fill so much. The rest of the task then uses the disk sooner, and leaves less garbage. */
  economize(totalBytes: number): void
  /** Nobody refers to these bytes any more. */
  free(bytes: Uint8Array): void
  /** Warns the program, once for each topic. */
  warn(topic: string, text: string): void
  /** So many stored bytes are read in place. */
  countRead(bytes: number): void
  /** The files that the task has given hold so many rows. */
  countSaved?(rows: number): void
}
