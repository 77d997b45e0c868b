import type { FileId, PeerId } from '../../base/index.ts'
import type { FileFormat, Seam } from '../namespace-types.ts'
import type { RedirectRow } from './tree/concat-redirects.ts'
import type { Trash } from './tree/trash.ts'

/**
 * A namespace snapshot is a list of small parts, so that restoring it can yield to the event loop in between. Their
 * order is: head, directories, directory entries, open writes, sources of `concat`, holds, removed files that are held.
 */
export type NamespacePart =
  | NamespaceHead
  | { kind: 'directories'; rows: DirectoryRow[] }
  | EntriesPart
  | { kind: 'writes'; rows: WriteRow[] }
  | { kind: 'absorbed'; rows: RedirectRow[] }
  | { kind: 'hold'; directory: number; fileIds: FileId[] }
  | ({ kind: 'held' } & NodeRows)

export interface NamespaceHead {
  kind: 'head'
  peers: PeerId[]
  /** Sets of holders, as positions in `peers`. */
  groups: number[][]
  shapes: [format: FileFormat, replication: number, partitionBytes: number][]
  /** As JSON. */
  attributes: string[]
  lastSeq: number
  /** @default 0 */
  putFence?: number
  trash: ReturnType<Trash['snapshot']>
}

/** A batch of one directory's entries, either current or from one of its snapshot versions. */
export interface EntriesPart extends NodeRows {
  kind: 'entries'
  /** Its position among the directory rows: the root is first, and snapshot-only directories are last. */
  directory: number
  /** The position of the version; `NONE` for the current entries. */
  version: number
  /** Only for a version, since a directory may have been renamed later. */
  names: string[]
}

/** A batch of files and directories. */
export interface NodeRows {
  rows: (EntryRow | null)[]
  /** 16 bytes for each file, in the order of the rows. */
  fileIds: Uint8Array
  /** 32 bytes for each block of the files, in the order of the rows. */
  hashes: Uint8Array
  /** The seams of the files that have any, by row position. */
  seams?: [row: number, seams: [position: number, seam: Seam][]][]
}

/** Stands for "none" in rows: msgpack has no undefined. */
export const NONE = -1

/** Whether a block ends at a line end or inside a line. */
export const LINE_END = -1
export const MID_LINE = -2
export const FILE_ID_BYTES = 16
export const HASH_BYTES = 32
/** The number of values before the blocks in a `FileRow`. */
export const FILE_VALUES = 4
export const BLOCK_VALUES = 4

/**
 * Flattened into the file's row for compactness. For a borrowed block (see `FileTable`), `writeId` is the whole block
 * id.
 */
export type BlockRow = [writeId: string, sizeBytes: number, group: number, end: number]
export type FileRow = [
  name: string,
  modifiedMs: number,
  shape: number,
  attributes: number,
  ...blocks: (string | number)[],
]
/** A directory's position, or a file. In a version, a null row means that the name did not exist. */
export type EntryRow = number | FileRow
export type DirectoryRow = [
  name: string,
  modifiedMs: number,
  attributes: number,
  savedSeq: number,
  rest: DirectoryRest | null,
]
export interface DirectoryRest {
  winner: string | null
  quota: [names: number, bytes: number] | null
  snapshots: [seq: number, name: string, createdMs: number][]
  pins: number[]
  versions: [needed: number[], modifiedMs: number, attributes: number][]
}
export type WriteRow = [
  fileId: FileId,
  path: string,
  token: string,
  append: boolean,
  expiresAtMs: number,
  lease: number,
  overwrite: boolean,
  parents: boolean,
  shape: number,
  indices: number[],
  hashes: Uint8Array,
  blocks: (string | number)[],
]
