import { asFileId, invariant, type FileId, type PeerId } from '../../base/index.ts'
import { blockIdOf, parseBlockId, type BlockName } from '../block-id.ts'
import {
  newDirectory,
  type Attributes,
  type BlockRecord,
  type DirectoryNode,
  type FileNode,
  type FileShape,
  type TreeNode,
} from './tree/nodes.ts'
import {
  BLOCK_VALUES,
  FILE_ID_BYTES,
  FILE_VALUES,
  HASH_BYTES,
  MID_LINE,
  NONE,
  type DirectoryRest,
  type DirectoryRow,
  type EntriesPart,
  type FileRow,
  type NamespaceHead,
  type NamespacePart,
  type NodeRows,
  type WriteRow,
} from './namespace-snapshot-parts.ts'
import type { NamespaceState } from './tree/namespace-state.ts'
import { copyString } from './tree/compact-strings.ts'

/** Restores a namespace from the parts of a snapshot. It is consistent only after `finish` has completed. */
export class NamespaceSnapshotReader {
  readonly #state: NamespaceState
  readonly #directories: DirectoryNode[] = []
  #shapes: readonly FileShape[] = []
  #attributes: readonly (Attributes | undefined)[] = []
  #holders: readonly (readonly PeerId[])[] = []

  /** @param state an empty state, which is filled */
  constructor(state: NamespaceState) {
    this.#state = state
  }

