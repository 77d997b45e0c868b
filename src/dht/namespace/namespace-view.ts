import type { BlockId, FileId, PeerId, Revision } from '../../base/index.ts'
import { MISSING_REVISION } from '../../base/revision.ts'
import { appendLeaseOf, parseBlockId, unleasedIndexOf } from '../block-id.ts'
import { FILE_DEFAULTS } from '../config.ts'
import { pageOf } from './tree/sorted-name-cache.ts'
import { entriesOf, lookUp } from './tree/lookup.ts'
import {
  ancestors,
  idOf,
  isNative,
  sumsOf,
  type Attributes,
  type DirectoryNode,
  type FileNode,
  type TreeNode,
} from './tree/nodes.ts'
import { namesOf } from './tree/quotas.ts'
import type { NamespaceState, OpenWrite } from './tree/namespace-state.ts'
import { isADirectory } from '../../base/paths/path-errors.ts'
import type { BlockStatus, OpenWriteStatus, ReplicaCounts, SlotBlock } from '../namespace-types.ts'
import { unpackHex } from './tree/compact-strings.ts'
import { joinNames, normalisePath, pathNames } from '../paths.ts'
import { slotOf } from '../slots/ring.ts'
import { SNAPSHOT_NAME } from './tree/snapshots.ts'
import { trashNames } from './tree/trash.ts'
import type { Usage, FileEntry } from '../messages/namespace-messages.ts'
import type { TrashEntry, QuotaStatus, SnapshotStatus } from '../messages/admin-messages.ts'
import type { UnderReplicatedBlock } from '../messages/block-messages.ts'

/** Read-only queries on the local namespace. They throw `ShoalError` for invalid or missing paths. */
export class NamespaceView {
  readonly #state: NamespaceState
  readonly #slotCount: number

  constructor(state: NamespaceState, slotCount: number) {
    this.#state = state
    this.#slotCount = slotCount
  }

