import { invariant } from '../../../base/index.ts'
import { TRASH_NAME } from '../../paths.ts'
import type { TreeNode } from './nodes.ts'
import type { NamespaceTree } from './namespace-tree.ts'

/** A jump in log time that does not count towards ages: when it ended, and its length. */
type TimeJump = [atMs: number, jumpMs: number]

/** Beyond this the oldest jumps are merged, which can only delay expiry. */
const JUMPS_MAX = 64

/** Each removal has its own directory in the trash, named after its log time, plus a millisecond on a collision. */
export class Trash {
  /** The original path of each removal, oldest first. */
  readonly #removals = new Map<number, readonly string[]>()
  /** The jumps since the oldest removal, in order. */
  #jumps: TimeJump[] = []
  #lastMs = 0

  get lastMs(): number {
    return this.#lastMs
  }

  oldestMs(): number | undefined {
    return this.#removals.keys().next().value
  }

  /** Removals, oldest first. */
  entries(): Iterable<[deletedMs: number, names: readonly string[]]> {
    return this.#removals
  }

  /** The unique timestamp for a new removal. */
  next(timeMs: number): number {
    return Math.max(Math.floor(timeMs), this.#lastMs + 1)
  }

  add(deletedMs: number, names: readonly string[]): void {
    this.#removals.set(deletedMs, names)
    this.#lastMs = deletedMs
  }

  delete(deletedMs: number): void {
    this.#removals.delete(deletedMs)
    // Finding the first key of a Map takes a step for each key that was deleted before it.
    if (this.#jumps.length === 0) return
    const oldestMs = this.oldestMs() ?? Infinity
    this.#jumps = this.#jumps.filter(([atMs]) => atMs > oldestMs)
  }

  /** Log time has jumped to `atMs`. Excludes `jumpMs` of that from the entries' age. */
  onTimeJump(atMs: number, jumpMs: number): void {
    if (this.#removals.size === 0) return
    this.#jumps.push([atMs, jumpMs])
    if (this.#jumps.length <= JUMPS_MAX) return
    const [[, first], [secondAtMs, second], ...rest] = this.#jumps as [TimeJump, TimeJump, ...TimeJump[]]
    this.#jumps = [[secondAtMs, first + second], ...rest]
  }

  /** The age of a removal at this log time, excluding jumps. */
  ageMs(deletedMs: number, timeMs: number): number {
    const onTimeJump = this.#jumps.reduce((sum, [atMs, jumpMs]) => (atMs > deletedMs ? sum + jumpMs : sum), 0)
    return timeMs - deletedMs - onTimeJump
  }

  /** The original path of a removal. */
  namesOf(deletedMs: number): readonly string[] | undefined {
    return this.#removals.get(deletedMs)
  }

  /** Finds a node by its original path, in the given removal or else the latest that contains it. */
  find(
    tree: NamespaceTree,
    names: readonly string[],
    deletedMs?: number,
  ): { deletedMs: number; node: TreeNode } | undefined {
    const asked = deletedMs === undefined ? [...this.#removals.keys()].reverse() : [deletedMs]
    for (const time of asked) {
      const removed = this.#removals.get(time)
      // The removed path must be a prefix of `names`.
      if (removed === undefined || removed.some((name, depth) => names[depth] !== name)) continue
      const node = tree.tryFind(trashNames(time, names))
      if (node !== undefined) return { deletedMs: time, node }
    }
    return undefined
  }

  snapshot(): [lastMs: number, removals: [number, readonly string[]][], leaps: TimeJump[]] {
    return [this.#lastMs, [...this.#removals], [...this.#jumps]]
  }

  restore([lastMs, removals, jumps]: ReturnType<Trash['snapshot']>): void {
    this.#jumps = [...jumps]
    for (const [deletedMs, names] of removals) this.#removals.set(deletedMs, names)
    this.#lastMs = lastMs
  }

  assertInvariants(tree: NamespaceTree): void {
    for (const [deletedMs, names] of this.#removals) {
      invariant(tree.tryFind(trashNames(deletedMs, names)) !== undefined, `the removal ${deletedMs} is there`)
      invariant(deletedMs <= this.#lastMs, 'removals are in order')
    }
    invariant(this.#jumps.length <= JUMPS_MAX, 'time jumps are bounded')
    const folders = tree.tryFind([TRASH_NAME])
    const count = folders?.kind === 'directory' ? folders.entries.size : 0
    invariant(count === this.#removals.size, 'every folder of the trash is a removal')
  }
}

export function trashNames(deletedMs: number, names: readonly string[]): string[] {
  return [TRASH_NAME, String(deletedMs), ...names]
}
