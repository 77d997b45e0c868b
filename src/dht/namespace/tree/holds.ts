import { invariant, pushAll, type FileId } from '../../../base/index.ts'
import type { DirectoryNode, FileNode, TreeNode } from './nodes.ts'

/**
 * A *hold* keeps files readable by their ids after they are removed or replaced, as an open descriptor does in POSIX.
 * It belongs to a directory and ends with it, so whatever removes a program's temporary files also ends its holds.
 */
export class Holds {
  readonly #byDirectory = new Map<DirectoryNode, Set<FileId>>()
  /** The number of holds on each file. */
  readonly #counts = new Map<FileId, number>()
  /** The versions of each file that neither the tree nor a snapshot has any more. */
  readonly #removed = new Map<FileId, FileNode[]>()

  add(directory: DirectoryNode, fileIds: readonly FileId[]): void {
    const held = this.#byDirectory.getOrInsertComputed(directory, () => new Set())
    for (const fileId of fileIds) {
      if (!held.has(fileId)) this.#counts.set(fileId, (this.#counts.get(fileId) ?? 0) + 1)
      held.add(fileId)
    }
  }

  has(fileId: FileId): boolean {
    return this.#counts.has(fileId)
  }

  /** Takes over a held file that has lost its last path. */
  keepRemoved(file: FileNode): void {
    this.#removed.getOrInsertComputed(file.fileId, () => []).push(file)
  }

  /** Ends the directory's hold, if it has one. Returns the files that are no longer referenced. */
  release(directory: DirectoryNode): FileNode[] {
    const freed: FileNode[] = []
    for (const fileId of this.#byDirectory.get(directory) ?? []) {
      const others = this.#counts.get(fileId)! - 1
      if (others > 0) {
        this.#counts.set(fileId, others)
        continue
      }
      pushAll(freed, this.#removed.get(fileId) ?? [])
      this.#counts.delete(fileId)
      this.#removed.delete(fileId)
    }
    this.#byDirectory.delete(directory)
    return freed
  }

  entries(): [DirectoryNode, ReadonlySet<FileId>][] {
    return [...this.#byDirectory]
  }

  removedFiles(): FileNode[] {
    return [...this.#removed.values()].flat()
  }

  assertInvariants(inTree: ReadonlySet<TreeNode>): void {
    for (const directory of this.#byDirectory.keys())
      invariant(inTree.has(directory), 'a hold ends with its directory')
    for (const fileId of this.#removed.keys())
      invariant(this.has(fileId), 'a removed file stays only if held')
  }
}