  stat(path: string): FileEntry {
    const found = lookUp(this.#state, path)
    const name = found.names.at(-1) ?? ''
    if (found.kind === 'node') return this.#status(found.node, joinNames(found.names), name, found.seq)
    return folderOfSnapshots(found.directory, joinNames(found.names))
  }

  exists(path: string): boolean {
    try {
      const names = pathNames(path)
      // The path is usually absent, and throwing costs more than the lookup.
      if (!names.includes(SNAPSHOT_NAME)) return this.#state.tree.find(names) !== undefined
      lookUp(this.#state, path)
      return true
    } catch {
      return false
    }
  }

  /** Its id changes with everything below a directory, or beside a file. @param newId Never repeats a value. */
  revisionOf(path: string, since: string | undefined, newId: () => string): Revision {
    const names = pathNames(path)
    // The content of a snapshot never changes.
    if (names.includes(SNAPSHOT_NAME)) return { id: `${this.exists(path)} ${this.#state.snapshots.lastSeq}` }
    const node = this.#state.tree.tryFind(names)
    const directory = node?.kind === 'file' ? node.parent : node
    if (directory === undefined) return { id: MISSING_REVISION }
    // A listing finds nothing while an ancestor is moved away, so its return is a change too.
    const linkedAt = ancestors(directory).reduce((last, above) => Math.max(last, above.linkedAt), 0)
    const { id, paths } = (directory.changes ??= { id: newId(), paths: [] })
    const prefix = `${id} ${linkedAt} `
    const changed = since?.startsWith(prefix) ? paths.slice(Number(since.slice(prefix.length))) : undefined
    return { id: prefix + paths.length, changed }
  }

  /** Entries in code-unit order of their names; of a file, the file itself. `startAfter`: a name, exclusive. */
  list(
    path: string,
    { startAfter, limit = Infinity }: { startAfter?: string; limit?: number } = {},
  ): FileEntry[] {
    const found = lookUp(this.#state, path)
    const shown = joinNames(found.names)
    if (found.kind === 'snapshots') {
      const { directory } = found
      const records = directory.snapshots ?? []
      return pageOf(
        records.map(record => record.name),
        startAfter,
        limit,
      ).map(name => {
        const { seq, createdMs } = records.find(record => record.name === name)!
        const status = this.#status(directory, `${shown}/${name}`, name, seq)
        return { ...status, modifiedMs: createdMs }
      })
    }
    const { node, seq } = found
    if (node.kind === 'file') return [this.#status(node, shown, found.names.at(-1) ?? '', seq)]
    const entries = entriesOf(this.#state, node, seq)
    const prefix = shown === '/' ? '/' : `${shown}/`
    const names =
      seq === undefined
        ? this.#state.tree.namesAfter(node, startAfter, limit)
        : pageOf(entries.keys(), startAfter, limit)
    return names.map(name => this.#status(entries.get(name)!, prefix + name, name, seq))
  }

  /** The blocks of a file in order: all, or those with bytes of a range. */
  blocksOf(path: string, { start, end } = { start: 0, end: Infinity }): BlockStatus[] {
    const found = lookUp(this.#state, path)
    if (found.kind === 'snapshots' || found.node.kind === 'directory')
      throw isADirectory(joinNames(found.names))
    const { node } = found
    const blocks: BlockStatus[] = []
    for (let position = 0, offset = 0; position < node.blocks.length && offset < end; position++) {
      const { sizeBytes } = node.blocks[position]!
      if (offset + sizeBytes > start) blocks.push(this.#blockStatus(node, position, offset))
      offset += sizeBytes
    }
    return blocks
  }

  /** One visible block by its id. */
  blockOf(blockId: BlockId): BlockStatus | undefined {
    const block = this.#state.block(blockId)
    const file = block === undefined ? undefined : this.#state.files.versionWith(block)
    if (block === undefined || file === undefined) return undefined
    let [position, offset] = [0, 0]
    while (file.blocks[position] !== block) offset += file.blocks[position++]!.sizeBytes
    return this.#blockStatus(file, position, offset)
  }

  /** The block that has a byte of a file now, and where in it that byte is. It follows the sources of `concat` into their target. */
  blockAt(fileId: FileId, offset: number): { path: string; block: BlockStatus; start: number } | undefined {
    const { files, absorbed } = this.#state
    let place: ReturnType<typeof absorbed.find> = { fileId, offset }
    for (; place !== undefined; place = absorbed.find(place.fileId, place.offset)) {
      const at = place.offset
      const file =
        files.visible(place.fileId) ?? files.versions(place.fileId).find(each => each.sizeBytes > at)
      if (file === undefined || file.sizeBytes <= at) continue
      let [position, start] = [0, at]
      while (start >= file.blocks[position]!.sizeBytes) start -= file.blocks[position++]!.sizeBytes
      return { path: this.#nameOf(file), block: this.#blockStatus(file, position, at - start), start }
    }
    return undefined
  }

  /** A path to show in messages: that of some file that contains the block. */
  pathOfBlock(blockId: BlockId): string | undefined {
    const block = this.#state.block(blockId)
    const file = block && this.#state.files.versionWith(block)
    return file && this.#nameOf(file)
  }

  pathOf(fileId: FileId): string | undefined {
    const file = this.#state.files.visible(fileId)
    return file === undefined ? undefined : this.#state.tree.pathOf(file)
  }

  hasLease(fileId: FileId): boolean {
    return this.#state.writes.has(fileId)
  }

  openWrite(fileId: FileId): OpenWriteStatus | undefined {
    const write = this.#state.writes.get(fileId)
    return write === undefined ? undefined : this.#writeStatus(write)
  }

  /** Open writes of a path (appends by the file's present path), or those of all paths below a directory. */
  openWritesAt(path: string, token?: string): OpenWriteStatus[] {
    const wanted = normalisePath(path)
    const within = wanted === '/' ? '/' : `${wanted}/`
    return [...this.#state.writes.values()]
      .filter(write => token === undefined || write.token === token)
      .filter(write => {
        const at = this.#pathOfWrite(write)
        return at === wanted || at.startsWith(within)
      })
      .map(write => this.#writeStatus(write))
  }

  /** Open writes; an expired one is among them until an `expire-leases` entry drops it. */
  openWrites(): number {
    return this.#state.writes.size
  }

  /** True while a file, snapshot or open write may need the block. Other blocks are garbage, but see `fenceFor`. */
  isReferenced(blockId: BlockId): boolean {
    const name = parseBlockId(blockId)
    if (name === undefined) return false
    // A lease also covers blocks that are written but not yet reported. It must not cover those of earlier appends, or
    // a continuously appended file would never free its merged blocks.
    const write = this.#state.writes.get(name.fileId)
    const isLeased = write !== undefined && (appendLeaseOf(name.writeId) ?? Infinity) >= write.lease
    return isLeased || this.#state.block(blockId) !== undefined
  }

  /**
   * For a block that nothing references but that a `put-file` may still name: the index for the `fence-puts` that must be applied
   * before it is deleted.
   */
  fenceFor(blockId: BlockId, appliedIndex: number): number | undefined {
    const index = unleasedIndexOf(blockId)
    // An index beyond the applied one comes from a log that was lost.
    if (index === undefined || index <= this.#state.putFence || index > appliedIndex) return undefined
    return this.isReferenced(blockId) ? undefined : index
  }

  /** Blocks of a slot, of visible files, of snapshots and of open writes. */
  blocksInSlot(slot: number): SlotBlock[] {
    return [...this.#state.blocks.inSlot(slot)].map(block => ({
      blockId: idOf(block),
      sizeBytes: block.sizeBytes,
      sha256: unpackHex(block.hash),
      holders: block.holders.peers,
      replication: this.#state.replicationOf(block),
    }))
  }

  slotsWithData(): number[] {
    return this.#state.blocks.slots()
  }

  /** Counts under-replicated blocks without scanning them. */
  replicaCounts(live: ReadonlySet<PeerId>): ReplicaCounts {
    return this.#state.blocks.counts(live)
  }

  /** Visible blocks with fewer live holders than `min(replication, live peers)`, the worst first. */
  underReplicated(live: ReadonlySet<PeerId>, limit = Infinity): UnderReplicatedBlock[] {
    const found: UnderReplicatedBlock[] = []
    if (limit <= 0) return found
    for (const { block, holders } of this.#state.blocks.underReplicated(live)) {
      const file = this.#state.files.versionWith(block)
      if (file === undefined) continue
      const wanted = Math.min(this.#state.replicationOf(block), live.size)
      if (holders >= wanted) continue
      const index = file.blocks.indexOf(block)
      found.push({ path: this.#nameOf(file), blockId: idOf(block), index, live: holders, wanted })
      if (found.length >= limit) break
    }
    return found
  }

  /** Totals of a subtree, excluding data that only snapshots reference. */
  usage(path = '/'): Usage {
    const found = lookUp(this.#state, path)
    const from = found.kind === 'node' ? found.node : undefined
    if (from === undefined) return { files: 0, directories: 0, blocks: 0, sizeBytes: 0, storedBytes: 0 }
    const seq = found.kind === 'node' ? found.seq : undefined
    if (seq !== undefined && from.kind === 'directory') return this.#usageAt(from, seq)
    const { files, directories, blocks, sizeBytes, storedBytes } =
      from.kind === 'directory' ? from.sums : sumsOf(from)
    return { files, directories, blocks, sizeBytes, storedBytes }
  }

  quota(path: string): QuotaStatus {
    const node = this.#state.tree.getDirectory(path)
    const { names, bytes } = node.quota ?? {}
    return {
      path: this.#state.tree.pathOf(node),
      names: { ...(names !== undefined && { limit: names }), used: namesOf(node) },
      bytes: { ...(bytes !== undefined && { limit: bytes }), used: node.sums.wantedBytes },
    }
  }

  /** Snapshots of a directory, oldest first. */
  snapshots(path: string): SnapshotStatus[] {
    const node = this.#state.tree.getDirectory(path)
    const names = this.#state.tree.namesOf(node)
    return (node.snapshots ?? []).map(({ name, createdMs }) => ({
      name,
      createdMs,
      path: joinNames([...names, SNAPSHOT_NAME, name]),
    }))
  }

  /** Lists the trash, oldest first. */
  trash({
    startAfterMs = -1,
    limit = Infinity,
  }: { startAfterMs?: number; limit?: number } = {}): TrashEntry[] {
    const found: TrashEntry[] = []
    for (const [deletedMs, names] of this.#state.trash.entries()) {
      if (deletedMs <= startAfterMs) continue
      if (found.length >= limit) break
      const at = trashNames(deletedMs, names)
      const node = this.#state.tree.tryFind(at)
      if (node === undefined) continue
      const { files, sizeBytes } = sumsOf(node)
      const entry = { path: joinNames(names), trashPath: joinNames(at), deletedMs }
      found.push({ ...entry, type: node.kind, files, sizeBytes })
    }
    return found
  }

  /** Log time of the oldest removal in the trash. */
  oldestTrashMs(): number | undefined {
    return this.#state.trash.oldestMs()
  }

  /** Snapshots have no cached totals, so this walks the tree. */
  #usageAt(from: DirectoryNode, seq: number): Usage {
    const usage: Usage = { files: 0, directories: 0, blocks: 0, sizeBytes: 0, storedBytes: 0 }
    const stack = [from]
    for (let directory = stack.pop(); directory !== undefined; directory = stack.pop()) {
      for (const entry of entriesOf(this.#state, directory, seq).values()) {
        if (entry.kind === 'directory') {
          usage.directories++
          stack.push(entry)
          continue
        }
        const { blocks, sizeBytes, storedBytes } = sumsOf(entry)
        usage.files++
        usage.blocks += blocks
        usage.sizeBytes += sizeBytes
        usage.storedBytes += storedBytes
      }
    }
    return usage
  }

  #status(node: TreeNode, path: string, name: string, seq: number | undefined): FileEntry {
    if (node.kind === 'file') return fileStatus(node, path, name)
    const { modifiedMs, attributes } =
      seq === undefined ? node : this.#state.snapshots.attributesAt(node, seq)
    return {
      path,
      name,
      type: 'directory',
      sizeBytes: 0,
      modifiedMs,
      children: entriesOf(this.#state, node, seq).size,
      ...attributes,
    }
  }

  #nameOf(file: FileNode): string {
    if (file.parent !== undefined) return this.#state.tree.pathOf(file)
    return `${file.name} (${this.#state.holds.has(file.fileId) ? 'held by a program' : 'only in snapshots'})`
  }

  #blockStatus(file: FileNode, position: number, offset: number): BlockStatus {
    const block = file.blocks[position]!
    const status: BlockStatus = {
      blockId: idOf(block),
      index: position,
      slot: slotOf(block.fileId, block.index, this.#slotCount),
      sizeBytes: block.sizeBytes,
      offset,
      sha256: unpackHex(block.hash),
      holders: block.holders.peers,
      replication: this.#state.replicationOf(block),
    }
    if (block.midLine) status.midLine = true
    const seam = file.seams?.get(position)
    if (seam !== undefined) status.seam = seam
    const { partitionBytes = FILE_DEFAULTS.partitionBytes } = file.shape
    const isAppended = appendLeaseOf(block.writeId) !== undefined && isNative(file, position)
    if (isAppended && block.sizeBytes < partitionBytes) status.tail = true
    return status
  }

  #pathOfWrite(write: OpenWrite): string {
    return (write.append ? this.pathOf(write.fileId) : undefined) ?? write.path
  }

  #writeStatus(write: OpenWrite): OpenWriteStatus {
    const { fileId, token, append, expiresAtMs, lease, shape } = write
    const { format, replication, partitionBytes } = shape
    const blocks = [...write.blocks.values()]
      .sort((a, b) => a.index - b.index)
      .map(block => ({
        index: block.index,
        blockId: idOf(block),
        sizeBytes: block.sizeBytes,
        sha256: unpackHex(block.hash),
        holders: [...block.holders.peers],
        ...(block.midLine && { midLine: true }),
      }))
    const status = {
      fileId,
      path: this.#pathOfWrite(write),
      append,
      expiresAtMs,
      lease,
      format,
      replication,
      blocks,
    }
    return {
      ...status,
      ...(token !== undefined && { token }),
      ...(partitionBytes !== undefined && { partitionBytes }),
    }
  }
}

function folderOfSnapshots({ snapshots = [], modifiedMs }: DirectoryNode, path: string): FileEntry {
  const status = { path, name: SNAPSHOT_NAME, type: 'directory' as const, sizeBytes: 0 }
  return { ...status, modifiedMs: snapshots.at(-1)?.createdMs ?? modifiedMs, children: snapshots.length }
}

function fileStatus(node: FileNode, path: string, name: string): FileEntry {
  const { fileId, sizeBytes, modifiedMs, blocks, shape } = node
  const attributes: Attributes = node.attributes ?? {}
  const status: FileEntry = {
    path,
    name,
    type: 'file',
    sizeBytes,
    modifiedMs,
    fileId,
    partitions: blocks.length,
    replication: shape.replication,
    format: shape.format,
    ...attributes,
  }
  if (shape.partitionBytes !== undefined) status.partitionBytes = shape.partitionBytes
  return status
}