  take(part: NamespacePart): void {
    switch (part.kind) {
      case 'head':
        this.#head(part)
        break
      case 'directories':
        for (const row of part.rows) this.#directory(row)
        break
      case 'entries':
        this.#entries(part)
        break
      case 'writes':
        for (const row of part.rows) this.#openWrite(row)
        break
      case 'hold':
        this.#state.holds.add(this.#directoryAt(part.directory), part.fileIds)
        break
      case 'held':
        for (const node of this.#nodes(part)) if (node?.kind === 'file') this.#state.holds.keepRemoved(node)
        break
      case 'absorbed':
        for (const [fileId, sizeBytes, into, offset, timeMs] of part.rows)
          this.#state.absorbed.add([
            asFileId(copyString(fileId)),
            sizeBytes,
            asFileId(copyString(into)),
            offset,
            timeMs,
          ])
        break
    }
  }

  /** Computes each directory's totals, yielding periodically. */
  *finish(): Generator<undefined> {
    yield* this.#state.tree.sumUp(this.#directories)
  }

  #head({ peers, groups, shapes, attributes, lastSeq, putFence = 0, trash }: NamespaceHead): void {
    const state = this.#state
    this.#shapes = shapes.map(([format, replication, partitionBytes]) =>
      state.shapeOf({
        format,
        replication,
        partitionBytes: partitionBytes === NONE ? undefined : partitionBytes,
      }),
    )
    this.#attributes = attributes.map(text => state.attributesOf(JSON.parse(text) as Attributes))
    this.#holders = groups.map(group => group.map(peer => peers[peer]!))
    state.snapshots.restore(lastSeq)
    state.putFence = putFence
    state.trash.restore(trash)
  }

  #directory([name, modifiedMs, attributes, savedSeq, rest]: DirectoryRow): void {
    const isRoot = this.#directories.length === 0
    const node = isRoot ? this.#state.tree.root : newDirectory(copyString(name), modifiedMs)
    Object.assign(node, { modifiedMs, savedSeq, attributes: this.#attributes[attributes] })
    this.#directories.push(node)
    if (rest !== null) this.#rest(node, rest)
  }

  #rest(directory: DirectoryNode, { winner, quota, snapshots, pins, versions }: DirectoryRest): void {
    directory.winner = winner ?? undefined
    if (quota !== null) {
      const [names, bytes] = quota
      directory.quota = {
        names: names === NONE ? undefined : names,
        bytes: bytes === NONE ? undefined : bytes,
      }
    }
    if (pins.length > 0) directory.pins = pins
    if (snapshots.length > 0) {
      const records = snapshots.map(([seq, name, createdMs]) => ({ seq, name, createdMs }))
      this.#state.snapshots.restoreRoot(directory, records)
    }
    for (const [needed, modifiedMs, attributes] of versions) {
      this.#state.snapshots.restoreVersion(directory, {
        needed,
        modifiedMs,
        attributes: this.#attributes[attributes],
        entries: new Map(),
      })
    }
  }

  #nodes({ rows, fileIds, hashes, seams }: NodeRows): (TreeNode | null)[] {
    const seamsOfRow = new Map(seams)
    const ids = bufferOf(fileIds)
    const sums = new Hashes(hashes)
    let files = 0
    return rows.map((row, at) => {
      if (row === null) return null
      if (typeof row === 'number') return this.#directoryAt(row)
      const idAt = files++ * FILE_ID_BYTES
      const file = this.#file(asFileId(ids.toString('hex', idAt, idAt + FILE_ID_BYTES)), row, sums)
      if (seamsOfRow.has(at)) file.seams = new Map(seamsOfRow.get(at))
      return file
    })
  }

  #entries({ directory: position, version, names, ...rows }: EntriesPart): void {
    const directory = this.#directoryAt(position)
    for (const [at, node] of this.#nodes(rows).entries()) {
      if (version === NONE) {
        invariant(node !== null, 'a directory has no entry that is nothing')
        this.#state.tree.restoreEntry(directory, node)
      } else {
        const then = directory.versions?.[version]
        invariant(then !== undefined, 'a snapshot names the versions it has')
        then.entries.set(copyString(names[at]!), node)
      }
    }
  }

  #directoryAt(position: number): DirectoryNode {
    const directory = this.#directories[position]
    invariant(directory !== undefined, 'a snapshot names the directories it has')
    return directory
  }

  #file(fileId: FileId, row: FileRow, hashes: Hashes): FileNode {
    const [name, modifiedMs, shape, attributes] = row
    // Files have blocks in common, and after `concat` one file may have a block twice.
    const made = new Map<string, BlockRecord>()
    // Allocated at its final length, because a growing array over-allocates.
    const blocks = Array.from({ length: (row.length - FILE_VALUES) / BLOCK_VALUES }, (_, index) => {
      const at = FILE_VALUES + index * BLOCK_VALUES
      const hash = hashes.next()
      const text = String(row[at])
      const name = parseBlockId(text) ?? { fileId, index, writeId: text }
      const id = blockIdOf(name.fileId, name.index, name.writeId)
      const block =
        this.#state.files.block(name.fileId, name.index, name.writeId) ??
        made.get(id) ??
        this.#block(name, hash, row, at)
      made.set(id, block)
      return block
    })
    const node = this.#state.newFile({
      name,
      fileId,
      blocks,
      shape: this.#shapes[shape]!,
      timeMs: modifiedMs,
    })
    node.attributes = this.#attributes[attributes]
    return node
  }

  #block(
    { fileId, index, writeId }: BlockName,
    hash: string,
    rows: readonly (string | number)[],
    at: number,
  ): BlockRecord {
    const [sizeBytes, group, end] = [Number(rows[at + 1]), Number(rows[at + 2]), Number(rows[at + 3])]
    const block: BlockRecord = {
      fileId,
      index,
      writeId: copyString(writeId),
      sizeBytes,
      hash,
      holders: this.#state.blocks.groupOf(this.#holders[group]!),
      midLine: end === MID_LINE,
    }
    this.#state.blocks.add(block)
    return block
  }

  #openWrite(row: WriteRow): void {
    const [
      fileId,
      path,
      token,
      append,
      expiresAtMs,
      lease,
      overwrite,
      parents,
      shape,
      indices,
      hashes,
      rows,
    ] = row
    const id = asFileId(copyString(fileId))
    const sums = new Hashes(hashes)
    const blocks = indices.map((index, position) => {
      const at = position * BLOCK_VALUES
      return this.#block({ fileId: id, index, writeId: String(rows[at]) }, sums.next(), rows, at)
    })
    this.#state.writes.set(id, {
      fileId: id,
      path: copyString(path),
      token: token === '' ? undefined : token,
      append,
      expiresAtMs,
      lease,
      overwrite,
      parents,
      shape: this.#shapes[shape]!,
      sizeBytes: blocks.reduce((sum, block) => sum + block.sizeBytes, 0),
      blocks: new Map(blocks.map(block => [block.index, block])),
    })
  }
}

/** Reads concatenated hashes in order. */
class Hashes {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = bufferOf(bytes)
  }

  next(): string {
    this.#at += HASH_BYTES
    return this.#bytes.toString('latin1', this.#at - HASH_BYTES, this.#at)
  }
}

/** A view, not a copy. */
function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
}
