import { asFileId, invariant, type BlockId, type FileId, type PeerId } from '../../../base/index.ts'
import { ConcatRedirects } from './concat-redirects.ts'
import { BlockIndex } from './block-index.ts'
import { parseBlockId } from '../../block-id.ts'
import { FileTable } from './file-table.ts'
import { Holds } from './holds.ts'
import {
  addSums,
  seamsBefore,
  sumsOf,
  ancestors,
  type Attributes,
  type BlockRecord,
  type DirectoryNode,
  type FileNode,
  type FileShape,
  type Sums,
  type TreeNode,
} from './nodes.ts'
import { NamespaceTree } from './namespace-tree.ts'
import type { BlockReport, Seam } from '../../namespace-types.ts'
import { copyString, packHex } from './compact-strings.ts'
import { Snapshots } from './snapshots.ts'
import { Trash } from './trash.ts'

/** A write in progress: its lease and its blocks so far, which are invisible until the commit. */
export interface OpenWrite {
  fileId: FileId
  /** The target path; for an append, the file's path when the append began. */
  path: string
  token: string | undefined
  append: boolean
  expiresAtMs: number
  /** Log index of the command that opened the write. */
  lease: number
  overwrite: boolean
  parents: boolean
  shape: FileShape
  /** Total size of the blocks. */
  sizeBytes: number
  blocks: Map<number, BlockRecord>
}

/** The write of a new file, without a token or blocks. Its commit command decides where the file goes. */
export function newWrite(
  write: Pick<OpenWrite, 'fileId' | 'path' | 'shape' | 'expiresAtMs' | 'lease'>,
): OpenWrite {
  const defaults = { token: undefined, append: false, overwrite: false, parents: false }
  return {
    ...write,
    ...defaults,
    fileId: asFileId(copyString(write.fileId)),
    sizeBytes: 0,
    blocks: new Map(),
  }
}

/** The fields of a visible file that commands may change. */
export type FileChange = Partial<
  Pick<FileNode, 'blocks' | 'seams' | 'sizeBytes' | 'modifiedMs' | 'shape' | 'attributes'>
>

interface NewFile {
  name: string
  fileId: FileId
  blocks: BlockRecord[]
  shape: FileShape
  timeMs: number
}

/**
 * The namespace's data structures, and the operations that update them consistently. A block belongs either to files
 * (visible, in snapshots or held) or to one open write, and stays in the index until its last reference is gone.
 */
export class NamespaceState {
  readonly snapshots = new Snapshots()
  readonly holds = new Holds()
  readonly trash = new Trash()
  readonly absorbed = new ConcatRedirects()
  readonly writes = new Map<FileId, OpenWrite>()
  readonly blocks: BlockIndex
  readonly files: FileTable
  readonly #shapes = new Interner<FileShape>()
  readonly #attributes = new Interner<Attributes>()
  readonly tree = new NamespaceTree(this.snapshots)
  /** Blocks that were written without a lease at this log index or before can no longer become files. */
  putFence = 0

  constructor(slotCount: number) {
    this.blocks = new BlockIndex(slotCount)
    this.files = new FileTable(this.blocks)
  }

  shapeOf(shape: FileShape): FileShape {
    return this.#shapes.of(shape)
  }

  attributesOf(attributes: Attributes): Attributes | undefined {
    return Object.keys(attributes).length === 0 ? undefined : this.#attributes.of(attributes)
  }

  /** The caller has validated the report. */
  addBlock(write: OpenWrite, report: BlockReport): void {
    const old = write.blocks.get(report.index)
    if (old !== undefined) this.blocks.delete(old)
    const record: BlockRecord = {
      fileId: write.fileId,
      index: report.index,
      writeId: copyString(parseBlockId(report.blockId)!.writeId),
      sizeBytes: report.sizeBytes,
      hash: packHex(report.sha256),
      holders: this.blocks.groupOf(report.holders),
      midLine: report.midLine === true,
    }
    write.sizeBytes += record.sizeBytes - (old?.sizeBytes ?? 0)
    write.blocks.set(report.index, record)
    this.blocks.add(record)
  }

  dropWrite(write: OpenWrite): void {
    for (const block of write.blocks.values()) this.blocks.delete(block)
    this.writes.delete(write.fileId)
  }

