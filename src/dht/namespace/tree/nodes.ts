import type { BlockId, FileId } from '../../../base/index.ts'
import { blockIdOf } from '../../block-id.ts'
import type { HolderGroup } from './holder-groups.ts'
import type { FileFormat, Seam } from '../../namespace-types.ts'

/** One block. It must stay small: every peer holds one for each block of the mesh. */
export interface BlockRecord {
  /** With `index` and `writeId`, forms the block id. After `concat` or `truncate`, other files may use the block. */
  readonly fileId: FileId
  readonly index: number
  readonly writeId: string
  readonly sizeBytes: number
  /** SHA-256, encoded by `packHex`. */
  readonly hash: string
  holders: HolderGroup
  /** It ends inside a line. */
  readonly midLine: boolean
}

/** A file's storage settings, fixed by its write. Interned. */
export interface FileShape {
  readonly format: FileFormat
  readonly replication: number
  readonly partitionBytes: number | undefined
}

/** Metadata that is stored but not enforced. Interned. */
export interface Attributes {
  readonly mode?: number
  readonly owner?: string
  readonly group?: string
}

/** A version of a file. It is either in the tree, and has a parent, or in exactly one `DirectoryVersion`. */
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
  /** The next version with the same id; snapshots can retain several. */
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
  /** Totals of the subtree. */
  readonly sums: Sums
  /** No path below it is longer than this many bytes; may be too high after removals. */
  reachBytes: number
  quota: Quota | undefined
  /** Snapshots of this directory, oldest first. */
  snapshots: SnapshotRecord[] | undefined
  /** Snapshots that contain this directory at its location before a move. */
  pins: number[] | undefined
  /** Reverse diffs for snapshots, oldest first. Each covers the changes until the next one, or until now. */
  versions: DirectoryVersion[] | undefined
  /** No snapshot up to this one needs a new version: the directory, or its last version, was made after it. */
  savedSeq: number
  /** The paths below it that have changed since a watch began this list. Like `linkedAt`, it is neither stored nor replicated. */
  changes: { id: string; paths: string[] } | undefined
  /** A sequence number of the last time that the directory was put into a parent. */
  linkedAt: number
}

export type TreeNode = FileNode | DirectoryNode

/** Totals of a subtree. Each change updates all ancestors, so queries need no traversal. */
export interface Sums {
  files: number
  directories: number
  blocks: number
  /** Bytes of the files, each counted once. */
  sizeBytes: number
  /** Size of all existing replicas. */
  storedBytes: number
  /** File sizes times their replication factors, which the byte quota limits. */
  wantedBytes: number
}

/** Undefined means without limit. */
export interface Quota {
  /** Limit on files and directories, including this one. */
  readonly names: number | undefined
  /** Limit on `Sums.wantedBytes`. */
  readonly bytes: number | undefined
}

export interface SnapshotRecord {
  /** A sequence number that increases across the whole mesh. */
  readonly seq: number
  name: string
  readonly createdMs: number
}

/** A reverse diff that restores a directory's state for some snapshots. */
export interface DirectoryVersion {
  /** The sequence numbers of the snapshots that need this version, ascending. */
  needed: number[]
  /** The previous node of each changed name; null if the name did not exist. */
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
    changes: undefined,
    linkedAt: 0,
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
  const earlier = [...(seams ?? [])].filter(([position]) => position < count)
  return earlier.length === 0 ? undefined : new Map(earlier)
}

/** A node's contribution to its ancestors' totals. */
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

/** The directory and its ancestors. */
export function* ancestors(from: DirectoryNode | undefined): Generator<DirectoryNode> {
  for (let at = from; at !== undefined; at = at.parent) yield at
}
