import { pushAll } from '../../base/arrays.ts'
import type { PeerId } from '../../base/index.ts'
import type { HolderGroup } from './tree/holder-groups.ts'
import {
  idOf,
  isNative,
  type Attributes,
  type BlockRecord,
  type DirectoryNode,
  type FileNode,
  type FileShape,
  type TreeNode,
} from './tree/nodes.ts'
import {
  LINE_END,
  MID_LINE,
  NONE,
  type BlockRow,
  type DirectoryRest,
  type DirectoryRow,
  type EntriesPart,
  type EntryRow,
  type FileRow,
  type NamespacePart,
  type NodeRows,
  type WriteRow,
} from './namespace-snapshot-parts.ts'
import type { NamespaceState, OpenWrite } from './tree/namespace-state.ts'

/** Rows and blocks of one part: a few milliseconds to read, on a busy machine too. */
const PART_ITEMS = 512

/** Serializes the namespace for `NamespaceSnapshotReader`, in an order that depends only on the log. */
export function namespaceParts(state: NamespaceState): NamespacePart[] {
  return new Writer(state).write()
}

/** Dictionary encoding: numbers values in order of first appearance. */
class Positions<Value> {
  readonly #positions = new Map<Value, number>()

  of(value: Value): number {
    return this.#positions.getOrInsertComputed(value, () => this.#positions.size)
  }

  /** Includes the values added during iteration. */
  values(): IterableIterator<Value> {
    return this.#positions.keys()
  }
}

class Writer {
  readonly #state: NamespaceState
  readonly #peers = new Positions<PeerId>()
  readonly #groups = new Positions<HolderGroup>()
  readonly #shapes = new Positions<FileShape>()
  /** Keyed by JSON, because snapshots may hold equal attributes in distinct objects. */
  readonly #attributes = new Positions<string>()
  readonly #directories = new Positions<DirectoryNode>()
  readonly #entries: EntriesPart[] = []

  constructor(state: NamespaceState) {
    this.#state = state
  }