  /** The write becomes a visible file; its blocks must be 0 … n − 1. */
  commitWrite(write: OpenWrite, parent: DirectoryNode, name: string, timeMs: number): FileNode {
    const { fileId, shape } = write
    const blocks = Array.from({ length: write.blocks.size }, (_, index) => write.blocks.get(index)!)
    this.writes.delete(fileId)
    return this.addFile(parent, { name, fileId, blocks, shape, timeMs })
  }

  addFile(parent: DirectoryNode, file: NewFile): FileNode {
    const node = this.newFile(file)
    this.tree.link(parent, node, file.timeMs)
    return node
  }

  /** The caller links it into the tree. */
  newFile({ name, fileId, blocks, shape, timeMs }: NewFile): FileNode {
    const node: FileNode = {
      kind: 'file',
      name: copyString(name),
      parent: undefined,
      fileId,
      blocks,
      seams: undefined,
      sizeBytes: blocks.reduce((sum, block) => sum + block.sizeBytes, 0),
      modifiedMs: timeMs,
      shape,
      attributes: undefined,
      other: undefined,
    }
    this.files.add(node)
    return node
  }

  /** Commits an append: the write's blocks replace those of the file from position `from` on. */
  append(write: OpenWrite, node: FileNode, from: number, timeMs: number, seam?: Seam): FileNode {
    const added = Array.from({ length: write.blocks.size }, (_, at) => write.blocks.get(from + at)!)
    const blocks = [...node.blocks.slice(0, from), ...added]
    const sizeBytes = blocks.reduce((sum, block) => sum + block.sizeBytes, 0)
    this.writes.delete(write.fileId)
    let seams = seamsBefore(node, from + 1)
    if (seam !== undefined && from > 0 && added.length > 0) seams = new Map(seams).set(from, seam)
    return this.changeFile(node, { blocks, seams, sizeBytes, modifiedMs: timeMs })
  }

  /** Changes a visible file, copying it first if a snapshot references it. */
  changeFile(node: FileNode, change: FileChange): FileNode {
    const { parent } = node
    invariant(parent !== undefined, 'only a visible file is changed')
    const before = sumsOf(node)
    const inSnapshot = this.snapshots.record(parent, node.name, node)
    let changed = node
    if (inSnapshot) {
      changed = { ...node, ...change, other: undefined }
      this.tree.replace(node, changed)
      this.files.add(changed)
    } else {
      this.files.change(node, change)
    }
    const after = sumsOf(changed)
    for (const above of ancestors(parent)) {
      addSums(above.sums, before, -1)
      addSums(above.sums, after)
    }
    this.tree.noteChange(changed)
    return changed
  }

  /** Log time has jumped to `timeMs`. Excludes `jumpMs` of that from the age of leases and trash entries. */
  onTimeJump(timeMs: number, jumpMs: number): void {
    for (const write of this.writes.values()) write.expiresAtMs += jumpMs
    this.trash.onTimeJump(timeMs, jumpMs)
  }

  /** Removes a subtree; blocks left unreferenced become garbage. */
  remove(node: TreeNode, timeMs: number): void {
    // Children first, because the covering snapshots are found through parent links.
    for (const each of [...this.tree.walk(node)].reverse()) {
      const inSnapshot = this.tree.unlink(each, timeMs)
      if (each.kind === 'directory') for (const file of this.holds.release(each)) this.files.remove(file)
      else if (!inSnapshot) this.#removeUnlessHeld(each)
    }
  }

