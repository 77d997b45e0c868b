import { FRAGMENT_BYTES_MIN } from '../../rdd/plan/fragment.ts'
import type { StoredFile } from '../../rdd/plan/stored-file.ts'
import type { FilePiece, MapRange, NativePorts } from '../../rdd/plan/task.ts'
import type { ByteSource } from '../../rdd/io/formats/parquet/footer/parquet-footer.ts'
import { temporaryPrefix } from './temporary-folders.ts'
import type { FieldSelection } from '../../rows/selection.ts'
import type { StepProfile } from '../../rdd/plan/schema/step-profile.ts'

/** The services that a task provides to its fragment. */
export interface FragmentHost {
  partition: number
  partitions: number
  /** The user-facing name, for errors. */
  operator: string
  /** What the plan reads of the output rows. @default all */
  selection?: FieldSelection | undefined
  native: NativePorts
  /** The task memory that the query was planned for. */
  plannedBytes?: number | undefined
  /** Reads with checksums verified, from whichever peer has the bytes. */
  open(file: StoredFile): ByteSource
  /** Like `FileResolver.readSmall`, where each `open` would cost a round trip. */
  readSmall?(files: readonly StoredFile[]): AsyncIterable<Uint8Array | undefined> | undefined
  /**
   * Only this many rows of each row group will be read, so later Parquet pages are not fetched. Must not be combined
   * with `native.copiesDirectory`, whose copies other tasks read.
   */
  firstRows?: number | undefined
  /** Calls `take` with each element of a parent's partition. @param maps Only those from these map outputs. */
  readParent(
    parent: number,
    partition: number,
    maps: MapRange | undefined,
    take: (piece: Uint8Array) => void,
  ): Promise<void>
  /** Whether this partition of a parent comes from one map output, and so from one peer. */
  isOfOneMap?(parent: number, partition: number): boolean
  /**
   * Where the workers of this peer may share what `readParent` gives, until the job ends. The path changes with the
   * content. Undefined outside a peer, and for a parent that is not read from a shuffle.
   */
  sharedPathOf?(parent: number, partition: number, maps: MapRange | undefined): string | undefined
  /** Requests a total memory reservation from the peer. @param isNeeded See `TaskPorts.reserveMemory`. */
  reserve(totalBytes: number, isNeeded?: boolean): boolean
  /** Waits for at least this total, which may be a loan. False if the peer can never grant it. */
  awaitMemory(totalBytes: number): Promise<boolean>
  /** Announces that DuckDB will use this much. The rest of the task then spills and collects garbage sooner. */
  economize(totalBytes: number): void
  /** Releases a buffer that is no longer referenced. */
  free(bytes: Uint8Array): void
  /** Warns the program, once for each topic. */
  warn(topic: string, text: string): void
  /** Records stored bytes that are read in place. */
  countRead(bytes: number): void
  /** Records the number of rows in the task's output files, or that its deletion vectors newly mark. */
  countSaved?(rows: number): void
  /** The task gives up its output file at this size. */
  fileBytesMax?: number | undefined
  /** Takes the output file while it is written, which is then not among the task's elements. */
  sendFilePiece?: ((piece: FilePiece) => Promise<void>) | undefined
  /** Records where the fragment spent its time. */
  addProfile?(profile: StepProfile): void
}

/** Whether the peer has less memory per worker than DuckDB's minimum. */
export function isOvercommitted({ native }: FragmentHost): boolean {
  return native.tasksBytes / native.workers < FRAGMENT_BYTES_MIN
}

/** The memory that DuckDB gets while all workers are busy. */
export function shareBytes({ native }: FragmentHost): number {
  return Math.max(FRAGMENT_BYTES_MIN, native.tasksBytes / native.workers)
}

/** The memory by which batches and slices are sized. It is the same on all peers that the planner knew. */
export function batchingBytes(host: FragmentHost): number {
  return Math.min(shareBytes(host), Math.max(FRAGMENT_BYTES_MIN, host.plannedBytes ?? Infinity))
}

/** The ports of a fragment that runs outside a peer. @param name Begins the name of its temporary directory. */
export function withoutPeer(name: string, tasksBytes: number): NativePorts {
  const pathPrefix = `${temporaryPrefix()}${name}-`
  return { peer: 'local', pathPrefix, workers: 1, tasksBytes, diskReserveBytes: 0 }
}