  write(): NamespacePart[] {
    const { tree, writes, snapshots, trash } = this.#state
    this.#directories.of(tree.root)
    const rows: DirectoryRow[] = []
    for (const directory of this.#directories.values()) {
      rows.push(this.#directory(directory))
      this.#entriesOf(directory)
    }
    const openWrites = [...writes.values()].map(write => this.#openWrite(write))
    const absorbed = this.#state.absorbed.rows()
    const holds = this.#holds()
    const groups = [...this.#groups.values()].map(({ peers }) => peers.map(peer => this.#peers.of(peer)))
    return [
      {
        kind: 'head',
        peers: [...this.#peers.values()],
        groups,
        shapes: [...this.#shapes.values()].map(({ format, replication, partitionBytes }) => [
          format,
          replication,
          partitionBytes ?? NONE,
        ]),
        attributes: [...this.#attributes.values()],
        lastSeq: snapshots.lastSeq,
        ...(this.#state.putFence > 0 && { putFence: this.#state.putFence }),
        trash: trash.snapshot(),
      },
      ...inParts(rows, () => 1).map(part => ({ kind: 'directories' as const, rows: part })),
      ...this.#entries,
      ...inParts(openWrites, row => 1 + row[9].length).map(part => ({ kind: 'writes' as const, rows: part })),
      ...inParts(absorbed, () => 1).map(part => ({ kind: 'absorbed' as const, rows: part })),
      ...holds,
    ]
  }

  #directory(directory: DirectoryNode): DirectoryRow {
    const { name, modifiedMs, attributes, savedSeq } = directory
    return [name, modifiedMs, this.#attributesOf(attributes), savedSeq, this.#rest(directory)]
  }

  #rest({ winner, quota, snapshots, pins, versions }: DirectoryNode): DirectoryRest | null {
    if (winner === undefined && quota === undefined && (snapshots ?? pins ?? versions) === undefined)
      return null
    return {
      winner: winner ?? null,
      quota: quota === undefined ? null : [quota.names ?? NONE, quota.bytes ?? NONE],
      snapshots: (snapshots ?? []).map(record => [record.seq, record.name, record.createdMs]),
      pins: pins ?? [],
      versions: (versions ?? []).map(({ needed, modifiedMs, attributes }) => [
        needed,
        modifiedMs,
        this.#attributesOf(attributes),
      ]),
    }
  }

  #entriesOf(directory: DirectoryNode): void {
    const position = this.#directories.of(directory)
    this.#addEntries(position, NONE, directory.entries)
    for (const [version, { entries }] of (directory.versions ?? []).entries())
      this.#addEntries(position, version, entries)
  }

  #addEntries(directory: number, version: number, all: ReadonlyMap<string, TreeNode | null>): void {
    for (const entries of inParts([...all], ([, node]) => weightOf(node))) {
      const names = version === NONE ? [] : entries.map(([name]) => name)
      const rows = this.#nodeRows(entries.map(([, node]) => node))
      this.#entries.push({ kind: 'entries', directory, version, names, ...rows })
    }
  }

  #holds(): NamespacePart[] {
    const { holds } = this.#state
    const parts: NamespacePart[] = []
    for (const [directory, held] of holds.entries())
      for (const fileIds of inParts([...held], () => 1))
        parts.push({ kind: 'hold', directory: this.#directories.of(directory), fileIds })
    for (const files of inParts(holds.removedFiles(), weightOf))
      parts.push({ kind: 'held', ...this.#nodeRows(files) })
    return parts
  }

  #nodeRows(nodes: readonly (TreeNode | null)[]): NodeRows {
    const fileIds: string[] = []
    const hashes: string[] = []
    const rows = nodes.map(node => (node === null ? null : this.#entry(node, fileIds, hashes)))
    const seams = nodes.flatMap((node, row): NonNullable<NodeRows['seams']> =>
      node?.kind === 'file' && node.seams !== undefined ? [[row, [...node.seams]]] : [],
    )
    return {
      rows,
      fileIds: Buffer.from(fileIds.join(''), 'hex'),
      hashes: Buffer.from(hashes.join(''), 'latin1'),
      ...(seams.length > 0 && { seams }),
    }
  }

  #entry(node: TreeNode, fileIds: string[], hashes: string[]): EntryRow {
    if (node.kind === 'directory') return this.#directories.of(node)
    fileIds.push(node.fileId)
    return this.#file(node, hashes)
  }

  #file(node: FileNode, hashes: string[]): FileRow {
    const { name, modifiedMs, shape, attributes, blocks } = node
    const row: FileRow = [name, modifiedMs, this.#shapes.of(shape), this.#attributesOf(attributes)]
    for (const [position, block] of blocks.entries()) {
      hashes.push(block.hash)
      const values = this.#block(block)
      if (!isNative(node, position)) values[0] = idOf(block)
      pushAll(row, values)
    }
    return row
  }

  #block({ writeId, sizeBytes, holders, midLine }: BlockRecord): BlockRow {
    return [writeId, sizeBytes, this.#groups.of(holders), midLine ? MID_LINE : LINE_END]
  }

  #openWrite(write: OpenWrite): WriteRow {
    const blocks = [...write.blocks.values()]
    return [
      write.fileId,
      write.path,
      write.token ?? '',
      write.append,
      write.expiresAtMs,
      write.lease,
      write.overwrite,
      write.parents,
      this.#shapes.of(write.shape),
      blocks.map(block => block.index),
      Buffer.from(blocks.map(block => block.hash).join(''), 'latin1'),
      blocks.flatMap(block => this.#block(block)),
    ]
  }

  #attributesOf(attributes: Attributes | undefined): number {
    return attributes === undefined ? NONE : this.#attributes.of(JSON.stringify(attributes))
  }
}

function weightOf(node: TreeNode | null): number {
  return node?.kind === 'file' ? 1 + node.blocks.length : 1
}

/** Splits items, in order, into parts that weigh at most `PART_ITEMS` or hold a single item. */
function inParts<Item>(items: readonly Item[], weigh: (item: Item) => number): Item[][] {
  const parts: Item[][] = []
  let part: Item[] = []
  let weight = 0
  for (const item of items) {
    const more = weigh(item)
    if (part.length > 0 && weight + more > PART_ITEMS) {
      parts.push(part)
      part = []
      weight = 0
    }
    part.push(item)
    weight += more
  }
  if (part.length > 0) parts.push(part)
  return parts
}