  #removeUnlessHeld(file: FileNode): void {
    if (this.holds.has(file.fileId)) this.holds.keepRemoved(file)
    else this.files.remove(file)
  }

  /** Moves a node. The target name must be unused. */
  move(node: TreeNode, parent: DirectoryNode, name: string, timeMs: number): void {
    if (node.kind === 'directory') this.snapshots.pin(node)
    const inSnapshot = this.tree.unlink(node, timeMs)
    // Copy on write: the snapshot retains the original under its old name.
    const moved: TreeNode = node.kind === 'file' && inSnapshot ? { ...node, other: undefined } : node
    moved.name = copyString(name)
    this.tree.link(parent, moved, timeMs)
    if (moved.kind === 'file' && moved !== node) this.files.add(moved)
  }

  deleteSnapshot(directory: DirectoryNode, record: { seq: number; name: string; createdMs: number }): void {
    for (const file of this.snapshots.delete(directory, record)) this.#removeUnlessHeld(file)
  }

  block(blockId: BlockId): BlockRecord | undefined {
    const name = parseBlockId(blockId)
    if (name === undefined) return undefined
    const written = this.writes.get(name.fileId)?.blocks.get(name.index)
    if (written?.writeId === name.writeId) return written
    return this.files.block(name.fileId, name.index, name.writeId)
  }

  setHolders(block: BlockRecord, holders: readonly PeerId[]): void {
    const bytes = (holders.length - block.holders.peers.length) * block.sizeBytes
    for (const { parent } of this.files.usersOf(block))
      for (const above of ancestors(parent)) above.sums.storedBytes += bytes
    this.blocks.setHolders(block, holders, this.files.replicationOf(block))
  }

  replicationOf(block: BlockRecord): number {
    const wanted = this.files.replicationOf(block) ?? this.writes.get(block.fileId)?.shape.replication
    invariant(wanted !== undefined, 'a block in the index belongs to a file or a write')
    return wanted
  }

  /** All nodes: those of the tree, and those that only snapshots or holds keep. */
  allNodes(): { directories: Set<DirectoryNode>; files: Set<FileNode> } {
    const directories = new Set<DirectoryNode>([this.tree.root])
    const files = new Set(this.holds.removedFiles())
    for (const directory of directories) {
      const past = (directory.versions ?? []).flatMap(version => [...version.entries.values()])
      for (const entry of [...directory.entries.values(), ...past]) {
        if (entry?.kind === 'directory') directories.add(entry)
        else if (entry?.kind === 'file') {
          invariant(!files.has(entry), `${entry.name} has one location`)
          files.add(entry)
        }
      }
    }
    return { directories, files }
  }

  assertInvariants(): void {
    const { directories, files } = this.allNodes()
    const owned = new Map<BlockRecord, number | undefined>()
    for (const node of files) {
      for (const block of node.blocks) owned.set(block, this.files.replicationOf(block))
    }
    for (const write of this.writes.values()) {
      const visible = this.files.has(write.fileId)
      invariant(!visible || write.append, `${write.path} is visible and so only appended to`)
      for (const [index, block] of write.blocks) {
        invariant(block.index === index && block.fileId === write.fileId, `block ${index} is at its index`)
        invariant(!owned.has(block), 'a block belongs to a file or to a write')
        owned.set(block, undefined)
      }
      const bytes = write.blocks.values().reduce((sum, block) => sum + block.sizeBytes, 0)
      invariant(bytes === write.sizeBytes, `the bytes written to ${write.path} are counted`)
    }
    this.blocks.assertInvariants(owned)
    this.files.assertInvariants(files)
    this.snapshots.assertInvariants(directories)
    const inTree = new Set(this.tree.walk())
    this.holds.assertInvariants(inTree)
    for (const file of files)
      invariant(inTree.has(file) === (file.parent !== undefined), 'visible is in the tree')
    for (const directory of directories) {
      if (!inTree.has(directory)) invariant(directory.entries.size === 0, 'what is gone is empty')
      const sums: Sums = { files: 0, directories: 0, blocks: 0, sizeBytes: 0, storedBytes: 0, wantedBytes: 0 }
      for (const [name, entry] of directory.entries) {
        invariant(entry.parent === directory && entry.name === name, `${name} knows its directory`)
        addSums(sums, sumsOf(entry))
        const below = entry.kind === 'directory' ? entry.reachBytes : 0
        invariant(
          directory.reachBytes >= below + Buffer.byteLength(name) + 1,
          `the way to ${name} is counted`,
        )
      }
      for (const key of Object.keys(sums) as (keyof Sums)[]) {
        invariant(sums[key] === directory.sums[key], `the count of ${key} in ${directory.name} is right`)
      }
    }
    this.trash.assertInvariants(this.tree)
  }
}

/** An `Interner` is cleared when it reaches this size. */
const INTERNED_MAX = 4_096

/** Shares one object among equal plain values: most files have one of a few shapes. */
class Interner<Value extends object> {
  readonly #known = new Map<string, Value>()

  of(value: Value): Value {
    const key = JSON.stringify(value)
    const known = this.#known.get(key)
    if (known !== undefined) return known
    if (this.#known.size >= INTERNED_MAX) this.#known.clear()
    this.#known.set(key, Object.freeze(value))
    return value
  }
}
