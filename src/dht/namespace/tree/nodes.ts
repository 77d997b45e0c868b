import type { BlockId, FileId } from '../../../base/index.ts'
import { blockIdOf } from '../../block-id.ts'
import type { HolderGroup } from './holder-groups.ts'
import type { FileFormat, Seam } from '../../namespace-types.ts'

/** One partition. Kept small: there is one for each block of the mesh, on every peer. */
export interface BlockRecord {
  /** With `index` and `writeId`, its id: where it was written. `concat` and `truncate` give it other places. */
  readonly fileId: FileId
  readonly index: number
  readonly writeId: string
  readonly sizeBytes: number
  /** SHA-256, packed. */
  readonly hash: string
  holders: HolderGroup
  /** It ends inside a line. */
  readonly midLine: boolean
}

/** What a write asked for, and what its file keeps. Shared by all files with the same. */
export interface FileShape {
  readonly format: FileFormat
  readonly replication: number
  readonly partitionBytes: number | undefined
}

/** Stored for people and other systems; nothing here is enforced. Shared by all nodes with the same. */
export interface Attributes {
  readonly mode?: number
  readonly owner?: string
  readonly group?: string
}

/** A version of a file. It lies in one place: in the tree (then it has a parent) or in one directory's past. */
export interface FileNode {
  readonly kind: 'file'
  name: string
  parent: DirectoryNode | undefined
  readonly fileId: FileId
  blocks: readonly BlockRecord[]
  /** By position, the blocks that may begin inside a record. */
  seams: ReadonlyMap<number, Seam> | undefined
  sizeBytes: number
  modifiedMs: number
  shape: FileShape
  attributes: Attributes | undefined
  /** Another version with the same id, kept by a snapshot or shown beside one. */
  other: FileNode | undefined
}

export interface DirectoryNode {
  readonly kind: 'directory'
  name: string
  parent: DirectoryNode | undefined
  readonly entries: Map<string, TreeNode>
  modifiedMs: number
  attributes: Attributes | undefined
  /** When the directory is a job's output: the attempt that committed it. */
  winner: string | undefined
  /** Sums over all that is below the directory. */
  readonly sums: Sums
  /** No path below it is longer than this many bytes; may be too high after removals. */
  reachBytes: number
  quota: Quota | undefined
  /** Snapshots of this directory, oldest first. */
  snapshots: SnapshotRecord[] | undefined
  /** Snapshots that show this directory where it was before it was moved. */
  pins: number[] | undefined
  /**
   * The directory as snapshots show it, oldest first. Each version has what changed until the next one, the last what
   * changed until now.
   */
  versions: DirectoryVersion[] | undefined
  /** No snapshot up to this one needs a new version: the directory, or its last version, was made after it. */
  savedSeq: number
}

export type TreeNode = FileNode | DirectoryNode

/** Sums over a directory's tree. Each change adds to those of all directories above it, so that nobody has to count. */
export interface Sums {
  files: number
  directories: number
  blocks: number
  /** Bytes of the files, each counted once. */
  sizeBytes: number
  /** Bytes with all copies that there are. */
  storedBytes: number
  /** Bytes with all copies that are wanted: what the byte quota counts. */
  wantedBytes: number
}

/** Undefined means without limit. */
export interface Quota {
  /** Most files and directories, itself included. */
  readonly names: number | undefined
  /** Most bytes, with all copies that are wanted. */
  readonly bytes: number | undefined
}

export interface SnapshotRecord {
  /** Number of the snapshot, rising over the whole mesh. */
  readonly seq: number
  name: string
  readonly createdMs: number
}

/** A directory as some snapshots show it. */
export interface DirectoryVersion {
  /** Numbers of the snapshots that need this version, rising. */
  needed: number[]
  /** What the changed names meant then; null: nothing. */
  readonly entries: Map<string, TreeNode | null>
  readonly modifiedMs: number
  readonly attributes: Attributes | undefined
}

export function newDirectory(name: string, modifiedMs: number, savedSeq = 0): DirectoryNode {
  return {
    kind: 'directory',
    name,
    parent: undefined,
    entries: new Map(),
    modifiedMs,
    attributes: undefined,
    winner: undefined,
    sums: { files: 0, directories: 0, blocks: 0, sizeBytes: 0, storedBytes: 0, wantedBytes: 0 },
    reachBytes: 0,
    quota: undefined,
    snapshots: undefined,
    pins: undefined,
    versions: undefined,
    savedSeq,
  }
}

export function idOf(block: BlockRecord): BlockId {
  return blockIdOf(block.fileId, block.index, block.writeId)
}

/** True when the block at this position was written for it. */
export function isNative({ fileId, blocks }: FileNode, position: number): boolean {
  return blocks[position]?.fileId === fileId && blocks[position].index === position
}

/** The seams between a file's first `count` blocks. */
export function seamsBefore({ seams }: FileNode, count: number): Map<number, Seam> | undefined {
  const kept = [...(seams ?? [])].filter(([position]) => position < count)
  return kept.length === 0 ? undefined : new Map(kept)
}

/** What a node counts for in the directories above it. */
export function sumsOf(node: TreeNode): Sums {
  if (node.kind === 'directory') return { ...node.sums, directories: node.sums.directories + 1 }
  const { sizeBytes, blocks, shape } = node
  const sums: Sums = {
    files: 1,
    directories: 0,
    blocks: blocks.length,
    sizeBytes,
    storedBytes: 0,
    wantedBytes: sizeBytes * shape.replication,
  }
  for (const block of blocks) sums.storedBytes += block.sizeBytes * block.holders.peers.length
  return sums
}

export function addSums(to: Sums, added: Readonly<Sums>, sign: 1 | -1 = 1): void {
  to.files += sign * added.files
  to.directories += sign * added.directories
  to.blocks += sign * added.blocks
  to.sizeBytes += sign * added.sizeBytes
  to.storedBytes += sign * added.storedBytes
  to.wantedBytes += sign * added.wantedBytes
}

/** The directory and all above it. */
export function* upwards(from: DirectoryNode | undefined): Generator<DirectoryNode> {
  for (let at = from; at !== undefined; at = at.parent) yield at
}
