import { invariant, type BlockId, type FileId } from '../../../base/index.ts'
import { blockIdOf } from '../../block-id.ts'
import type { BlockIndex } from './block-index.ts'
import { idOf, isNative, type BlockRecord, type FileNode } from './nodes.ts'

/**
 * Files by id, including those in snapshots or holds. Versions of a file (such as before and after an append) share blocks,
 * and `concat` and `truncate` let other files borrow them. A block lives as long as any file references it, and has the
 * highest replication factor among them.
 */
export class FileTable {
  readonly #blocks: BlockIndex
  /** The versions of one id form a linked list through `other`. */
  readonly #files = new Map<FileId, FileNode>()
  /** Blocks used at a file or position other than the one in their id. A file is listed once per use. */
  readonly #borrowed = new Map<BlockId, { block: BlockRecord; users: FileNode[] }>()
  #count = 0

  constructor(blocks: BlockIndex) {
    this.#blocks = blocks
  }

  /** Versions, those in snapshots included. */
  get size(): number {
    return this.#count
  }

  has(fileId: FileId): boolean {
    return this.#files.has(fileId)
  }

  *versions(fileId: FileId): Generator<FileNode> {
    for (let node = this.#files.get(fileId); node !== undefined; node = node.other) yield node
  }

  /** The version that is in the tree. */
  visible(fileId: FileId): FileNode | undefined {
    for (let node = this.#files.get(fileId); node !== undefined; node = node.other) {
      if (node.parent !== undefined) return node
    }
    return undefined
  }

  /** The files that reference a block, once per occurrence. */
  usersOf(block: BlockRecord): FileNode[] {
    const users = this.#borrowed.size === 0 ? [] : [...(this.#borrowed.get(idOf(block))?.users ?? [])]
    for (let node = this.#files.get(block.fileId); node !== undefined; node = node.other) {
      if (node.blocks[block.index] === block) users.push(node)
    }
    return users
  }

  /** A file that contains the block, preferably a visible one. */
  versionWith(block: BlockRecord): FileNode | undefined {
    const users = this.usersOf(block)
    return users.find(node => node.parent !== undefined) ?? users[0]
  }

  block(fileId: FileId, index: number, writeId: string): BlockRecord | undefined {
    for (let node = this.#files.get(fileId); node !== undefined; node = node.other) {
      const block = node.blocks[index]
      if (block?.writeId === writeId && isNative(node, index)) return block
    }
    return this.#borrowed.get(blockIdOf(fileId, index, writeId))?.block
  }

  /** The block's replication factor; undefined if no file references it. */
  replicationOf(block: BlockRecord): number | undefined {
    let most = 0
    for (const { shape } of this.usersOf(block)) most = Math.max(most, shape.replication)
    return most === 0 ? undefined : most
  }

  /** All blocks of a new version must be in the index. */
  add(node: FileNode): void {
    this.#recount(node.blocks, () => {
      node.other = this.#files.get(node.fileId)
      this.#files.set(node.fileId, node)
      this.#borrow(node, 0)
      this.#count++
    })
  }

  remove(node: FileNode): void {
    this.#recount(node.blocks, () => {
      let before: FileNode | undefined
      for (const each of this.versions(node.fileId)) {
        if (each === node) break
        before = each
      }
      if (before !== undefined) before.other = node.other
      else if (node.other !== undefined) this.#files.set(node.fileId, node.other)
      else this.#files.delete(node.fileId)
      node.other = undefined
      this.#giveBack(node, 0)
      this.#count--
    })
  }

  /** Changes a version in place. */
  change(node: FileNode, change: Partial<FileNode>): void {
    const { blocks = node.blocks, shape = node.shape } = change
    let from = 0
    if (shape.replication === node.shape.replication)
      while (from < blocks.length && blocks[from] === node.blocks[from]) from++
    this.#recount([...node.blocks.slice(from), ...blocks.slice(from)], () => {
      this.#giveBack(node, from)
      Object.assign(node, change)
      this.#borrow(node, from)
    })
  }

  /** @param found all file versions */
  assertInvariants(found: ReadonlySet<FileNode>): void {
    invariant(found.size === this.#count, 'every version of a file is counted')
    let borrowings = 0
    for (const node of found) {
      const listed = [...this.versions(node.fileId)]
      invariant(listed.includes(node), `${node.name} is found by its id`)
      invariant(listed.filter(each => each.parent !== undefined).length <= 1, 'one version is visible')
      let sizeBytes = 0
      for (const [index, block] of node.blocks.entries()) {
        invariant(this.usersOf(block).includes(node), `block ${index} of ${node.name} knows its file`)
        invariant(this.block(block.fileId, block.index, block.writeId) === block, 'an id names one block')
        if (!isNative(node, index)) borrowings++
        sizeBytes += block.sizeBytes
      }
      invariant(sizeBytes === node.sizeBytes, `${node.name} is as long as its blocks`)
      for (const index of node.seams?.keys() ?? [])
        invariant(index > 0 && index < node.blocks.length, 'a seam lies between two blocks')
    }
    const listed = this.#borrowed.values().reduce((sum, { users }) => sum + users.length, 0)
    invariant(listed === borrowings, 'only files that have a block are listed for it')
  }

  /** Applies a change that affects these blocks, updates their counts, and frees those left unreferenced. */
  #recount(blocks: readonly BlockRecord[], change: () => void): void {
    const distinct = blocks.length > 1 ? [...new Set(blocks)] : blocks
    const wanted = distinct.map(block => this.replicationOf(block))
    change()
    for (const [at, block] of distinct.entries()) {
      const [before, after] = [wanted[at], this.replicationOf(block)]
      if (before === after) continue
      if (before !== undefined) this.#blocks.count(block, before, -1)
      if (after === undefined) this.#blocks.delete(block)
      else this.#blocks.count(block, after, 1)
    }
  }

  #borrow(node: FileNode, from: number): void {
    for (let index = from; index < node.blocks.length; index++) {
      if (isNative(node, index)) continue
      const block = node.blocks[index]!
      const entry = this.#borrowed.get(idOf(block))
      if (entry === undefined) this.#borrowed.set(idOf(block), { block, users: [node] })
      else entry.users.push(node)
    }
  }

  #giveBack(node: FileNode, from: number): void {
    for (let index = from; index < node.blocks.length; index++) {
      if (isNative(node, index)) continue
      const id = idOf(node.blocks[index]!)
      const { users } = this.#borrowed.get(id)!
      users.splice(users.indexOf(node), 1)
      if (users.length === 0) this.#borrowed.delete(id)
    }
  }
}
